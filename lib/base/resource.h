/* The accounts of a node's bounded resources. Each resource has one row in resource_table.c and one account in the
 * process. Its owner checks whether more fits, reserves what it takes, and releases it afterwards.
 *
 * A row of memory has a guaranteed part, and borrows the rest of its maximum while all rows together stay under
 * one ceiling. The ceiling is three quarters of the memory limit. The last quarter is for thread stacks,
 * short-lived copies, fragmentation, and work that must not be rejected, such as renewals.
 *
 * Nodes can have different limits, so an account must never influence what a log entry does. */
#ifndef COORDD_BASE_RESOURCE_H
#define COORDD_BASE_RESOURCE_H

#include "base/resource_ids.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum resource_unit { UNIT_NONE, UNIT_ITEMS, UNIT_BYTES };

struct resource_row {
    const char *name;
    struct resource_share {
        enum resource_unit unit;
        unsigned divisor;
        size_t least, most;
        unsigned guaranteed_eighths;
    } share;
    enum metrics_refusal metric;
    const char *description, *when_full;
    const char *message; /* the default detail of its error; NULL if it causes no error that has a detail */
};
extern const struct resource_row resource_table[RESOURCES];

/* --- setup, while no other thread uses the accounts --- */

/* Derives the maximums. Until then the limit is UINT64_MAX, and each row has its largest size. */
void memory_set_limit(uint64_t bytes);
/* Empties an account for a new owner. Unless `maximum` is 0, it replaces that of the table. */
void resource_open(enum resource resource, size_t maximum);

/* --- limits; any thread may call the remaining functions --- */

uint64_t memory_limit(void);
uint64_t memory_ceiling(void);
size_t resource_guaranteed(enum resource resource);
/* The limit while the ceiling is not reached, or 0 if there is no fixed one. Use it for sizes that must not vary
 * with the load, such as that of the largest item. */
size_t resource_maximum(enum resource resource);
/* How much the resource may use now, given what the others have borrowed. */
size_t resource_limit(enum resource resource);
bool resource_fits(enum resource resource, size_t more);

/* The second buffer exists while the first one is being committed. */
static inline size_t write_buffer_maximum(void)
{
    return resource_maximum(RESOURCE_WRITE_BUFFERS) / 2;
}

/* --- use --- */

size_t resource_used(enum resource resource);
/* Changes a reservation, even above the limit. The other rows can then borrow that much less. */
void resource_resize(enum resource resource, size_t before, size_t after);
static inline void resource_reserve(enum resource resource, size_t amount)
{
    resource_resize(resource, 0, amount);
}
static inline void resource_release(enum resource resource, size_t amount)
{
    resource_resize(resource, amount, 0);
}
/* Reserves the amount only if it fits, even if threads compete for it. */
bool resource_try_reserve(enum resource resource, size_t amount);
/* Replaces the whole reservation, for an account whose only owner knows its total. */
void resource_set_used(enum resource resource, size_t amount);

void resource_count_rejection(enum resource resource);
uint64_t resource_rejections(enum resource resource);

#endif
