/* What the judges know of each object of the small primitives, from what was told of it. */
#ifndef COORDD_TESTS_SIM_JUDGES_MODEL_H
#define COORDD_TESTS_SIM_JUDGES_MODEL_H

#include "tests/sim/judges/ledger.h"

enum { VOTERS = 64 };

struct model {
    struct model *next;
    char path[LEDGER_NAME];
    uint64_t value;                   /* of a counter; what is left of a latch */
    uint64_t parties, inside, broken; /* of a barrier: who was let in, the entry in which one died last */
    uint64_t token;                   /* of its newest round, or of a breaker */
    uint64_t state;                   /* of a commit or a breaker */
    uint64_t until_ms, votes[VOTERS]; /* of a commit; `until_ms` is also the end of a TTL */
    uint64_t given, since_ms;         /* of a breaker: probes since then */
    uint64_t rate, per_ms, taken_to, waiter; /* of a limit */
    uint64_t reset_index;                    /* the entry that last reset a limit */
    bool held;                               /* whether a breaker is held open */
};

/* A new one is all zeros. */
struct model *model_at(struct slice path);

#endif
