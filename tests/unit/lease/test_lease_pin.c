// links: api lib support
/* A request's lease lives until its operation returns, and the orphans of older levels are removed. */
#include "coord/budget.h"
#include "coord/lease/lease.h"
#include "tests/unit/cmocka_all.h"
#include "tests/unit/coord_world.h"

#include <stdio.h>

static char json[200];
#define JSON(...) (snprintf(json, sizeof json, __VA_ARGS__), json)
#define DO(name, ...) coord_world_do(world, name, JSON(__VA_ARGS__))
#define ASK(name, ...) coord_world_ask(world, name, JSON(__VA_ARGS__))
#define PARTY "{\"name\":\"%s\",\"id\":\"a\",\"parties\":1,\"wait\":\"1m\",\"lease\":\"L%llx\"}"

/* Party a is admitted by a transaction, which defers its response. It then enters again, and so replaces the wait
 * that is the last attachment of its lease. */
static unsigned long long replace_last_attachment(struct coord_world *world, const char *name)
{
    DO("barrier.enter", "{\"name\":\"%s\",\"id\":\"b\",\"parties\":1}", name);
    unsigned long long round = world->index;
    DO("lock.acquire", "{\"name\":\"shard\"}");
    unsigned long long lease = world->index << LEASE_ENTRY_BITS;
    assert_int_equal(DO("barrier.enter", PARTY, name, lease), 0);
    DO("lock.break", "{\"name\":\"shard\"}");
    DO("txn", "{\"then\":[{\"op\":\"barrier.leave\",\"name\":\"%s\",\"id\":\"b\",\"token\":%llu}]}", name,
       round);
    assert_int_equal(DO("barrier.enter", PARTY, name, lease), OUTCOME_CREATED);
    DO("pulse", "{}");
    return lease;
}

static bool has_party(struct coord_world *world, const char *name)
{
    ASK("barrier.get", "{\"name\":\"%s\"}", name);
    return coord_world_says(world, "\"id\":\"a\"");
}

static void a_lease_outlives_the_wait_that_its_request_replaces(void **state)
{
    struct coord_world *world = *state;
    unsigned long long lease = replace_last_attachment(world, "x");
    assert_true(has_party(world, "x"));
    assert_int_equal(DO("lease.revoke", "{\"id\":\"L%llx\"}", lease), OUTCOME_NOTHING);
    assert_false(has_party(world, "x"));
}

static void an_unused_lease_ends_with_the_operation(void **state)
{
    struct coord_world *world = *state;
    DO("queue.enqueue", "{\"queue\":\"q\"}");
    DO("queue.claim", "{\"queue\":\"q\"}");
    assert_int_equal(ASK("lease.get", "{\"id\":\"L900000\"}"), OUTCOME_OK);
    DO("queue.next",
       "{\"queue\":\"q\",\"done\":[{\"id\":\"1\",\"token\":9}],\"claim\":{\"lease\":\"L900000\"}}");
    assert_int_equal(ASK("lease.get", "{\"id\":\"L900000\"}"), OUTCOME_LEASE_OVER);
}

/* Each entry has already spent its budget, and the state must be valid after each of them. */
static void orphans_are_valid_until_level_9_has_removed_them(void **state)
{
    struct coord_world *world = *state;
    level_begin(world->rows, 8);
    replace_last_attachment(world, "x");
    DO("barrier.enter", "{\"name\":\"y\",\"id\":\"a\",\"parties\":1}");
    unsigned long long lease = replace_last_attachment(world, "z");
    assert_int_equal(ASK("lease.get", "{\"id\":\"L%llx\"}", lease), OUTCOME_LEASE_OVER);
    DO("cluster.raise", "{\"level\":9}");
    int entries = 0;
    for (; coord_has_deferred(world->rows) && entries < 100; entries++) {
        struct apply apply;
        apply_begin(&apply, world->rows, &world->arena, ++world->index, 1, world->time_ms);
        apply.bytes_moved = MOVED_DEFER;
        coord_apply(&apply,
                    &(struct command){.operation = operation_deferred, .args = &(struct deferred_args){0}});
        coord_check(world->rows, &world->arena);
    }
    assert_in_range(entries, 3, 9);
    assert_true(!has_party(world, "x") && has_party(world, "y") && !has_party(world, "z"));
    assert_true(coord_world_says(world, "\"broken_by\":\"a\""));
}

/* A claim names a lease whose last attachment is a waiting claim with a stale fence. It removes that claim, and
 * below level 9 it thereby ends its own lease. The queue's rate lets it take a task that the other one could not. */
static enum outcome claim_behind_fenced_claim(struct coord_world *world, const char *operation,
                                              const char *queues, bool gets_task)
{
    DO("queue.put", "{\"queue\":\"q\",\"rate\":1}");
    DO("queue.enqueue", "{\"queue\":\"q\"}");
    DO("queue.claim", "{\"queue\":\"q\"}");
    if (gets_task) DO("queue.enqueue", "{\"queue\":\"q\"}");
    DO("lock.acquire", "{\"name\":\"shard\"}");
    unsigned long long token = world->index;
    const char *claim = JSON("{%s,\"wait\":\"1m\",\"lease\":\"L%llx\"}", queues, token << LEASE_ENTRY_BITS);
    assert_int_equal(coord_world_guarded(world, NULL, "shard", token, operation, claim), 0);
    coord_world_do(world, "lock.break", "{\"name\":\"shard\"}");
    world->time_ms += 1000;
    return coord_world_do(world, operation, claim);
}

static void raise_to_level_9(struct coord_world *world)
{
    DO("cluster.raise", "{\"level\":9}");
    for (int entries = 0; coord_has_deferred(world->rows) && entries < 100; entries++) DO("pulse", "{}");
    assert_false(coord_has_deferred(world->rows));
}

static void level_9_ends_a_claim_that_waits_without_a_lease(void **state)
{
    struct coord_world *world = *state;
    level_begin(world->rows, 8);
    assert_int_equal(claim_behind_fenced_claim(world, "queue.claim", "\"queue\":\"q\"", false), 0);
    uint64_t request = world->index;
    raise_to_level_9(world);
    assert_int_equal(world->other_index, request);
    assert_int_equal(world->other_outcome, OUTCOME_LEASE_OVER);
}

static void assert_level_9_frees_the_task(struct coord_world *world, const char *operation,
                                          const char *queues)
{
    const char *task = "{\"queue\":\"q\",\"id\":\"2\"}";
    level_begin(world->rows, 8);
    assert_int_equal(claim_behind_fenced_claim(world, operation, queues, true), OUTCOME_OK);
    coord_world_ask(world, "queue.get_task", task);
    assert_true(coord_world_says(world, "\"state\":\"claimed\""));
    raise_to_level_9(world);
    assert_int_equal(coord_world_ask(world, "queue.get_task", task), OUTCOME_OK);
    assert_false(coord_world_says(world, "\"state\":\"claimed\""));
}

static void level_9_frees_a_task_that_was_claimed_without_a_lease(void **state)
{
    assert_level_9_frees_the_task(*state, "queue.claim", "\"queue\":\"q\"");
}

static void level_9_frees_such_a_task_of_a_claim_on_several_queues(void **state)
{
    assert_level_9_frees_the_task(*state, "queue.claim_any", "\"queues\":[\"p\",\"q\"]");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        COORD_TEST(a_lease_outlives_the_wait_that_its_request_replaces),
        COORD_TEST(an_unused_lease_ends_with_the_operation),
        COORD_TEST(orphans_are_valid_until_level_9_has_removed_them),
        COORD_TEST(level_9_ends_a_claim_that_waits_without_a_lease),
        COORD_TEST(level_9_frees_a_task_that_was_claimed_without_a_lease),
        COORD_TEST(level_9_frees_such_a_task_of_a_claim_on_several_queues),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
