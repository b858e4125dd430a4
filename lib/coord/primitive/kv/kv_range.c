/* Range queries with an order, filters and an exact count, and the compaction mark that limits them. */
#include "coord/primitive/kv/kv.h"

#include "base/check.h"
#include "coord/budget.h"
#include "coord/primitive/kv/kv_count.h"
#include "coord/primitive/kv/kv_results.h"
#include "coord/primitive/kv/kv_time.h"
#include "coord/txn/txn.h"
#include "coord/thresholds.h"

enum {
    PART_BYTES = 2 * 1024 * 1024, /* A part ends when its items have this size. */
    ITEM_BYTES = 16,              /* about the encoded size of an item without its key and value */
    COUNTED_BY_SCAN = 8,          /* Inspecting this many keys costs less than using the count index. */
    SORTED_BYTES = 256            /* Sorting by this many bytes of a value costs as much as one row. */
};

/* --- items --- */

static const struct field item_fields[] = {
    FIELD(1, BYTES, kv_item, key, "key", .about = "The key."),
    FIELD(2, BYTES, kv_item, value, "value", .flags = FIELD_NULL | FIELD_OMISSIBLE,
          .about = "The value of the key, or null with `keys_only`."),
    FIELD(3, UINT, kv_item, size, "size", .about = "Size of the value in bytes."),
    FIELD(4, UINT, kv_item, revision, "revision", .about = "Revision of the key's last put."),
    FIELD(5, UINT, kv_item, create_revision, "create_revision", .about = "Revision that created the key."),
    FIELD(6, UINT, kv_item, version, "version", .about = "Number of puts since the key was created."),
    FIELD(7, LEASE, kv_item, lease, "lease", .about = "Lease that the key is attached to, or null."),
    LEASE_ALIAS_FIELD(9, kv_item, lease_alias),
    FIELD(8, BOOL, kv_item, value_omitted, "value_omitted", .flags = FIELD_HIDDEN),
};
const struct record kv_item_record = RECORD("kv_item", kv_item, item_fields);

struct kv_item kv_item_of(struct slice key, const struct kv_version *version)
{
    return (struct kv_item){.key = key,
                            .size = version->size,
                            .revision = version->revision,
                            .create_revision = version->create_revision,
                            .version = version->version,
                            .lease = version->lease,
                            .lease_alias = version->lease_alias};
}

static uint64_t rank(uint64_t order, const struct kv_item *item)
{
    if (order == KV_ORDER_VERSION) return item->version;
    return order == KV_ORDER_CREATE ? item->create_revision : item->revision;
}

bool kv_range_precedes(const struct kv_range_args *args, const struct kv_item *a, const struct kv_item *b)
{
    int order;
    if (args->order == KV_ORDER_KEY)
        order = slice_compare(a->key, b->key);
    else if (args->order == KV_ORDER_VALUE)
        order = slice_compare(a->value, b->value);
    else
        order = (rank(args->order, a) > rank(args->order, b)) - (rank(args->order, a) < rank(args->order, b));
    return order ? (order < 0) != args->descending : slice_compare(a->key, b->key) < 0;
}

/* --- records --- */

static const char *const order_choices[] = {"key", "version", "create_revision", "revision", "value", NULL};

static const struct field args_fields[] = {
    FIELD(1, BYTES, kv_range_args, key, "key", .max = KV_KEY_MAX,
          .about = "Read only this key. Cannot be combined with `prefix`, `from` or `to`."),
    FIELD(2, BYTES, kv_range_args, prefix, "prefix", .max = KV_KEY_MAX,
          .about = "Read only the keys that start with this prefix."),
    FIELD(3, BYTES, kv_range_args, from, "from", .max = KV_KEY_MAX + 1,
          .about = "Start of the key range (inclusive)."),
    FIELD(4, BYTES, kv_range_args, to, "to", .max = KV_KEY_MAX + 1,
          .about = "End of the key range (exclusive)."),
    FIELD(5, UINT, kv_range_args, at, "at", .min = 1,
          .about = "Read the state at this revision instead of the current state. The revision must still be "
                   "in the event history, and no etcd client may have compacted it."),
    FIELD(6, UINT, kv_range_args, limit, "limit", .min = 1,
          .about = "Return only this many keys, after filtering and sorting (default: all)."),
    FIELD(7, CHOICE, kv_range_args, order, "order", .choices = order_choices, .initial = KV_ORDER_KEY,
          .about = "The property to sort by. Keys that tie are in ascending byte order."),
    FIELD(8, BOOL, kv_range_args, descending, "descending", .about = "Sort in descending order."),
    FIELD(9, BOOL, kv_range_args, keys_only, "keys_only", .about = "Omit the values."),
    FIELD(10, BOOL, kv_range_args, count_only, "count_only", .about = "Return only `count`."),
    FIELD(11, UINT, kv_range_args, min_revision, "min_revision", .min = 1,
          .about = "Omit the keys whose last put has a lower revision."),
    FIELD(12, UINT, kv_range_args, max_revision, "max_revision", .min = 1,
          .about = "Omit the keys whose last put has a higher revision."),
    FIELD(13, UINT, kv_range_args, min_create_revision, "min_create_revision", .min = 1,
          .about = "Omit the keys that were created at a lower revision."),
    FIELD(14, UINT, kv_range_args, max_create_revision, "max_create_revision", .min = 1,
          .about = "Omit the keys that were created at a higher revision."),
    FIELD(15, BOOL, kv_range_args, continued, "continued", .flags = FIELD_HIDDEN),
    FIELD(16, BOOL, kv_range_args, skip_count, "skip_count", .flags = FIELD_HIDDEN),
    KV_AT_TIME_FIELD(17, kv_range_args),
};
const struct record kv_range_args_record = RECORD("kv_range", kv_range_args, args_fields);

static const struct field result_fields[] = {
    FIELD(1, LIST, kv_range_result, keys, "keys", .record = &kv_item_record,
          .about = "The keys in the requested order."),
    FIELD(2, UINT, kv_range_result, count, "count",
          .about = "Number of keys in the whole range, regardless of `limit` and the filters."),
    FIELD(3, BOOL, kv_range_result, more, "more", .about = "True if keys were omitted because of `limit`."),
    FIELD(4, UINT, kv_range_result, revision, "revision", .about = "Revision of the state that was read."),
    FIELD(5, UINT, kv_range_result, matched, "matched", .flags = FIELD_HIDDEN),
    FIELD(6, BYTES, kv_range_result, cursor, "last", .flags = FIELD_HIDDEN),
    FIELD(7, BOOL, kv_range_result, counted, "counted", .flags = FIELD_HIDDEN, .level = 6),
};
const struct record kv_range_record = RECORD("kv_range_result", kv_range_result, result_fields);

/* --- selecting the first keys of an order --- */

/* The keys point into the rows. In the order of keys the items arrive sorted. In any other order they form a heap
 * whose root is the last one, so that a limit bounds the memory. */
struct selection {
    const struct kv_range_args *args;
    struct buffer memory;
    struct kv_item *items;
    size_t count;
    uint64_t key_bytes, value_bytes; /* the size of the items in the result */
};

static void swap(struct kv_item *a, struct kv_item *b)
{
    struct kv_item was = *a;
    *a = *b;
    *b = was;
}

static void sift_down(struct selection *selection, size_t count)
{
    struct kv_item *items = selection->items;
    for (size_t at = 0, child; (child = 2 * at + 1) < count; at = child) {
        if (child + 1 < count && kv_range_precedes(selection->args, &items[child], &items[child + 1]))
            child++;
        if (!kv_range_precedes(selection->args, &items[at], &items[child])) return;
        swap(&items[at], &items[child]);
    }
}

static void sift_up(struct selection *selection)
{
    struct kv_item *items = selection->items;
    for (size_t at = selection->count - 1;
         at && kv_range_precedes(selection->args, &items[(at - 1) / 2], &items[at]); at = (at - 1) / 2)
        swap(&items[(at - 1) / 2], &items[at]);
}

static bool is_full(const struct selection *selection)
{
    return selection->args->limit && selection->count == selection->args->limit;
}

static void select_item(struct selection *selection, const struct kv_item *item)
{
    const struct kv_range_args *args = selection->args;
    if (!is_full(selection)) {
        buffer_add_slice(&selection->memory, slice_of(item, sizeof *item));
        selection->items = (void *)selection->memory.data;
        selection->count++;
        if (args->order != KV_ORDER_KEY) sift_up(selection);
    } else if (args->order != KV_ORDER_KEY && kv_range_precedes(args, item, selection->items)) {
        selection->key_bytes -= ITEM_BYTES + selection->items->key.size;
        if (!args->keys_only) selection->value_bytes -= selection->items->size;
        *selection->items = *item;
        sift_down(selection, selection->count);
    } else {
        return;
    }
    selection->key_bytes += ITEM_BYTES + item->key.size;
    if (!args->keys_only) selection->value_bytes += item->size;
}

/* Returns the items in their order, with copies of their keys and values. */
static struct list selected_items(struct apply *apply, struct selection *selection)
{
    for (size_t end = selection->count; selection->args->order != KV_ORDER_KEY && end > 1;) {
        swap(selection->items, &selection->items[--end]);
        sift_down(selection, end);
    }
    struct kv_item *items = arena_alloc(apply->arena, selection->count * sizeof *items);
    for (size_t i = 0; i < selection->count; i++) {
        struct kv_item *item = &items[i];
        *item = selection->items[i];
        item->key = arena_copy(apply->arena, item->key);
        item->value_omitted = selection->args->keys_only;
    }
    kv_complete_results(apply, items, selection->count);
    return (struct list){items, selection->count};
}

/* --- reading a range --- */

static bool is_within(uint64_t number, uint64_t min, uint64_t max)
{
    return number >= min && (!max || number <= max);
}

/* Counts an existing key, and selects it if it passes the filters. Returns the additional cost in rows. */
static uint64_t consider(struct apply *apply, struct selection *selection, struct kv_range_result *result,
                         struct slice key, const struct kv_version *version)
{
    const struct kv_range_args *args = selection->args;
    result->count++;
    if (!is_within(version->revision, args->min_revision, args->max_revision) ||
        !is_within(version->create_revision, args->min_create_revision, args->max_create_revision))
        return 0;
    result->matched++;
    if (args->count_only) return 0;
    struct kv_item item = kv_item_of(key, version);
    uint64_t cost = args->order != KV_ORDER_KEY;
    if (args->order == KV_ORDER_VALUE) {
        struct kv_version with_value;
        CHECK(kv_version_of(apply, key, version->revision, &with_value));
        item.value = with_value.value;
        /* Later reads invalidate the value (store/packed_rows.h). The cost bounds these copies. */
        if (!is_full(selection) || kv_range_precedes(args, &item, selection->items))
            item.value = arena_copy(apply->arena, item.value);
        cost += 1 + item.size / SORTED_BYTES;
    }
    select_item(selection, &item);
    budget_spend(apply, cost);
    return cost;
}

/* In a transaction, later keys may still displace large values from the selection. */
static bool must_stop(const struct apply *apply, const struct selection *selection)
{
    const struct kv_range_args *args = selection->args;
    if (apply->allowance) return budget_is_exceeded(apply);
    if (apply->in_txn) return budget_is_exceeded(apply) || selection->key_bytes > TXN_ANSWER_MAX;
    if (args->order == KV_ORDER_KEY && is_full(selection)) return args->skip_count;
    return selection->key_bytes + selection->value_bytes >= PART_BYTES;
}

/* Adds the keys that the scan has not reached from the count index, which exists only from level 6. Returns false if
 * they must be inspected. */
static bool count_rest(struct apply *apply, const struct kv_range_args *args, const struct kv_scan *scan,
                       struct kv_range_result *result)
{
    uint64_t rest;
    if (args->skip_count || (args->order != KV_ORDER_KEY && !args->count_only) || args->min_revision ||
        args->max_revision || args->min_create_revision || args->max_create_revision ||
        !kv_count(apply, scan, &rest))
        return false;
    result->matched = result->count += rest;
    return true;
}

static void read_range(struct apply *apply, struct selection *selection, struct kv_range_result *result,
                       uint64_t at)
{
    const struct kv_range_args *args = selection->args;
    /* A scan of the current state need not look for deleted keys. */
    if (args->continued && at >= kv_space(apply).revision) at = KV_NEWEST;
    struct kv_scan scan = kv_scan(apply->arena, args->prefix, args->from, args->to, at);
    uint64_t looks = apply->in_txn ? budget_rows_max(apply->allowance) + 1 : thresholds.page_keys;
    struct kv_version version;
    struct slice key;
    if (kv_range_descends(args)) kv_scan_reverse(apply->arena, &scan);
    while (kv_scan_next(apply, &scan, &looks, &key, &version)) {
        uint64_t cost = consider(apply, selection, result, scan.found, &version);
        if (result->count == selection->count + COUNTED_BY_SCAN && count_rest(apply, args, &scan, result))
            return;
        looks = cost >= looks || must_stop(apply, selection) ? 0 : looks - cost;
    }
    if (looks) return;
    result->cursor = arena_copy(apply->arena, kv_scan_last(&scan));
    result->counted = !apply->in_txn && count_rest(apply, args, &scan, result);
}

/* The entry of a command is not complete, so its own revision is still in the future. */
static bool is_readable(struct apply *apply, const struct kv_range_args *args)
{
    if (!args->at || args->at_time_ms) return true;
    uint64_t floor = kv_floor_for(apply->rows, args->at),
             mark = args->continued ? 0 : kv_compaction_mark(apply->rows);
    bool in_entry = apply->in_txn && !apply->reads_only;
    return kv_revision_within(apply, args->at, mark > floor ? mark : floor, apply->index - in_entry);
}

/* A read below the floor depends on the whole history. */
static uint64_t revision_to_pin(struct apply *apply, uint64_t revision)
{
    uint64_t floor = events_floor(apply->rows);
    return revision > floor ? revision : floor;
}

void kv_range(struct apply *apply, const void *arguments)
{
    const struct kv_range_args *args = arguments;
    if (args->key.size && (args->prefix.size || args->from.size || args->to.size)) {
        apply_invalid(apply, SLICE("set either key, or a range with prefix, from and to, but not both"));
        return;
    }
    struct kv_range_args resolved;
    if (args->at_time_ms) {
        resolved = *args;
        if (!kv_resolve_time(apply, args->at_time_ms, &resolved.at)) return;
        args = &resolved;
    }
    if (!is_readable(apply, args)) return;
    uint64_t at = args->at ? args->at : KV_NEWEST;
    struct kv_range_result *result = arena_alloc(apply->arena, sizeof *result);
    struct selection selection = {.args = args};
    struct kv_version version;
    if (!args->key.size)
        read_range(apply, &selection, result, at);
    else if (kv_at(apply, args->key, at, &version))
        consider(apply, &selection, result, args->key, &version);
    uint64_t bytes = selection.key_bytes + selection.value_bytes;
    kv_charge_results(apply, selection.count, bytes);
    if (budget_is_exceeded(apply)) {
        apply_answer(apply, OUTCOME_BUDGET_EXCEEDED, NULL, NULL);
    } else if (apply->in_txn && !apply->allowance && bytes > TXN_ANSWER_MAX) {
        kv_refuse_limit(apply, TXN_ANSWER_MAX,
                        SLICE("the keys and values of the range exceed 4 MiB; set limit or keys_only, or "
                              "read the range outside the transaction"));
    } else {
        if (!budget_omits_results(apply)) result->keys = selected_items(apply, &selection);
        result->more = !args->count_only && result->matched > result->keys.count;
        result->revision = args->at ? args->at : apply->index;
        if (args->continued || result->cursor.size || (result->more && args->order == KV_ORDER_KEY))
            apply->continues_at = revision_to_pin(apply, result->revision);
        apply_answer(apply, OUTCOME_OK, &kv_range_record, result);
    }
    buffer_free(&selection.memory);
}

/* --- the compaction mark --- */

static const struct field compact_fields[] = {
    FIELD(1, UINT, kv_compact_args, revision, "revision",
          .about = "The oldest revision that etcd clients can still read."),
};
const struct record kv_compact_args_record = RECORD("kv_compact", kv_compact_args, compact_fields);

uint64_t kv_compaction_mark(struct rows *rows)
{
    struct key key = key_of(KEY_COMPACTED);
    return rows_number(rows, key_slice(&key));
}

/* The history is trimmed regardless of the mark, so a mark below its floor is as valid as any other. */
void kv_compact(struct apply *apply, const void *arguments)
{
    const struct kv_compact_args *args = arguments;
    struct key key = key_of(KEY_COMPACTED);
    uint64_t mark = kv_compaction_mark(apply->rows);
    if (!kv_revision_within(apply, args->revision, mark ? mark + 1 : 0,
                            kv_revision(apply->rows, apply->index - 1)))
        return;
    rows_set_number(apply->rows, key_slice(&key), args->revision);
    apply_answer(apply, OUTCOME_OK, NULL, NULL);
}
