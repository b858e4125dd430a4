/* See costs.h. */
#include "coordd/node/request/writes/costs.h"

#include "base/check.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "coord/footprint.h"
#include "coordd/node/context.h"

enum {
    ITEM_US = 20, /* A small operation, or one item of a list. */
    ROWS_PER_US = 2,
    BYTES_PER_US = 128, /* Replicating, saving and encoding, which the measurements do not include. */
    SPEEDUP_MAX = 8,    /* Requests that fail early must not make their class look free. */
    HEAVY_US = 1000,
    UNKNOWN_US = 300,  /* The least that a class without measurements is assumed to cost. */
    PROBE_ROWS = 256,  /* The most rows that are scanned for one command. */
    REMEMBER_MS = 1000 /* Older measurements are ignored, because the data may have changed since. */
};

static uint64_t hash_number(uint64_t hash, uint64_t number)
{
    return hash_bytes(hash, slice_of(&number, sizeof number));
}

/* Until a class is measured, its bytes count twice, so that a burst of the largest requests begins with only one
 * from each node. */
static struct cost_class class_of(const struct footprint *footprint, size_t request_bytes, uint64_t client)
{
    CHECK(footprint->items);
    uint64_t work_us = footprint->items * ITEM_US + footprint->rows / ROWS_PER_US;
    uint64_t bytes_us =
        (request_bytes + footprint->rewritten_bytes + footprint->returned_bytes) / BYTES_PER_US;
    uint64_t id = hash_number(hash_number(HASH_BEGIN, footprint->kinds), client);
    return (struct cost_class){.id = hash_number(id, (uint64_t)__builtin_clzll(work_us + bytes_us)),
                               .unknown_us = larger(UNKNOWN_US, work_us + 2 * bytes_us),
                               .min_us = larger(ITEM_US, work_us / SPEEDUP_MAX + bytes_us),
                               .returned_bytes = footprint->returned_bytes,
                               .heavy = work_us + bytes_us >= HEAVY_US};
}

struct cost_class costs_of_command(struct node *node, const struct operation *operation, const void *args,
                                   size_t bytes)
{
    struct apply reading = {.rows = node->rows, .arena = &node->arena};
    struct footprint footprint = footprint_of(&reading, operation, args, PROBE_ROWS);
    arena_reset(&node->arena);
    return class_of(&footprint, bytes, 0);
}

struct cost_class costs_of_read(const struct operation *operation, const void *args, uint64_t client)
{
    struct footprint footprint = footprint_of(NULL, operation, args, 0);
    struct cost_class class = class_of(&footprint, 0, client);
    class.min_us = 1;
    return class;
}

/* --- measurements --- */

static size_t slot_of(const struct cost_class *class)
{
    return (class->id >> 32) % COST_SLOTS;
}

static uint64_t learned_us(const struct node *node, const struct cost_class *class)
{
    const struct cost_slot *slot = &node->request.costs.slots[slot_of(class)];
    bool known = slot->id == class->id && node->now_ms < slot->measured_ms + REMEMBER_MS;
    return known ? slot->cost_us : class->unknown_us;
}

uint64_t costs_estimate_us(const struct node *node, const struct cost_class *class)
{
    return larger(learned_us(node, class), class->min_us);
}

void costs_measured(struct node *node, const struct cost_class *class, uint64_t took_us)
{
    uint64_t cost_us = (7 * learned_us(node, class) + took_us) / 8;
    node->request.costs.slots[slot_of(class)] = (struct cost_slot){class->id, cost_us, node->now_ms};
}
