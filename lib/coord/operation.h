/* Operations are rows of tables; a primitive is one file with such a table. Everything the house knows of an
 * operation stands in its row.
 *
 * Codes and field numbers are for ever: append, never reuse. A removed operation leaves a tombstone (its code
 * with a NULL apply). */
#ifndef COORDD_COORD_OPERATION_H
#define COORDD_COORD_OPERATION_H

#include "coord/outcome.h"
#include "coord/codec/record.h"
#include "coord/store/rows.h"

enum operation_kind {
    OPERATION_COMMAND = 1, /* goes through the log; `apply` runs on every replica */
    OPERATION_QUERY,       /* linearizable read; `apply` runs on one node and must not write */
    OPERATION_RENEWAL,     /* extends leases off the log (lib/coord/primitive/lease/README.md): `renews`, a
                              confirmed round,     then `renewed` */
    OPERATION_CLUSTER, /* about the cluster itself: done by the leader's node, no apply (primitive/cluster.h)
                        */
    OPERATION_STREAM,  /* a stream of events of the node that has the client (primitive/watch.h), no apply */
};

enum operation_flag {
    OPERATION_GROWS = 1, /* makes the state larger: refused with 507 when the disk is full */
    OPERATION_WAITS = 2, /* may be answered later; its arguments, or a record among them, have a duration
                            "wait" */
    OPERATION_RAW = 4, /* the body of the request is its argument "value" as it is; a success is answered with
                          its result's "value", unless JSON is asked for */
    OPERATION_TXN = 8, /* has no path of its own, but may stand in a transaction */
    OPERATION_AT_LEADER = 16, /* QUERY: the leader answers it, whose memory of heartbeats it is about; stale:
                                 any node, without that memory */
    OPERATION_AUDITED = 32, /* a success is logged with who asked, though it needs no MAY_MANAGE: it may take
                               from others what they have. If it did, its success has a detail. */
    OPERATION_CONDITION = 64,    /* QUERY with `watch`: what it waits for is a condition, so a wait in vain is
                                    refused with its result; of others, which wait for news, it is a 304 */
    OPERATION_STARTS_WORK = 128, /* dispatches tasks, whose results will make the state larger */
};

/* What a client needs for it (access.h), on the objects that `on` names. */
enum may {
    MAY_ANYBODY = 1, /* nothing */
    MAY_OWN,         /* to be somebody who may do anything at all: it is about leases of one's own */
    MAY_PARTS,       /* what its parts need: operations, conditions, what a watch is about */
    MAY_LIST,        /* read: what may not be read is not shown */
    MAY_READ,
    MAY_USE,    /* take, and change what is one's own */
    MAY_MANAGE, /* break, purge, configure */
    MAY_OPERATE /* the cluster itself */
};

/* "read", "use", "manage" or "operate": what a policy calls it. */
const char *may_verb(enum may may);

struct apply;
struct event;
struct event_kind;
struct operation_result;
struct watch_request;

/* A lease that a renewal is about, and after the confirmed round whether it was extended. */
struct renewal {
    uint64_t lease;
    bool renewed;
    struct slice note;    /* a member's heartbeat: an encoded struct heartbeat_note
                             (coord/primitive/group/heartbeats.h); else empty */
    enum outcome outcome; /* of many: what `renews` has seen of it, for `renewed` */
    uint64_t ttl_ms;
};

struct operation {
    uint16_t code;             /* in the log; unique over all kinds */
    const char *name;          /* "lock.acquire": metrics, txn, scripts */
    const char *method, *path; /* "POST", "/v1/locks/{name}/acquire"; NULL: not on HTTP */
    enum operation_kind kind;
    unsigned flags;
    enum may may; /* 0: clients cannot ask for it */
    /* The paths of its objects: "/locks/{name}", "/kv/{prefix}*" for all that begin so. Parts are arguments
     * by name; "{members.id}" of each item of a list. "A|B": A, but B where the first part of A is not given.
     */
    const char *on;
    uint8_t level;                /* which the cluster must have for it (level.h); 0: always there */
    const struct record *args;    /* {parts} of the path are fields of it, by name */
    const struct record *result;  /* of a success; NULL: nothing */
    const struct record *refusal; /* facts that ride in its problem documents; NULL: none */
    const struct record *shown;   /* of settings: what GET shows, which is taken as it is; NULL: nothing is */
    void (*apply)(struct apply *apply, const void *args);
    /* COMMAND that waits: as things stand it would only join a queue, so it is in no hurry. NULL: nobody can
     * tell. Reads only. */
    bool (*queues)(struct apply *apply, const void *args);
    /* COMMAND that needs less than MAY_MANAGE: returns whether these arguments need it anyway. `apply` checks
     * the right, and this function makes the request an audited action. NULL: no arguments need it. */
    bool (*manages)(const void *args);
    /* RENEWAL: says which leases, by apply_renews, or answers a refusal at once. Then `renewed` answers.
     * Neither writes. */
    void (*renews)(struct apply *apply, const void *args);
    void (*renewed)(struct apply *apply, const void *args, const struct renewal *renewals, size_t count);
    /* QUERY: path of the object it reads, for long polls (since=): "/locks/{name}", or "/locks/{prefix}*" for
     * all that begins so. Parts are arguments by name. NULL: no long poll. */
    const char *object;
    /* The same, of a success with an object: what a wait without since= waits for. NULL: it needs since=. */
    bool (*settled)(const void *result);
    /* STREAM: which events, from which on. */
    void (*watch)(struct arena *arena, const void *args, struct watch_request *request);
    const char *undo; /* name of the command (its arguments: the fields of the result called so) that takes
                         back a grant whose answer could not be delivered */
    /* Name of the operation that is meant when the body of a request to this one is a JSON array: that is its
     * one FIELD_LIST; what stands in the path are fields of it too, by name. It has no path of its own. NULL:
     * the body is an object. */
    const char *array;
    /* With Accept: text/plain, a success is these fields of the result in one line: "state result"; or a line
     * for each of a list of it: "tasks: id token payload". Where texts may have spaces, with tabs between
     * them. NULL: by its tokens, see api/http/reply.h. */
    const char *plain;
    const char *type; /* RAW, QUERY: content type of the value, which is then the answer whatever a client
                       * accepts; NULL: any bytes, application/octet-stream, or JSON */
    const char *about;
};

enum end_reason {
    END_RELEASED = 1,
    END_EXPIRED,
    END_REVOKED,
    END_BROKEN,
    END_TRANSFERRED,
    END_CLIENT_GONE,
    END_TIMEOUT,
    END_DOWNGRADED
};
extern const char *const end_reason_choices[]; /* for FIELD_CHOICE, in that order */

/* Somebody asks a holder to give up what it has; it need not. */
struct yield_request {
    uint64_t since_ms;
    struct slice owner, reason;
};

/* A condition of GET /v1/wait (primitive/watch.c): TYPE:NAME:WHAT, as it was asked for. */
struct condition {
    struct slice name, value; /* value: of CONDITION_VALUE */
    uint64_t number;          /* of CONDITION_NUMBER; an int64_t of CONDITION_SIGNED */
};
struct condition_kind {
    const char *type, *what; /* "lock", "free" */
    enum {
        CONDITION_PLAIN,
        CONDITION_NUMBER, /* WHAT:N */
        CONDITION_SIGNED, /* the same, also below 0 */
        CONDITION_VALUE   /* WHATVALUE */
    } takes;
    uint8_t level;     /* as of an operation */
    const char *query; /* name of the one that shows the object: its `object` says what may change it */
    bool (*holds)(struct apply *apply, const struct condition *condition); /* reads only */
};

struct primitive {
    const char *name;
    uint8_t code; /* in attachments, waits, timers and deferred work; for ever */
    const struct operation *operations;
    size_t operation_count;
    /* A lease has ended to which this primitive attached `tag` (lease_attach). The attachment is gone
     * already. */
    void (*lease_ended)(struct apply *apply, uint64_t lease, struct slice tag, enum end_reason reason);
    /* So much for leases that ended together: what it kept in hand from one to the next goes into the rows.
     * May be NULL. */
    void (*leases_ended)(struct apply *apply);
    /* The wait registered as (index, tag) is over without a grant: END_TIMEOUT or END_CLIENT_GONE. The
     * registration is gone already. Of a request that waited to be done again (redo.h) `tag` is the name of
     * its object; and the reason is END_EXPIRED with the lease that it named, END_TIMEOUT if it may come
     * again, since only its node has gone. May be NULL. */
    void (*wait_ended)(struct apply *apply, uint64_t index, struct slice tag, enum end_reason reason);
    /* Of what it attached to a lease: its path for people ("/locks/deploy"), and how many wait for it. Either
     * may be NULL. */
    struct slice (*path)(struct apply *apply, struct slice tag);
    uint64_t (*waiters)(struct apply *apply, struct slice tag);
    /* Of what it attached to a lease: a request that its holder give it up, NULL: none. May be NULL. */
    const struct yield_request *(*yield)(struct apply *apply, struct slice tag);
    /* Whether an attachment is a grant, as opposed to a wait. Needed only by primitives with hold streams. */
    bool (*is_grant)(struct slice tag);
    /* Whether a stored response describes a grant that the client has lost although its lease is alive. The
     * engine asks before it replays the response to an idempotent retry. May be NULL. */
    bool (*grant_is_lost)(struct apply *apply, const struct operation_result *result);
    /* Returns a copy of a result that contains only what stays done when its grant is rolled back, or NULL if
     * nothing does. May be NULL. */
    const struct operation_result *(*without_grant)(struct apply *apply,
                                                    const struct operation_result *result);
    /* Whether `token` is a current fencing token of the object `name`. It must not write. NULL means that
     * Coord-Fence cannot name the objects of this primitive. */
    bool (*token_is_current)(struct apply *apply, struct slice name, uint64_t token);
    /* The prefix that selects this primitive in Coord-Fence, such as "election/". Exactly one primitive with
     * `token_is_current` has no prefix, and receives the whole name if no other one accepts the token. */
    const char *fence_prefix;
    /* Kinds of events it tells (event.h); codes are for ever. */
    const struct event_kind *events;
    size_t event_count;
    /* Completes an event that is read, where its row does not hold all of its data; may be NULL. */
    void (*event_read)(struct rows *rows, struct arena *arena, struct event *event);
    /* An event leaves the history: rows kept only for its sake can go. May be NULL. */
    void (*event_gone)(struct apply *apply, const struct event *event);
    /* What work_defer put off: go on with `tag`. */
    void (*deferred)(struct apply *apply, struct slice tag);
    /* The time of a timer has come (timer_set). */
    void (*timer)(struct apply *apply, uint64_t at_ms, struct slice tag);
    /* The time of day was set, or began to be one of its own. May be NULL. */
    void (*clock_set)(struct apply *apply);
    /* What one can wait for; the last one has no type. NULL: nothing. */
    const struct condition_kind *conditions;
    /* Aborts when the primitive's rows break an invariant. */
    void (*check)(struct rows *rows, struct arena *arena);
};

/* Items of FIELD_OPERATIONS and FIELD_RESULTS. */
struct operation_item {
    const struct operation *operation;
    void *args;
};
struct operation_result {
    const struct operation *operation;
    enum outcome outcome;
    const struct record *shape; /* operation->result, operation->refusal, or NULL: nothing */
    const void *data;
    struct slice detail;
};

/* All primitives, NULL-terminated: the one line to add for a new one (lib/coord/primitives.c). */
extern const struct primitive *const primitives[];

const struct operation *operation_by_code(uint64_t code); /* NULL: unknown */
const struct operation *operation_by_name(struct slice name);
const struct primitive *primitive_by_code(uint8_t code);
const struct primitive *primitive_of(const struct operation *operation);
/* The one with that code or, when a name is given, that name, among NULL-terminated primitives. */
static inline const struct operation *operation_among(const struct primitive *const *all, uint64_t code,
                                                      const struct slice *name)
{
    for (; *all; all++)
        for (size_t i = 0; i < (*all)->operation_count; i++) {
            const struct operation *operation = &(*all)->operations[i];
            if (name ? slice_is(*name, operation->name) : operation->code == code) return operation;
        }
    return NULL;
}
/* The level that the cluster must have for a request with these arguments; 0: any. */
static inline uint64_t operation_level(const struct operation *operation, const void *args)
{
    uint64_t level = record_level(operation->args, args);
    return operation->level > level ? operation->level : level;
}
/* Of OPERATION_WAITS: the duration "wait" of its arguments, or of the first record among them that has one:
 * then *within is the field of that record, else NULL. NULL: it has none. */
const struct field *operation_wait_field(const struct operation *operation, const struct field **within);
/* How long a request to that operation would wait; 0: not at all. */
uint64_t operation_wait_ms(const struct operation *operation, const void *args);
/* The path of a template such as `on` or `object`, filled in from the arguments; of its item `item`, where a
 * part is of each item of a list. False: there are no more. `prefix`: it stands for all that begin so. Empty:
 * the item could not be read (FIELD_EACH). */
bool operation_object(const struct operation *operation, const char *object, const void *args, size_t item,
                      struct buffer *path, bool *prefix);
/* One of the operations within the arguments, from 0 on; NULL: there are no more. */
const struct operation_item *operation_part(const struct operation *operation, const void *args,
                                            size_t index);
/* A success is a line of the log. If it needs MAY_MANAGE it is an event of the journal, too: the rest is done
 * all the time. Of a transaction: one within it. */
static inline bool operation_is_audited(const struct operation *operation)
{
    return operation->may >= MAY_MANAGE || (operation->flags & OPERATION_AUDITED);
}
/* Whether the arguments need `manage` or `operate`, or the successful result with this detail reports that
 * the operation took something from another identity. */
bool operation_is_privileged(const struct operation *operation, const void *args, struct slice detail);
bool operation_has_audited(const struct operation *operation, const void *args);
static inline const char *operation_raw_type(const struct operation *operation)
{
    return operation->type ? operation->type : "application/octet-stream";
}
/* May clients have it done within a transaction? */
static inline bool operation_in_txn(const struct operation *operation)
{
    bool kind = operation->kind == OPERATION_COMMAND ||
                (operation->kind == OPERATION_QUERY && !(operation->flags & OPERATION_AT_LEADER));
    return kind && (operation->path || (operation->flags & OPERATION_TXN));
}

#endif
