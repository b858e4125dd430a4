/* Estimates how long the node will take to apply a command or to run a read.
 *
 * A request is first classified by its operations and their sizes. The node then learns the cost of each class
 * from its own measurements. A class that it has not measured recently gets a cautious estimate, so a burst
 * begins slowly and speeds up if it turns out to be cheap. Estimates affect only the order and the admission of
 * requests, never a result. */
#ifndef COORDD_NODE_REQUEST_COSTS_H
#define COORDD_NODE_REQUEST_COSTS_H

#include "coord/operation.h"

struct node;

enum { COST_SLOTS = 1024 };

struct cost_class {
    uint64_t id;
    uint64_t unknown_us; /* The estimate without measurements. */
    uint64_t min_us;     /* The lowest estimate, whatever the measurements were. */
    bool heavy;          /* The request is large, or its cost depends on the amount of stored data. */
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
