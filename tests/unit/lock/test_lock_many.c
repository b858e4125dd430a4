// links: lib support
/* Locks in numbers: many grants in one entry, and the forgetting of idle locks. */
#include "coord/event.h"
#include "coord/grant/former.h"
#include "coord/primitive/lock/lock.h"
#include "tests/support/short_history.h"
#include "tests/unit/bare_world.h"

#include <stdio.h>

#define RUN(world, name, ...)                                                                                \
    run_pairs(world, OUTCOME_CREATED, name, (const char *const[]){__VA_ARGS__, NULL})

/* Rows but for those of the history. */
static size_t rows_of_locks(struct world *world)
{
    return rows_memory_count(world->rows) - rows_of_kind(world->rows, KEY_EVENT);
}

/* A lease that holds thousands of locks ends: each has a waiter that needs a lease of its own. */
static void an_entry_grants_a_bounded_number_and_defers_the_rest(void **state)
{
    struct world *world = *state;
    char name[32];
    RUN(world, "lease.create", "owner", "x");
    for (int i = 0; i < 2500; i++) {
        snprintf(name, sizeof name, "lock%d", i);
        assert_int_equal(RUN(world, "lock.acquire", "name", name, "lease", "L100000"), 1);
        assert_int_equal(RUN(world, "lock.acquire", "name", name, "wait", "1m"), 0);
    }
    size_t granted = RUN(world, "lease.revoke", "id", "L100000");
    assert_int_equal(granted, 1000);
    world_check(world);
    for (int i = 0; coord_has_deferred(world->rows); i++) {
        assert_true(i < 3000);
        granted += run_pairs(world, OUTCOME_CREATED, "pulse", (const char *const[]){NULL});
    }
    assert_int_equal(granted, 2500);
    world_check(world);
}

static void idle_locks_are_forgotten_but_never_one_in_use(void **state)
{
    struct world *world = *state;
    char name[32], token[32];
    RUN(world, "lock.acquire", "name", "precious", "ttl", "1h");
    for (int i = 0; i < LOCK_KEPT_MAX + 2000; i++) {
        snprintf(name, sizeof name, "lock%d", i);
        RUN(world, "lock.acquire", "name", name);
        snprintf(token, sizeof token, "%llu", (unsigned long long)world->index);
        RUN(world, "lock.release", "name", name, "token", token);
    }
    assert_true(rows_of_locks(world) <= 2 * LOCK_KEPT_MAX + 10);
    world_check(world);
    snprintf(token, sizeof token, "%d", 1);
    assert_int_equal(RUN(world, "lock.acquire", "name", "precious"), 0); /* still held */
}

static void locks_held_at_once_are_forgotten_when_they_become_idle(void **state)
{
    struct world *world = *state;
    char name[32], token[32];
    for (int i = 1; i <= LOCK_KEPT_MAX + 3000; i++) {
        snprintf(name, sizeof name, "lock%d", i);
        RUN(world, "lock.acquire", "name", name);
    }
    for (int i = 1; i <= LOCK_KEPT_MAX + 3000; i++) {
        snprintf(name, sizeof name, "lock%d", i);
        snprintf(token, sizeof token, "%d", i);
        RUN(world, "lock.release", "name", name, "token", token);
    }
    assert_true(rows_of_locks(world) <= 2 * LOCK_KEPT_MAX + 10);
    world_check(world);
}

/* Takes and gives back the locks from..to, named lock1 and so on: idle then, and known. */
static void use(struct world *world, int from, int to)
{
    char name[32], token[32];
    for (int i = from; i <= to; i++) {
        snprintf(name, sizeof name, "lock%d", i);
        RUN(world, "lock.acquire", "name", name);
        snprintf(token, sizeof token, "%llu", (unsigned long long)world->index);
        RUN(world, "lock.release", "name", name, "token", token);
    }
}

/* The oldest of all is idle until the row of the grant is written, and the new one makes room for itself. */
static void a_lock_that_is_granted_with_a_new_one_is_not_forgotten(void **state)
{
    struct world *world = *state;
    use(world, 1, LOCK_KEPT_MAX);
    assert_int_equal(RUN(world, "lock.acquire_many", "names", "new,lock1"), 1);
    world_check(world);
    assert_int_equal(RUN(world, "lock.acquire", "name", "lock1"), 0);
}

static void a_lock_that_is_waited_for_with_a_new_one_is_not_forgotten(void **state)
{
    struct world *world = *state;
    RUN(world, "lock.acquire", "name", "held", "ttl", "1h");
    use(world, 1, LOCK_KEPT_MAX - 1);
    assert_int_equal(RUN(world, "lock.acquire_many", "names", "new,lock1,held", "wait", "1m"), 0);
    world_check(world);
    RUN(world, "lock.break", "name", "held");
    assert_int_equal(run_pairs(world, OUTCOME_CREATED, "pulse", (const char *const[]){NULL}), 1);
    world_check(world);
}

int main(void)
{
    former_default = ASSUME_DEAD; /* These cases are about what follows the end of a grant. */
    const struct CMUnitTest tests[] = {
        TEST(an_entry_grants_a_bounded_number_and_defers_the_rest),
        TEST(idle_locks_are_forgotten_but_never_one_in_use),
        TEST(locks_held_at_once_are_forgotten_when_they_become_idle),
        TEST(a_lock_that_is_granted_with_a_new_one_is_not_forgotten),
        TEST(a_lock_that_is_waited_for_with_a_new_one_is_not_forgotten),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
