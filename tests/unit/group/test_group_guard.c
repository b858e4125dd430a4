// links: api lib support
/* The guard of a group ends when the guide says: guard_max after it began a tenth of the group fails every
 * ten seconds, and settings hold at once. */
#include "tests/unit/cmocka_all.h"
#include "tests/unit/group/group_world.h"

enum { MEMBERS = 100 };
#define SECOND_MS 1000ull
#define GUARD_MAX_MS (120 * SECOND_MS)

static uint64_t suspects(struct coord_world *world)
{
    struct apply apply;
    struct group group;
    apply_begin(&apply, world->rows, &world->arena, world->index, 1, world->time_ms);
    group_load(&group, &apply, SLICE("g"));
    return group.row.counts[MEMBER_SUSPECT];
}

static void come_and_die(struct coord_world *world, char name, unsigned count)
{
    uint64_t leases[MEMBERS];
    for (unsigned i = 0; i < count; i++) {
        char id[8];
        struct member member;
        snprintf(id, sizeof id, "%c%u", name, i);
        assert_int_equal(GROUP_DO(world, "group.join", "{'group':'g','id':'%s'}", id), OUTCOME_CREATED);
        assert_true(group_world_member(world, "g", id, &member));
        leases[i] = member.lease;
    }
    group_world_expire(world, leases, count);
}

/* All of them, as the group's default settings have it. */
static void all_die(struct coord_world *world)
{
    come_and_die(world, 'm', MEMBERS);
    assert_int_equal(suspects(world), MEMBERS - 30);
}

static void a_tenth_fails_every_ten_seconds(void **state)
{
    struct coord_world *world = *state;
    all_die(world);
    group_world_pass(world, GUARD_MAX_MS - 1);
    assert_int_equal(suspects(world), 70);
    for (int i = 1; i <= 10; i++) {
        group_world_pass(world, i == 1 ? 100 : 10 * SECOND_MS);
        assert_int_equal(suspects(world), 70 - 7 * i);
    }
}

/* It began when there were five: the rest came while it was on. */
static void a_tenth_is_of_those_that_came_since_too(void **state)
{
    struct coord_world *world = *state;
    come_and_die(world, 'a', 5);
    assert_int_equal(suspects(world), 2);
    come_and_die(world, 'b', MEMBERS);
    assert_int_equal(suspects(world), MEMBERS + 2);
    group_world_pass(world, GUARD_MAX_MS + 95 * SECOND_MS);
    assert_int_equal(suspects(world), 0);
}

static void without_a_guard_it_is_over(void **state)
{
    struct coord_world *world = *state;
    all_die(world);
    GROUP_DO(world, "group.put", "{'group':'g','guard':0}");
    group_world_pass(world, 100);
    assert_int_equal(suspects(world), 0);
}

static void a_shorter_guard_max_holds_at_once(void **state)
{
    struct coord_world *world = *state;
    all_die(world);
    group_world_pass(world, 10 * SECOND_MS);
    GROUP_DO(world, "group.put", "{'group':'g','guard_max':'15s'}");
    group_world_pass(world, 4 * SECOND_MS);
    assert_int_equal(suspects(world), 70);
    group_world_pass(world, 2 * SECOND_MS);
    assert_int_equal(suspects(world), 63);
    GROUP_DO(world, "group.put", "{'group':'g','guard_max':'1s'}"); /* its rounds keep their pace */
    group_world_pass(world, 5 * SECOND_MS);
    assert_int_equal(suspects(world), 63);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        COORD_TEST(a_tenth_fails_every_ten_seconds),
        COORD_TEST(a_tenth_is_of_those_that_came_since_too),
        COORD_TEST(without_a_guard_it_is_over),
        COORD_TEST(a_shorter_guard_max_holds_at_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
