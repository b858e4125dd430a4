#include "coord/primitive/watch_keys.h"

#include "coord/access.h"
#include "coord/primitive/kv/kv.h"

#define KEYS_PATH "/kv/"
#define KEYS_END "/kv0" /* the lowest path above those of all keys */

enum { BOUND_MAX = KV_KEY_MAX + 1 }; /* No longer bound selects different keys. */

static const struct field fields[] = {
    FIELD(1, BYTES, watch_keys_args, key, "key", .max = BOUND_MAX, .about = "Watch only this key."),
    FIELD(2, BYTES, watch_keys_args, prefix, "prefix", .max = BOUND_MAX,
          .about = "A prefix that all keys of the range have. Permissions are checked on it."),
    FIELD(3, BYTES, watch_keys_args, from, "from", .max = BOUND_MAX, .about = "The first key of the range."),
    FIELD(4, BYTES, watch_keys_args, to, "to", .max = BOUND_MAX,
          .about = "The end of the range, which is excluded. By default, the range has no end."),
    FIELD(5, BOOL, watch_keys_args, no_puts, "no_puts", .about = "Omit puts."),
    FIELD(6, BOOL, watch_keys_args, no_deletes, "no_deletes", .about = "Omit deletions."),
};
const struct record watch_keys_args_record = RECORD("watch_keys_args", watch_keys_args, fields);

void watch_keys(struct arena *arena, const void *arguments, struct watch_request *request)
{
    const struct watch_keys_args *args = arguments;
    request->keys = true;
    watch_scope_add(request, arena, KEYS_PATH, args->key.size ? args->key : args->prefix, !args->key.size);
    if (!args->key.size) {
        request->scopes[0].from = access_path(arena, KEYS_PATH, args->from);
        request->scopes[0].to = args->to.size ? access_path(arena, KEYS_PATH, args->to) : SLICE(KEYS_END);
    }
    if (!args->no_puts && !args->no_deletes) return;
    /* An empty list would select all types, so a stream without events selects a type that no event has. */
    const char *type = !args->no_puts ? "put" : "deleted";
    watch_types_are(request, arena,
                    (const char *const[]){args->no_puts && args->no_deletes ? "none" : type, NULL});
}

/* Loads the first version that an entry after `floor` wrote, or the last remaining one up to `floor`. */
static bool version_near(struct apply *reading, uint64_t floor, bool after, struct kv_version *version)
{
    struct key bound = key_of(KEY_VERSION);
    struct slice key, value;
    uint64_t revision;
    key_number(&bound, floor + 1);
    if (!(after ? rows_seek : rows_seek_back)(reading->rows, key_slice(&bound), &key, &value)) return false;
    key = slice_skip(key, 1);
    return take_u64be(&key, &revision) && kv_version_of(reading, key, revision, version);
}

/* Returns the last revision up to `floor` that changed a key, or `floor` if that is no longer known. A put
 * leaves a version behind, and consecutive dense revisions prove that no forgotten deletion followed it. */
static uint64_t last_change(struct apply *reading, uint64_t floor)
{
    struct kv_space space = kv_space(reading);
    struct kv_version before = {.space_revision = 1}, after;
    if (space.revision <= floor) return space.revision;
    version_near(reading, floor, false, &before);
    bool adjacent =
        version_near(reading, floor, true, &after) && after.space_revision == before.space_revision + 1;
    return adjacent ? before.revision : floor;
}

bool watch_keys_can_resume(struct rows *rows, struct slice path, bool prefix, uint64_t since)
{
    uint64_t floor = events_floor(rows);
    if (since >= floor) return true;
    if (events_lost(rows, since)) return false;
    struct arena arena = {0};
    struct apply reading = {.rows = rows, .arena = &arena};
    struct kv_version version;
    bool unchanged = last_change(&reading, floor) <= since ||
                     (!prefix && kv_at(&reading, slice_skip(path, strlen(KEYS_PATH)), floor, &version) &&
                      version.revision <= since);
    arena_free(&arena);
    return unchanged;
}

bool watch_keys_can_start(struct rows *rows, struct slice path, bool prefix, uint64_t since)
{
    return since + 1 >= kv_compaction_mark(rows) && watch_keys_can_resume(rows, path, prefix, since);
}

uint64_t watch_keys_oldest(struct rows *rows)
{
    uint64_t floor = events_floor(rows), mark = kv_compaction_mark(rows);
    return mark > floor ? mark - 1 : floor;
}
