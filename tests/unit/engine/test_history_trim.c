// links: api lib support
/* The command that shortens the event history while a disk is full. */
#include "coord/event.h"
#include "coord/history/history.h"
#include "coord/primitive/kv/kv.h"
#include "tests/unit/cmocka_all.h"
#include "tests/unit/coord_world.h"

#include <stdio.h>

static void put_and_delete(struct coord_world *world, int number)
{
    enum { VALUE_BYTES = 100000 };
    static char json[VALUE_BYTES + 100];
    snprintf(json, sizeof json, "{\"key\":\"k%d\",\"value\":\"%0*d\"}", number, VALUE_BYTES, 0);
    assert_int_equal(coord_world_do(world, "kv.put", json), OUTCOME_CREATED);
    snprintf(json, sizeof json, "{\"key\":\"k%d\"}", number);
    assert_int_equal(coord_world_do(world, "kv.delete", json), OUTCOME_OK);
}

static size_t versions(struct coord_world *world)
{
    struct key from = key_of(KEY_VERSION);
    struct slice key, value;
    size_t count = 0;
    while (rows_next(world->rows, &from, 1, &key, &value)) count++;
    return count;
}

static void deleted_values_are_removed_in_slices(void **state)
{
    struct coord_world *world = *state;
    assert_int_equal(coord_world_do(world, "history.trim", "{}"), OUTCOME_OK);
    assert_int_equal(coord_world_do(world, "kv.put", "{\"key\":\"stays\",\"value\":\"here\"}"),
                     OUTCOME_CREATED);
    for (int number = 0; number < 25; number++) put_and_delete(world, number);
    assert_int_equal(coord_world_do(world, "history.trim", "{\"kept_bytes\":250000}"), OUTCOME_OK);
    assert_in_range(history_bytes(world->rows), 1100000, 1500000);
    for (int i = 0; i < 3; i++) coord_world_do(world, "history.trim", "{\"kept_bytes\":250000}");
    assert_in_range(history_bytes(world->rows), 100000, 250000);
    assert_in_range(versions(world), 1 + 3 * 2, 1 + 4 * 2);
    coord_world_do(world, "history.trim", "{}");
    assert_true(history_bytes(world->rows) == 0 && events_floor(world->rows) > 0);
    assert_int_equal(coord_world_ask(world, "kv.get", "{\"key\":\"stays\"}"), OUTCOME_OK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {COORD_TEST(deleted_values_are_removed_in_slices)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
