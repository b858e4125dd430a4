/* Checks the Coord-Fence of a guarded command. */
#ifndef COORDD_COORD_TXN_FENCE_H
#define COORDD_COORD_TXN_FENCE_H

#include "coord/level.h"
#include "coord/txn/txn.h"

/* Returns true if the command has no fence or its token is current. Otherwise it responds with an error. */
bool fence_holds(struct apply *apply, const struct guarded_args *args);

/* A kind of grant that a fence can name, as PREFIX NAME or, if it has a `part`, as PREFIX NAME/PART. A name that no kind
 * with a prefix accepts is passed whole to the kind whose prefix is empty. */
struct fence_kind {
    const char *prefix; /* For example "election/". */
    enum rule rule;     /* The rule that introduced a kind with a prefix. */
    const char
        *parent; /* The path on which a caller needs a right, without the name, such as "/elections/". */
    const char
        *part;   /* What follows the name in that path: "/tasks/" and the part, or nothing if this is "". */
    bool guards; /* A guard of keys can require it. */
    /* Must not write. */
    bool (*is_current)(struct apply *apply, struct slice name, struct slice part, uint64_t token);
};

/* Whether the name begins with the prefix of a kind, and so may be longer than the name of a lock. */
bool fence_has_prefix(struct slice name);

/* The query fence.check. */
extern const struct record fence_check_record;
void fence_check(struct apply *apply, const void *args);

#endif
