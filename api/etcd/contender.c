#include "api/etcd/contender.h"

#include "api/etcd/kv.h"
#include "api/etcd/watch.h"
#include "base/check.h"
#include "coord/apply.h"
#include "coord/primitive/lease/lease.h"
#include "coord/primitive/txn.h"
#include "coord/primitive/watch_keys.h"

enum { DEFAULT_TTL_MS = 60 * 1000 };

static struct slice joined(struct arena *arena, struct slice first, struct slice second)
{
    uint8_t *bytes = arena_alloc(arena, first.size + second.size);
    if (first.size) memcpy(bytes, first.data, first.size);
    memcpy(bytes + first.size, second.data, second.size);
    return slice_of(bytes, first.size + second.size);
}

struct slice contenders_prefix(struct rpc *rpc, struct slice name)
{
    return joined(rpc_arena(rpc), name, SLICE("/"));
}

struct slice contenders_end(struct rpc *rpc, struct slice name)
{
    return joined(rpc_arena(rpc), name, SLICE("0"));
}

static struct slice predecessor_of(const struct contender *contender)
{
    return slice_of(contender->predecessor, contender->predecessor_size);
}

static bool created_its_key(const struct contender *contender)
{
    return contender->create_revision == contender->put_revision;
}

static void finish_lost(struct rpc *rpc, const struct contender *contender)
{
    rpc_finish(rpc, (struct rpc_status){RPC_UNKNOWN, slice_text(contender->lost)});
}

/* --- checking access --- */

static void answer_ok(struct apply *apply, const void *args)
{
    (void)args;
    apply_answer(apply, OUTCOME_OK, NULL, NULL);
}

/* Waiting needs only the permission to read. This query checks the permission to write, without a log entry. */
static const struct field key_fields[] = {FIELD(1, BYTES, kv_delete_args, key, "key")};
static const struct record key_record = RECORD("contender_key", kv_delete_args, key_fields);
static const struct operation check_use = {.name = "kv.put",
                                           .may = MAY_USE,
                                           .on = "/kv/{key}",
                                           .kind = OPERATION_QUERY,
                                           .args = &key_record,
                                           .apply = answer_ok};

static void win(struct rpc *rpc, struct contender *contender)
{
    contender->has_won = true;
    contender->won(rpc, contender, contender->won_revision);
}

static void access_checked(struct rpc *rpc, const struct call *call, void *context)
{
    struct contender *contender = context;
    if (call->outcome != OUTCOME_OK)
        rpc_fail_call(rpc, call);
    else
        win(rpc, contender);
}

static void check_access(struct rpc *rpc, struct contender *contender)
{
    struct call *call = rpc_call_new(rpc, &check_use);
    struct kv_delete_args *args = call->args;
    args->key = arena_copy(&call->arena, contender->key);
    rpc_submit(rpc, call, access_checked, contender);
}

static void key_touched(struct rpc *rpc, const struct call *call, void *context)
{
    struct contender *contender = context;
    const struct kv_put_result *result = call->result;
    if (call->outcome != OUTCOME_OK && call->outcome != OUTCOME_KEY_NOT_FOUND)
        rpc_fail_call(rpc, call);
    else if (call->outcome != OUTCOME_OK || result->create_revision != contender->create_revision)
        finish_lost(rpc, contender);
    else
        win(rpc, contender);
}

/* Another request may wait with the same key, and would delete it if that request were denied. A new revision
 * of the key prevents that. */
static void touch_key(struct rpc *rpc, struct contender *contender)
{
    struct call *call = rpc_call_new(rpc, kv_operation(KV_OP_PUT));
    struct kv_put_args *args = call->args;
    args->key = arena_copy(&call->arena, contender->key);
    args->ignore_value = args->ignore_lease = true;
    rpc_submit(rpc, call, key_touched, contender);
}

static bool is_access_on(struct rpc *rpc)
{
    return dispatcher_view(rpc_dispatcher(rpc))->access_on;
}

/* --- waiting --- */

static void read_queue(struct rpc *rpc);

/* The other watch continues until the queue has been read, because the cleanup needs the revision of the
 * predecessor's deletion if that read is denied. */
static void wake_up(struct rpc *rpc, struct rpc_call **ended)
{
    struct contender *contender = rpc_state(rpc);
    CHECK(contender);
    *ended = NULL;
    if (!contender->reading) read_queue(rpc);
}

static void watch_began(struct rpc *rpc, const struct call *call, void *place)
{
    if (call->outcome == OUTCOME_REVISION_GONE)
        wake_up(rpc, place);
    else if (call->outcome != OUTCOME_OK)
        rpc_fail_call(rpc, call);
}

static void watch_received(struct rpc *rpc, struct chunk *const *chunks, size_t count, bool last,
                           void *context)
{
    struct contender *contender = rpc_state(rpc);
    struct rpc_call **place = context;
    uint64_t changed = 0;
    for (size_t i = 0; i < count && !changed; i++) {
        struct watch_frame frame = watch_frame_of(chunks[i]);
        if (frame.kind == WATCH_FRAME_EVENT) changed = frame.revision;
    }
    if (!changed && !last) {
        rpc_stream_written(*place);
        return;
    }
    if (changed && place == &contender->predecessor_watch) contender->queued_through = changed;
    rpc_cancel(*place);
    wake_up(rpc, place);
}

static void watch_key(struct rpc *rpc, struct slice key, bool puts, uint64_t since, struct rpc_call **place)
{
    static const struct rpc_stream_handler handler = {watch_began, watch_received};
    struct call *call = watch_call_new(rpc, key, (struct slice){0});
    struct watch_keys_args *args = call->args;
    args->no_puts = !puts;
    call->since_given = true;
    call->since = since;
    *place = rpc_submit_stream(rpc, call, &handler, place);
}

static void stop_watching(struct rpc_call **place)
{
    if (*place) rpc_cancel(*place);
    *place = NULL;
}

/* Whether another request may have waited with this key, and has not seen a write since the key became the
 * oldest. `revision` is that of the read in which it is the oldest. */
static bool may_be_shared(const struct contender *contender, const struct etcd_key_value *own,
                          uint64_t revision)
{
    return (uint64_t)own->mod_revision != contender->put_revision ||
           (!created_its_key(contender) && revision != contender->put_revision);
}

/* Each contender waits only for its predecessor, so a release wakes one of them. */
static void queue_read(struct rpc *rpc, void *message, void *context)
{
    const struct etcd_range_response *response = message;
    struct contender *contender = context;
    const struct etcd_key_value *own = NULL, *predecessor = NULL;
    uint64_t revision = (uint64_t)response->header.revision;
    for (size_t i = 0; i < response->kvs.count; i++) {
        const struct etcd_key_value *kv = &response->kvs.items[i];
        if (slice_equal(kv->key, contender->key))
            own = kv;
        else
            predecessor = kv;
    }
    contender->reading = false;
    stop_watching(&contender->own_watch);
    stop_watching(&contender->predecessor_watch);
    if (!own) {
        finish_lost(rpc, contender);
    } else if (!predecessor) {
        contender->won_revision = revision;
        if (is_access_on(rpc) && may_be_shared(contender, own, revision))
            touch_key(rpc, contender);
        else if (is_access_on(rpc) && contender->predecessor_created)
            check_access(rpc, contender);
        else
            win(rpc, contender);
    } else {
        memcpy(contender->predecessor, predecessor->key.data, predecessor->key.size);
        contender->predecessor_size = predecessor->key.size;
        contender->predecessor_created = (uint64_t)predecessor->create_revision;
        contender->queued_through = revision;
        watch_key(rpc, contender->key, is_access_on(rpc), revision, &contender->own_watch);
        watch_key(rpc, predecessor_of(contender), false, revision, &contender->predecessor_watch);
    }
}

/* Reads the contender's own key and the one before it. The range needs permission for the whole prefix, so no
 * policy can hide the holder. */
static void read_queue(struct rpc *rpc)
{
    struct contender *contender = rpc_state(rpc);
    contender->reading = true;
    etcd_kv_range(rpc,
                  &(struct etcd_range_request){.key = contender->prefix,
                                               .range_end = contenders_end(rpc, contender->name),
                                               .limit = 2,
                                               .sort_order = ETCD_SORT_DESCEND,
                                               .sort_target = ETCD_SORT_BY_CREATE,
                                               .keys_only = true,
                                               .max_create_revision = (int64_t)contender->create_revision},
                  queue_read, contender);
}

/* --- joining --- */

static void key_put(struct rpc *rpc, const struct call *call, void *context)
{
    struct contender *contender = context;
    const struct kv_put_result *result = call->result;
    if (call->outcome != OUTCOME_OK && call->outcome != OUTCOME_CREATED) {
        rpc_fail_call(rpc, call);
        return;
    }
    contender->create_revision = result->create_revision;
    contender->put_revision = result->revision;
    read_queue(rpc);
}

/* An existing key is put again. It keeps its place in the queue, and its new revision keeps the cleanup of an
 * earlier request from deleting it. */
static void put_key(struct rpc *rpc, struct contender *contender)
{
    struct arena *arena = rpc_arena(rpc);
    struct call *call = rpc_call_new(rpc, kv_operation(KV_OP_PUT));
    struct kv_put_args *args = call->args;
    contender->key =
        joined(arena, contender->prefix, arena_printf(arena, "%llx", (unsigned long long)contender->lease));
    args->key = arena_copy(&call->arena, contender->key);
    args->value = arena_copy(&call->arena, contender->value);
    args->lease = (uint64_t)contender->lease;
    rpc_outlive(rpc_submit(rpc, call, key_put, contender));
}

static void lease_created(struct rpc *rpc, const struct call *call, void *context)
{
    struct contender *contender = context;
    const struct lease_result *result = call->result;
    if (call->outcome != OUTCOME_CREATED) {
        rpc_fail_call(rpc, call);
        return;
    }
    contender->lease = (int64_t)result->lease;
    put_key(rpc, contender);
}

void contender_start(struct rpc *rpc)
{
    enum { NAME_MAX_BYTES = KV_KEY_MAX - 17 }; /* The key adds a slash and up to 16 digits. */
    struct contender *contender = rpc_state(rpc);
    contender->prefix = contenders_prefix(rpc, contender->name);
    if (contender->name.size > NAME_MAX_BYTES) {
        rpc_fail(rpc, RPC_INVALID_ARGUMENT, "coordd: the name is too long; it can have at most %d bytes",
                 NAME_MAX_BYTES);
    } else if (contender->lease < 0) {
        rpc_finish(rpc, ETCD_LEASE_NOT_FOUND);
    } else if (contender->lease) {
        put_key(rpc, contender);
    } else {
        struct call *call = rpc_call_new(rpc, operation_lease_create);
        struct lease_create_args *args = call->args;
        args->ttl_ms = DEFAULT_TTL_MS;
        rpc_submit(rpc, call, lease_created, contender);
    }
}

/* --- giving up --- */

static struct operation_item item_of(struct arena *arena, enum kv_operation which, const void *args)
{
    const struct operation *operation = kv_operation(which);
    return (struct operation_item){operation, record_copy(operation->args, args, arena, NULL, NULL)};
}

static struct kv_compare_args created_at(struct slice key, uint64_t revision)
{
    return (struct kv_compare_args){
        .key = key, .target = KV_TARGET_CREATE, .result = KV_EQUAL, .create_revision = revision};
}

static struct kv_compare_args unchanged_after(struct slice key, uint64_t revision)
{
    return (struct kv_compare_args){
        .key = key, .target = KV_TARGET_REVISION, .result = KV_LESS, .revision = revision + 1};
}

/* Deletes the contender's key if all conditions hold. */
static void delete_if(struct rpc *rpc, const struct kv_compare_args *conditions, size_t count)
{
    const struct contender *contender = rpc_state(rpc);
    struct call *call = rpc_call_new(rpc, operation_txn);
    struct txn_args *txn = call->args;
    struct operation_item *items = arena_alloc(&call->arena, (1 + count) * sizeof *items);
    items[0] = item_of(&call->arena, KV_OP_DELETE, &(struct kv_delete_args){.key = contender->key});
    for (size_t i = 0; i < count; i++) items[1 + i] = item_of(&call->arena, KV_OP_COMPARE, &conditions[i]);
    txn->then = (struct list){items, 1};
    txn->conditions = (struct list){items + 1, count};
    rpc_submit_detached(rpc, call);
}

/* A client that gives up may have sent the request again, so a key that was written since stays. If the key
 * existed before this request, the client may hold the lock through an earlier one. Such a key is deleted only
 * while it still has a predecessor.
 *
 * A waiter that is denied loses its key unless another request has won with it. No request has won while the
 * predecessor exists, and a winner writes the key after the predecessor's deletion. */
void contender_close(struct rpc *rpc)
{
    const struct contender *contender = rpc_state(rpc);
    bool created = created_its_key(contender), waited = contender->predecessor_created != 0;
    if (contender->has_won || !contender->put_revision || (!created && !waited)) return;
    struct kv_compare_args same = created_at(contender->key, contender->create_revision),
                           queued = created_at(predecessor_of(contender), contender->predecessor_created);
    if (waited && rpc_was_denied(rpc)) {
        delete_if(
            rpc, (struct kv_compare_args[]){same, unchanged_after(contender->key, contender->queued_through)},
            2);
        delete_if(rpc, (struct kv_compare_args[]){same, queued}, 2);
    } else {
        delete_if(rpc,
                  (struct kv_compare_args[]){same, unchanged_after(contender->key, contender->put_revision),
                                             queued},
                  created ? 2 : 3);
    }
}
