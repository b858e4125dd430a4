/* Operations that contain other operations: transactions (txn.c), and the wrapper that implements the
 * headers Idempotency-Key and Coord-Fence (retry.c). */
#ifndef COORDD_COORD_PRIMITIVE_TXN_H
#define COORDD_COORD_PRIMITIVE_TXN_H

#include "coord/apply.h"

enum {
    TXN_CODE = 7,
    TXN_LIST_MAX = 1024,
    TXN_OPERATIONS_MAX = 128, /* in one list at every level, and in on_expire; below level 5 also in total */
    TXN_TOTAL_MAX = 3072,     /* conditions and operations, including nested ones */
    TXN_TOTAL_LEVEL_5_MAX = 384,
    TXN_DEPTH_MAX = 4,
    TXN_ALLOWANCE_DEPTH_MAX = 129,      /* with an allowance; the most that etcd accepts by default */
    TXN_ANSWER_MAX = 4 * 1024 * 1024,   /* the total size of all results, in bytes */
    TXN_ANSWER_FIRST_MAX = 1536 * 1024, /* the same below level 5 */
    FENCE_MAX = 391,                    /* the size of "member/GROUP/ID", in bytes */
    FENCE_MAX_BELOW_11 = 264,
    RETRY_KEY_MAX = 255,
    RETRY_KEPT_MS = 10 * 60 * 1000, /* how long the response to an idempotency key is stored */
    RETRY_KEPT_MAX = 8000 * 1000,   /* the keys of each identity, counted as in retry_block.h */
    RETRY_KEPT_LEVEL_5_MAX = 1000 * 1000,
    RETRY_ANSWER_MAX = 1792 * 1024, /* the size of one stored response, in bytes */
    RETRY_SMALL_MAX = 1024,         /* Larger responses count toward RETRY_LARGE_BYTES. */
    RETRY_LARGE_BYTES = 64 * 1024 * 1024
};

struct txn_args {
    struct list conditions, then, otherwise; /* struct operation_item */
    uint64_t allowance;                      /* See budget.h. Only the outermost transaction has one. */
};
struct txn_result {
    bool succeeded;
    struct list results; /* struct operation_result */
    uint64_t revision;
};
struct txn_refusal {
    bool succeeded;
    uint64_t position;
    struct list refused; /* the one struct operation_result */
    uint64_t branch;
};
extern const struct operation *const operation_txn;

/* Runs one operation within the current log entry, and moves its response from apply->answers.first to `result`.
 * Returns false if the operation is waiting and has no response yet. */
bool txn_run(struct apply *apply, const struct operation_item *item, struct operation_result *result,
             bool *replayed);

/* Returns whether a fencing token is current. `name` is the name of a lock or, from level 3, "election/"
 * followed by the name of an election. A lock may also have a name of that form. This is unambiguous,
 * because no log entry gives the same token to both the lock and the election. */
bool fence_is_current(struct apply *apply, struct slice name, uint64_t token);
/* Validates operations that are stored now and that a later log entry will run as one transaction.
 * Responds with an error and returns false if they are not a valid transaction, or if the client may not
 * run them. */
bool txn_accepts(struct apply *apply, struct list operations);
/* Runs such stored operations atomically, with the rights that `by` has now. The current log entry must
 * come from a node, not from a client. Returns an empty string on success, or else which operation failed
 * and why. */
struct slice txn_together(struct apply *apply, const struct caller *by, bool is_unverified,
                          struct list operations);

/* Adds a successful operation to the journal if a client requested it and it is privileged (operation.h). */
void txn_note(struct apply *apply, const struct operation_item *item, const struct answer *answer);
/* Returns the result if its status is 401 or 403, or else the first such result within a transaction's
 * result. Returns NULL if there is none. */
const struct operation_result *txn_find_denial(const struct operation_result *result);

/* The arguments of the command that wraps another operation. The inner operation runs at most once for
 * each idempotency key, only while the fencing token is current, and only if `by` is authorized to run it. */
struct guarded_args {
    struct slice retry_key;  /* the idempotency key; empty if there is none */
    struct slice fence_lock; /* empty if the request is not fenced */
    uint64_t fence_token;
    struct list operation;   /* one struct operation_item */
    const struct caller *by; /* the caller; NULL skips authorization */
    struct slice abort_id;   /* empty if wait.abort cannot end the request (wait_abort.h) */
    /* If `retry_key` was derived from the key of a batch: that key, and the number of items in the batch. */
    struct slice batch_key;
    uint64_t batch_size;
    uint64_t attempt; /* The request takes over the wait of an attempt with a lower number. */
    /* The request stores on_expire actions, and the gap of its port applies to it (gap/protected_since.h). */
    bool is_unverified;
};
extern const struct operation *const operation_guarded;
void guarded_apply(struct apply *apply, const void *args);
extern const struct record guarded_record;

/* Stores the responses that the current log entry gave to waiting requests, under their idempotency keys. */
void retry_answered(struct apply *apply);
/* Releases the idempotency key of the request with this log index, whose wait ended without a response. */
void retry_forget(struct apply *apply, uint64_t index);
void retry_timer(struct apply *apply, uint64_t at_ms, struct slice name);
void retry_check(struct rows *rows, struct arena *arena);

extern const struct primitive txn_primitive;

#endif
