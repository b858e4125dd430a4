// links: api lib support
/* A group member that has lost its rights keeps what it holds, but receives neither leadership nor shards. */
#include "coord/grant/former.h"
#include "tests/unit/access/access_world.h"

#define MEMBER "{'path':'/groups/g','may':['use']}"
#define UNRELATED "{'path':'/kv/unrelated','may':['use']}"

static void create_group(struct coord_world *world)
{
    add_user(world, "w", 1, 60000, MEMBER);
    EXPECT(OUTCOME_CREATED, ADMIN, "group.put", "{'group':'g','leader':true,'shards':2,'rebalance':'1s'}");
}

static void join(struct coord_world *world, const struct caller *caller, const char *id)
{
    EXPECT(OUTCOME_CREATED, caller, "group.join", "{'group':'g','id':'%s'}", id);
}

static void leave(struct coord_world *world, const char *id)
{
    EXPECT(OUTCOME_NOTHING, ADMIN, "group.leave", "{'group':'g','id':'%s','force':true}", id);
    pass_time(world, 1000);
}

static bool shows(struct coord_world *world, const char *operation, const char *field, const char *id)
{
    char part[100];
    snprintf(part, sizeof part, "\"%s\":\"%s\"", field, id);
    EXPECT(OUTCOME_OK, ADMIN, operation, "{'group':'g'}");
    return coord_world_says(world, part);
}
#define LEADS(id) shows(world, "group.get", "leader", id)
#define OWNS(id) shows(world, "group.shards", "owner", id)

/* The member "first" leads and owns both shards, and the member "w" is next in line. */
static void join_second(struct coord_world *world)
{
    create_group(world);
    join(world, ADMIN, "first");
    pass_time(world, 1000);
    join(world, TOKEN(1), "w");
}

static void a_revoked_member_is_skipped(void **state)
{
    struct coord_world *world = *state;
    join_second(world);
    join(world, ADMIN, "last");
    set_policy(world, "w", UNRELATED);
    leave(world, "first");
    assert_true(LEADS("last") && OWNS("last") && !OWNS("w"));
    set_policy(world, "w", MEMBER);
    join(world, ADMIN, "newest");
    leave(world, "last");
    assert_true(LEADS("w") && OWNS("w"));
}

static void a_group_recovers_when_rights_return(void **state)
{
    struct coord_world *world = *state;
    join_second(world);
    set_policy(world, "w", UNRELATED);
    leave(world, "first");
    pass_time(world, 5000);
    assert_true(!LEADS("w") && !OWNS("w"));
    set_policy(world, "w", MEMBER);
    pass_time(world, 5000);
    assert_true(LEADS("w") && OWNS("w"));
}

static void a_member_with_an_expired_token_receives_nothing(void **state)
{
    struct coord_world *world = *state;
    join_second(world);
    pass_time(world, 60000);
    leave(world, "first");
    assert_true(!LEADS("w") && !OWNS("w"));
    leave(world, "w");
    pass_time(world, 5000);
    assert_true(coord_timer_ms(world->rows) > world->time_ms + 5000); /* The retries have stopped. */
}

static void a_shard_in_transit_does_not_reach_a_revoked_member(void **state)
{
    struct coord_world *world = *state;
    join_second(world);
    pass_time(world, 1000);
    EXPECT(OUTCOME_OK, ADMIN, "group.shards", "{'group':'g','member':'w'}");
    SAYS("\"number\":1");
    ull token = strtoull(strstr((const char *)world->answer.data, "\"token\":") + 8, NULL, 10);
    EXPECT(OUTCOME_NOTHING, ADMIN, "token.delete", "{'name':'w'}");
    EXPECT(OUTCOME_OK, ADMIN, "group.shard_ack", "{'group':'g','number':1,'token':%llu}", token);
    pass_time(world, 1000);
    assert_false(OWNS("w"));
    SAYS("\"free\":0");
}

static void a_revoked_member_keeps_what_it_holds(void **state)
{
    struct coord_world *world = *state;
    join_second(world);
    leave(world, "first");
    set_policy(world, "w", UNRELATED);
    join(world, ADMIN, "last");
    pass_time(world, 10000);
    assert_true(LEADS("w") && OWNS("w"));
    SAYS("\"moving\":0");
}

static void a_member_of_level_4_is_not_checked(void **state)
{
    struct coord_world *world = *state;
    level_begin(world->rows, 4);
    join_second(world);
    level_begin(world->rows, 5);
    set_policy(world, "w", UNRELATED);
    leave(world, "first");
    assert_true(LEADS("w") && OWNS("w"));
}

int main(void)
{
    former_default = ASSUME_DEAD; /* These cases are about what follows the end of a grant. */
    const struct CMUnitTest tests[] = {
        COORD_TEST(a_revoked_member_is_skipped),
        COORD_TEST(a_group_recovers_when_rights_return),
        COORD_TEST(a_member_with_an_expired_token_receives_nothing),
        COORD_TEST(a_shard_in_transit_does_not_reach_a_revoked_member),
        COORD_TEST(a_revoked_member_keeps_what_it_holds),
        COORD_TEST(a_member_of_level_4_is_not_checked),
    };
    rows_memory_copies = true;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
