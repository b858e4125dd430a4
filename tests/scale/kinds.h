/* The kinds of stored objects, which are derived from the tables of operations. */
#ifndef COORDD_TESTS_SCALE_KINDS_H
#define COORDD_TESTS_SCALE_KINDS_H

#include "api/call/call_parts.h"

/* In the arguments, ' stands for ", and # for the number of the object. */
struct kind {
    const char *name;
    const char *operation, *arguments; /* The request that creates one object. */
    /* A request that precedes each batch of them, or NULL. $ in `arguments` stands for its log index, and % for the lease that it has created. */
    const char *first_operation, *first_arguments;
    size_t
        limit; /* The most objects that these small nodes must accept, or 0 if only the disk limits them. */
    void (*adjust)(struct call *call, size_t number); /* Adds what JSON cannot express. May be NULL. */
};

/* Returns all kinds, followed by one without a name. Fails the test if a primitive with commands has none. */
const struct kind *kinds_list(struct arena *arena);
/* Creates the objects in the cluster (cluster.h). */
void kind_create(const struct kind *kind, size_t count);
/* Appends entries that change nothing, until the log has that many. */
void kind_pad_log(uint64_t entries);

#endif
