// links: api lib support
/* Blocks, retention by time and size, pins, limits, and the summary of dropped paths. */
#include "coord/event_cursor.h"
#include "coord/history/dropped.h"
#include "coord/history/event_row.h"
#include "coord/history/time_search.h"
#include "coord/primitive/kv/kv.h"
#include "coord/primitive/kv/kv_last_change.h"
#include "tests/support/short_history.h"
#include "tests/unit/cmocka_all.h"
#include "tests/unit/coord_world.h"

#include <stdio.h>

#define MIB (1024ull * 1024)

static uint64_t draw(uint64_t below)
{
    static uint64_t seed = 48;
    seed = seed * 6364136223846793005u + 1442695040888963407u;
    return (seed >> 33) % below;
}

/* Applies an entry with `count` events, each of which stands for `bytes` of the history. */
static uint64_t emit(struct coord_world *world, struct slice path, size_t count, uint64_t bytes)
{
    static const struct slice guard[2];
    struct apply apply;
    apply_begin(&apply, world->rows, &world->arena, ++world->index, 1, world->time_ms);
    while (count--) event_add(&apply, &kv_primitive, KV_GUARDED, path, guard, bytes);
    events_keep(&apply);
    arena_reset(&world->arena);
    return world->index;
}

static void pass_time(struct coord_world *world, uint64_t ms)
{
    world->time_ms += ms;
    while (coord_timer_ms(world->rows) <= world->time_ms) coord_world_do(world, "due", "{}");
    while (coord_has_deferred(world->rows)) coord_world_do(world, "pulse", "{}");
}

static void fill(struct coord_world *world, size_t mib)
{
    while (mib--) emit(world, SLICE("/filler"), 1, MIB);
    pass_time(world, 0);
}

static void assert_mib(struct coord_world *world, uint64_t mib)
{
    assert_in_range(history_bytes(world->rows), (mib - 1) * MIB, mib * MIB + MIB / 2);
}

static void assert_same_part(bool found, const struct event_row *a, bool also_found,
                             const struct event_row *b)
{
    assert_int_equal(found, also_found);
    assert_true(!found ||
                (a->index == b->index && a->part == b->part && a->total == b->total &&
                 a->before == b->before && a->time_ms == b->time_ms && slice_equal(a->events, b->events)));
}

static void blocks_after_released_rows_read_like_released_rows(void **state)
{
    struct coord_world *worlds[] = {*state, coord_world_new()};
    for (int entry = 0; entry < 1500; entry++) {
        uint64_t gap = draw(3), ms = draw(500), count = draw(50) ? 1 + draw(3) : 200,
                 bytes = draw(40) ? 0 : 20000;
        for (int i = 0; i < 2; i++) {
            level_begin(worlds[i]->rows, i || entry < 100 ? 5 : 6);
            worlds[i]->index += gap;
            worlds[i]->time_ms += ms;
            emit(worlds[i], SLICE("/guards/a"), count, entry % 500 ? bytes : 150000);
        }
    }
    struct rows *mixed = worlds[0]->rows, *old = worlds[1]->rows;
    struct event_row a, b;
    for (uint64_t index = 0; index <= worlds[0]->index + 1; index++) {
        for (uint64_t part = 0; part < 3; part++)
            assert_same_part(event_row_from(mixed, index, part, &a), &a, event_row_from(old, index, part, &b),
                             &b);
        assert_same_part(event_row_last(mixed, index, &a), &a, event_row_last(old, index, &b), &b);
    }
    assert_true(rows_of_kind(mixed, KEY_EVENT) < rows_of_kind(old, KEY_EVENT) / 4);
    coord_world_free(worlds[1]);
}

static void the_history_lasts_fifteen_minutes_and_then_shrinks_without_writes(void **state)
{
    struct coord_world *world = *state;
    fill(world, 100);
    pass_time(world, HISTORY_KEEP_MS - 1);
    fill(world, 80);
    assert_int_equal(events_floor(world->rows), 0);
    pass_time(world, 11000);
    assert_mib(world, 80);
    pass_time(world, HISTORY_KEEP_MS);
    assert_mib(world, 64);
    assert_int_equal(coord_timer_ms(world->rows), UINT64_MAX);
}

static void a_lower_size_applies_immediately(void **state)
{
    struct coord_world *world = *state;
    fill(world, 150);
    coord_world_do(world, "history.put", "{\"max_bytes\":104857600}");
    pass_time(world, 0);
    assert_mib(world, 100);
    fill(world, 10);
    assert_mib(world, 100);
}

static bool needs_pin(struct coord_world *world, uint64_t revision)
{
    struct apply reading;
    apply_begin(&reading, world->rows, &world->arena, world->index, 1, world->time_ms);
    return retention_needs_pin(&reading, revision);
}

static uint64_t pin_now(struct coord_world *world)
{
    char json[64];
    uint64_t revision = emit(world, SLICE("/a"), 1, MIB);
    assert_false(needs_pin(world, revision));
    coord_world_do(world, "history.put", "{\"max_bytes\":67108864}");
    assert_true(needs_pin(world, revision));
    snprintf(json, sizeof json, "{\"revision\":%llu}", (unsigned long long)revision);
    coord_world_do(world, "history.pin", json);
    assert_false(needs_pin(world, revision));
    return revision;
}

static void a_pin_keeps_its_revision_until_it_expires(void **state)
{
    struct coord_world *world = *state;
    uint64_t revision = pin_now(world);
    fill(world, 100);
    pass_time(world, HISTORY_PIN_MS - 1);
    assert_int_equal(events_floor(world->rows), revision);
    assert_true(needs_pin(world, revision));
    pass_time(world, 11000);
    assert_mib(world, 64);
    assert_int_equal(rows_of_kind(world->rows, KEY_HISTORY), 1);
}

static void a_pin_keeps_a_bounded_size(void **state)
{
    pin_now(*state);
    fill(*state, 1200);
    assert_mib(*state, 64 + 1024);
}

static void the_lowest_limit_overrides_everything_until_it_expires(void **state)
{
    struct coord_world *world = *state;
    pin_now(world);
    fill(world, 30);
    coord_world_do(world, "history.limit", "{\"kept_bytes\":10485760}");
    coord_world_do(world, "history.limit", "{\"kept_bytes\":20971520}");
    fill(world, 30);
    assert_mib(world, 10);
    pass_time(world, HISTORY_LIMIT_MS);
    fill(world, 30);
    assert_mib(world, 40);
}

static void the_limit_of_a_minority_keeps_pins(void **state)
{
    struct coord_world *world = *state;
    uint64_t revision = pin_now(world);
    coord_world_do(world, "history.put", "{}");
    coord_world_do(world, "history.limit", "{\"kept_bytes\":73400320,\"keeps_pins\":true}");
    fill(world, 100);
    assert_int_equal(events_floor(world->rows), revision);
    assert_true(needs_pin(world, revision - 1));
    coord_world_do(world, "history.limit", "{\"kept_bytes\":83886080}");
    pass_time(world, 0);
    assert_mib(world, 80);
}

static void the_summary_misses_no_dropped_path(void **state)
{
    enum { PATHS = 1500, SIZE_MAX_BYTES = 100 };
    static uint8_t bytes[PATHS][SIZE_MAX_BYTES];
    struct slice paths[PATHS];
    struct coord_world *world = *state;
    uint64_t first = world->index + 1;
    shorten_history(world->rows);
    for (size_t i = 0; i < PATHS; i++) {
        paths[i] = slice_of(bytes[i], 1 + draw(draw(4) ? 12 : SIZE_MAX_BYTES));
        for (size_t k = 0; k < paths[i].size; k++) bytes[i][k] = (uint8_t) "abc\xff\0"[draw(draw(8) ? 4 : 5)];
        emit(world, paths[i], 1, 0);
    }
    fill(world, 70);
    for (size_t i = 0; i < PATHS; i++) {
        assert_false(history_is_complete(world->rows, paths[i], false, first + i - 1));
        assert_false(history_is_complete(world->rows, slice_of(bytes[i], draw(paths[i].size + 1)), true,
                                         first + i - 1));
    }
}

static void quiet_paths_stay_complete_between_busy_ones(void **state)
{
    static const char *const busy[] = {"/locks/", "/kv//registry/pods/", "/kv//registry/leases/", "/kv/key-"};
    struct coord_world *world = *state;
    char path[64];
    shorten_history(world->rows);
    uint64_t changed = emit(world, SLICE("/kv/conf/a"), 1, 0);
    for (int i = 0; i < 20000; i++) {
        snprintf(path, sizeof path, "%s%llx", busy[i < 1000 ? 0 : draw(4)],
                 (unsigned long long)draw(1 << 30));
        emit(world, slice_text(path), 1, 0);
    }
    fill(world, 70);
    assert_true(events_floor(world->rows) > changed + 20000);
    assert_true(history_is_complete(world->rows, SLICE("/kv//registry/nodes/"), true, 1));
    assert_true(history_is_complete(world->rows, SLICE("/kv/conf/ab"), false, 1));
    assert_true(history_is_complete(world->rows, SLICE("/kv/conf/"), true, changed));
    assert_false(history_is_complete(world->rows, SLICE("/kv/conf/"), true, changed - 1));
}

static void nothing_is_known_of_what_an_older_level_dropped(void **state)
{
    struct coord_world *world = *state;
    level_begin(world->rows, 5);
    fill(world, 70);
    uint64_t floor = events_floor(world->rows);
    level_begin(world->rows, 6);
    shorten_history(world->rows);
    fill(world, 10);
    assert_true(history_is_complete(world->rows, SLICE("/kv/"), true, floor));
    assert_false(history_is_complete(world->rows, SLICE("/kv/"), true, floor - 1));
}

/* Watchers skip the remaining parts too. */
static void an_entry_is_dropped_with_its_first_part(void **state)
{
    static const struct slice guard[2];
    struct coord_world *world = *state;
    struct apply apply;
    shorten_history(world->rows);
    apply_begin(&apply, world->rows, &world->arena, ++world->index, 1, world->time_ms);
    for (int i = 0; i < 10; i++)
        event_add(&apply, &kv_primitive, KV_GUARDED, i < 9 ? SLICE("/a") : SLICE("/z"), guard, MIB);
    events_keep(&apply);
    fill(world, 58);
    assert_int_equal(events_floor(world->rows), apply.index);
    assert_false(history_is_complete(world->rows, SLICE("/z"), false, apply.index - 1));
    assert_true(history_is_complete(world->rows, SLICE("/m"), false, apply.index - 1));
}

static void a_backlog_has_one_piece_of_deferred_work(void **state)
{
    struct coord_world *world = *state;
    fill(world, 200);
    coord_world_do(world, "history.put", "{\"keep\":\"0s\"}");
    for (int i = 0; i < 20; i++) emit(world, SLICE("/a"), 1, MIB);
    assert_int_equal(rows_of_kind(world->rows, KEY_DEFERRED), 1);
}

static void the_times_between_a_backup_and_its_restore_are_unknown(void **state)
{
    struct coord_world *world = *state;
    struct apply apply;
    apply_begin(&apply, world->rows, &world->arena, world->index += 1000, 1, world->time_ms);
    events_reset(&apply, 1);
    world->time_ms += 60000;
    uint64_t first = emit(world, SLICE("/a"), 1, 0);
    assert_int_equal(history_revision_at(world->rows, world->time_ms - 1), 0);
    assert_int_equal(history_revision_at(world->rows, world->time_ms), first);
}

static bool reads_at(struct coord_world *world, uint64_t at)
{
    struct apply reading;
    apply_begin(&reading, world->rows, &world->arena, world->index, 1, world->time_ms);
    kv_range(&reading, &(struct kv_range_args){.at = at, .order = KV_ORDER_KEY});
    return reading.answers.first->outcome == OUTCOME_OK;
}

static void the_key_revision_stays_readable_after_it_has_left_the_history(void **state)
{
    static const char *const operations[] = {"kv.put", "kv.delete"};
    struct coord_world *world = *state;
    level_begin(world->rows, 5);
    coord_world_do(world, "cluster.raise", "{\"level\":6}");
    for (size_t i = 0; i < 2; i++) {
        coord_world_do(world, operations[i], "{\"key\":\"a\"}");
        uint64_t changed = world->index;
        fill(world, 80);
        pass_time(world, 3600000);
        assert_true(events_floor(world->rows) > changed);
        assert_int_equal(kv_revision(world->rows, world->index), changed);
        coord_world_do(world, "kv.put", "{\"key\":\"later\"}");
        assert_true(reads_at(world, changed));
        assert_false(reads_at(world, changed - 1));
    }
}

/* Pushes the newest entry out of the history, and returns its revision. */
static uint64_t trim_newest(struct coord_world *world)
{
    uint64_t revision = world->index;
    fill(world, 80);
    pass_time(world, 3600000);
    assert_true(events_floor(world->rows) > revision);
    return revision;
}

static void the_last_change_is_kept_until_the_next_one_is_trimmed(void **state)
{
    struct coord_world *world = *state;
    struct event_cursor cursor;
    level_begin(world->rows, 5);
    coord_world_do(world, "cluster.raise", "{\"level\":8}");
    coord_world_do(world, "kv.put", "{\"key\":\"a\",\"value\":\"old\"}");
    coord_world_do(world, "kv.put", "{\"key\":\"a\",\"value\":\"new\"}");
    uint64_t changed = trim_newest(world);
    assert_int_equal(kv_revision(world->rows, world->index), changed);
    coord_world_do(world, "kv.delete", "{\"key\":\"a\"}");
    assert_true(kv_change_is_kept(world->rows, changed));
    event_cursor_open(&cursor, world->rows, (struct event_place){.revision = changed});
    assert_true(event_cursor_next(&cursor));
    struct event *event = event_cursor_load(&cursor, &world->arena);
    kv_event_read(world->rows, &world->arena, event);
    const struct kv_put_event *put = event->data;
    assert_true(slice_is(put->value, "new") && !put->prev && !event_cursor_next(&cursor));
    assert_true(kv_change_is_kept(world->rows, trim_newest(world)));
    assert_false(kv_change_is_kept(world->rows, changed));
    assert_int_equal(rows_of_kind(world->rows, KEY_DROPPED), 2); /* the summary and one copy */
}

static void the_key_revision_skips_a_change_that_is_not_kept(void **state)
{
    struct coord_world *world = *state;
    char request[KV_KEY_MAX];
    level_begin(world->rows, 5);
    coord_world_do(world, "cluster.raise", "{\"level\":7}");
    for (int i = 0; i < 70; i++) {
        snprintf(request, sizeof request, "{\"key\":\"a%04000d\"}", i);
        coord_world_do(world, "kv.put", request);
    }
    uint64_t changed = trim_newest(world);
    assert_false(kv_change_is_kept(world->rows, changed));
    coord_world_do(world, "cluster.raise", "{\"level\":8}");
    assert_int_equal(kv_revision(world->rows, world->index), changed + 1);
    coord_world_do(world, "kv.delete_prefix", "{\"prefix\":\"a\"}");
    changed = trim_newest(world);
    assert_int_equal(kv_revision(world->rows, world->index), changed + 1);
    assert_true(reads_at(world, changed) && reads_at(world, changed + 1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        COORD_TEST(the_key_revision_stays_readable_after_it_has_left_the_history),
        COORD_TEST(the_last_change_is_kept_until_the_next_one_is_trimmed),
        COORD_TEST(the_key_revision_skips_a_change_that_is_not_kept),
        COORD_TEST(blocks_after_released_rows_read_like_released_rows),
        COORD_TEST(the_history_lasts_fifteen_minutes_and_then_shrinks_without_writes),
        COORD_TEST(a_lower_size_applies_immediately),
        COORD_TEST(a_pin_keeps_its_revision_until_it_expires),
        COORD_TEST(a_pin_keeps_a_bounded_size),
        COORD_TEST(the_limit_of_a_minority_keeps_pins),
        COORD_TEST(the_lowest_limit_overrides_everything_until_it_expires),
        COORD_TEST(the_summary_misses_no_dropped_path),
        COORD_TEST(quiet_paths_stay_complete_between_busy_ones),
        COORD_TEST(an_entry_is_dropped_with_its_first_part),
        COORD_TEST(a_backlog_has_one_piece_of_deferred_work),
        COORD_TEST(the_times_between_a_backup_and_its_restore_are_unknown),
        COORD_TEST(nothing_is_known_of_what_an_older_level_dropped),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
