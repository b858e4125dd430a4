/* See kv_last_change.h. */
#include "coord/primitive/kv/kv_last_change.h"

#include "coord/event_cursor.h"
#include "coord/history/event_copy.h"
#include "coord/level.h"
#include "coord/primitive/kv/kv.h"

bool kv_change_is_kept(struct rows *rows, uint64_t revision)
{
    struct event_row row;
    return event_copy_read(rows, revision, 0, &row) && kv_oldest_revision(rows) <= revision;
}

/* The value of a put is lost with the history if the same entry also deleted the key (invariant 5 in kv.h). */
static bool values_remain(struct apply *apply, uint64_t revision)
{
    struct event_cursor cursor;
    struct kv_version version;
    if (!event_cursor_after(&cursor, apply->rows, revision - 1) || cursor.event.revision != revision)
        return false;
    while (event_cursor_next(&cursor)) {
        const struct event *event = &cursor.event;
        if (event->primitive != &kv_primitive || event->kind->code != KV_PUT) continue;
        if (!kv_at(apply, slice_skip(event->path, strlen("/kv/")), KV_NEWEST, &version)) return false;
    }
    return true;
}

static void store_space(struct apply *apply, const struct kv_space *space)
{
    struct key key = key_of(KEY_SPACE);
    row_put(apply, key_slice(&key), &kv_space_record, space);
}

void kv_before_trim(struct apply *apply, uint64_t first, uint64_t last)
{
    struct kv_space space = kv_space(apply);
    bool leaves = space.revision && first <= space.revision && space.revision <= last;
    bool outdated = space.kept && space.kept != space.revision && !kv_change_is_kept(apply->rows, space.kept);
    if (!leaves && !outdated) return;
    event_copy_delete(apply->rows, space.kept);
    space.kept = 0;
    if (leaves && values_remain(apply, space.revision) && event_copy_store(apply->rows, space.revision))
        space.kept = space.revision;
    else if (leaves)
        space.skipped_to = space.revision + 1;
    store_space(apply, &space);
}

void kv_skip_dropped_change(struct apply *apply)
{
    struct kv_space space = kv_space(apply);
    if (!rule_holds(apply, RULE_LAST_CHANGE_KEPT) || space.revision == space.kept ||
        space.revision > events_floor(apply->rows))
        return;
    space.skipped_to = space.revision + 1;
    store_space(apply, &space);
}
