// links: daemon support
/* Discovery streams when the node runs out of time or memory, or misses changes. tests/api/test_discover.py has the rest. */
#include "coord/primitive/group/rows/group_row.h"
#include "coord/primitive/group/rows/member_row.h"
#include "coord/primitive/group/transitions/group_event.h"
#include "coordd/watch/discovery_loads.h"
#include "base/resource.h"
#include "coordd/watch/roster.h"

#define OTHER_PRIMITIVE (&group_primitive)
#include "tests/unit/watch/watches_test.h"

/* Stores a member, and reports that with this number of events. */
static void put_member(struct world *world, const char *name, size_t id, size_t events)
{
    struct group group;
    struct member member = {.id = arena_printf(&world->arena, "%zu", id),
                            .state = MEMBER_ALIVE,
                            .weight = 1,
                            .health = HEALTH_PASS};
    begin(world);
    group_load(&group, &world->apply, slice_text(name));
    member_put(&group, &member);
    while (events--) group_emit(&group, &member, GROUP_JOINED);
    group_save(&group);
    end(world);
}

static void discover(struct world *world, struct stream *stream, const char *groups, uint64_t since)
{
    struct slice args = slice_text(groups);
    struct call *call = open_as(stream, "", 0);
    call->request.operation = call->work.operation = operation_by_name(SLICE("group.discover"));
    call->work.args = memcpy(arena_alloc(&call->arena, sizeof args), &args, sizeof args);
    call->work.since_given = true;
    call->work.since = since;
    watches_open(world->watches, call);
}

static size_t occurrences(const struct stream *stream, const char *word)
{
    size_t count = 0;
    for (const char *at = (const char *)stream->text.data; (at = strstr(at, word)); at++) count++;
    return count;
}

/* Returns the number of iterations that the node needed. */
static size_t expect(struct world *world, struct stream *stream, size_t lists, size_t members)
{
    size_t turns = 0;
    for (; !watches_next_ms(world->watches); turn(world)) assert_true(++turns < 1000);
    buffer_add_byte(&stream->text, 0);
    assert_int_equal(occurrences(stream, "\"list\""), lists);
    assert_int_equal(occurrences(stream, "\"serving\""), members);
    assert_int_equal(occurrences(stream, "\"bookmark\""), 1);
    buffer_free(&stream->text);
    return turns;
}

static void a_slow_node_works_in_steps(void **state)
{
    struct stream stream = {0};
    for (size_t i = 0; i < 60; i++) put_member(*state, i % 2 ? "a" : "b", i, 1);
    clock_step_ms = 100;
    discover(*state, &stream, "a,b", 0);
    assert_true(expect(*state, &stream, 2, 60) > 30);
    put_member(*state, "b", 60, 1);
    expect(*state, &stream, 0, 1);
}

static void a_snapshot_causes_a_new_list(void **state)
{
    struct world *world = *state;
    struct stream stream = {0};
    put_member(world, "a", 1, 1);
    discover(world, &stream, "a", 1);
    expect(world, &stream, 0, 0);
    put_member(world, "a", 2, 0);
    watches_switched(world->watches);
    expect(world, &stream, 1, 2);
}

static void only_copies_that_lack_a_forgotten_change_get_a_new_list(void **state)
{
    struct stream live = {0}, outdated = {0}, current = {0};
    put_member(*state, "a", 1, 1);
    discover(*state, &live, "a", 0);
    expect(*state, &live, 1, 1);
    put_member(*state, "a", 2, 1);
    for (size_t i = 0; i <= MEMBER_LOG_SIZE / 256; i++) put_member(*state, "b", 1, 256);
    expect(*state, &live, 1, 2);
    discover(*state, &outdated, "a;since=1", 2);
    expect(*state, &outdated, 1, 2);
    discover(*state, &current, "a", 2);
    expect(*state, &current, 0, 0);
}

static void the_largest_roster_yields_to_the_memory_budget(void **state)
{
    struct stream small = {0}, large = {0};
    char name[256] = {0};
    memset(name, 'g', sizeof name - 1);
    memory_set_limit(128 << 20);
    for (size_t i = 0; i <= chunk_bytes_budget() / (sizeof(struct roster_entry) + sizeof name); i++)
        put_member(*state, name, i, 0);
    put_member(*state, "a", 1, 1);
    discover(*state, &large, name, 0);
    discover(*state, &small, "a", 0);
    expect(*state, &small, 1, 1);
    buffer_add_byte(&large.text, 0);
    assert_true(large.last && occurrences(&large, "no memory left") && !small.last);
    buffer_free(&large.text);
    memory_set_limit(UINT64_MAX);
}

static void a_burst_in_another_resource_ends_no_stream(void **state)
{
    struct stream stream = {0};
    memory_set_limit(512 << 20);
    put_member(*state, "a", 1, 1);
    discover(*state, &stream, "a", 0);
    expect(*state, &stream, 1, 1);
    size_t other_rosters = resource_maximum(RESOURCE_DISCOVERY) / 2;
    resource_reserve(RESOURCE_DISCOVERY, other_rosters);
    resource_reserve(RESOURCE_BYTES_IN_FLIGHT, memory_ceiling());
    put_member(*state, "a", 2, 1);
    turn(*state);
    resource_release(RESOURCE_BYTES_IN_FLIGHT, memory_ceiling());
    resource_release(RESOURCE_DISCOVERY, other_rosters);
    memory_set_limit(UINT64_MAX);
    assert_true(stream.text.size && !stream.last);
    buffer_free(&stream.text);
}

/* Responds as a leader that has just had a heartbeat of each member. Returns how many of those the stream gets. */
static size_t heartbeats_after(struct world *world, struct stream *stream, uint64_t pause_ms)
{
    struct member_loads query;
    world->view.now_ms += pause_ms;
    for (size_t i = 0; i < 20; i++) {
        turn(world);
        while (discovery_loads_query(world->watches, &world->arena, &query)) {
            struct member_load *loads = arena_alloc(&world->arena, query.members.count * sizeof *loads);
            const struct member_load *wanted = query.members.items;
            for (size_t k = 0; k < query.members.count; k++)
                loads[k] = (struct member_load){
                    .id = wanted[k].id, .token = 1, .reported_ms = world->view.now_ms, .expires_in_ms = 777};
            query.members.items = loads;
            discovery_loads_receive(world->watches, &world->arena, &query);
        }
    }
    buffer_add_byte(&stream->text, 0);
    size_t count = occurrences(stream, "\"expires_in_ms\":777");
    buffer_free(&stream->text);
    return count;
}

static void only_the_periodic_refresh_sends_all_heartbeats(void **state)
{
    struct stream first = {0}, resumed = {0};
    for (size_t i = 0; i < 20; i++) put_member(*state, "a", i, 1);
    discover(*state, &first, "a;load", 20);
    assert_int_equal(heartbeats_after(*state, &first, 0), 20);
    put_member(*state, "a", 7, 1);
    assert_int_equal(heartbeats_after(*state, &first, 1000), 1);
    discover(*state, &resumed, "a;load", 21);
    assert_int_equal(heartbeats_after(*state, &resumed, 1000), 0);
    assert_int_equal(heartbeats_after(*state, &resumed, 23000), 20);
    assert_int_equal(heartbeats_after(*state, &first, 0), 20);
}

static void many_readers_get_heartbeats_less_often(void **state)
{
    enum { MEMBERS = 100, READERS = 4000 }; /* One refresh has about 33 MB. */
    struct world *world = *state;
    struct stream stream = {0}, others[READERS / 250] = {0};
    struct buffer groups = {0};
    for (size_t i = 0; i < MEMBERS; i++) put_member(world, "a", i, 1);
    for (size_t i = 0; i < 250; i++) buffer_add_text(&groups, i ? ",b;load" : "b;load");
    buffer_add_byte(&groups, 0);
    for (size_t i = 0; i < READERS / 250; i++)
        discover(world, &others[i], (const char *)groups.data, MEMBERS);
    discover(world, &stream, "a;load", MEMBERS);
    assert_int_equal(heartbeats_after(world, &stream, 0), MEMBERS);
    assert_int_equal(heartbeats_after(world, &stream, 25000), 0);
    assert_int_equal(heartbeats_after(world, &stream, 25000), MEMBERS);
    for (size_t i = 0; i < READERS / 250; i++) buffer_free(&others[i].text);
    buffer_free(&groups);
}

int main(void)
{
    const struct CMUnitTest tests[] = {TEST(the_largest_roster_yields_to_the_memory_budget),
                                       TEST(a_burst_in_another_resource_ends_no_stream),
                                       TEST(a_slow_node_works_in_steps),
                                       TEST(only_the_periodic_refresh_sends_all_heartbeats),
                                       TEST(many_readers_get_heartbeats_less_often),
                                       TEST(a_snapshot_causes_a_new_list),
                                       TEST(only_copies_that_lack_a_forgotten_change_get_a_new_list)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
