// links: api lib support
/* Waits for locks that began at level 1, when the level has risen. */
#include "coord/level.h"
#include "coord/primitive/lock/rows/lock_row.h"
#include "coord/primitive/lock/transitions/lock_give_back.h"
#include "tests/unit/lease/lease_test.h"

#include <stdio.h>

#define DO(name, json) coord_world_do(world, name, json)
#define SAYS(part) assert_true(coord_world_says(world, part))

/* What the node of a request proposes that was granted the lock, and could not be told. */
static void undo(struct coord_world *world, uint64_t token)
{
    struct apply apply;
    struct lock lock;
    apply_begin(&apply, world->rows, &world->arena, ++world->index, 1, world->time_ms);
    lock_load(&lock, &apply, SLICE("a"));
    lock_roll_back(&lock, token, token);
    lock_save(&lock);
    coord_check(world->rows, &world->arena);
    arena_reset(&world->arena);
}

/* Level 1 attached it to its lease alone, so it is there when its node has gone. Without the hold that it
 * was to upgrade it queues anew, behind somebody who is there. */
static void an_upgrade_outlives_its_node_and_its_hold(void **state)
{
    struct coord_world *world = *state;
    char json[100];
    level_begin(world->rows, 1);
    begin_session(world, 1);
    DO("lock.acquire", "{\"name\":\"a\",\"mode\":\"shared\",\"owner\":\"stays\"}");
    DO("lock.acquire", "{\"name\":\"a\",\"mode\":\"shared\"}");
    uint64_t token = world->index, lease = token << LEASE_ENTRY_BITS;
    snprintf(json, sizeof json, "{\"name\":\"a\",\"wait\":\"1m\",\"lease\":\"L%llx\"}",
             (unsigned long long)lease);
    assert_int_equal(DO("lock.acquire", json), 0);
    begin_session(world, 2);
    assert_int_equal(DO("lock.acquire", "{\"name\":\"a\",\"wait\":\"1m\",\"priority\":1,\"owner\":\"b\"}"),
                     0);
    level_begin(world->rows, 2);
    begin_session(world, 1);
    undo(world, token);
    coord_world_ask(world, "lock.get", "{\"name\":\"a\"}");
    SAYS("\"waiters\":[{\"owner\":\"b\",\"position\":1,");
    SAYS("\"waiter_count\":2");
}

int main(void)
{
    const struct CMUnitTest tests[] = {COORD_TEST(an_upgrade_outlives_its_node_and_its_hold)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
