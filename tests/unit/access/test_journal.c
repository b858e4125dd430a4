// links: api lib support
/* The journal keeps the newest entries, each text in its bounds. */
#include "coord/access/access.h"
#include "coord/event.h"
#include "coord/store/key.h"
#include "coord/journal/journal.h"
#include "tests/support/short_history.h"
#include "tests/unit/cmocka_all.h"
#include "tests/unit/coord_world.h"

#include <stdio.h>

static void add(struct coord_world *world, const struct journal_entry *entry)
{
    struct apply apply;
    apply_begin(&apply, world->rows, &world->arena, ++world->index, 1, world->time_ms);
    journal_add(&apply, entry);
    events_keep(&apply);
    arena_reset(&world->arena);
}

static void the_oldest_make_way_one_by_one(void **state)
{
    struct coord_world *world = *state;
    const struct journal_entry entry = {.kind = JOURNAL_DISK, .path = SLICE("/cluster/members/n1")};
    for (size_t i = 0; i < JOURNAL_KEPT; i++) add(world, &entry);
    size_t all = rows_memory_count(world->rows) - rows_of_kind(world->rows, KEY_EVENT);
    struct key first = key_of(KEY_JOURNAL);
    struct slice key, value;
    for (uint64_t i = 2; i < 5; i++) {
        uint64_t number;
        add(world, &entry);
        assert_true(rows_seek(world->rows, key_slice(&first), &key, &value));
        key = slice_skip(key, 1);
        assert_true(take_u64be(&key, &number) && number == i);
    }
    assert_int_equal(rows_memory_count(world->rows) - all, rows_of_kind(world->rows, KEY_EVENT));
    journal_primitive.check(world->rows, &world->arena);
}

static void a_long_text_is_cut_between_letters(void **state)
{
    struct coord_world *world = *state;
    uint8_t text[2 * JOURNAL_TEXT_MAX + 1] = "x";
    for (size_t i = 1; i < sizeof text; i++) text[i] = i % 2 ? 0xc3 : 0xa9;
    add(world, &(struct journal_entry){.kind = JOURNAL_ACTION,
                                       .path = SLICE("/kv/\xff"),
                                       .operation = SLICE("kv.delete"),
                                       .reason = slice_of(text, sizeof text)});
    struct event *event = events_next(world->rows, &world->arena, 0);
    const struct journal_entry *entry = event->data;
    assert_int_equal(entry->reason.size, JOURNAL_TEXT_MAX - 1);
    assert_true(utf8_valid(entry->reason) && slice_is(event->path, "/events/action"));
    assert_true(slice_is(entry->path, "/kv/\xff"));
}

/* Who asks is found out once, and a condition may be the first to want it. */
static void a_condition_may_be_about_who_asks(void **state)
{
    struct coord_world *world = *state;
    static const struct caller nobody = {.request = {(const uint8_t *)"1", 1}};
    world->caller = &nobody;
    assert_int_equal(coord_world_do(world, "lock.acquire", "{\"name\":\"a\"}"), OUTCOME_CREATED);
    assert_int_equal(coord_world_do(world, "txn",
                                    "{\"if\":[{\"op\":\"auth.me\"},{\"op\":\"lock.get\",\"name\":\"a\"}],"
                                    "\"then\":[{\"op\":\"lock.break\",\"name\":\"a\"}]}"),
                     OUTCOME_OK);
    assert_int_equal(coord_world_ask(world, "journal.list", "{}"), OUTCOME_OK);
    assert_true(coord_world_says(world, "\"operation\":\"lock.break\",\"by\":\"anonymous\""));
}

/* Programs end leases of their own all the time. */
static void what_programs_do_is_none_of_it(void **state)
{
    struct coord_world *world = *state;
    static const struct caller nobody = {.request = {(const uint8_t *)"1", 1}};
    char json[40];
    world->caller = &nobody;
    assert_int_equal(coord_world_do(world, "lease.create", "{\"ttl\":\"10s\"}"), OUTCOME_CREATED);
    snprintf(json, sizeof json, "{\"id\":\"L%llx00000\"}", (unsigned long long)world->index);
    assert_int_equal(coord_world_do(world, "lease.revoke", json), OUTCOME_NOTHING);
    assert_int_equal(coord_world_ask(world, "journal.list", "{}"), OUTCOME_OK);
    assert_true(coord_world_says(world, "\"events\":[]"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        COORD_TEST(the_oldest_make_way_one_by_one),
        COORD_TEST(a_long_text_is_cut_between_letters),
        COORD_TEST(a_condition_may_be_about_who_asks),
        COORD_TEST(what_programs_do_is_none_of_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
