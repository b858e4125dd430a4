/* Transactions and safe retries (Idempotency-Key, Coord-Fence): operations within an operation. */
#ifndef COORDD_COORD_PRIMITIVE_TXN_H
#define COORDD_COORD_PRIMITIVE_TXN_H

#include "coord/apply.h"

enum {
    TXN_CODE = 7,
    TXN_OPERATIONS_MAX = 128, /* conditions and operations, nested ones too */
    TXN_DEPTH_MAX = 4,
    TXN_ANSWER_MAX = 1536 * 1024, /* bytes of all results */
    FENCE_MAX = 264,              /* bytes: "election/" and a name */
    RETRY_KEY_MAX = 255,
    RETRY_KEPT_MS = 10 * 60 * 1000, /* how long a first answer is kept */
    RETRY_KEPT_MAX = 1000 * 1000,   /* how many, for each identity */
    RETRY_ANSWER_MAX = 1792 * 1024, /* bytes of one */
    RETRY_SMALL_MAX = 1024,         /* larger ones are large, and have together: */
    RETRY_LARGE_BYTES = 64 * 1024 * 1024
};

/* Runs one operation in this entry and takes its answer out of apply->answers. False: it has none yet, it
 * waits. */
bool txn_run(struct apply *apply, const struct operation_item *item, struct operation_result *result,
             bool *replayed);

/* Is that token current? `name` is a lock, or "election/" and the name of an election (since level 3). Locks
 * may be called so, too: no entry gives both the same token. */
bool fence_is_current(struct apply *apply, struct slice name, uint64_t token);
/* Operations that are written down, to be done together by a later entry. False: the request is answered, as
 * they make no transaction, or its client may not do them. */
bool txn_accepts(struct apply *apply, struct list operations);
/* That entry, which is a node's own: with the rights that `by` has now, all or none. Empty, or what was
 * refused and why. */
struct slice txn_together(struct apply *apply, const struct caller *by, struct list operations);

/* Adds a successful operation to the journal if a client requested it and it is privileged (operation.h). */
void txn_note(struct apply *apply, const struct operation_item *item, const struct answer *answer);
/* Returns the result if its status is 401 or 403, or else the first such result within a transaction's
 * result. Returns NULL if there is none. */
const struct operation_result *txn_find_denial(const struct operation_result *result);

/* The command around a command: it is done once for its key, only while the fence is current, and if `by` may
 * have it done. */
struct guarded_args {
    struct slice retry_key;  /* empty: none */
    struct slice fence_lock; /* empty: none */
    uint64_t fence_token;
    struct list operation;   /* one struct operation_item */
    const struct caller *by; /* NULL: not asked */
};
extern const struct operation *const operation_guarded;
/* The operation within; itself when there is none. */
const struct operation *guarded_operation(const struct guarded_args *args);
void guarded_apply(struct apply *apply, const void *args);
extern const struct record guarded_record;

/* The requests that wait and have just been answered in this entry: their answers are kept. */
void retry_answered(struct apply *apply);
/* The wait of the request of entry `index` ended without an answer: its key is free again. */
void retry_forget(struct apply *apply, uint64_t index);
void retry_timer(struct apply *apply, uint64_t at_ms, struct slice name);
void retry_check(struct rows *rows, struct arena *arena);

extern const struct primitive txn_primitive;

#endif
