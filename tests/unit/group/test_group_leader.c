// links: api lib support
/* Who leads a group when several things happen in one entry: one leader for each token, and none whose lease
 * is over. */
#include "coord/primitive/group/contract/group_events.h"
#include "coord/budget.h"
#include "coord/grant/former.h"
#include "tests/unit/cmocka_all.h"
#include "tests/unit/group/group_world.h"

struct told {
    size_t count;
    char leader[8][16];
    unsigned long long tokens[8];
};

static void note_leaders(const struct apply *apply, struct told *told)
{
    const struct record *shape = group_events[GROUP_LEADER - 1].kept;
    for (const struct event *event = apply->events.first; event; event = event->link.next) {
        if (event->primitive != &group_primitive || event->kind->code != GROUP_LEADER) continue;
        const char *data = event->data;
        struct slice leader;
        uint64_t token;
        memcpy(&leader, data + record_field(shape, SLICE("leader"))->offset, sizeof leader);
        memcpy(&token, data + record_field(shape, SLICE("leader_token"))->offset, sizeof token);
        snprintf(told->leader[told->count], sizeof told->leader[0], "%.*s", SLICE_ARGS(leader));
        told->tokens[told->count++] = token;
    }
}

static void apply_one(struct coord_world *world, const struct operation *operation, const void *args,
                      struct told *told)
{
    struct apply apply;
    struct command command = {world->time_ms, operation, 0, 0, args, {0}};
    apply_begin(&apply, world->rows, &world->arena, ++world->index, 1, world->time_ms);
    coord_apply(&apply, &command);
    note_leaders(&apply, told);
    note_all(world, apply.answers.first);
    coord_check(world->rows, &world->arena);
    arena_reset(&world->arena);
}

static void begin(struct coord_world *world)
{
    GROUP_DO(world, "group.put", "{'group':'g','leader':true,'guard':0}");
    for (const char *id = "a\0b\0c\0d\0"; *id; id += 2)
        assert_int_equal(GROUP_DO(world, "group.join", "{'group':'g','id':'%s'}", id), OUTCOME_CREATED);
}

static struct lease_expire_item end_of(struct coord_world *world, const char *id)
{
    struct member member;
    struct apply apply;
    struct lease_row lease;
    assert_true(group_world_member(world, "g", id, &member));
    apply_begin(&apply, world->rows, &world->arena, world->index, 1, world->time_ms);
    assert_true(lease_get(&apply, member.lease, &lease));
    return (struct lease_expire_item){lease.id, lease.generation};
}

/* A machine died with the leader and the next in the line: that one does not lead for the time between. */
static void whose_lease_ends_in_the_same_entry_does_not_lead(void **state)
{
    struct coord_world *world = *state;
    begin(world);
    struct lease_expire_item items[] = {end_of(world, "a"), end_of(world, "b")};
    struct told told = {0};
    apply_one(world, operation_lease_expire, &(struct lease_expire_args){1, {items, 2}}, &told);
    assert_int_equal(told.count, 1);
    assert_string_equal(told.leader[0], "c");
    assert_int_equal(told.tokens[0], world->index);
}

static void the_order_of_the_ends_does_not_matter(void **state)
{
    struct coord_world *world = *state;
    begin(world);
    struct lease_expire_item items[] = {end_of(world, "b"), end_of(world, "a"), end_of(world, "d")};
    struct told told = {0};
    apply_one(world, operation_lease_expire, &(struct lease_expire_args){1, {items, 3}}, &told);
    assert_int_equal(told.count, 1);
    assert_string_equal(told.leader[0], "c");
}

static void all_at_once_leave_nobody(void **state)
{
    struct coord_world *world = *state;
    begin(world);
    struct lease_expire_item items[] = {end_of(world, "a"), end_of(world, "b"), end_of(world, "c"),
                                        end_of(world, "d")};
    struct told told = {0};
    apply_one(world, operation_lease_expire, &(struct lease_expire_args){1, {items, 4}}, &told);
    assert_int_equal(told.count, 1);
    assert_string_equal(told.leader[0], "");
}

/* The leader and the next leave in one transaction: two would have led with the token of that entry. */
static void one_token_is_one_leader(void **state)
{
    struct coord_world *world = *state;
    begin(world);
    struct told told = {0};
    void *args;
    const struct operation *operation = read_command(
        world, "txn",
        group_world_json(world, "{'then':[{'op':'group.leave','group':'g','id':'a','force':true},"
                                "{'op':'group.leave','group':'g','id':'b','force':true}]}"),
        &args);
    apply_one(world, operation, args, &told);
    uint64_t index = world->index;
    assert_int_equal(told.count, 2);
    assert_string_equal(told.leader[0], "b");
    assert_int_equal(told.tokens[0], index);
    assert_string_equal(told.leader[1], ""); /* the next one in an entry of its own */
    world->time_ms++;
    apply_one(world, operation_timer, &(struct timer_args){0}, &told);
    assert_int_equal(told.count, 3);
    assert_string_equal(told.leader[2], "c");
    assert_true(told.tokens[2] > index);
}

static void a_group_that_is_to_have_another_leader_may_be_deleted(void **state)
{
    struct coord_world *world = *state;
    begin(world);
    assert_int_equal(GROUP_DO(world, "txn",
                              "{'then':[{'op':'group.leave','group':'g','id':'a','force':true},"
                              "{'op':'group.leave','group':'g','id':'b','force':true},"
                              "{'op':'group.delete','group':'g','force':true}]}"),
                     OUTCOME_OK);
    assert_int_equal(coord_timer_ms(world->rows), UINT64_MAX);
}

static void nor_does_it_have_one_when_it_wants_none(void **state)
{
    struct coord_world *world = *state;
    begin(world);
    assert_int_equal(GROUP_DO(world, "txn",
                              "{'then':[{'op':'group.leave','group':'g','id':'a','force':true},"
                              "{'op':'group.leave','group':'g','id':'b','force':true},"
                              "{'op':'group.put','group':'g'}]}"),
                     OUTCOME_OK);
    group_world_pass(world, 10);
    GROUP_ASK(world, "group.get", "{'group':'g'}");
    assert_true(coord_world_says(world, "\"leader\":null"));
}

/* --- leaders that are still there --- */

static bool group_says(struct coord_world *world, const char *part)
{
    GROUP_ASK(world, "group.get", "{'group':'g'}");
    return coord_world_says(world, part);
}

static uint64_t leader_token(struct coord_world *world)
{
    GROUP_ASK(world, "group.get", "{'group':'g'}");
    const char *at = strstr((const char *)world->answer.data, "\"leader_token\":");
    return strtoull(at + strlen("\"leader_token\":"), NULL, 10);
}

static struct group_row row_of(struct coord_world *world)
{
    struct apply apply;
    struct group group;
    apply_begin(&apply, world->rows, &world->arena, world->index, 1, world->time_ms);
    group_load(&group, &apply, SLICE("g"));
    return group.row;
}

/* It was told that it leads, and hears that it does not with its next heartbeat, or not at all. */
static void who_drains_leads_until_its_time_is_over(void **state)
{
    struct coord_world *world = *state;
    begin(world);
    GROUP_DO(world, "group.drain", "{'group':'g','id':'a'}");
    assert_true(group_says(world, "\"leader\":null") && group_says(world, "\"former_leader\":\"a\""));
    group_world_pass(world, 3600 * 1000); /* the clock of entries does not count, that of leases does */
    assert_true(group_says(world, "\"leader\":null"));
    struct member member;
    struct lease_row lease;
    struct apply apply;
    apply_begin(&apply, world->rows, &world->arena, world->index, 1, world->time_ms);
    assert_true(group_world_member(world, "g", "a", &member));
    uint64_t own = row_of(world).former_lease;
    assert_true(lease_get(&apply, own, &lease) && lease.ttl_ms == member.ttl_ms);
    group_world_expire(world, &own, 1);
    assert_true(group_says(world, "\"leader\":\"b\"") && group_says(world, "\"former_leader\":null"));
}

static void or_until_it_says_that_it_has_stopped(void **state)
{
    struct coord_world *world = *state;
    begin(world);
    unsigned long long token = leader_token(world);
    GROUP_DO(world, "group.drain", "{'group':'g','id':'a'}");
    assert_int_equal(GROUP_DO(world, "group.leader_ack", "{'group':'g','token':%llu}", token - 1),
                     OUTCOME_OK);
    assert_true(coord_world_says(world, "\"leader\":null")); /* of another leadership */
    assert_int_equal(GROUP_DO(world, "group.leader_ack", "{'group':'g','token':%llu}", token), OUTCOME_OK);
    assert_true(coord_world_says(world, "\"leader\":\"b\""));
    unsigned long long next = leader_token(world);
    assert_int_equal(GROUP_DO(world, "group.leader_ack", "{'group':'g','token':%llu}", token), OUTCOME_OK);
    assert_true(coord_world_says(world, "\"leader\":\"b\"")); /* twice is not wrong */
    assert_int_equal(GROUP_DO(world, "group.leader_ack", "{'group':'g','token':%llu}", next),
                     OUTCOME_SENSELESS);
    assert_true(group_says(world, "\"leader\":\"b\"")); /* nobody asked it */
    assert_int_equal(GROUP_DO(world, "group.leader_ack", "{'group':'none','token':1}"),
                     OUTCOME_GROUP_NOT_FOUND);
}

static void or_leaves_or_fails(void **state)
{
    struct coord_world *world = *state;
    static const char *const ends[] = {"group.leave", "group.fail", NULL};
    begin(world);
    const char *id = "a\0b\0c\0d\0";
    for (int i = 0; i < 3; i++, id += 2) {
        GROUP_DO(world, "group.drain", "{'group':'g','id':'%s'}", id);
        assert_true(group_says(world, "\"leader\":null"));
        if (ends[i])
            GROUP_DO(world, ends[i], i ? "{'group':'g','id':'%s'}" : "{'group':'g','id':'%s','force':true}",
                     id);
        else
            group_world_silence(world, "g", id);
        char part[32];
        snprintf(part, sizeof part, "\"leader\":\"%s\"", id + 2);
        assert_true(group_says(world, part));
    }
}

/* Not the one that is alive for the longest by then, but the one that may lead still. */
static void who_is_not_to_drain_after_all_leads_again_at_once(void **state)
{
    struct coord_world *world = *state;
    begin(world);
    group_world_silence(world, "g", "a");
    uint64_t before = leader_token(world);
    GROUP_DO(world, "group.join", "{'group':'g','id':'a'}");
    GROUP_DO(world, "group.drain", "{'group':'g','id':'b'}");
    GROUP_DO(world, "group.drain", "{'group':'g','id':'c'}");
    GROUP_DO(world, "group.drain", "{'group':'g','id':'c','undo':true}");
    assert_true(group_says(world, "\"leader\":null"));
    GROUP_DO(world, "group.drain", "{'group':'g','id':'b','undo':true}");
    assert_true(group_says(world, "\"leader\":\"b\"") && group_says(world, "\"former_leader\":null"));
    assert_true(leader_token(world) > before);
}

/* Off and on again: two would lead if the second was another one. */
static void a_group_that_wants_one_again_waits_for_the_last_one(void **state)
{
    struct coord_world *world = *state;
    begin(world);
    GROUP_DO(world, "group.put", "{'group':'g','guard':0}");
    GROUP_DO(world, "group.drain", "{'group':'g','id':'a'}");
    GROUP_DO(world, "group.put", "{'group':'g','leader':true,'guard':0}");
    assert_true(group_says(world, "\"leader\":null") && group_says(world, "\"former_leader\":\"a\""));
    uint64_t own = row_of(world).former_lease;
    group_world_expire(world, &own, 1);
    assert_true(group_says(world, "\"leader\":\"b\""));
}

/* Another process under the name of the leader is the leader, started anew. */
static void who_takes_the_leaders_place_leads(void **state)
{
    struct coord_world *world = *state;
    begin(world);
    uint64_t before = leader_token(world);
    GROUP_DO(world, "group.join", "{'group':'g','id':'a'}");
    assert_true(group_says(world, "\"leader\":\"a\"") && leader_token(world) > before);
    GROUP_DO(world, "group.drain", "{'group':'g','id':'a'}");
    GROUP_DO(world, "group.join", "{'group':'g','id':'a'}");
    assert_true(group_says(world, "\"leader\":\"a\"") && group_says(world, "\"former_leader\":null"));
}

/* A suspect member still holds its lease, so it may still be acting as the leader. */
static void a_suspect_member_remains_the_leader(void **state)
{
    struct coord_world *world = *state;
    struct member member;
    begin(world);
    uint64_t before = leader_token(world);
    group_world_observe(world, 1, "g", "a", OBSERVED_SILENT, 0);
    assert_true(group_world_member(world, "g", "a", &member));
    assert_int_equal(member.state, MEMBER_SUSPECT);
    assert_true(group_says(world, "\"leader\":\"a\""));
    assert_int_equal(leader_token(world), before);
}

/* Both leases end in one entry, in either order. */
static void the_last_one_and_its_time_may_end_together(void **state)
{
    struct coord_world *world = *state;
    begin(world);
    for (int turn = 0; turn < 2; turn++) {
        const char *id = turn ? "b" : "a";
        GROUP_DO(world, "group.drain", "{'group':'g','id':'%s'}", id);
        struct member member;
        assert_true(group_world_member(world, "g", id, &member));
        uint64_t own = row_of(world).former_lease;
        uint64_t leases[] = {turn ? own : member.lease, turn ? member.lease : own};
        group_world_expire(world, leases, 2);
        assert_true(group_says(world, turn ? "\"leader\":\"c\"" : "\"leader\":\"b\""));
    }
}

static void a_group_whose_last_leader_drains_may_be_deleted(void **state)
{
    struct coord_world *world = *state;
    begin(world);
    GROUP_DO(world, "group.drain", "{'group':'g','id':'a'}");
    assert_int_equal(GROUP_DO(world, "group.delete", "{'group':'g','force':true}"), OUTCOME_NOTHING);
}

/* A fleet is replaced: all that were there drain, and the new ones are behind them. */
static void a_fleet_that_drains_does_not_keep_the_new_ones_from_leading(void **state)
{
    struct coord_world *world = *state;
    GROUP_DO(world, "group.put", "{'group':'g','leader':true,'guard':0}");
    for (int i = 0; i < 300; i++) {
        GROUP_DO(world, "group.join", "{'group':'g','id':'old%03d'}", i);
        GROUP_DO(world, "group.drain", "{'group':'g','id':'old%03d'}", i);
    }
    GROUP_DO(world, "group.leave", "{'group':'g','id':'old000','force':true}");
    assert_true(group_says(world, "\"leader\":null"));
    GROUP_DO(world, "group.join", "{'group':'g','id':'new'}");
    assert_true(group_says(world, "\"leader\":\"new\""));
}

/* More of them than one entry looks at; the one who leads is not the last that was asked to go. */
static void a_large_fleet_that_drains_does_not_either(void **state)
{
    struct coord_world *world = *state;
    enum { OLD = 10100 };
    world->is_large = true;
    for (int i = 0; i < OLD; i++) GROUP_DO(world, "group.join", "{'group':'g','id':'old%05d'}", i);
    GROUP_DO(world, "group.join", "{'group':'g','id':'new'}");
    for (int i = 0; i < OLD; i++) GROUP_DO(world, "group.drain", "{'group':'g','id':'old%05d'}", i);
    GROUP_DO(world, "group.put", "{'group':'g','leader':true}");
    group_world_pass(world, 10);
    assert_true(group_says(world, "\"leader\":\"new\""));
    coord_check(world->rows, &world->arena);
    GROUP_DO(world, "group.leave", "{'group':'g','id':'new','force':true}");
    assert_true(group_says(world, "\"leader\":null"));
    GROUP_DO(world, "group.drain", "{'group':'g','id':'old00007','undo':true}");
    assert_true(group_says(world, "\"leader\":\"old00007\""));
    coord_check(world->rows, &world->arena);
}

/* Its leadership began and ended in one entry, so the former leader has the group's current token. */
static void a_leader_may_be_appointed_and_retired_in_one_transaction(void **state)
{
    struct coord_world *world = *state;
    GROUP_DO(world, "group.put", "{'group':'g','leader':true}");
    assert_int_equal(GROUP_DO(world, "txn",
                              "{'then':[{'op':'group.join','group':'g','id':'a'},"
                              "{'op':'group.patch','group':'g','leader':false}]}"),
                     OUTCOME_OK);
    unsigned long long token = world->index;
    GROUP_DO(world, "group.patch", "{'group':'g','leader':false}");
    assert_true(coord_world_says(world, "\"former_leader\":\"a\""));
    assert_int_equal(GROUP_DO(world, "group.leader_ack", "{'group':'g','token':%llu}", token), OUTCOME_OK);
    assert_true(coord_world_says(world, "\"former_leader\":null"));
}

/* The entry has the budget for the first end only. The others stay alive until deferred work reaches them. */
static void expire_with_little_budget(struct coord_world *world, struct lease_expire_item *items,
                                      size_t count)
{
    struct apply apply;
    struct lease_expire_args args = {1, {items, count}};
    apply_begin(&apply, world->rows, &world->arena, ++world->index, 1, world->time_ms);
    apply.bytes_moved = MOVED_DEFER;
    coord_apply(&apply, &(struct command){world->time_ms, operation_lease_expire, 0, 0, &args, {0}});
    for (size_t i = 0; i < count; i++) assert_int_equal(lease_is_ending(&apply, items[i].lease), i > 0);
    coord_check(world->rows, &world->arena);
}

static void a_member_whose_lease_is_ending_is_skipped(void **state)
{
    struct coord_world *world = *state;
    begin(world);
    struct lease_expire_item items[] = {end_of(world, "a"), end_of(world, "b"), end_of(world, "c")};
    expire_with_little_budget(world, items, 3);
    assert_true(group_says(world, "\"leader\":\"d\""));
}

static void nobody_leads_while_the_last_lease_is_ending(void **state)
{
    struct coord_world *world = *state;
    begin(world);
    GROUP_DO(world, "group.leave", "{'group':'g','id':'c','force':true}");
    GROUP_DO(world, "group.leave", "{'group':'g','id':'d','force':true}");
    struct lease_expire_item items[] = {end_of(world, "a"), end_of(world, "b")};
    expire_with_little_budget(world, items, 2);
    assert_true(group_says(world, "\"leader\":null"));
}

int main(void)
{
    former_default = ASSUME_DEAD; /* These cases are about what follows the end of a grant. */
    const struct CMUnitTest tests[] = {
        COORD_TEST(whose_lease_ends_in_the_same_entry_does_not_lead),
        COORD_TEST(the_order_of_the_ends_does_not_matter),
        COORD_TEST(all_at_once_leave_nobody),
        COORD_TEST(one_token_is_one_leader),
        COORD_TEST(a_leader_may_be_appointed_and_retired_in_one_transaction),
        COORD_TEST(a_group_that_is_to_have_another_leader_may_be_deleted),
        COORD_TEST(nor_does_it_have_one_when_it_wants_none),
        COORD_TEST(who_drains_leads_until_its_time_is_over),
        COORD_TEST(or_until_it_says_that_it_has_stopped),
        COORD_TEST(or_leaves_or_fails),
        COORD_TEST(who_is_not_to_drain_after_all_leads_again_at_once),
        COORD_TEST(a_group_that_wants_one_again_waits_for_the_last_one),
        COORD_TEST(who_takes_the_leaders_place_leads),
        COORD_TEST(a_suspect_member_remains_the_leader),
        COORD_TEST(the_last_one_and_its_time_may_end_together),
        COORD_TEST(a_group_whose_last_leader_drains_may_be_deleted),
        COORD_TEST(a_large_fleet_that_drains_does_not_either),
        COORD_TEST(a_fleet_that_drains_does_not_keep_the_new_ones_from_leading),
        COORD_TEST(a_member_whose_lease_is_ending_is_skipped),
        COORD_TEST(nobody_leads_while_the_last_lease_is_ending),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
