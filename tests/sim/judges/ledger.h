/* Who asked for what, and what the log gave to whom: locks, terms of office and claims of tasks, from events
 * and answers in the order of the log, never from rows. */
#ifndef COORDD_TESTS_SIM_JUDGES_LEDGER_H
#define COORDD_TESTS_SIM_JUDGES_LEDGER_H

#include "coord/coord.h"
#include "tests/sim/sim.h"

enum { LEDGER_NAME = 80 };

struct asked { /* a request that was sent */
    uint64_t number, index,
        session; /* of its call; of its entry, 0: none yet; of the node that has the client */
    unsigned who;
    const struct operation *operation;
    uint64_t sent_ms, gone_ms; /* gone: its client listens no more; 0: it does */
    uint64_t heard_ms;         /* gone, and until then its node's session may have been renewed */
    uint64_t wait_ms, lease;   /* lease: that it named */
    bool unseen; /* it went, but its node cannot know: only with the node's session is it known to be gone */
    bool told, reentrant;
    bool keeps_place; /* its client went at level 1: the place in the queue stays until its turn */
    bool taken;       /* Its node accepted the grant, with wait.take or in advance. */
    const struct node *returned_to; /* the process that knows that the answer reached nobody */
    uint64_t retry_key;             /* its hash; 0: it has none */
    char fence[LEDGER_NAME];
    uint64_t fence_token;
    bool mended; /* asked from level 2 on: see judge_mended */
};

struct grant {
    struct grant *older; /* of the same thing */
    struct thing *thing;
    uint64_t token, index, given_ms; /* index: of its entry */
    uint64_t lease, mode, permits;   /* lease 0: a task's is known once it was told */
    uint64_t count;                  /* how often a lock is taken */
    bool adds_none;                  /* it is an upgrade that took the lock not once more */
    struct grant *upgrades;          /* NULL: none */
    struct asked *asked;             /* whose request it answers; NULL: nobody was told of it yet */
    struct asked *first;             /* whose request it answered first */
    struct grant *now;               /* its upgrade: this token stays good with that one's */
    bool told;                       /* somebody was, perhaps by the answer to a later request */
    bool over, ordered;              /* ordered: somebody asked for its end, or its time had come */
    uint64_t over_index;
    uint64_t promised_ms, max_hold_ended_ms; /* See judge_max_hold.c. */
    uint64_t streamed_until_ms;              /* The deadline of its hold stream. */
    uint64_t relied_until_ms;                /* See judge_former.c. */
    struct grant *next_held, *previous_held;
};

struct thing {
    char path[LEDGER_NAME]; /* "/locks/a" */
    const struct primitive *primitive;
    struct grant *newest;
};

void ledger_ask(unsigned who, const struct call *call);
/* A retry has taken over the wait of `first` without an entry (places.h). */
void ledger_resume(const struct asked *first, struct asked *retry);
struct asked *ledger_asked(uint64_t call);
struct asked *ledger_asked_at(uint64_t index); /* whose command that entry is; NULL: nobody's */
void ledger_entry(const struct apply *apply, const struct command *command);
struct thing *ledger_thing(struct slice path);                         /* made when there is none */
struct grant *ledger_grant(const struct thing *thing, uint64_t token); /* NULL: never given */
struct grant *ledger_held(void);                                       /* all that is held, by next_held */
bool ledger_lease_over(uint64_t lease);
/* A map from leases to times; 0: it has none. */
uint64_t ledger_time(const struct map *times, uint64_t lease);
void ledger_set_time(struct map *times, uint64_t lease, uint64_t at_ms);
struct sim_node *ledger_node(uint64_t session); /* whose session that is, or was; NULL: nobody's */
/* Of a successful answer: each grant that it tells its client of. */
void ledger_taken(const struct operation *operation, const struct record *shape, const void *result,
                  void (*each)(struct grant *grant, void *context), void *context);

#endif
