// links: api lib support
/* Members that are gone: forgotten as the group's settings say now, and with the group. */
#include "tests/unit/cmocka_all.h"
#include "tests/unit/group/group_world.h"

enum { MANY = 1001 };
#define SECOND_MS 1000ull
#define DAY_MS (SECOND_MS * 3600 * 24)

static enum outcome join(struct coord_world *world, const char *id)
{
    return GROUP_DO(world, "group.join", "{'group':'g','id':'%s'}", id);
}

static void come_and_go(struct coord_world *world, unsigned from, unsigned to)
{
    char id[16];
    for (unsigned i = from; i < to; i++) {
        snprintf(id, sizeof id, "m%u", i);
        group_world_quickly(world, "group.join", group_world_json(world, "{'group':'g','id':'%s'}", id));
        group_world_quickly(world, "group.leave",
                            group_world_json(world, "{'group':'g','id':'%s','force':true}", id));
    }
}

static uint64_t left(struct coord_world *world)
{
    struct apply apply;
    struct group group;
    apply_begin(&apply, world->rows, &world->arena, world->index, 1, world->time_ms);
    group_load(&group, &apply, SLICE("g"));
    return group.row.counts[MEMBER_LEFT];
}

static void a_shorter_time_holds_for_those_that_are_gone(void **state)
{
    struct coord_world *world = *state;
    come_and_go(world, 0, 10);
    group_world_pass(world, 60 * SECOND_MS);
    come_and_go(world, 10, 300);
    GROUP_DO(world, "group.put", "{'group':'g','reap_left':'70s'}");
    group_world_pass(world, 11 * SECOND_MS);
    assert_int_equal(left(world), 290);
    GROUP_DO(world, "group.put", "{'group':'g','reap_left':'1s'}");
    group_world_pass(world, SECOND_MS);
    assert_int_equal(left(world), 0);
}

static void a_longer_time_too(void **state)
{
    struct coord_world *world = *state;
    GROUP_DO(world, "group.put", "{'group':'g','reap_left':'10s'}");
    come_and_go(world, 0, 3);
    GROUP_DO(world, "group.put", "{'group':'g','reap_left':'1h'}");
    come_and_go(world, 3, 5);
    group_world_pass(world, 60 * SECOND_MS);
    assert_int_equal(left(world), 5);
    GROUP_DO(world, "group.put", "{'group':'g','reap_left':'70s'}");
    group_world_pass(world, 10 * SECOND_MS);
    assert_int_equal(left(world), 0);
}

/* The one whose time was right is back, or makes room: those that went after it go in their own time. */
static void a_shorter_time_holds_whoever_comes_back(void **state)
{
    struct coord_world *world = *state;
    for (int room = 0; room < 2; room++) {
        GROUP_DO(world, "group.put", "{'group':'g','reap_left':'1h'}");
        come_and_go(world, 0, 1);
        GROUP_DO(world, "group.put", "{'group':'g','reap_left':'72h'}");
        come_and_go(world, 1, 5);
        GROUP_DO(world, "group.put", "{'group':'g','reap_left':'1h','max_members':%d}", room ? 5 : 100);
        assert_int_equal(join(world, room ? "new" : "m0"), OUTCOME_CREATED);
        assert_int_equal(left(world), 4);
        group_world_pass(world, 3601 * SECOND_MS);
        assert_int_equal(left(world), 0);
        GROUP_DO(world, "group.delete", "{'group':'g','force':true}");
    }
}

/* Pods come and go by the thousand: the group can be deleted, and made again at once. */
static void a_group_goes_whoever_was_in_it(void **state)
{
    struct coord_world *world = *state;
    come_and_go(world, 0, MANY);
    join(world, "up");
    assert_int_equal(GROUP_DO(world, "group.delete", "{'group':'g'}"), OUTCOME_GROUP_NOT_EMPTY);
    assert_int_equal(GROUP_DO(world, "group.delete", "{'group':'g','force':true}"), OUTCOME_NOTHING);
    assert_int_equal(GROUP_ASK(world, "group.get", "{'group':'g'}"), OUTCOME_GROUP_NOT_FOUND);
    assert_int_equal(GROUP_ASK(world, "group.members", "{'group':'g'}"), OUTCOME_GROUP_NOT_FOUND);
    assert_int_equal(GROUP_DO(world, "group.leave", "{'group':'g','id':'m0','force':true}"),
                     OUTCOME_GROUP_NOT_FOUND);
    assert_int_equal(join(world, "m7"), OUTCOME_CREATED);
    assert_true(coord_world_says(world, "\"state\":\"alive\""));
    GROUP_ASK(world, "group.members", "{'group':'g','limit':1000}");
    assert_true(coord_world_says(world, "\"id\":\"m7\"") && !coord_world_says(world, "\"id\":\"m8\""));
    assert_int_equal(GROUP_ASK(world, "group.get_member", "{'group':'g','id':'m8'}"), OUTCOME_MEMBER_UNKNOWN);
    group_world_pass(world, 100);
    assert_int_equal(left(world), 0);
    assert_int_equal(GROUP_ASK(world, "group.get_member", "{'group':'g','id':'m7'}"), OUTCOME_OK);
}

static void a_deleted_group_does_not_come_back(void **state)
{
    struct coord_world *world = *state;
    GROUP_DO(world, "group.put", "{'group':'g','reap_left':'1s'}");
    come_and_go(world, 0, MANY);
    assert_int_equal(GROUP_DO(world, "group.delete", "{'group':'g'}"), OUTCOME_NOTHING);
    group_world_pass(world, DAY_MS);
    assert_int_equal(GROUP_ASK(world, "group.get", "{'group':'g'}"), OUTCOME_GROUP_NOT_FOUND);
    assert_int_equal(left(world), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        COORD_TEST(a_shorter_time_holds_for_those_that_are_gone), COORD_TEST(a_longer_time_too),
        COORD_TEST(a_shorter_time_holds_whoever_comes_back),      COORD_TEST(a_group_goes_whoever_was_in_it),
        COORD_TEST(a_deleted_group_does_not_come_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
