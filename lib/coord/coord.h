/* The state machine as the node sees it: encode a command, apply an entry, run a query, and what it wants
 * next. */
#ifndef COORDD_COORD_COORD_H
#define COORDD_COORD_COORD_H

#include "coord/apply.h"

/* A command as it lies in an entry:
 *   varint time_ms   stamped by the leader, never falls
 *   varint code      of the operation
 *   varint origin    session lease of the node process that answers the client; 0: nobody waits
 *   varint request   that process's number for it; from COMMAND_OWN on for commands of its own, 0: of the
 * leader record           the arguments */
#define COMMAND_OWN ((uint64_t)1 << 62)
struct command {
    uint64_t time_ms;
    const struct operation *operation;
    uint64_t origin, request;
    const void *args;
};

/* The limit on the encoded arguments of a client's command. They can be several times as large as the
 * request, because a time zone's name is replaced by its rules. The limit leaves room for a batch of other
 * entries in the same message between nodes. */
enum { COMMAND_ARGS_MAX = 2 * 1024 * 1024 };
/* Returns true if the encoded arguments are within that limit. Everything that they point to must be in
 * `arena`: its size lets small commands pass without being encoded. */
bool command_fits(const struct operation *operation, const void *args, const struct arena *arena);

/* The limit on the encoded result of an OPERATION_AT_LEADER query, which a follower receives in one message.
 */
enum { FORWARDED_RESULT_MAX = 5 * 1024 * 1024 - 64 * 1024 };

void command_encode(const struct command *command, struct buffer *out);
/* For the log of a cluster at that level: without what came later. */
void command_encode_at(const struct command *command, uint64_t level, struct buffer *out);
/* False for bytes that are no command this version knows (the node then halts, it never skips). */
bool command_decode(struct slice payload, struct arena *arena, struct command *command);

/* Applies a decoded command; afterwards it is answered or waits. Aborts when it is neither. */
void coord_apply(struct apply *apply, const struct command *command);
/* If apply->caller may have it; else the answer says so. */
void coord_query(struct apply *apply, const struct operation *operation, const void *args);

/* There is deferred work: an entry of operation "pulse" does a piece of it. */
bool coord_has_deferred(struct rows *rows);

/* The time of entries from which on one of operation "due" finds work: that of the first timer.
 * UINT64_MAX: there is none. */
uint64_t coord_timer_ms(struct rows *rows);

/* A new cluster goes on with these rows from entry apply->index on, which is `gap` behind the last one they
 * know: what others gave in between is not given again, and who saw it reads the present state anew. The ids
 * of tasks, the one number that clients know and no index gives, go on behind what such an index can have
 * given. */
void coord_force_new_cluster(struct apply *apply, uint64_t gap);

/* Every invariant of every primitive; aborts with the first broken one. */
void coord_check(struct rows *rows, struct arena *arena);

/* Arguments of the commands that nodes themselves propose. */
struct deferred_args {
    uint8_t nothing;
};
struct timer_args {
    bool storage_full; /* the leader's disk is full */
};
struct wait_cancel_args {
    uint64_t index;  /* the entry whose request waits */
    uint64_t reason; /* END_TIMEOUT or END_CLIENT_GONE */
    bool node_stops; /* The wait ends because its node shuts down, so the client is probably alive. */
};
struct digest_args { /* the leader's digest of the state after entry index: every replica compares its own */
    uint64_t index, digest;
};
extern const struct operation *const operation_deferred; /* "pulse" */
extern const struct operation *const operation_timer;    /* "due" */
extern const struct operation *const operation_wait_cancel;
extern const struct operation *const operation_digest;

#endif
