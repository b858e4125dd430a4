// links: api lib support
/* Usage and quotas stay exact while older data is counted. coord_check compares the counters with the rows. */
#include "coord/lease/lease_dormant.h"
#include "coord/primitive/usage/usage.h"
#include "coord/thresholds.h"
#include "tests/support/short_history.h"
#include "tests/unit/cmocka_all.h"
#include "tests/unit/coord_world.h"

#include <stdio.h>

static char request[256];
#define DO(name, ...) (snprintf(request, sizeof request, __VA_ARGS__), coord_world_do(world, name, request))

static void expect(struct coord_world *world, const char *query, const char *arguments, const char *part)
{
    assert_int_equal(coord_world_ask(world, query, arguments), OUTCOME_OK);
    if (!coord_world_says(world, part)) fail_msg("%s", (const char *)world->answer.data);
}

static void older_data_is_counted_in_steps_while_it_changes(void **state)
{
    struct coord_world *world = *state;
    unsigned steps = 0;
    world->is_large = true;
    level_begin(world->rows, 5);
    for (unsigned i = 0; i < 1200; i++) {
        DO("kv.put", "{\"key\":\"a/%04u\",\"value\":\"1234\"}", i);
        DO("queue.enqueue", "{\"queue\":\"a%02u\",\"key\":\"%u\",\"payload\":12}", i % 60, i);
    }
    DO("queue.claim", "{\"queue\":\"a00\"}");
    assert_int_equal(DO("queue.complete", "{\"queue\":\"a00\",\"id\":\"1\",\"token\":%u,\"result\":123}",
                        (unsigned)world->index),
                     OUTCOME_OK);
    DO("cluster.raise", "{\"level\":6}");
    world->is_large = false;
    DO("quota.put", "{\"name\":\"a\",\"paths\":[\"/kv/a\",\"/queues/a*\"],\"max_bytes\":1000000}");
    assert_true(coord_world_says(world, "\"complete\":false"));
    expect(world, "usage.get", "{}", "\"complete\":false");
    for (unsigned i = 1; i <= 20; i++) {
        unsigned changed = i % 2 ? i : 1200 - i; /* before and after the position of the count */
        DO("kv.delete", "{\"key\":\"a/%04u\"}", changed);
        DO("kv.put", "{\"key\":\"a/%04u\",\"value\":\"12\"}", changed + 1);
        DO("queue.enqueue", "{\"queue\":\"a%02u\",\"key\":\"%u\",\"payload\":1,\"duplicate\":\"replace\"}",
           changed % 60, changed);
        steps += coord_has_deferred(world->rows);
        DO("pulse", "{}");
    }
    assert_true(steps >= 3 && !coord_has_deferred(world->rows));
    /* The keys have 1,180 * 10 - 20 * 2 bytes, and the tasks have 1,200 * 130 - 20 + 3. */
    expect(world, "usage.get", "{\"path\":\"/kv/\"}", "\"bytes\":11760,\"count\":1180,\"complete\":true");
    expect(world, "quota.get", "{\"name\":\"a\"}", "\"bytes\":167743,\"complete\":true");
    for (unsigned i = 0; i < 60; i += 30) DO("queue.delete", "{\"queue\":\"a%02u\",\"force\":true}", i);
    DO("quota.delete", "{\"name\":\"a\"}");
    assert_int_equal(rows_of_kind(world->rows, KEY_USAGE) + rows_of_kind(world->rows, KEY_QUOTA), 0);
}

static void a_policy_can_name_quotas_only_from_level_6(void **state)
{
    struct coord_world *world = *state;
    for (uint64_t level = 5; level <= 6; level++) {
        level_begin(world->rows, level);
        DO("policy.put", "{\"name\":\"p\",\"rules\":[{\"path\":\"/quotas/a\",\"may\":[\"read\"]}]}");
        assert_int_equal(world->outcome, level == 5 ? OUTCOME_SENSELESS : OUTCOME_OK);
    }
}

static void a_dormant_lease_with_actions_counts_once(void **state)
{
    struct coord_world *world = *state;
    struct apply apply;
    DO("lease.create", "{\"ttl\":\"1h\",\"on_expire\":[{\"op\":\"kv.put\",\"key\":\"a\",\"value\":\"b\"}]}");
    struct lease_dormant_item item = {world->index << LEASE_ENTRY_BITS, world->index, 1000, RANK_PLAIN};
    apply_begin(&apply, world->rows, &world->arena, ++world->index, 1, world->time_ms);
    lease_dormant_apply(&apply, &(struct lease_dormant_args){1, 1, {&item, 1}});
    assert_true(lease_is_dormant(world->rows, item.lease));
    expect(world, "usage.get", "{\"path\":\"/leases/\"}", "\"count\":1,");
}

int main(void)
{
    thresholds.usage_rows = 40;
    const struct CMUnitTest tests[] = {
        COORD_TEST(older_data_is_counted_in_steps_while_it_changes),
        COORD_TEST(a_dormant_lease_with_actions_counts_once),
        COORD_TEST(a_policy_can_name_quotas_only_from_level_6),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
