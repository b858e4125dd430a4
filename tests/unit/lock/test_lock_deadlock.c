// links: lib support
/* The search for circles in numbers: what it finds behind long queues, and where it stops. */
#include "coord/primitive/lock/lock.h"
#include "tests/unit/bare_world.h"

#include <stdio.h>

enum { WAITS = 0 };

/* The outcome of a command given as in a script; WAITS: it waits. */
static int run(struct world *world, const char *name, const char *line)
{
    const struct operation *operation = operation_by_name(slice_text(name));
    const void *args = words_args(&world->arena, operation, line);
    assert_non_null(args);
    struct apply apply;
    world->index++;
    apply_begin(&apply, world->rows, &world->arena, world->index, 1, 1000);
    coord_apply(&apply, &(struct command){.operation = operation, .args = args});
    int outcome = WAITS;
    for (const struct answer *answer = apply.answers.first; answer; answer = answer->link.next)
        if (answer->to_index == world->index) outcome = (int)answer->outcome;
    arena_reset(&world->arena);
    return outcome;
}

static uint64_t new_lease(struct world *world)
{
    assert_int_equal(run(world, "lease.create", "ttl=30s"), OUTCOME_CREATED);
    return world->index << LEASE_ENTRY_BITS;
}

static int acquire(struct world *world, const char *lock, uint64_t lease)
{
    char line[80];
    snprintf(line, sizeof line, "name=%s lease=L%llx wait=1m", lock, (unsigned long long)lease);
    return run(world, "lock.acquire", line);
}

/* Thousands wait before it, all of them for locks of their own besides; the circle is with the holder. */
static void a_long_queue_does_not_hide_a_circle_of_holders(void **state)
{
    struct world *world = *state;
    uint64_t one = new_lease(world), two = new_lease(world);
    char name[20];
    assert_int_equal(acquire(world, "x", one), OUTCOME_CREATED);
    assert_int_equal(acquire(world, "y", two), OUTCOME_CREATED);
    for (int i = 0; i < 3000; i++) {
        uint64_t lease = new_lease(world);
        snprintf(name, sizeof name, "h%d", i);
        assert_int_equal(acquire(world, name, lease), OUTCOME_CREATED);
        assert_int_equal(acquire(world, "x", lease), WAITS);
    }
    assert_int_equal(acquire(world, "y", one), WAITS);
    assert_int_equal(acquire(world, "x", two), OUTCOME_DEADLOCK);
    world_check(world);
}

/* Each waits for the next; the last for the first. */
static int chain(struct world *world, int length)
{
    uint64_t leases[2000];
    char name[20];
    for (int i = 0; i < length; i++) {
        leases[i] = new_lease(world);
        snprintf(name, sizeof name, "%d-%d", length, i);
        assert_int_equal(acquire(world, name, leases[i]), OUTCOME_CREATED);
    }
    for (int i = 0; i + 1 < length; i++) {
        snprintf(name, sizeof name, "%d-%d", length, i + 1);
        assert_int_equal(acquire(world, name, leases[i]), WAITS);
    }
    snprintf(name, sizeof name, "%d-0", length);
    return acquire(world, name, leases[length - 1]);
}

static void circles_are_found_up_to_the_bound_of_the_search(void **state)
{
    assert_int_equal(chain(*state, 2), OUTCOME_DEADLOCK);
    assert_int_equal(chain(*state, 200), OUTCOME_DEADLOCK);
    assert_int_equal(chain(*state, 1500), WAITS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_long_queue_does_not_hide_a_circle_of_holders),
        TEST(circles_are_found_up_to_the_bound_of_the_search),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
