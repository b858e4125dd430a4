/* The Range method. The node reads a large range in parts and serves other requests in between. Every part is
 * read at the revision of the first, so the joined result is a consistent snapshot. */
#include "api/etcd/kv_internal.h"

struct reading {
    struct kv_range_args range; /* the request; `at` is set after the first part */
    struct kv_range_args next;  /* the part to read next */
    struct kv_range_result joined;
    size_t capacity;          /* of joined.keys */
    uint64_t revision;        /* for the header; 0 until the first part has arrived */
    struct known_count known; /* the count of an earlier page; `from` is empty if there is none */
    uint64_t between;         /* the keys from known.from up to the start of the range */
    etcd_kv_done *done;
    void *context;
};

static void submit(struct rpc *rpc, struct reading *reading, bool stale, rpc_done *done)
{
    struct call *call = rpc_call_new(rpc, kv_operation(KV_OP_RANGE));
    struct kv_range_args *args = call->request.args;
    *args = reading->next;
    args->key = arena_copy(&call->arena, args->key);
    args->prefix = arena_copy(&call->arena, args->prefix);
    args->from = arena_copy(&call->arena, args->from);
    args->to = arena_copy(&call->arena, args->to);
    call->request.stale = stale;
    call->request.continues = args->continued;
    rpc_submit(rpc, call, done, reading);
}

/* Returns the result, or finishes the RPC and returns NULL. A client that named no revision does not expect
 * that one is compacted. */
static const struct kv_range_result *result_of(struct rpc *rpc, const struct reading *reading,
                                               const struct call *call)
{
    if (call->response.outcome == OUTCOME_OK) return call->response.result;
    if (call->response.outcome == OUTCOME_REVISION_GONE && reading->range.at == reading->revision)
        rpc_fail(rpc, RPC_UNAVAILABLE,
                 "coordd: the revision left the event history while the range was being read; retry, or read "
                 "a smaller range");
    else
        etcd_kv_fail(rpc, call);
    return NULL;
}

/* Removes the keys up to the cursor from the next part. This node has applied the revision of the first part,
 * so later ones are stale reads. */
static void continue_after(struct rpc *rpc, struct reading *reading, struct slice cursor, rpc_done *done)
{
    uint8_t *bound = arena_alloc(rpc_arena(rpc), cursor.size + 1);
    memcpy(bound, cursor.data, cursor.size);
    if (kv_range_descends(&reading->next))
        reading->next.to = slice_of(bound, cursor.size);
    else
        reading->next.from = slice_of(bound, cursor.size + 1);
    reading->next.at = reading->range.at;
    reading->next.continued = true;
    submit(rpc, reading, true, done);
}

static bool is_page(const struct kv_range_args *range)
{
    return !range->key.size && range->limit && range->order == KV_ORDER_KEY && !range->descending &&
           !range->count_only && !range->min_revision && !range->max_revision &&
           !range->min_create_revision && !range->max_create_revision;
}

static void respond(struct rpc *rpc, struct reading *reading)
{
    struct kv_range_result *joined = &reading->joined;
    if (reading->known.from.size) joined->count = joined->matched = reading->known.count - reading->between;
    joined->more = !reading->range.count_only && joined->matched > joined->keys.count;
    if (joined->more && is_page(&reading->range)) etcd_count_remember(&reading->range, joined->count);
    struct etcd_header header = rpc_header(rpc, reading->revision);
    reading->done(rpc, etcd_range_response(rpc_arena(rpc), joined, header), reading->context);
}

static void counted_between(struct rpc *rpc, const struct call *call, void *context)
{
    struct reading *reading = context;
    const struct kv_range_result *part = result_of(rpc, reading, call);
    if (!part) return;
    reading->between += part->count;
    if (part->cursor.size)
        continue_after(rpc, reading, part->cursor, counted_between);
    else
        respond(rpc, reading);
}

static void count_between(struct rpc *rpc, struct reading *reading)
{
    reading->next = (struct kv_range_args){.prefix = reading->range.prefix,
                                           .from = reading->known.from,
                                           .to = reading->range.from,
                                           .at = reading->range.at,
                                           .order = KV_ORDER_KEY,
                                           .count_only = true,
                                           .continued = true};
    submit(rpc, reading, true, counted_between);
}

static bool make_room(struct rpc *rpc, struct reading *reading, size_t count)
{
    struct list *keys = &reading->joined.keys;
    if (count <= reading->capacity) return true;
    reading->capacity = count > 2 * reading->capacity ? count : 2 * reading->capacity;
    if (!rpc_reserve(rpc, reading->capacity * sizeof(struct kv_item))) return false;
    void *items = arena_alloc(rpc_arena(rpc), reading->capacity * sizeof(struct kv_item));
    if (keys->count) memcpy(items, keys->items, keys->count * sizeof(struct kv_item));
    keys->items = items;
    return true;
}

/* Merges a part into the joined keys from the back, and drops the keys beyond the limit. Returns false if the
 * node has no capacity. */
static bool merge(struct rpc *rpc, struct reading *reading, struct list part)
{
    size_t old = reading->joined.keys.count, left = part.count, count = old + left;
    if (reading->range.limit && count > reading->range.limit) count = reading->range.limit;
    if (!make_room(rpc, reading, count)) return false;
    struct kv_item *joined = reading->joined.keys.items;
    const struct kv_item *items = part.items;
    size_t bytes = 0;
    while (left) {
        size_t place = old + left - 1;
        bool is_new = !old || kv_range_precedes(&reading->range, &joined[old - 1], &items[left - 1]);
        struct kv_item item = is_new ? items[--left] : joined[--old];
        if (place >= count) continue;
        if (is_new) {
            item.key = arena_copy(rpc_arena(rpc), item.key);
            item.value = arena_copy(rpc_arena(rpc), item.value);
            item.value_omitted = reading->range.keys_only;
            bytes += item.key.size + item.value.size + sizeof(struct etcd_key_value);
        }
        joined[place] = item;
    }
    reading->joined.keys.count = count;
    return rpc_reserve(rpc, bytes);
}

static void part_read(struct rpc *rpc, const struct call *call, void *context)
{
    struct reading *reading = context;
    const struct kv_range_result *part = result_of(rpc, reading, call);
    if (!part) return;
    bool first = !reading->revision, paging = reading->known.from.size > 0;
    if (first) reading->revision = call->response.revision;
    reading->range.at = part->revision;
    if (first && !part->cursor.size && !paging && reading->next.keys_only == reading->range.keys_only) {
        reading->joined = *part;
        respond(rpc, reading);
        return;
    }
    if (!merge(rpc, reading, part->keys)) return;
    reading->joined.count += part->count;
    reading->joined.matched += part->matched;
    if (reading->range.order == KV_ORDER_KEY && reading->range.limit) {
        reading->next.limit = reading->range.limit - reading->joined.keys.count;
        reading->next.count_only |= !reading->next.limit;
    }
    if (part->cursor.size && !(paging && reading->next.count_only))
        continue_after(rpc, reading, part->cursor, part_read);
    else if (part->cursor.size)
        count_between(rpc, reading);
    else {
        reading->known.from.size = 0; /* The whole range has been counted. */
        respond(rpc, reading);
    }
}

void etcd_kv_range(struct rpc *rpc, const struct etcd_range_request *request, etcd_kv_done *done,
                   void *context)
{
    struct rpc_status status = etcd_check_range(request);
    if (status.code) {
        rpc_finish(rpc, status);
        return;
    }
    struct reading *reading = arena_alloc(rpc_arena(rpc), sizeof *reading);
    reading->range = reading->next = etcd_range_args(rpc_arena(rpc), request);
    reading->done = done;
    reading->context = context;
    if (reading->range.order == KV_ORDER_VALUE)
        reading->next.keys_only = false; /* Merging compares values. */
    if (reading->range.at && is_page(&reading->range))
        reading->next.skip_count = etcd_count_recall(&reading->range, rpc_arena(rpc), &reading->known);
    submit(rpc, reading, request->serializable, part_read);
}
