/* The atomic deletion of a range of keys. kv_deletion.c takes over if the range is too large for that. */
#include "coord/primitive/kv/kv.h"

#include "coord/access/etcd_rights.h"
#include "coord/budget.h"
#include "coord/legacy/details.h"
#include "coord/primitive/kv/kv_results.h"

static const struct field delete_prefix_fields[] = {
    FIELD(1, BYTES, kv_delete_prefix_args, prefix, "prefix", .flags = FIELD_SELECTOR, .max = KV_KEY_MAX,
          .about = "Delete the keys that start with this prefix."),
    FIELD(2, BYTES, kv_delete_prefix_args, from, "from", .flags = FIELD_SELECTOR, .max = KV_KEY_MAX + 1,
          .about = "Start of the key range (inclusive)."),
    FIELD(3, BYTES, kv_delete_prefix_args, to, "to", .flags = FIELD_SELECTOR, .max = KV_KEY_MAX + 1,
          .about = "End of the key range (exclusive)."),
    FIELD(4, UINT, kv_delete_prefix_args, limit, "limit", .min = 1, .max = KV_DELETE_MAX,
          .about = "Atomically delete at most this many keys, in key order. Fewer are deleted if the keys "
                   "are more than 8 MiB long in total."),
    FIELD(5, BOOL, kv_delete_prefix_args, prev, "prev", .level = 5,
          .about = "Return the deleted keys with their values, which may have 8 MiB in total. This also "
                   "requires read permission."),
    FIELD(6, BOOL, kv_delete_prefix_args, bulk, "bulk", .flags = FIELD_HIDDEN, .level = 5),
};
const struct record kv_delete_prefix_record =
    RECORD("kv_delete_prefix", kv_delete_prefix_args, delete_prefix_fields);

static const struct field delete_prefix_result_fields[] = {
    FIELD(1, UINT, kv_delete_prefix_result, deleted, "deleted", .about = "Number of keys that were deleted."),
    FIELD(2, BOOL, kv_delete_prefix_result, more, "more",
          .about = "True if matching keys remain because of `limit`."),
    FIELD(3, UINT, kv_delete_prefix_result, revision, "revision",
          .about = "Revision at which the deletion was complete."),
    FIELD(
        4, LIST, kv_delete_prefix_result, prev, "prev", .flags = FIELD_ON_REQUEST, .record = &kv_item_record,
        .level = 5,
        .about =
            "The deleted keys in byte order. Present only if the request set `prev` and keys were deleted."),
    FIELD(5, UINT, kv_delete_prefix_result, first_revision, "first_revision", .flags = FIELD_NULL, .level = 6,
          .about = "Revision at which the deletion began. All deleted keys existed just before it."),
};
const struct record kv_delete_prefix_result_record =
    RECORD("kv_delete_prefix_result", kv_delete_prefix_result, delete_prefix_result_fields);

/* An amount of keys. Each deleted key is written several times, so its size matters and that of its value does
 * not. */
struct amount {
    uint64_t keys, bytes;
};

/* Rejects a transaction that has exceeded its allowance, before it does the work. */
static bool is_allowed(struct apply *apply)
{
    if (!apply->allowance || !budget_is_exceeded(apply)) return true;
    return apply_reject(apply, OUTCOME_BUDGET_EXCEEDED, (struct slice){0});
}

/* Finds the first keys that fit into `room`, and whether there are more. Responds with an error and returns false
 * if one of them may not be deleted. */
static bool survey(struct apply *apply, const struct kv_delete_prefix_args *args, struct amount room,
                   struct kv_delete_prefix_result *result, const struct kv_found **found)
{
    struct kv_scan scan = kv_scan(apply->arena, args->prefix, args->from, args->to, KV_NEWEST);
    CHAIN(, kv_found) keys = {0};
    bool guards = kv_any_guard(apply);
    struct kv_version version;
    struct slice key;
    uint64_t looks = UINT64_MAX, moved_max = apply->bytes_moved + MOVED_REJECT + apply->allowance;
    while (kv_scan_next(apply, &scan, &looks, &key, &version)) {
        if (apply->allowance) budget_spend(apply, key_weight(key) * BUDGET_KEY_DELETED);
        if (!is_allowed(apply)) return false;
        result->more =
            result->deleted == room.keys || key.size > room.bytes || budget_moved_over(apply, moved_max);
        if (result->more) break;
        if (guards && kv_guarded(apply, key)) return false;
        if (version.revision == apply->index) return kv_refuse_second_change(apply);
        struct kv_found *one = arena_alloc(apply->arena, sizeof *one);
        *one = (struct kv_found){.key = arena_copy(apply->arena, key), .version = version};
        CHAIN_APPEND(&keys, one, link);
        result->deleted++;
        room.bytes -= key.size;
    }
    *found = keys.first;
    return true;
}

/* Returns what this entry has deleted. Level 1 does not count single deletes. */
static struct amount deleted_before(const struct apply *apply)
{
    if (!rule_holds(apply, RULE_ALL_DELETES_COUNT)) return (struct amount){apply->kv.deleted_by_prefix, 0};
    struct amount deleted = {0};
    for (const struct event *event = apply->events.first; event; event = event->link.next) {
        if (event->primitive != &kv_primitive || event->kind->code != KV_DELETED) continue;
        deleted.keys++;
        deleted.bytes += event->path.size - strlen("/kv/");
    }
    return deleted;
}

/* Returns what this entry may still delete. */
static struct amount room_of(const struct apply *apply, const struct kv_delete_prefix_args *args)
{
    if (apply->allowance) return (struct amount){UINT64_MAX, UINT64_MAX};
    struct amount before = deleted_before(apply), room = {0};
    if (before.keys < KV_DELETE_MAX) room.keys = KV_DELETE_MAX - before.keys;
    if (before.bytes < KV_DELETE_KEY_BYTES_MAX) room.bytes = KV_DELETE_KEY_BYTES_MAX - before.bytes;
    if (args->bulk && !apply->in_txn) room.keys = KV_BULK_DELETE_MAX;
    if (!rule_holds(apply, RULE_ENTRY_BYTES)) room.bytes = UINT64_MAX;
    return room;
}

/* Responds that only `fitting` keys of the range can be deleted atomically. */
static void refuse_size(struct apply *apply, uint64_t fitting, struct amount room)
{
    if (!apply->in_txn && rule_holds(apply, RULE_DELETES_CONTINUE))
        kv_refuse_limit(apply, fitting < room.keys ? KV_PREV_BYTES_MAX : room.keys,
                        SLICE("the range is too large to return its previous values, so nothing was deleted; "
                              "delete a smaller range, or do not request them"));
    else if (fitting < room.keys)
        kv_refuse_limit(apply, KV_DELETE_KEY_BYTES_MAX,
                        SLICE("the keys that a transaction deletes can be 8 MiB long in total; set limit, or "
                              "delete the range outside the transaction"));
    else if (room.keys == KV_BULK_DELETE_MAX)
        kv_refuse_limit(
            apply, KV_BULK_DELETE_MAX,
            SLICE("the range has more than 64,000 keys, so nothing was deleted; delete smaller ranges"));
    else if (room.keys < KV_DELETE_MAX)
        kv_refuse_limit(
            apply, KV_DELETE_MAX,
            slice_text(DETAIL(apply, OLD_TXN_DELETES,
                              "a transaction can delete at most 10,000 keys in total; set limit, or "
                              "split the transaction")));
    else
        kv_refuse_limit(
            apply, KV_DELETE_MAX,
            slice_text(
                DETAIL(apply, OLD_DELETE_SIZE,
                       "more than 10,000 keys match; set limit, and repeat the request while more is true")));
}

/* Sets result->prev, or responds with an error if that would be too large. */
static bool collect_prev(struct apply *apply, const struct kv_found *found,
                         struct kv_delete_prefix_result *result)
{
    uint64_t bytes = 0;
    for (const struct kv_found *one = found; one; one = one->link.next)
        bytes += one->key.size + one->version.size;
    kv_charge_results(apply, result->deleted, bytes);
    if (!is_allowed(apply)) return false;
    if (budget_omits_results(apply)) return true;
    if (!apply->allowance && bytes > KV_PREV_BYTES_MAX) {
        kv_refuse_limit(apply, KV_PREV_BYTES_MAX,
                        SLICE("the previous keys and values exceed 8 MiB, so nothing was deleted; delete a "
                              "smaller range, or do not request them"));
        return false;
    }
    struct kv_item *item = arena_alloc(apply->arena, result->deleted * sizeof *item);
    result->prev = (struct list){item, result->deleted};
    for (; found; found = found->link.next, item++) *item = kv_item_of(found->key, &found->version);
    kv_complete_results(apply, result->prev.items, result->prev.count);
    return true;
}

static bool may_read(struct apply *apply, const struct kv_delete_prefix_args *args)
{
    struct key_range range = {args->from, args->to};
    return (apply->restricted && etcd_rights_cover(apply->identity, MAY_READ, range)) ||
           access_allows_prefix(apply, MAY_READ, access_path(apply->arena, "/kv/", args->prefix));
}

void kv_delete_prefix(struct apply *apply, const void *arguments)
{
    const struct kv_delete_prefix_args *args = arguments;
    struct kv_delete_prefix_result *result = arena_alloc(apply->arena, sizeof *result);
    if (!args->prefix.size && !args->from.size && !args->to.size) {
        apply_invalid(apply,
                      slice_text(DETAIL(apply, OLD_NO_KEYS, "no keys are selected; set prefix, from or to")));
        return;
    }
    if (args->prev && !may_read(apply, args)) return;
    struct amount room = room_of(apply, args);
    bool limited = args->limit && args->limit <= room.keys;
    const struct kv_found *found = NULL;
    if (limited) room.keys = args->limit;
    if (!survey(apply, args, room, result, &found)) return;
    if (result->more && !limited) {
        if (!apply->in_txn && !args->prev && rule_holds(apply, RULE_DELETES_CONTINUE))
            kv_deletion_begin(apply, args);
        else
            refuse_size(apply, result->deleted, room);
        return;
    }
    if (args->prev && !collect_prev(apply, found, result)) return;
    if (!apply->allowance) budget_spend(apply, result->deleted * BUDGET_KEY_DELETED);
    apply->kv.deleted_by_prefix += result->deleted;
    kv_delete_all(apply, found, result->deleted);
    result->first_revision = result->revision = apply->index;
    apply_answer(apply, OUTCOME_OK, &kv_delete_prefix_result_record, result);
}
