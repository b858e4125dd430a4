/* Estimates how long the node will take to apply a command or to run a read.
 *
 * Requests are in one class if they have the same operations and footprints (coord/footprint.h) within a factor
 * of two, whichever objects they name. The footprint gives the first estimate of a class, and the node's
 * measurements correct it. Estimates affect only the order and the admission of requests, never a result. */
#ifndef COORDD_NODE_REQUEST_WRITES_COSTS_H
#define COORDD_NODE_REQUEST_WRITES_COSTS_H

#include "coord/operation.h"

struct node;

enum { COST_SLOTS = 1024 };

struct cost_class {
    uint64_t id;
    uint64_t unknown_us;     /* The estimate without measurements. */
    uint64_t min_us;         /* The lowest estimate, whatever the measurements were. */
    uint64_t returned_bytes; /* From the footprint. */
    bool heavy;
};

struct costs {
    struct cost_slot {
        uint64_t id, cost_us, measured_ms;
    } slots[COST_SLOTS];
};

/* `bytes` is the size of the request. This inspects a bounded number of rows. */
struct cost_class costs_of_command(struct node *node, const struct operation *operation, const void *args,
                                   size_t bytes);
/* A wrong estimate of a read delays no renewal, so this inspects no rows. */
struct cost_class costs_of_read(const struct operation *operation, const void *args, uint64_t client);
uint64_t costs_estimate_us(const struct node *node, const struct cost_class *class);
void costs_measured(struct node *node, const struct cost_class *class, uint64_t took_us);

#endif
