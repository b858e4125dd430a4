/* Validates the requests of the KV service and translates them into coordd's operations. */
#include "api/etcd/kv_internal.h"

#include "base/min_max.h"
#include "coord/txn/txn.h"

/* --- keys --- */

static bool is_one_key(struct slice key, struct slice range_end)
{
    if (key.size > KV_KEY_MAX) return false;
    return !range_end.size ||
           (range_end.size == key.size + 1 && !range_end.data[key.size] && slice_starts_with(range_end, key));
}

/* No key lies between a longer bound and its first KV_KEY_MAX bytes followed by a zero byte. */
static struct slice bound_of(struct arena *arena, struct slice bound)
{
    if (bound.size <= KV_KEY_MAX) return arena_copy(arena, bound);
    uint8_t *bytes = arena_alloc(arena, KV_KEY_MAX + 1);
    memcpy(bytes, bound.data, KV_KEY_MAX);
    return slice_of(bytes, KV_KEY_MAX + 1);
}

/* The range from "a/" to "a0" has the prefix "a/", which is longer than the common start of its bounds. */
static size_t prefix_size(struct slice from, struct slice to)
{
    size_t size = 0;
    if (to.size) {
        if (slice_compare(to, from) <= 0) return from.size;
        while (size < from.size && from.data[size] == to.data[size]) size++;
        if (size == from.size || to.size != size + 1 || to.data[size] != from.data[size] + 1) return size;
        size++;
    }
    while (size < from.size && from.data[size] == 0xff) size++;
    return size;
}

struct etcd_keys etcd_keys_of(struct arena *arena, struct slice key, struct slice range_end)
{
    if (is_one_key(key, range_end)) return (struct etcd_keys){.key = arena_copy(arena, key)};
    struct etcd_keys keys = {.from = bound_of(arena, key)};
    if (!etcd_is_endless(range_end)) keys.to = range_end.size ? bound_of(arena, range_end) : keys.from;
    size_t size = prefix_size(keys.from, keys.to);
    keys.prefix = slice_of(keys.from.data, size < KV_KEY_MAX ? size : KV_KEY_MAX);
    return keys;
}

/* --- validation --- */

struct rpc_status etcd_check_range(const struct etcd_range_request *request)
{
    if (!request->key.size) return ETCD_EMPTY_KEY;
    if ((uint32_t)request->sort_order > ETCD_SORT_DESCEND ||
        (uint32_t)request->sort_target > ETCD_SORT_BY_VALUE)
        return ETCD_INVALID_SORT_OPTION;
    return RPC_SUCCESS;
}

_Static_assert(KV_KEY_MAX == 4096, "the message below names the limit");

static struct rpc_status check_put(const struct etcd_put_request *request)
{
    if (!request->key.size) return ETCD_EMPTY_KEY;
    if (request->ignore_value && request->value.size) return ETCD_VALUE_PROVIDED;
    if (request->ignore_lease && request->lease) return ETCD_LEASE_PROVIDED;
    if (request->value.size > KV_VALUE_MAX) return ETCD_REQUEST_TOO_LARGE;
    if (request->key.size > KV_KEY_MAX)
        return RPC_STATUS(INVALID_ARGUMENT, "coordd: the key is too long; a key can have at most 4096 bytes");
    return RPC_SUCCESS;
}

static struct rpc_status check_compare(const struct etcd_compare *compare)
{
    if (!compare->key.size) return ETCD_EMPTY_KEY;
    if ((uint32_t)compare->result > ETCD_COMPARE_NOT_EQUAL || (uint32_t)compare->target > ETCD_TARGET_LEASE)
        return RPC_STATUS(INVALID_ARGUMENT, "coordd: a compare has an unknown result or target");
    if (compare->target == ETCD_TARGET_VALUE && compare->value.size > KV_VALUE_MAX)
        return ETCD_REQUEST_TOO_LARGE;
    return RPC_SUCCESS;
}

/* The size of a transaction. */
struct extent {
    size_t total; /* all compares and operations */
    size_t depth;
    size_t along_path; /* the highest sum of the longest lists of transactions that contain each other */
};

/* `path` describes the transactions around the request. */
static struct rpc_status check(const struct etcd_request_op *request, struct extent path,
                               struct extent *whole)
{
    const struct etcd_txn_request *txn = request->txn;
    if (request->range) return etcd_check_range(request->range);
    if (request->put) return check_put(request->put);
    if (request->delete_range) return request->delete_range->key.size ? RPC_SUCCESS : ETCD_EMPTY_KEY;
    if (!txn) return ETCD_KEY_NOT_FOUND; /* This is etcd's error for an empty operation. */
    size_t longest = larger(txn->compare.count, larger(txn->success.count, txn->failure.count));
    if (longest > TXN_LIST_MAX) return ETCD_TOO_MANY_OPS;
    path.depth++;
    path.along_path += longest;
    whole->total += txn->compare.count + txn->success.count + txn->failure.count;
    whole->depth = larger(whole->depth, path.depth);
    whole->along_path = larger(whole->along_path, path.along_path);
    struct rpc_status status = RPC_SUCCESS;
    const struct etcd_request_op *part;
    for (size_t i = 0; i < txn->compare.count && !status.code; i++)
        status = check_compare(&txn->compare.items[i]);
    for (size_t i = 0; !status.code && (part = etcd_operation_at(txn, i)); i++)
        status = check(part, path, whole);
    return status;
}

enum { ETCD_MAX_TXN_OPS = TXN_ALLOWANCE_DEPTH_MAX - 1 }; /* etcd's default, which limits `along_path` */

struct rpc_status etcd_check_operation(const struct etcd_request_op *request)
{
    struct extent whole = {0};
    struct rpc_status status = check(request, whole, &whole);
    if (status.code || !request->txn) return status;
    bool fits_native = whole.total <= TXN_TOTAL_MAX && whole.depth <= TXN_DEPTH_MAX;
    bool fits_etcd = whole.along_path <= ETCD_MAX_TXN_OPS;
    if (!fits_native && !fits_etcd) return ETCD_TOO_MANY_OPS;
    return etcd_has_duplicate(request->txn) ? ETCD_DUPLICATE_KEY : RPC_SUCCESS;
}

/* --- translation --- */

/* No revision, version or count reaches the upper bound. */
static uint64_t clamped(int64_t number)
{
    if (number < 0) return 0;
    return (uint64_t)(number < FIELD_SIGNED_MAX ? number : FIELD_SIGNED_MAX);
}

struct kv_range_args etcd_range_args(struct arena *arena, const struct etcd_range_request *request)
{
    static const uint64_t orders[] = {[ETCD_SORT_BY_KEY] = KV_ORDER_KEY,
                                      [ETCD_SORT_BY_VERSION] = KV_ORDER_VERSION,
                                      [ETCD_SORT_BY_CREATE] = KV_ORDER_CREATE,
                                      [ETCD_SORT_BY_MOD] = KV_ORDER_REVISION,
                                      [ETCD_SORT_BY_VALUE] = KV_ORDER_VALUE};
    struct etcd_keys keys = etcd_keys_of(arena, request->key, request->range_end);
    bool none_passes = request->max_mod_revision < 0 || request->max_create_revision < 0;
    return (struct kv_range_args){.key = keys.key,
                                  .prefix = keys.prefix,
                                  .from = keys.from,
                                  .to = keys.to,
                                  .at = clamped(request->revision),
                                  .limit = clamped(request->limit),
                                  .order = orders[request->sort_target],
                                  .min_revision =
                                      clamped(none_passes ? INT64_MAX : request->min_mod_revision),
                                  .max_revision = clamped(request->max_mod_revision),
                                  .min_create_revision = clamped(request->min_create_revision),
                                  .max_create_revision = clamped(request->max_create_revision),
                                  .descending = request->sort_order == ETCD_SORT_DESCEND,
                                  .keys_only = request->keys_only,
                                  .count_only = request->count_only};
}

static void set_compare(struct arena *arena, const struct etcd_compare *compare, struct kv_compare_args *args)
{
    static const uint64_t relations[] = {[ETCD_COMPARE_EQUAL] = KV_EQUAL,
                                         [ETCD_COMPARE_GREATER] = KV_GREATER,
                                         [ETCD_COMPARE_LESS] = KV_LESS,
                                         [ETCD_COMPARE_NOT_EQUAL] = KV_NOT_EQUAL};
    const int64_t operands[] = {[ETCD_TARGET_VERSION] = compare->version,
                                [ETCD_TARGET_CREATE] = compare->create_revision,
                                [ETCD_TARGET_MOD] = compare->mod_revision,
                                [ETCD_TARGET_LEASE] = compare->lease};
    int64_t operand = operands[compare->target];
    struct etcd_keys keys = etcd_keys_of(arena, compare->key, compare->range_end);
    *args = (struct kv_compare_args){.key = keys.key,
                                     .prefix = keys.prefix,
                                     .from = keys.from,
                                     .to = keys.to,
                                     .target = KV_TARGET_VERSION,
                                     .result = relations[compare->result]};
    if (operand < 0 && compare->target != ETCD_TARGET_LEASE) {
        /* Every key is greater, so use a condition that always holds or never holds. */
        args->version = args->result == KV_GREATER || args->result == KV_NOT_EQUAL ? clamped(INT64_MAX) : 0;
        args->result = KV_LESS;
    } else if (compare->target == ETCD_TARGET_VERSION) {
        args->version = clamped(operand);
    } else if (compare->target == ETCD_TARGET_CREATE) {
        args->target = KV_TARGET_CREATE;
        args->create_revision = clamped(operand);
    } else if (compare->target == ETCD_TARGET_MOD) {
        args->target = KV_TARGET_REVISION;
        args->revision = clamped(operand);
    } else if (compare->target == ETCD_TARGET_LEASE) {
        args->target = KV_TARGET_LEASE;
        args->lease = (uint64_t)operand;
        args->by_alias = true;
    } else {
        args->target = KV_TARGET_VALUE;
        args->value = arena_copy(arena, compare->value);
    }
}

static struct operation_item item_of(struct arena *arena, const struct operation *operation)
{
    return (struct operation_item){operation, arena_alloc(arena, operation->args->size)};
}

static struct list branch_of(struct arena *arena, const struct etcd_request_op *requests, size_t count)
{
    struct operation_item *items = arena_alloc(arena, count * sizeof *items);
    for (size_t i = 0; i < count; i++) {
        items[i] = item_of(arena, etcd_operation_of(&requests[i]));
        etcd_set_args(arena, &requests[i], items[i].args);
    }
    return (struct list){items, count};
}

static void set_txn(struct arena *arena, const struct etcd_txn_request *request, struct txn_args *args)
{
    struct operation_item *conditions = arena_alloc(arena, request->compare.count * sizeof *conditions);
    for (size_t i = 0; i < request->compare.count; i++) {
        conditions[i] = item_of(arena, kv_operation(KV_OP_COMPARE));
        set_compare(arena, &request->compare.items[i], conditions[i].args);
    }
    args->conditions = (struct list){conditions, request->compare.count};
    args->then = branch_of(arena, request->success.items, request->success.count);
    args->otherwise = branch_of(arena, request->failure.items, request->failure.count);
}

static void set_delete(struct arena *arena, const struct etcd_delete_range_request *request, void *args)
{
    struct etcd_keys keys = etcd_keys_of(arena, request->key, request->range_end);
    if (keys.key.size)
        *(struct kv_delete_args *)args = (struct kv_delete_args){.key = keys.key, .prev = request->prev_kv};
    else
        *(struct kv_delete_prefix_args *)args = (struct kv_delete_prefix_args){
            .prefix = keys.prefix, .from = keys.from, .to = keys.to, .prev = request->prev_kv, .bulk = true};
}

const struct operation *etcd_operation_of(const struct etcd_request_op *request)
{
    if (request->range) return kv_operation(KV_OP_RANGE);
    if (request->put) return kv_operation(KV_OP_PUT);
    if (request->txn) return operation_txn;
    bool one_key = is_one_key(request->delete_range->key, request->delete_range->range_end);
    return kv_operation(one_key ? KV_OP_DELETE : KV_OP_DELETE_PREFIX);
}

void etcd_set_args(struct arena *arena, const struct etcd_request_op *request, void *args)
{
    const struct etcd_put_request *put = request->put;
    if (request->range)
        *(struct kv_range_args *)args = etcd_range_args(arena, request->range);
    else if (put)
        *(struct kv_put_args *)args = (struct kv_put_args){.key = arena_copy(arena, put->key),
                                                           .value = arena_copy(arena, put->value),
                                                           .lease = (uint64_t)put->lease,
                                                           .by_alias = put->lease != 0,
                                                           .prev = put->prev_kv,
                                                           .ignore_value = put->ignore_value,
                                                           .ignore_lease = put->ignore_lease};
    else if (request->txn)
        set_txn(arena, request->txn, args);
    else
        set_delete(arena, request->delete_range, args);
}
