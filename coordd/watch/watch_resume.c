/* Decides from which revisions a stream of watch.keys can start or continue (coord/watch/watch_keys.h). */
#include "coord/primitive/kv/kv.h"
#include "coord/primitive/kv/kv_last_change.h"
#include "coord/watch/watch_keys.h"
#include "coordd/watch/watch_internal.h"

/* Returns the last revision up to `floor` that changed a key, or `floor` if that is no longer known. A put
 * leaves a version behind, and consecutive dense revisions prove that no forgotten deletion followed it. */
static uint64_t last_change(struct apply *reading, uint64_t floor)
{
    struct kv_space space = kv_space(reading);
    struct kv_version before = {.space_revision = 1}, after;
    if (space.revision <= floor) return space.revision;
    kv_version_near(reading, floor, false, &before);
    bool adjacent =
        kv_version_near(reading, floor, true, &after) && after.space_revision == before.space_revision + 1;
    return adjacent ? before.revision : floor;
}

bool watch_keys_can_resume(struct rows *rows, struct slice path, bool prefix, uint64_t since)
{
    uint64_t floor = events_floor(rows);
    if (history_is_complete(rows, path, prefix, since)) return true;
    if (events_lost(rows, since)) return false;
    if (since >= kv_oldest_revision(rows)) return true;
    struct arena arena = {0};
    struct apply reading = {.rows = rows, .arena = &arena};
    struct kv_version version;
    bool unchanged =
        last_change(&reading, floor) <= since ||
        (!prefix && kv_at(&reading, slice_skip(path, strlen(WATCH_KEYS_PATH)), floor, &version) &&
         version.revision <= since);
    arena_free(&arena);
    return unchanged;
}

bool watch_keys_can_start(struct rows *rows, struct slice path, bool prefix, uint64_t since)
{
    return since + 1 >= kv_compaction_mark(rows) &&
           (watch_keys_can_resume(rows, path, prefix, since) || kv_change_is_kept(rows, since + 1));
}

uint64_t watch_keys_oldest(struct rows *rows)
{
    uint64_t floor = kv_oldest_revision(rows), mark = kv_compaction_mark(rows);
    return mark > floor ? mark - 1 : floor;
}
