/* Operations and primitives. A primitive declares its operations in a table, and one row of that table
 * holds everything that the rest of coordd knows about an operation.
 *
 * Operation codes and field numbers are permanent: append new ones and never reuse one. A removed
 * operation leaves a tombstone, which is its code with a NULL `apply`. */
#ifndef COORDD_COORD_OPERATION_H
#define COORDD_COORD_OPERATION_H

#include "coord/outcome.h"
#include "coord/codec/record.h"
#include "coord/store/rows.h"

enum operation_kind {
    OPERATION_COMMAND = 1, /* A write. It goes through the log, and `apply` runs on every replica. */
    OPERATION_QUERY,       /* A linearizable read. `apply` runs on one node and must not write. */
    /* Extends leases without a log entry (lib/coord/lease/README.md). The node calls `renews`,
     * waits until a quorum confirms the leader, and then calls `renewed`. */
    OPERATION_RENEWAL,
    /* Cluster administration. The leader's node executes it, and it has no `apply` (primitive/cluster.h). */
    OPERATION_CLUSTER,
    /* An event stream that the client's node serves (watch/watch.h). It has no `apply`. */
    OPERATION_STREAM,
};

enum operation_flag {
    OPERATION_GROWS = 1, /* It enlarges the state, so it fails with 507 when the disk is full. */
    /* A later entry may respond. Its arguments, or a record among them, have a duration named "wait". */
    OPERATION_WAITS = 2,
    /* The raw request body is the argument "value". On success, the response body is the result's "value",
     * unless the client asks for JSON. */
    OPERATION_RAW = 4,
    OPERATION_TXN = 8, /* It has no HTTP path, but may appear in a transaction. */
    /* A query that the leader executes, because it reads the leader's in-memory heartbeat data. Any node
     * can serve a stale read, without that data. */
    OPERATION_AT_LEADER = 16,
    /* A success is logged with its caller although it does not need MAY_MANAGE, because it can take
     * something from another client. If it did, the response has a detail. */
    OPERATION_AUDITED = 32,
    /* A query with `watch` that waits for a condition. On timeout it fails and includes its result,
     * whereas a query that waits for a change returns 304. */
    OPERATION_CONDITION = 64,
    OPERATION_STARTS_WORK = 128, /* It dispatches tasks, whose results will enlarge the state. */
    /* As an on_expire action, it may share an entry with the expiries of other leases. Its cost must follow
     * from its size, and its result must not depend on the rest of the entry. That excludes bulk operations,
     * and grants, which an entry makes only once per object. */
    OPERATION_BATCHABLE = 256,
    OPERATION_LARGE = 32768,  /* Its arguments may have up to LARGE_COMMAND_ARGS_MAX bytes (coord.h). */
    OPERATION_CHEAP = 1024,   /* In a transaction, its base cost is BUDGET_CHEAP_OPERATION (budget.h). */
    OPERATION_SANDBOX = 2048, /* It controls `coordd sandbox`, so it bypasses the node. */
    /* Unless its argument "key" is set, it accesses only the keys from its argument "from" up to "to". An etcd
     * user needs its right on exactly that range (access/etcd_rights.h). */
    OPERATION_KEY_RANGE = 65536,
    /* No log entry or frame carries it, so the members of a cluster need not agree on it (level_tables). */
    OPERATION_LOCAL = 131072,
    OPERATION_ADDS_TASKS = 1 << 24,     /* It may not use the disk space that is reserved for results. */
    OPERATION_COMPLETES_TASK = 1 << 25, /* Its transaction may use that space for the task's successors. */
    OPERATION_FAILS_TXN =
        512, /* A query whose failure rolls back its transaction, as that of a command does. */
};

/* What a write or a renewal does to its client's work. This decides what a busy node still accepts. */
enum effect {
    EFFECT_STARTS = 1, /* It asks for a grant, or creates work for others. */
    EFFECT_KEEPS,      /* It renews a grant, so neither overload nor a client's limits reject it. */
    /* It gives up a grant or reports finished work, for which others wait, so overload does not reject it.
     * That includes kv.delete, which releases locks on keys. */
    EFFECT_ENDS,
    EFFECT_NEUTRAL, /* It changes data or settings, or is an operator's action. */
    EFFECT_OF_PARTS /* Its nested operations decide. */
};

/* The permission that a client needs (access.h) on the objects that the operation's `on` names. */
enum may {
    MAY_ANYBODY = 1, /* No permission. */
    MAY_OWN,         /* Any permission at all, because the operation concerns the caller's own leases. */
    MAY_PARTS, /* The permissions that its parts need: nested operations, conditions or watched paths. */
    MAY_LIST,  /* Read permission; objects that the caller may not read are omitted. */
    MAY_READ,
    MAY_USE,    /* Acquire objects, and change those that the caller holds. */
    MAY_MANAGE, /* Break, purge and configure objects. */
    MAY_OPERATE /* Administer the cluster. */
};

/* Returns the name of the permission in policies: "read", "use", "manage" or "operate". */
const char *may_verb(enum may may);

struct apply;
struct txn_args;
struct event;
struct event_kind;
struct fence_kind;
struct footprint;
struct former;
struct grant_kind;
struct operation_result;
struct watch_request;

/* One lease of a renewal request. `renewed` is set after a quorum has confirmed the leader. */
struct renewal {
    uint64_t lease;
    bool renewed;
    /* For a group member's heartbeat, an encoded struct heartbeat_note
     * (coord/primitive/group/rows/heartbeats.h). Otherwise it is empty. */
    struct slice note;
    enum outcome outcome; /* In a batch, what `renews` found for this lease, for use by `renewed`. */
    uint64_t ttl_ms;
};

/* How an operation is offered to AI agents (api/mcp/README.md). The texts address the model. */
struct tool {
    const char *arguments; /* The names of its arguments, with any different defaults: "name ttl=5m wait". */
    const char *description;
    const char *with_grant;    /* What to do after a success that has expires_in_ms. May be NULL. */
    const char *without_grant; /* What to do after a success that has no token. May be NULL. */
};

struct operation {    // NOLINT(clang-analyzer-optin.performance.Padding): ordered for readers
    uint16_t code;    /* Identifies the operation in the log; unique across all kinds. */
    const char *name; /* For example "lock.acquire"; used in metrics, transactions and test scripts. */
    /* For example "POST" and "/v1/locks/{name}/acquire"; NULL if it has no HTTP route. */
    const char *method, *path;
    enum operation_kind kind;
    unsigned flags;
    enum effect effect; /* Required for each command and renewal that clients can call. */
    enum may may;       /* 0 means that clients cannot call the operation. */
    /* A template for the paths of the objects on which `may` is required:
     * - "/locks/{name}" inserts the argument `name`;
     * - "/kv/{prefix}*" covers all paths with that prefix;
     * - "{members.id}" yields one path for each item of a list;
     * - "A|B" means A, or B if the first argument that A names is not set. */
    const char *on;
    uint8_t level;                /* The cluster feature level that it requires (level.h); 0 means any. */
    const struct record *args;    /* The arguments. Each {part} of the path names one of these fields. */
    const struct record *result;  /* The body of a successful response, or NULL. */
    const struct record *refusal; /* Additional fields of its error responses, or NULL. */
    /* For an operation with a `cursor`: the fields of the result that accumulate over its pages, as in
     * "keys prefixes count". Lists are concatenated, and numbers are added. The main list comes first. */
    const char *page;
    /* For an operation that writes settings, the record that GET returns, so that a client can send that
     * response back unchanged. Otherwise NULL. */
    const struct record *shown;
    void (*apply)(struct apply *apply, const void *args);
    /* For a command that can wait: returns true if it would only join a queue in the current state, so
     * that it is not urgent. It must not write. NULL means that this cannot be predicted. */
    bool (*queues)(struct apply *apply, const void *args);
    /* For a command: returns true if these arguments can start a lease, now or later, so that a leader whose memory is
     * full rejects it. NULL means that none can. */
    bool (*starts_lease)(const void *args);
    /* Optional, for a command that frees an object. Returns the session of the waiter that would probably
     * receive the object as a provisional grant (offer.h), or 0. It must not change the rows. */
    uint64_t (*successor)(struct apply *apply, const void *args);
    /* For an operation whose work or response grows with the stored data: adds that data to the footprint
     * (footprint.h). It must not write, and the arguments may exceed their bounds. May be NULL. */
    void (*touches)(struct footprint *footprint, const void *args);
    /* Called after a transaction whose first condition is this query. An error rolls it back. May be NULL. */
    void (*after_txn)(struct apply *apply, const struct txn_args *txn);
    /* For a command that needs less than MAY_MANAGE: returns true if these arguments need it anyway.
     * `apply` checks the permission, and this function makes the request an audited action. NULL means
     * that no arguments need it. */
    bool (*manages)(const void *args);
    /* For a renewal: `renews` names the leases by calling apply_renews, or responds with an error
     * immediately. `renewed` responds after the confirmation. Neither may write. */
    void (*renews)(struct apply *apply, const void *args);
    void (*renewed)(struct apply *apply, const void *args, const struct renewal *renewals, size_t count);
    /* For a query: the path template of the object that it reads, for long polls with since=. Examples are
     * "/locks/{name}" and, for a prefix, "/locks/{prefix}*". NULL means that it supports no long poll. */
    const char *object;
    /* For a query with `object`: returns true if a successful result ends a wait without since=. NULL
     * means that waiting requires since=. */
    bool (*settled)(const void *result);
    /* For a stream: selects the events and the starting revision. */
    void (*watch)(struct arena *arena, const void *args, struct watch_request *request);
    const struct grant_kind *grant; /* What a success grants (grant/grant.h), or NULL. */
    /* The name of the operation that runs instead if the request body is a JSON array. That operation has
     * no path. The array fills its only FIELD_LIST, and the path parameters fill its fields by name. NULL
     * means that the body must be an object. */
    const char *array;
    /* The format of a successful response for Accept: text/plain. "state result" prints these fields on
     * one line, and "tasks: id token payload" prints a line for each item of a list. Tabs separate the
     * fields if strings can contain spaces. NULL selects the default, which prints the tokens
     * (api/http/reply.h). */
    const char *plain;
    /* For a raw query: the content type of the value, which is then returned whatever the client accepts.
     * NULL means arbitrary bytes, returned as application/octet-stream or as JSON. */
    const char *type;
    const struct tool *tool; /* NULL if the operation is not an MCP tool. */
    /* The remaining fields are for the reference and the OpenAPI document. `about` is a one-sentence summary.
     * `description` adds what a caller must know beyond the summary and the arguments, and may be NULL. */
    const char *about, *description;
    /* The codes (outcome.h) with which this operation's own logic can respond, successes first, separated by
     * spaces: "ok lock_held deadlock". It omits those that the layers around any operation produce, such as
     * errors of parsing, permissions, fences, idempotency keys, long polls, capacity and the cluster. */
    const char *outcomes;
};

enum end_reason {
    END_RELEASED = 1,
    END_EXPIRED,
    END_REVOKED,
    END_BROKEN,
    END_TRANSFERRED,
    END_CLIENT_GONE,
    END_TIMEOUT,
    END_DOWNGRADED,
    END_MAX_HOLD
};
extern const char *const end_reason_choices[]; /* The names for FIELD_CHOICE, in the same order. */

/* A request that a holder give up its grant. The holder may ignore it. */
struct yield_request {
    uint64_t since_ms;
    struct slice owner, reason;
};

/* The parsed arguments of a condition TYPE:NAME:WHAT of GET /v1/wait (watch/watch.c). */
struct condition {
    struct slice name, value; /* `value` is set for CONDITION_VALUE. */
    uint64_t number;          /* Set for CONDITION_NUMBER, and as an int64_t for CONDITION_SIGNED. */
};
struct condition_kind {
    const char *type, *what; /* For example "lock" and "free". */
    enum {
        CONDITION_PLAIN,
        CONDITION_NUMBER, /* Written as WHAT:N. */
        CONDITION_SIGNED, /* Written as WHAT:N, where N may be negative. */
        CONDITION_VALUE   /* Written as WHAT, directly followed by the value. */
    } takes;
    uint8_t level; /* The required cluster feature level; 0 means any. */
    /* The name of the query that shows the object. Its `object` path selects the events that can change
     * the condition. */
    const char *query;
    bool (*holds)(struct apply *apply, const struct condition *condition); /* Must not write. */
};

struct primitive {
    const char *name;
    uint8_t code; /* Stored in attachments, waits, timers and deferred work, so it is permanent. */
    const struct operation *operations;
    size_t operation_count;
    /* Called when a lease ends to which this primitive attached `tag` (lease_attach). The attachment has
     * already been removed. */
    void (*lease_ended)(struct apply *apply, uint64_t lease, struct slice tag, enum end_reason reason);
    /* Whether one entry must release all attachments that this primitive has on a lease. Each must be cheap. */
    bool ends_together;
    /* Whether its attachments stay on a lease that is taken away, until that lease expires (lease/lease_take_away.c). */
    bool stays_on_taken_lease;
    /* Called when a former holder (grant/former.h) has been removed because its time or its lease has ended. */
    void (*former_ended)(struct apply *apply, const struct former *former, enum end_reason reason);
    /* Whether its attachments may still be released after the lease's on_expire actions have run. */
    bool may_end_after_actions;
    /* Called after a batch of leases has ended, so that the primitive can store what it cached between the
     * calls of lease_ended. May be NULL. */
    void (*leases_ended)(struct apply *apply);
    /* Called when the wait (index, tag) ends without a grant, with END_TIMEOUT or END_CLIENT_GONE. The
     * wait has already been removed. May be NULL.
     *
     * For a blocked request (grant/blocked_request.h), `index` is the entry in which it arrived, and `tag`
     * is the name of its object. The reason is then END_EXPIRED if the lease that the request named has
     * ended, and END_TIMEOUT if only its node has gone, because the client may retry. */
    void (*wait_ended)(struct apply *apply, uint64_t index, struct slice tag, enum end_reason reason);
    /* Called when the current request, a retry that may wait for `wait_ms`, takes over the wait `tag`. The
     * primitive calls waiter_move and stores the result, but responds to neither request. It is required of
     * every primitive that calls waiter_attach (grant/waiters.h). */
    void (*wait_moved)(struct apply *apply, struct slice tag, uint64_t wait_ms);
    /* For an attachment to a lease, these return its human-readable path ("/locks/deploy") and its number
     * of waiters. Either may be NULL. */
    struct slice (*path)(struct apply *apply, struct slice tag);
    uint64_t (*waiters)(struct apply *apply, struct slice tag);
    /* Returns the pending request that the holder of an attachment give it up, or NULL. May be NULL. */
    const struct yield_request *(*yield)(struct apply *apply, struct slice tag);
    /* Returns the fencing token of an attachment that is a lock hold or a term, or 0. May be NULL. */
    uint64_t (*grant_token)(struct apply *apply, struct slice tag);
    /* Whether an attachment is a waiting request or its remembered place in a queue. May be NULL. */
    bool (*is_wait)(struct slice tag);
    /* The grants that a fence can name (txn/fence.h), terminated by a kind without a prefix. May be NULL. */
    const struct fence_kind *fences;
    /* The kinds of events that the primitive emits (event.h). Their codes are permanent. */
    const struct event_kind *events;
    size_t event_count;
    /* Completes an event that was read from the history if its row lacks some of the data. May be NULL. */
    void (*event_read)(struct rows *rows, struct arena *arena, struct event *event);
    /* Called when an event is trimmed, to delete rows that were kept only for that event. May be NULL. */
    void (*event_gone)(struct apply *apply, const struct event *event);
    /* Called before the history is trimmed by the entries from `first` to `last`. */
    void (*before_trim)(struct apply *apply, uint64_t first, uint64_t last);
    /* Does the work that work_defer postponed. */
    void (*deferred)(struct apply *apply, struct slice tag);
    /* Called when a timer is due (timer_set). */
    void (*timer)(struct apply *apply, uint64_t at_ms, struct slice tag);
    /* Called when the wall clock is set, and when level 3 separates it from entry time. May be NULL. */
    void (*clock_set)(struct apply *apply);
    /* Called by the entry that raises the cluster feature level, with the new level in `apply`. May be NULL. */
    void (*level_raised)(struct apply *apply, uint64_t old_level);
    /* Called by coord_force_new_cluster, so that the primitive can advance counters that clients see and that
     * do not come from an entry's index. May be NULL. */
    void (*new_cluster)(struct apply *apply, uint64_t gap);
    /* The conditions of GET /v1/wait, terminated by one without a type. May be NULL. */
    const struct condition_kind *conditions;
    /* For an attachment whose lease does not exist: returns true if an old level can have left it behind
     * (lease/lease_orphan.h), and `lease_ended` would accept it. May be NULL. */
    bool (*is_orphan)(struct apply *apply, uint64_t lease, struct slice tag);
    /* Aborts if the primitive's rows violate an invariant. */
    void (*check)(struct rows *rows, struct arena *arena);
};

/* The items of FIELD_OPERATIONS and FIELD_RESULTS. */
struct operation_item {
    const struct operation *operation;
    void *args;
};
struct operation_result {
    const struct operation *operation;
    enum outcome outcome;
    const struct record *shape; /* operation->result, operation->refusal, or NULL if there is no data. */
    const void *data;
    struct slice detail;
};

/* All primitives, terminated by NULL. Add a new one to this list in lib/coord/primitives.c. */
extern const struct primitive *const primitives[];

const struct operation *operation_by_code(uint64_t code); /* Returns NULL for an unknown code. */
const struct operation *operation_by_name(struct slice name);
const struct primitive *primitive_by_code(uint8_t code);
const struct primitive *primitive_of(const struct operation *operation);
/* Searches a NULL-terminated list of primitives for an operation, by name if `name` is set and otherwise
 * by code. */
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
/* Returns the cluster feature level that a request with these arguments requires; 0 means any. */
static inline uint64_t operation_level(const struct operation *operation, const void *args)
{
    uint64_t level = record_level(operation->args, args);
    return operation->level > level ? operation->level : level;
}
/* For OPERATION_WAITS: returns the duration field "wait" of the arguments, or of the first nested record
 * that has one, or NULL if there is none. *within is set to the field of that nested record, or to NULL. */
const struct field *operation_wait_field(const struct operation *operation, const struct field **within);
/* Returns how long a request with these arguments may wait; 0 means that it does not wait. */
uint64_t operation_wait_ms(const struct operation *operation, const void *args);
/* Expands a path template such as `on` or `object` with the arguments. If the template refers to a list,
 * `item` selects its element. Returns false if there is no such item. *prefix is set if the path is a
 * prefix. The path is empty if the item could not be parsed (FIELD_EACH). */
bool operation_object(const struct operation *operation, const char *object, const void *args, size_t item,
                      struct buffer *path, bool *prefix);
/* Returns the field of `page` with that zero-based index, or NULL after the last one. */
const struct field *operation_page_field(const struct operation *operation, size_t index);
/* Returns the main list of the result: the first field of `page`, or the only list of an operation without pages.
 * Returns NULL if there is none. */
const struct field *operation_items(const struct operation *operation);
/* Returns true if the result adds nothing to any field of `page`. */
bool operation_page_is_empty(const struct operation *operation, const void *result);
/* Returns the nested operation with that zero-based index, or NULL after the last one. */
const struct operation_item *operation_part(const struct operation *operation, const void *args,
                                            size_t index);
/* Returns true if each success of the operation is written to the node's log. An operation that needs
 * MAY_MANAGE is also recorded in the journal; the others are too frequent for that. For a transaction, use
 * operation_has_audited, which inspects the operations within it. */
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
/* Returns true if clients may use the operation in a transaction. */
static inline bool operation_in_txn(const struct operation *operation)
{
    bool kind = operation->kind == OPERATION_COMMAND ||
                (operation->kind == OPERATION_QUERY && !(operation->flags & OPERATION_AT_LEADER));
    return kind && (operation->path || (operation->flags & OPERATION_TXN));
}

#endif
