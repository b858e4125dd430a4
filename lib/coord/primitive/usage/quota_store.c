/* Stores and counts quotas. A range is counted in path order, and a write changes the quota's counter only if
 * the count has passed its path. The counter is therefore exact when the count ends. */
#include "coord/primitive/usage/usage.h"

#include "coord/budget.h"

static const struct field quota_row_fields[] = {
    FIELD(1, TEXTS, quota_row, paths, "paths"),
    FIELD(2, UINT, quota_row, revision, "revision"),
    FIELD(3, BOOL, quota_row, counting, "counting"),
};
static const struct record quota_row_record = RECORD("quota_row", quota_row, quota_row_fields);

bool quota_row_get(struct apply *apply, struct slice name, struct quota_row *row)
{
    struct key key = key_with(KEY_QUOTA, name);
    return row_get(apply, key_slice(&key), &quota_row_record, row);
}

struct list quota_ranges(struct arena *arena, struct list paths)
{
    struct path_range *ranges = arena_alloc(arena, 2 * paths.count * sizeof *ranges);
    size_t count = 0;
    for (size_t i = 0; i < paths.count; i++)
        count += ranges_of_rule(arena, ((const struct slice *)paths.items)[i], ranges + count);
    ranges_sort(ranges, count);
    return (struct list){ranges, count};
}

struct slice quota_overlapping(struct apply *apply, struct path_range range, struct slice name)
{
    struct long_key end;
    struct quota_range other;
    struct slice key = long_key_with(&end, KEY_USAGE, range.to);
    while (quota_previous_range(apply->rows, &key, &other) && slice_compare(other.to, range.from) > 0)
        if (!slice_equal(other.quota, name)) return other.quota;
    return (struct slice){0};
}

static void add_to_quota_count(struct rows *rows, int change)
{
    struct slice key = slice_of(quota_count_key, 1);
    rows_set_number(rows, key, rows_number(rows, key) + (uint64_t)change);
}

/* Creates the missing ranges of a quota, counts a bounded part of them, and stores the quota. */
static void count_and_store(struct apply *apply, struct quota_row *row, struct storage_quota_use use)
{
    struct list ranges = quota_ranges(apply->arena, row->paths);
    struct tally tally = {.level_6 = use.level_6};
    struct long_key key;
    row->counting = false;
    for (size_t i = 0; i < ranges.count; i++) {
        struct path_range whole = ((const struct path_range *)ranges.items)[i];
        struct quota_range range = {use.name, whole.to, whole.from};
        row_get(apply, long_key_with(&key, KEY_USAGE, whole.from), &quota_range_record, &range);
        if (slice_equal(range.counted_to, range.to)) continue;
        range.counted_to = usage_measure(apply, (struct path_range){range.counted_to, range.to}, &tally);
        row->counting |= !slice_equal(range.counted_to, range.to);
        row_put(apply, long_key_slice(&key), &quota_range_record, &range);
    }
    budget_move(apply, tally.inspected * MOVED_INSPECTED);
    use.bytes += tally.bytes;
    use.evictable += tally.evictable;
    use.retained += tally.retained;
    if (use.on_root) use.objects += tally.objects;
    quota_use_put(apply->rows, &use);
    if (row_put(apply, long_key_with(&key, KEY_QUOTA, use.name), &quota_row_record, row))
        add_to_quota_count(apply->rows, 1);
    apply->quota.none = false;
    if (row->counting) work_defer(apply, USAGE_CODE, slice_skip(quota_use_key(&key, use.name), 1));
}

void quota_continue_counting(struct apply *apply, struct slice name)
{
    struct quota_row row;
    if (quota_row_get(apply, name, &row) && row.counting)
        count_and_store(apply, &row, quota_use_of(apply->rows, name));
}

bool quota_remove(struct apply *apply, struct slice name)
{
    struct quota_row row;
    struct long_key key;
    if (!quota_row_get(apply, name, &row)) return false;
    struct list ranges = quota_ranges(apply->arena, row.paths);
    for (size_t i = 0; i < ranges.count; i++)
        rows_delete(apply->rows,
                    long_key_with(&key, KEY_USAGE, ((const struct path_range *)ranges.items)[i].from));
    rows_delete(apply->rows, quota_use_key(&key, name));
    rows_delete(apply->rows, long_key_with(&key, KEY_QUOTA, name));
    add_to_quota_count(apply->rows, -1);
    return true;
}

static bool are_equal(struct list a, struct list b)
{
    bool equal = a.count == b.count;
    for (size_t i = 0; equal && i < a.count; i++)
        equal = slice_equal(((const struct slice *)a.items)[i], ((const struct slice *)b.items)[i]);
    return equal;
}

/* The root excludes other paths. */
static bool is_root(struct arena *arena, struct list paths)
{
    const struct path_range *first = quota_ranges(arena, paths).items;
    return paths.count && slice_is(first->from, "/");
}

static struct storage_quota_use uncounted(struct apply *apply, struct slice name, struct list paths,
                                          uint64_t max_bytes)
{
    return (struct storage_quota_use){.name = name,
                                      .max_bytes = max_bytes,
                                      .level_6 = !rule_holds(apply, RULE_OBJECTS_COUNTED),
                                      .on_root = rule_holds(apply, RULE_COORDINATION_SPARED) &&
                                                 is_root(apply->arena, paths)};
}

void quota_store(struct apply *apply, struct slice name, struct list paths, uint64_t max_bytes)
{
    struct storage_quota_use use = uncounted(apply, name, paths, max_bytes);
    struct quota_row old;
    if (quota_row_get(apply, name, &old) && are_equal(old.paths, paths))
        use = quota_use_of(apply->rows, name);
    else
        quota_remove(apply, name);
    use.max_bytes = max_bytes;
    count_and_store(apply, &(struct quota_row){.paths = paths, .revision = apply->index}, use);
}

static void recount_later(struct apply *apply, struct slice after)
{
    if (storage_quota_next(apply, &(struct storage_quota_use){.name = after}))
        work_defer(apply, USAGE_CODE, arena_printf(apply->arena, "%c%.*s", USAGE_RECOUNT, SLICE_ARGS(after)));
}

void quota_begin_recount(struct apply *apply)
{
    if (rule_holds(apply, RULE_OBJECTS_COUNTED)) recount_later(apply, SLICE(""));
}

/* At level 6, a quota on the root covered only keys and tasks. It must not begin to reject locks by itself. No
 * other valid path of that level selects further objects. */
static struct list paths_of_level_6(struct arena *arena, struct list paths)
{
    if (!is_root(arena, paths)) return paths;
    struct slice *spaces = arena_alloc(arena, 2 * sizeof *spaces);
    spaces[0] = SLICE("/kv/*");
    spaces[1] = SLICE("/queues/*");
    return (struct list){spaces, 2};
}

void quota_recount(struct apply *apply, struct slice after)
{
    struct storage_quota_use old = {.name = after};
    struct quota_row row;
    if (!storage_quota_next(apply, &old)) return;
    CHECK(quota_row_get(apply, old.name, &row));
    if (old.level_6) row.paths = paths_of_level_6(apply->arena, row.paths);
    struct storage_quota_use use = uncounted(apply, old.name, row.paths, old.max_bytes);
    if (old.level_6 || old.on_root != use.on_root) {
        CHECK(quota_remove(apply, old.name));
        count_and_store(apply, &row, use);
    }
    recount_later(apply, old.name);
}

void quota_check(struct apply *apply)
{
    uint64_t quotas = 0;
    for (struct storage_quota_use use = {0}; storage_quota_next(apply, &use); quotas++) {
        struct quota_row row;
        struct tally tally = {.level_6 = use.level_6};
        CHECK(quota_row_get(apply, use.name, &row));
        struct list ranges = quota_ranges(apply->arena, row.paths);
        for (size_t i = 0; i < ranges.count; i++) {
            struct path_range rest = ((const struct path_range *)ranges.items)[i];
            struct quota_range range;
            struct long_key key;
            CHECK(row_get(apply, long_key_with(&key, KEY_USAGE, rest.from), &quota_range_record, &range));
            CHECK(!quota_overlapping(apply, rest, use.name).size);
            CHECK(row.counting || slice_equal(range.counted_to, rest.to));
            for (rest.to = range.counted_to; !range_is_empty(rest); tally.inspected = 0)
                rest.from = usage_measure(apply, rest, &tally);
        }
        CHECK(tally.bytes == use.bytes && tally.evictable == use.evictable && tally.retained == use.retained);
        CHECK(!use.on_root || tally.objects == use.objects);
    }
    CHECK(quotas == rows_number(apply->rows, slice_of(quota_count_key, 1)));
}
