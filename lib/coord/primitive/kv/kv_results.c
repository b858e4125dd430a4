/* See kv_results.h. */
#include "coord/primitive/kv/kv_results.h"

#include "coord/budget.h"

void kv_charge_results(struct apply *apply, uint64_t count, uint64_t bytes)
{
    if (!apply->allowance) return;
    budget_spend(apply, count * BUDGET_KEY_RETURNED + bytes / BUDGET_BYTES);
    budget_return(apply, bytes);
}

void kv_complete_results(struct apply *apply, struct kv_item *items, size_t count)
{
    uint64_t spent = budget_spent(apply);
    for (size_t i = 0; i < count; i++)
        items[i].value =
            items[i].value_omitted ? (struct slice){0} : kv_value(apply, items[i].key, items[i].revision);
    budget_spend(apply, count * BUDGET_KEY_RETURNED);
    if (apply->allowance) apply->budget_spent = spent;
}
