/* The declarations that the files of the KV service share. */
#ifndef COORDD_API_ETCD_KV_INTERNAL_H
#define COORDD_API_ETCD_KV_INTERNAL_H

#include "api/etcd/kv.h"

/* Returns the operations of both branches in turn, or NULL after the last one. */
static inline const struct etcd_request_op *etcd_operation_at(const struct etcd_txn_request *txn,
                                                              size_t index)
{
    if (index < txn->success.count) return &txn->success.items[index];
    index -= txn->success.count;
    return index < txn->failure.count ? &txn->failure.items[index] : NULL;
}

/* --- kv_duplicates.c --- */

/* Returns true if an operation of a branch may put a key that another one may put or delete. */
bool etcd_has_duplicate(const struct etcd_txn_request *txn);

/* --- kv_request.c --- */

/* Returns etcd's error for an invalid request, or RPC_SUCCESS. */
struct rpc_status etcd_check_range(const struct etcd_range_request *request);
struct rpc_status etcd_check_operation(const struct etcd_request_op *request);

/* These translate valid requests, and copy what they need into the arena. */
struct kv_range_args etcd_range_args(struct arena *arena, const struct etcd_range_request *request);
const struct operation *etcd_operation_of(const struct etcd_request_op *request);
/* `args` is zeroed and has the type of etcd_operation_of. */
void etcd_set_args(struct arena *arena, const struct etcd_request_op *request, void *args);

/* --- kv_response.c --- */

/* These translate successful results. A response is allocated in the arena, and points to the keys and values
 * of the result. */
struct etcd_range_response *etcd_range_response(struct arena *arena, const struct kv_range_result *result,
                                                struct etcd_header header);
/* Returns the response message of the result's operation. */
void *etcd_response_of(struct arena *arena, const struct operation *operation, const void *result,
                       struct etcd_header header);
/* Returns a failed call with its own error, or with that of the operation that rolled back its transaction. */
struct call etcd_kv_cause(const struct call *call);
/* Finishes the RPC with that error. */
void etcd_kv_fail(struct rpc *rpc, const struct call *call);

/* --- kv_counts.c --- */

/* The number of keys from `from` to the end of a range, at the range's revision. */
struct known_count {
    struct slice from;
    uint64_t count;
};
void etcd_count_remember(const struct kv_range_args *range, uint64_t count);
/* Finds a count for the same revision, prefix and end, which starts at or before the range. */
bool etcd_count_recall(const struct kv_range_args *range, struct arena *arena, struct known_count *known);

#endif
