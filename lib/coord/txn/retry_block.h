/* Stores the small responses of idempotency keys in blocks. The keys of one scope that differ only in their
 * last character share a block, so a client that numbers its keys needs one row and one timer for many writes.
 *
 * Row: KEY_RETRY_BLOCK, name without the last character of the key -> identity, its creation index, entries
 *
 * An entry consists of that character, its expiry time, the hash of the request and the response. Entries are
 * in the order of their expiry. An expired entry is ignored until the block's timer removes it. Toward the
 * limit of its scope, a block counts as one key, and one more for every RETRY_BLOCK_KEY_BYTES. */
#ifndef COORDD_COORD_TXN_RETRY_BLOCK_H
#define COORDD_COORD_TXN_RETRY_BLOCK_H

#include "coord/txn/retry_scope.h"

enum {
    RETRY_BLOCK_RESPONSE_MAX = 512, /* encoded bytes; a larger response gets a separate row */
    RETRY_BLOCK_KEY_BYTES = 2048,
    RETRY_BLOCK_TAG = 0xff /* The tag of a block's timer begins with this byte, which is not valid UTF-8. */
};

/* What is stored for an idempotency key. A block returns only `answer`, `by` and `hash`. */
struct retry_row {
    uint64_t asked;   /* a fast hash of the operation and its arguments */
    uint64_t index;   /* of the attempt that ran, or that has taken over its wait */
    uint64_t attempt; /* the number of that attempt */
    uint64_t wait_ms; /* If the request has waited, this is the `wait` that its hashes include. */
    uint64_t forget_ms;
    struct list answer;          /* one struct operation_result, or none while the request waits */
    struct slice encoded_answer; /* If set, it is written in place of `answer`, which must be empty. */
    uint64_t large;              /* the size of the response, if it counts as large */
    uint64_t share;    /* See retry_share.h. If it is 0, `large` counts in the scope's `large_bytes`. */
    struct slice by;   /* the caller's identity; empty if access control was off */
    bool scoped;       /* It belongs to the scope of `by`, not to the common scope. */
    uint64_t created;  /* of that scope, as in struct identity */
    struct slice hash; /* a cryptographic hash, because `asked` is easy to forge; empty below level 6 */
};

/* Returns false for a key that could be mistaken for a scoped name or a timer. No API accepts such a key. */
static inline bool retry_block_allows(struct slice key)
{
    return !key.size || (key.data[0] != RETRY_BLOCK_TAG && !memchr(key.data, 0, key.size));
}

/* Returns the number of stored keys at which this request is rejected. Releases, completions and deletes have a
 * reserve, so that a flood of writes does not keep grants from ending. */
uint64_t retry_keys_limit(const struct operation_item *item);

/* Returns the response in the arena, encoded as a record with one field, whose tag is the first byte. */
struct slice retry_response_encode(struct apply *apply, struct operation_result *response);

/* `name` comes from retry_scope_name. Returns false and stores nothing if the response needs a separate row. */
bool retry_block_add(struct apply *apply, struct slice name, const struct retry_row *row,
                     struct slice response);
bool retry_block_find(struct apply *apply, struct slice name, struct retry_row *row);
/* Searches at most `scopes` identities for a request with this key and hash. Returns its name, or else `key`. */
struct slice retry_block_search(struct apply *apply, struct slice key, struct slice hash, size_t scopes);
void retry_block_timer(struct apply *apply, struct slice tag);
/* Checks all blocks and their timers, and returns the number of keys that they count as. */
uint64_t retry_block_check(struct apply *apply);

#endif
