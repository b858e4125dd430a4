/* The node's interface to the state machine: encode a command, apply an entry, run a query, and find out
 * which entries the state machine needs next. */
#ifndef COORDD_COORD_COORD_H
#define COORDD_COORD_COORD_H

#include "coord/apply.h"

/* The encoding of a command in a log entry:
 *
 *   varint time_ms   the entry time, which the leader sets and which never decreases
 *   varint 0, varint count, count varints
 *                    the sessions in `present`; this part is omitted if there are none
 *   varint code      the code of the operation
 *   varint origin    the session lease of the node that responds to the client; 0 if no client waits
 *   varint request   that node's number for the request. The node's internal commands have numbers from
 *                    COMMAND_OWN on, and those of the leader have 0.
 *   record           the arguments */
#define COMMAND_OWN ((uint64_t)1 << 62)
struct command {
    uint64_t time_ms;
    const struct operation *operation;
    uint64_t origin, request;
    const void *args;
    /* uint64_t: the sessions whose nodes confirmed that their waiting clients are connected, just before the
     * entry was appended. The entry's offers to them need no wait.take (offer.h). It is empty below level 5. */
    struct list present;
};

/* The limit on the encoded arguments of a client's command. They can be several times as large as the
 * request, because a time zone's name is replaced by its rules. The limit leaves room for a batch of other
 * entries in the same message between nodes. */
enum { COMMAND_ARGS_MAX = 2 * 1024 * 1024 };
/* The limit for an OPERATION_LARGE. Its front end must keep to the ordinary limit below level 9. */
enum { LARGE_COMMAND_ARGS_MAX = 4 * 1024 * 1024 + 512 * 1024 };
size_t command_args_max(const struct operation *operation, const void *args);
/* Returns true if the encoded arguments are within their limit. Everything that they point to must be in
 * `arena`: its size lets small commands pass without being encoded. */
bool command_fits(const struct operation *operation, const void *args, const struct arena *arena);

/* The limit on the encoded result of an OPERATION_AT_LEADER query, which a follower receives in one
 * message. */
enum { FORWARDED_RESULT_MAX = 5 * 1024 * 1024 - 64 * 1024 };

void command_encode(const struct command *command, struct buffer *out);
/* Encodes the command for a cluster at `level`, omitting the fields of later levels. */
void command_encode_at(const struct command *command, uint64_t level, struct buffer *out);
/* Returns false if the payload is not a command that this version knows. The node must then halt, because
 * it may never skip an entry. */
bool command_decode(struct slice payload, struct arena *arena, struct command *command);

/* Applies a decoded command. Aborts unless the command either got a response or began to wait. */
void coord_apply(struct apply *apply, const struct command *command);
/* Runs the query if apply->caller is authorized, and otherwise responds with an error. */
void coord_query(struct apply *apply, const struct operation *operation, const void *args);

/* Returns true if there is deferred work. Each "pulse" entry does some of it. */
bool coord_has_deferred(struct rows *rows);

/* Returns the entry time at which the earliest timer is due, or UINT64_MAX if there is no timer. From then
 * on, a "due" entry finds work. */
uint64_t coord_timer_ms(struct rows *rows);

/* Prepares the rows of an old cluster for a new one, after a restore or a recovery. The new cluster starts
 * at apply->index, which is `gap` after the last entry that the rows reflect. Numbers that the old cluster
 * may have issued in the gap are thus never reused, and clients that saw them must read the current state
 * again. */
void coord_force_new_cluster(struct apply *apply, uint64_t gap);

/* The part of that conversion which keeps the history. The `gap` revisions before apply->index count as lost, because a
 * client can have them only from another cluster. */
void coord_skip_revisions(struct apply *apply, uint64_t gap);

/* An empty cluster skips the revisions after this one, so clients can still ask for the whole history with 0 or 1. */
enum { COORD_EMPTY_REVISION = 1 };

/* Checks every invariant of every primitive, and aborts on the first violation. */
void coord_check(struct rows *rows, struct arena *arena);

/* The arguments of the commands that the nodes themselves propose. */
struct deferred_args {
    bool storage_full; /* The leader's disk is full. */
};
struct timer_args {
    bool storage_full; /* The leader's disk is full. */
};
struct wait_cancel_args {
    uint64_t index;  /* The entry of the waiting request. */
    uint64_t reason; /* END_TIMEOUT or END_CLIENT_GONE */
    bool node_stops; /* The wait ends because its node shuts down, so the client is probably alive. */
};
/* The leader's digest of the state after entry `index`. Every replica compares it with its own. */
struct digest_args {
    uint64_t index, digest;
};
extern const struct operation *const operation_deferred; /* "pulse" */
extern const struct operation *const operation_timer;    /* "due" */
extern const struct operation *const operation_wait_cancel;
extern const struct operation *const operation_digest;

#endif
