/* See kv_revision.h. */
#include "coord/primitive/kv/kv_revision.h"

#include "base/check.h"
#include "base/min_max.h"
#include "coord/history/dropped.h"
#include "coord/level.h"
#include "coord/primitive/kv/kv.h"
#include "coord/primitive/kv/kv_count.h"
#include "coord/primitive/kv/kv_last_change.h"

uint64_t kv_revision(struct rows *rows, uint64_t index)
{
    struct key key = key_of(KEY_SPACE);
    struct kv_space space = {0};
    struct slice row;
    if (rows_get(rows, key_slice(&key), &row)) /* The record has only numbers, so it needs no arena. */
        CHECK(record_decode(&kv_space_record, &space, row, NULL));
    uint64_t revision = larger(larger(space.revision, space.skipped_to), space.base);
    return space.base && revision < index ? revision : index;
}

bool kv_version_near(struct apply *reading, uint64_t floor, bool after, struct kv_version *version)
{
    struct key bound = key_of(KEY_VERSION);
    struct slice key, value;
    uint64_t revision;
    key_number(&bound, floor + 1);
    if (!(after ? rows_seek : rows_seek_back)(reading->rows, key_slice(&bound), &key, &value)) return false;
    key = slice_skip(key, 1);
    return take_u64be(&key, &revision) && kv_facts_of(reading, key, revision, version);
}

/* The last change up to the floor has either left a version behind or raised the base. */
uint64_t kv_oldest_revision(struct rows *rows)
{
    struct arena arena = {0};
    struct apply reading = {.rows = rows, .arena = &arena};
    struct kv_version last;
    uint64_t floor = events_floor(rows), oldest = kv_space(&reading).base;
    if (!oldest || oldest >= floor)
        oldest = floor;
    else if (kv_version_near(&reading, floor, false, &last) && last.revision > oldest)
        oldest = last.revision;
    arena_free(&arena);
    return oldest;
}

uint64_t kv_floor_for(struct rows *rows, uint64_t at)
{
    uint64_t floor = history_floor_for(rows, at);
    return at < floor && !events_lost(rows, at) && at >= kv_oldest_revision(rows) ? at : floor;
}

static void set_base(struct apply *apply, struct kv_space space, uint64_t base)
{
    struct key key = key_of(KEY_SPACE);
    space.base = base;
    row_put(apply, key_slice(&key), &kv_space_record, &space);
}

/* Makes the current entry the key revision, from level 6 on. */
static void kv_revision_begin(struct apply *apply)
{
    if (rule_holds(apply, RULE_KEY_REVISION)) set_base(apply, kv_space(apply), apply->index);
}

void kv_revision_forgotten(struct apply *apply, uint64_t revision)
{
    struct kv_space space = kv_space(apply);
    if (space.base && space.base < revision) set_base(apply, space, revision);
}

void kv_level_raised(struct apply *apply, uint64_t old_level)
{
    (void)old_level;
    if (!kv_space(apply).base) kv_revision_begin(apply);
    kv_skip_dropped_change(apply);
    kv_count_begin(apply);
}

void kv_new_cluster(struct apply *apply, uint64_t gap)
{
    (void)gap;
    kv_revision_begin(apply);
}
