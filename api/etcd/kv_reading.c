/* What both passes over a range use: the calls for its parts, and the keys that are kept in memory. */
#include "api/etcd/kv_reading.h"

#include "base/memory.h"
#include "base/resource.h"
#include "coord/operation.h"

/* --- calls --- */

void reading_submit(struct rpc *rpc, struct reading *reading, bool stale, rpc_done *done)
{
    struct call *call = rpc_call_new(rpc, kv_operation(KV_OP_RANGE));
    struct kv_range_args *args = call->request.args;
    *args = reading->next;
    args->key = arena_copy(&call->arena, args->key);
    args->prefix = arena_copy(&call->arena, args->prefix);
    args->from = arena_copy(&call->arena, args->from);
    args->to = arena_copy(&call->arena, args->to);
    call->request.stale = stale;
    call->request.wants_compacted = reading->wants_compacted;
    call->request.continues = args->continued;
    rpc_submit(rpc, call, done, reading);
}

void reading_advance(struct reading *reading, struct slice key)
{
    reading->bound.size = 0;
    buffer_add_slice(&reading->bound, key);
    if (kv_range_descends(&reading->next)) {
        reading->next.to = buffer_slice(&reading->bound);
    } else {
        buffer_add_byte(&reading->bound, 0);
        reading->next.from = buffer_slice(&reading->bound);
    }
}

/* This node has applied the revision of the first part, so later ones are stale reads. */
void reading_continue(struct rpc *rpc, struct reading *reading, struct slice cursor, rpc_done *done)
{
    reading_advance(reading, cursor);
    reading->next.at = reading->range.at;
    reading->next.continued = true;
    reading_submit(rpc, reading, true, done);
}

bool reading_fix_revision(struct rpc *rpc, struct reading *reading, const struct call *call)
{
    if (reading->next.continued) return true;
    reading->header = rpc_header(rpc, call->response.revision);
    if (!reading->range.at) reading->range.at = call->response.revision;
    if (reading->range.at <= call->response.revision) return true;
    rpc_finish(rpc, ETCD_FUTURE_REVISION);
    return false;
}

/* A client that named no revision does not expect that one is compacted. */
const void *reading_result(struct rpc *rpc, const struct reading *reading, const struct call *call)
{
    if (call->response.outcome == OUTCOME_OK) return call->response.result;
    struct call cause = etcd_kv_cause(call);
    if (cause.response.outcome == OUTCOME_REVISION_GONE &&
        reading->range.at == (uint64_t)reading->header.revision)
        rpc_fail(rpc, RPC_UNAVAILABLE,
                 "coordd: the revision left the event history while the range was being read; retry, or read "
                 "a smaller range");
    else
        rpc_fail_call(rpc, &cause);
    return NULL;
}

/* --- the kept keys --- */

static size_t bytes_of(const struct kv_item *item)
{
    return READING_ITEM_BYTES + item->key.size + item->value.size;
}

size_t reading_bytes_of(struct list items)
{
    size_t bytes = 0;
    for (size_t i = 0; i < items.count; i++) bytes += bytes_of((const struct kv_item *)items.items + i);
    return bytes;
}

/* The key and the value share one allocation. */
static struct kv_item copy_item(struct reading *reading, struct kv_item item, bool with_value)
{
    if (!with_value) item.value.size = 0;
    uint8_t *bytes = memory_resize(NULL, item.key.size + item.value.size);
    memcpy(bytes, item.key.data, item.key.size);
    if (item.value.size) memcpy(bytes + item.key.size, item.value.data, item.value.size);
    item.key.data = bytes;
    item.value.data = bytes + item.key.size;
    item.value_omitted = reading->range.keys_only;
    reading->kept_bytes += bytes_of(&item);
    return item;
}

static void free_item(struct reading *reading, const struct kv_item *item)
{
    reading->kept_bytes -= bytes_of(item);
    free((void *)item->key.data);
}

void reading_keep(struct reading *reading, struct list part, bool with_values)
{
    size_t old = reading->kept_count, left = part.count, count = old + left;
    if (reading->range.limit && count > reading->range.limit) count = reading->range.limit;
    if (count > old) reading->kept = memory_resize(reading->kept, count * sizeof *reading->kept);
    struct kv_item *kept = reading->kept;
    const struct kv_item *items = part.items;
    while (left) {
        size_t place = old + left - 1;
        bool is_new = !old || kv_range_precedes(&reading->range, &kept[old - 1], &items[left - 1]);
        struct kv_item item = is_new ? items[--left] : kept[--old];
        if (place < count)
            kept[place] = is_new ? copy_item(reading, item, with_values) : item;
        else if (!is_new)
            free_item(reading, &item);
    }
    reading->kept_count = count;
}

void reading_drop_kept(struct reading *reading)
{
    while (reading->kept_count) free_item(reading, &reading->kept[--reading->kept_count]);
    free(reading->kept);
    reading->kept = NULL;
}

/* --- memory --- */

void reading_count_memory(struct rpc *rpc, struct reading *reading, size_t bytes)
{
    rpc_count_memory(rpc, reading->reserved, bytes);
    reading->reserved = bytes;
}

/* Only sorting can take all of the capacity. Other requests always use a little, so no retry would get the last
 * sixteenth. */
bool reading_reserve(struct rpc *rpc, struct reading *reading, size_t bytes)
{
    if (bytes <= reading->reserved) return true;
    if (bytes > resource_maximum(RESOURCE_BYTES_IN_FLIGHT) / 16 * 15) {
        rpc_finish(rpc,
                   RPC_STATUS(FAILED_PRECONDITION,
                              "coordd: too_many_keys: this node has too little memory to sort so large a "
                              "range; set a lower limit, or sort by key"));
        return false;
    }
    if (!rpc_reserve(rpc, bytes - reading->reserved)) return false;
    reading->reserved = bytes;
    return true;
}

void reading_free(void *context)
{
    struct reading *reading = context;
    reading_drop_kept(reading);
    buffer_free(&reading->bound);
}

/* --- the response --- */

struct etcd_range_response *reading_response(const struct reading *reading, struct list items,
                                             struct arena *arena)
{
    struct kv_range_result result = {.keys = items,
                                     .count = reading->count,
                                     .more =
                                         !reading->range.count_only && reading->matched > reading->selected};
    return etcd_range_response(arena, &result, reading->header);
}
