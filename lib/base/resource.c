/* See resource.h. */
#include "base/resource.h"

#include "base/check.h"
#include "base/min_max.h"

#include <stdatomic.h>

enum {
    CACHE_LINE_BYTES = 64,
    SMALLEST_LIMIT =
        256 * 1024 * 1024 /* Below this, the rows stay at their lower bounds, and so must the ceiling. */
};

static struct account {
    _Alignas(CACHE_LINE_BYTES) _Atomic size_t used;
    _Atomic uint64_t rejections;
    _Atomic size_t maximum; /* 0: the upper bound of the row */
} accounts[RESOURCES];

static uint64_t limit = UINT64_MAX;
/* The memory under the ceiling that is neither guaranteed nor borrowed. It is negative after an overdraft. */
static _Atomic int64_t lendable = INT64_MAX / 2;

static struct account *account_of(enum resource resource)
{
    CHECK(resource > RESOURCE_NONE && resource < RESOURCES);
    return &accounts[resource];
}

static bool is_memory(enum resource resource)
{
    return resource_table[resource].share.unit == UNIT_BYTES;
}

/* Returns how much of the ceiling a row takes at that use. */
static int64_t claim(enum resource resource, size_t used)
{
    return is_memory(resource) ? (int64_t)larger(used, resource_guaranteed(resource)) : 0;
}

/* --- setup --- */

static size_t derived_maximum(enum resource resource)
{
    const struct resource_share *share = &resource_table[resource].share;
    return share->divisor ? lesser(larger(limit / share->divisor, share->least), share->most) : share->most;
}

void memory_set_limit(uint64_t bytes)
{
    limit = bytes;
    lendable = (int64_t)memory_ceiling();
    for (enum resource resource = RESOURCE_NONE + 1; resource < RESOURCES; resource++) {
        accounts[resource].maximum = derived_maximum(resource);
        lendable -= claim(resource, resource_used(resource));
    }
}

void resource_open(enum resource resource, size_t maximum)
{
    resource_set_used(resource, 0);
    int64_t before = claim(resource, 0);
    accounts[resource].maximum = maximum ? maximum : derived_maximum(resource);
    lendable += before - claim(resource, 0);
}

/* --- limits --- */

uint64_t memory_limit(void)
{
    return limit;
}

uint64_t memory_ceiling(void)
{
    uint64_t bytes = lesser(larger(limit, SMALLEST_LIMIT), INT64_MAX / 2);
    return bytes - bytes / 4;
}

size_t resource_maximum(enum resource resource)
{
    size_t maximum = account_of(resource)->maximum;
    return maximum ? maximum : resource_table[resource].share.most;
}

size_t resource_guaranteed(enum resource resource)
{
    size_t maximum = resource_maximum(resource);
    return is_memory(resource) ? maximum / 8 * resource_table[resource].share.guaranteed_eighths : maximum;
}

size_t resource_limit(enum resource resource)
{
    size_t maximum = resource_maximum(resource);
    int64_t available = lendable;
    if (available >= (int64_t)maximum) return maximum;
    available += claim(resource, resource_used(resource));
    size_t guaranteed = resource_guaranteed(resource);
    return available > (int64_t)guaranteed ? lesser((size_t)available, maximum) : guaranteed;
}

bool resource_fits(enum resource resource, size_t more)
{
    return resource_used(resource) + more <= resource_limit(resource);
}

/* --- use --- */

size_t resource_used(enum resource resource)
{
    return account_of(resource)->used;
}

static inline void settle_loan(enum resource resource, size_t used_before, size_t used_after)
{
    if (!is_memory(resource)) return;
    size_t guaranteed = resource_guaranteed(resource);
    int64_t borrowed = (int64_t)larger(used_after, guaranteed) - (int64_t)larger(used_before, guaranteed);
    if (borrowed) lendable -= borrowed;
}

/* A negative difference wraps around. */
void resource_resize(enum resource resource, size_t before, size_t after)
{
    if (before == after) return;
    size_t used = atomic_fetch_add(&account_of(resource)->used, after - before);
    CHECK(used >= before);
    settle_loan(resource, used, used - before + after);
}

bool resource_try_reserve(enum resource resource, size_t amount)
{
    size_t used = resource_used(resource);
    do {
        if (used + amount > resource_limit(resource)) return false;
    } while (!atomic_compare_exchange_weak(&accounts[resource].used, &used, used + amount));
    settle_loan(resource, used, used + amount);
    return true;
}

void resource_set_used(enum resource resource, size_t amount)
{
    if (amount != resource_used(resource))
        settle_loan(resource, atomic_exchange(&accounts[resource].used, amount), amount);
}

void resource_count_rejection(enum resource resource)
{
    account_of(resource)->rejections++;
}

uint64_t resource_rejections(enum resource resource)
{
    return account_of(resource)->rejections;
}
