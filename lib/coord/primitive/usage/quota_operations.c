/* The operations on storage quotas. */
#include "coord/primitive/usage/usage.h"

#include "coord/access/access.h"
#include "coord/object/object.h"
#include "coord/object/page.h"
#include "coord/primitive/queue/operations/task_recount.h"
#include "coord/level.h"

enum { QUOTA_PATHS_MAX = 100 };

struct quota_args {
    struct slice name;
    struct list paths;
    uint64_t max_bytes, if_match;
};
static const struct field put_fields[] = {
    FIELD(1, NAME, quota_args, name, "name", .flags = FIELD_REQUIRED, .max = 255,
          .about = "Name of the quota."),
    FIELD(2, TEXTS, quota_args, paths, "paths", .flags = FIELD_REQUIRED, .min = 1, .max = QUOTA_PATHS_MAX,
          .about = "The objects that share the quota, written as in a policy's rules: "
                   "`/kv/team-a/*`. Paths cannot overlap each other or those of another quota."),
    FIELD(3, UINT, quota_args, max_bytes, "max_bytes", .flags = FIELD_REQUIRED,
          .about =
              "Maximum total size of the objects. 0 rejects every write that adds data. On `/*`, "
              "objects other than keys and tasks may together use this size plus 1 MiB, however full the "
              "quota is. For locks, elections, leases, groups, barriers, rate limits and counters, the "
              "addition is 64 MiB."),
    FIELD(4, UINT, quota_args, if_match, "if_match", .min = 1,
          .about = "The `revision` that you read earlier. The request succeeds only if the quota has not "
                   "been set since then."),
};
const struct record quota_put_record = RECORD("quota_put", quota_args, put_fields);
const struct record quota_name_record = {"quota_name", sizeof(struct quota_args), put_fields, 1};

struct quota_view {
    struct storage_quota_use use;
    struct quota_row row;
    bool complete;
};
static const struct field view_fields[] = {
    FIELD(1, NAME, quota_view, use.name, "name", .about = "Name of the quota."),
    FIELD(2, TEXTS, quota_view, row.paths, "paths", .about = "The objects that share the quota."),
    FIELD(3, UINT, quota_view, use.max_bytes, "max_bytes", .about = "Maximum total size of the objects."),
    FIELD(4, UINT, quota_view, use.bytes, "bytes", .about = "Current total size of the objects."),
    FIELD(5, BOOL, quota_view, complete, "complete",
          .about = "False while existing data is still being added to `bytes`."),
    FIELD(6, UINT, quota_view, row.revision, "revision",
          .about = "Revision at which the quota was last set."),
    FIELD(
        7, UINT, quota_view, use.evictable, "evictable_bytes", .level = 7,
        .about =
            "The part of `bytes` that is in finished tasks without a result and with the default retention, "
            "which are deleted when a write needs their space."),
};
const struct record quota_record = RECORD("quota", quota_view, view_fields);

struct quota_deleted {
    struct slice name;
    bool deleted;
};
static const struct field deleted_fields[] = {
    FIELD(1, NAME, quota_deleted, name, "name", .about = "Name of the quota."),
    FIELD(2, BOOL, quota_deleted, deleted, "deleted", .about = "False if the quota did not exist."),
};
const struct record quota_deleted_record = RECORD("quota_deleted", quota_deleted, deleted_fields);

const struct record quota_list_args_record = PAGE_ARGS("quota_list");
static const struct field list_fields[] = {
    PAGE_FIELDS("quotas", quota_record, "The quotas, ordered by name.")};
const struct record quota_list_record = RECORD("quotas", page, list_fields);

static bool load_view(struct apply *apply, struct slice name, struct quota_view *view)
{
    if (!quota_row_get(apply, name, &view->row)) return false;
    view->use = quota_use_of(apply->rows, name);
    view->complete = !view->row.counting && view->use.level_6 != rule_holds(apply, RULE_OBJECTS_COUNTED) &&
                     task_usage_is_complete(apply->rows);
    return true;
}

static void respond(struct apply *apply, enum outcome outcome, struct slice name)
{
    struct quota_view *view = arena_alloc(apply->arena, sizeof *view);
    if (load_view(apply, name, view))
        apply_answer(apply, outcome, &quota_record, view);
    else
        apply_answer(apply, OUTCOME_QUOTA_NOT_FOUND, NULL, NULL);
}

/* A quota can stop all writes to a path, so the caller must be allowed to manage that path. */
static bool admits_path(struct apply *apply, struct slice path)
{
    struct path_range ranges[2];
    size_t count = ranges_of_rule(apply->arena, path, ranges);
    if (!count || !range_has_storage(apply, ranges[0]) || memchr(path.data, '*', path.size - 1))
        return apply_invalid(apply,
                             rule_holds(apply, RULE_OBJECTS_COUNTED)
                                 ? SLICE("each of the paths must select stored objects, and can have * only "
                                         "at its end, as in /kv/team-a/*, /queues/mail or /leases/*")
                                 : SLICE("each of the paths must select keys or queues, and can have * only "
                                         "at its end, as in /kv/team-a/* or /queues/mail"));
    return count == 1 ? access_allows_prefix(apply, MAY_MANAGE, ranges[0].from)
                      : access_allows(apply, MAY_MANAGE, path);
}

static bool admits_paths(struct apply *apply, const struct quota_args *args)
{
    for (size_t i = 0; i < args->paths.count; i++)
        if (!admits_path(apply, ((const struct slice *)args->paths.items)[i])) return false;
    struct list sorted = quota_ranges(apply->arena, args->paths);
    const struct path_range *ranges = sorted.items;
    for (size_t i = 1; i < sorted.count; i++)
        if (slice_compare(ranges[i - 1].to, ranges[i].from) > 0)
            return apply_invalid(apply, SLICE("one of the paths contains another; remove the narrower one"));
    for (size_t i = 0; i < sorted.count; i++) {
        struct slice other = quota_overlapping(apply, ranges[i], args->name);
        if (other.size)
            return apply_invalid(apply,
                                 arena_printf(apply->arena,
                                              "%.*s overlaps a path of the quota %.*s, but a key or queue "
                                              "can have only one quota; change the paths of either quota",
                                              SLICE_ARGS(ranges[i].from), SLICE_ARGS(other)));
    }
    return true;
}

void quota_put(struct apply *apply, const void *arguments)
{
    const struct quota_args *args = arguments;
    struct quota_row old = {0};
    bool existed = quota_row_get(apply, args->name, &old);
    if (!object_settings_match(apply, args->if_match, 0, old.revision) || !admits_paths(apply, args)) return;
    quota_store(apply, args->name, args->paths, args->max_bytes);
    respond(apply, existed ? OUTCOME_OK : OUTCOME_CREATED, args->name);
}

void quota_get(struct apply *apply, const void *arguments)
{
    respond(apply, OUTCOME_OK, ((const struct quota_args *)arguments)->name);
}

void quota_list(struct apply *apply, const void *arguments)
{
    struct page *page = page_new(apply, arguments, key_of(KEY_QUOTA), sizeof(struct quota_view));
    struct quota_view *views = page->items.items;
    for (struct slice name; page_next(page, &name);)
        CHECK(load_view(apply, name, &views[page->items.count++]));
    apply_answer(apply, OUTCOME_OK, &quota_list_record, page);
}

void quota_delete(struct apply *apply, const void *arguments)
{
    const struct quota_args *args = arguments;
    struct quota_deleted *result = arena_alloc(apply->arena, sizeof *result);
    *result = (struct quota_deleted){args->name, quota_remove(apply, args->name)};
    apply_answer(apply, OUTCOME_OK, &quota_deleted_record, result);
}
