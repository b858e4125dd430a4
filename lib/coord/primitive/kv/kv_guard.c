/* Guards: a prefix of keys bound to a lock, or to an election. Clients put and delete such keys only with its
 * current fence; of several guards on a key the one with the longest prefix decides. */
#include "coord/primitive/kv/kv.h"

#include "base/check.h"
#include "coord/access/access.h"
#include "coord/budget.h"
#include "coord/level.h"
#include "coord/object/object.h"
#include "coord/object/page.h"

struct guard_row {
    struct slice lock, election; /* one of them */
    uint64_t revision, since_ms;
};
static const struct field row_fields[] = {
    FIELD(1, TEXT, guard_row, lock, "lock"),
    FIELD(2, UINT, guard_row, revision, "revision"),
    FIELD(3, TIME, guard_row, since_ms, "since_ms"),
    FIELD(4, TEXT, guard_row, election, "election", .level = 3),
};
static const struct record row_record = RECORD("guard_row", guard_row, row_fields);

static bool load(struct apply *apply, struct slice prefix, struct guard_row *row)
{
    struct long_key key;
    return row_get(apply, long_key_with(&key, KEY_GUARD, prefix), &row_record, row);
}

/* --- what they do --- */

static size_t common(struct slice a, struct slice b)
{
    size_t size = 0;
    while (size < a.size && size < b.size && a.data[size] == b.data[size]) size++;
    return size;
}

/* The last guard at or before the key, when it is no prefix of it, has all shorter candidates below the part
 * that they share. */
static bool longest(struct apply *apply, struct slice key, struct slice *prefix)
{
    struct slice found, value;
    for (size_t size = key.size;;) {
        struct long_key before;
        long_key_with(&before, KEY_GUARD, slice_of(key.data, size));
        if (!rows_seek_back(apply->rows, long_key_byte(&before, 0), &found, &value)) return false;
        found = slice_skip(found, 1);
        size = common(found, key);
        if (size < found.size) {
            budget_move(apply, kv_key_excess(slice_of(key.data, size)));
            continue;
        }
        *prefix = slice_of(key.data, size);
        return true;
    }
}

bool kv_any_guard(struct apply *apply)
{
    struct key from = key_with(KEY_GUARD, (struct slice){0});
    struct slice key, value;
    return rows_seek(apply->rows, key_slice(&from), &key, &value);
}

bool kv_guarded(struct apply *apply, struct slice key)
{
    struct slice prefix;
    struct guard_row row;
    if (!longest(apply, key, &prefix)) return false;
    CHECK(load(apply, prefix, &row));
    struct slice given = apply->fence.election.size ? (struct slice){0} : apply->fence.lock;
    if (!apply->fence.passes_no_guard && slice_equal(given, row.lock) &&
        slice_equal(apply->fence.election, row.election))
        return false;
    struct kv_refusal *facts = arena_alloc(apply->arena, sizeof *facts);
    *facts = (struct kv_refusal){.key = arena_copy(apply->arena, key),
                                 .guard = arena_copy(apply->arena, prefix),
                                 .lock = row.lock,
                                 .election = row.election};
    apply_answer(apply, OUTCOME_GUARDED, &kv_refusal_record, facts);
    return true;
}

/* --- shapes --- */

struct prefix_args {
    struct slice prefix;
};
static const struct field prefix_fields[] = {
    FIELD(1, BYTES, prefix_args, prefix, "prefix", .flags = FIELD_REQUIRED, .min = 1, .max = KV_KEY_MAX,
          .about = "The guarded key prefix."),
};
const struct record kv_guard_prefix_record = RECORD("guard_prefix", prefix_args, prefix_fields);

struct put_args {
    struct slice prefix, lock, election;
    uint64_t if_match;
};
static const struct field put_fields[] = {
    FIELD(1, BYTES, put_args, prefix, "prefix", .flags = FIELD_REQUIRED, .min = 1, .max = KV_KEY_MAX,
          .about = "The guarded key prefix."),
    FIELD(2, NAME, put_args, lock, "lock", .flags = FIELD_EITHER, .max = 255,
          .about =
              "Lock whose current fencing token every write below the prefix must send in `Coord-Fence`."),
    FIELD(3, NAME, put_args, election, "election", .flags = FIELD_EITHER, .max = 255, .level = 3,
          .about = "Election whose current fencing token every write must send, as `Coord-Fence: "
                   "election/NAME:TOKEN`. Cannot be combined with `lock`."),
    FIELD(4, UINT, put_args, if_match, "if_match", .min = 1, .level = 6,
          .about = "The `revision` that you read earlier. The request succeeds only if the guard has not "
                   "changed since then."),
};
const struct record kv_guard_put_record = RECORD("guard_put", put_args, put_fields);

struct guard {
    struct slice prefix, lock, election;
    uint64_t since_ms, revision;
};
static const struct field guard_fields[] = {
    FIELD(1, BYTES, guard, prefix, "prefix", .about = "The guarded key prefix."),
    FIELD(2, NAME, guard, lock, "lock", .flags = FIELD_NULL,
          .about = "Lock whose fencing token writes need, or null."),
    FIELD(3, TIME, guard, since_ms, "since", .about = "Time at which the guard was last changed."),
    FIELD(4, UINT, guard, revision, "revision", .about = "Revision at which the guard was last changed."),
    FIELD(5, NAME, guard, election, "election", .flags = FIELD_NULL, .level = 3,
          .about = "Election whose fencing token writes need, or null."),
};
const struct record kv_guard_record = RECORD("guard", guard, guard_fields);

struct unguarded {
    struct slice prefix;
    bool deleted;
};
static const struct field unguarded_fields[] = {
    FIELD(1, BYTES, unguarded, prefix, "prefix", .about = "The guarded key prefix."),
    FIELD(2, BOOL, unguarded, deleted, "deleted", .about = "False if the prefix had no guard."),
};
const struct record kv_unguarded_record = RECORD("unguarded", unguarded, unguarded_fields);

static const struct field list_args_fields[] = {
    FIELD(1, BYTES, page_args, prefix, "prefix", .max = KV_KEY_MAX,
          .about = "List only the guards whose prefix starts with this string."),
    PAGE_LIMIT(2, "Maximum number of guards in the page."),
    FIELD(3, BYTES, page_args, cursor, "cursor", .max = KV_KEY_MAX,
          .about = "The `cursor` of the previous page."),
};
const struct record kv_guard_list_args_record = RECORD("guard_list", page_args, list_args_fields);

static const struct field list_fields[] = {
    PAGE_ITEMS(1, "guards", kv_guard_record, "The guards, ordered by prefix."),
    FIELD(2, BYTES, page, cursor, "cursor", .flags = FIELD_NULL,
          .about = "Pass this as `cursor` to get the next page. Null on the last page."),
    PAGE_REVISION(3),
};
const struct record kv_guard_list_record = RECORD("guards", page, list_fields);

/* --- operations --- */

static struct guard guard_of(struct slice prefix, const struct guard_row *row)
{
    return (struct guard){prefix, row->lock, row->election, row->since_ms, row->revision};
}

static void answer(struct apply *apply, enum outcome outcome, struct slice prefix,
                   const struct guard_row *row)
{
    struct guard *guard = arena_alloc(apply->arena, sizeof *guard);
    *guard = guard_of(prefix, row);
    apply_answer(apply, outcome, &kv_guard_record, guard);
}

/* The guard "app" also applies to the key "apple", so the right must cover the whole prefix. */
static bool may_change(struct apply *apply, struct slice prefix)
{
    if (!apply->restricted || !rule_holds(apply, RULE_GUARD_NEEDS_PREFIX)) return true;
    return access_allows_prefix(apply, MAY_MANAGE, access_path(apply->arena, "/guards/", prefix));
}

void kv_guard_put(struct apply *apply, const void *arguments)
{
    const struct put_args *args = arguments;
    struct long_key key;
    struct guard_row row;
    if (!may_change(apply, args->prefix)) return;
    bool there = load(apply, args->prefix, &row);
    if (!object_settings_match(apply, args->if_match, 0, there ? row.revision : 0)) return;
    if (!there || !slice_equal(row.lock, args->lock) || !slice_equal(row.election, args->election)) {
        row = (struct guard_row){args->lock, args->election, apply->index, apply->time_ms};
        row_put(apply, long_key_with(&key, KEY_GUARD, args->prefix), &row_record, &row);
        kv_tell_guard(apply, KV_GUARDED, args->prefix, row.lock, row.election);
    }
    answer(apply, there ? OUTCOME_OK : OUTCOME_CREATED, args->prefix, &row);
}

void kv_guard_get(struct apply *apply, const void *arguments)
{
    const struct prefix_args *args = arguments;
    struct guard_row row;
    if (load(apply, args->prefix, &row))
        answer(apply, OUTCOME_OK, args->prefix, &row);
    else
        apply_answer(apply, OUTCOME_GUARD_NOT_FOUND, NULL, NULL);
}

void kv_guard_delete(struct apply *apply, const void *arguments)
{
    const struct prefix_args *args = arguments;
    struct unguarded *result = arena_alloc(apply->arena, sizeof *result);
    struct long_key key;
    struct guard_row row;
    if (!may_change(apply, args->prefix)) return;
    *result = (struct unguarded){args->prefix, load(apply, args->prefix, &row)};
    if (result->deleted) {
        row_delete(apply, long_key_with(&key, KEY_GUARD, args->prefix));
        kv_tell_guard(apply, KV_UNGUARDED, args->prefix, row.lock, row.election);
    }
    apply_answer(apply, OUTCOME_OK, &kv_unguarded_record, result);
}

void kv_guard_list(struct apply *apply, const void *arguments)
{
    struct page *page = page_new(apply, arguments, key_of(KEY_GUARD), sizeof(struct guard));
    struct guard *guards = page->items.items;
    struct guard_row row;
    struct slice prefix;
    while (page_next(page, &prefix)) {
        CHECK(load(apply, prefix, &row));
        guards[page->items.count++] = guard_of(prefix, &row);
    }
    apply_answer(apply, OUTCOME_OK, &kv_guard_list_record, page);
}

void kv_guard_check(struct rows *rows, struct arena *arena)
{
    struct apply apply = {.rows = rows, .arena = arena};
    struct long_key from;
    struct guard_row row;
    struct slice key, value;
    for (long_key_of(&from, KEY_GUARD); rows_next_long(rows, &from, 1, &key, &value);)
        CHECK(key.size > 1 && load(&apply, slice_skip(key, 1), &row) &&
              !row.lock.size == (row.election.size > 0) && row.revision);
}
