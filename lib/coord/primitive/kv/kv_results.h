/* The cost of the keys that an operation returns. A transaction with an allowance (budget.h) pays in advance,
 * because most nodes never build its results. Any other pays while it builds them. */
#ifndef COORDD_COORD_PRIMITIVE_KV_KV_RESULTS_H
#define COORDD_COORD_PRIMITIVE_KV_KV_RESULTS_H

#include "coord/primitive/kv/kv.h"

void kv_charge_results(struct apply *apply, uint64_t count, uint64_t bytes);
/* Loads the values that are not omitted. Call kv_charge_results first. */
void kv_complete_results(struct apply *apply, struct kv_item *items, size_t count);

#endif
