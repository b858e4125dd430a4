/* The requests of etcd's KV service, for that service and for those that are built on keys.
 *
 * A revision is a log index. The header of a response has the index of the last entry that changed a key
 * (coord/primitive/kv/kv_revision.h). A key that a request writes therefore has the header's revision as its
 * mod_revision, and a watch from the next revision misses nothing. */
#ifndef COORDD_API_ETCD_KV_H
#define COORDD_API_ETCD_KV_H

#include "api/etcd/rpc.h"
#include "coord/primitive/kv/kv_records.h"

/* A `range_end` of one zero byte means that the range has no upper bound. */
static inline bool etcd_is_endless(struct slice range_end)
{
    return range_end.size == 1 && range_end.data[0] == 0;
}

/* A `key` and `range_end` in coordd's terms: either one key, or the range [from, to). */
struct etcd_keys {
    struct slice key;
    struct slice prefix; /* the longest prefix that every possible key of the range has */
    struct slice from;
    struct slice to; /* empty if the range has no end */
};
/* The result is allocated in the arena. Bounds that exceed the size of a key are shortened without changing
 * the range, and a single key of that size becomes an empty range. */
struct etcd_keys etcd_keys_of(struct arena *arena, struct slice key, struct slice range_end);

/* The result points to the item's key and value. */
struct etcd_key_value etcd_key_value(const struct kv_item *item);

/* Sets the allowance of transactions (coord/budget.h) before the API threads run. 0 derives it from the memory. */
void etcd_kv_set_allowance(uint64_t mib);

/* Receives the response message, which is valid only during the callback. An error finishes the RPC
 * instead. */
typedef void etcd_kv_done(struct rpc *rpc, void *response, void *context);

/* Each function validates and copies the request, and allocates from rpc_arena. An RPC reads one range at a time,
 * and that range must fit into memory. */
void etcd_kv_range(struct rpc *rpc, const struct etcd_range_request *request, etcd_kv_done *done,
                   void *context);
void etcd_kv_delete_range(struct rpc *rpc, const struct etcd_delete_range_request *request,
                          etcd_kv_done *done, void *context);
void etcd_kv_txn(struct rpc *rpc, const struct etcd_txn_request *request, etcd_kv_done *done, void *context);

#endif
