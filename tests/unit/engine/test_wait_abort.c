// links: api lib support
/* wait.abort, in the orders of log entries that tests/api/test_mcp_agents.py cannot arrange. */
#include "coord/primitive/lock/lock.h"
#include "coord/store/key.h"
#include "coord/grant/wait_abort.h"
#include "tests/unit/coord_world.h"
#include "tests/unit/cmocka_all.h"

#include <stdio.h>

#define DO(name, json) coord_world_do(world, name, json)

static void acquire_abortably(struct coord_world *world)
{
    void *args;
    struct operation_item item = {
        read_command(world, "lock.acquire", "{\"name\":\"a\",\"ttl\":\"5m\",\"wait\":\"50s\"}", &args), NULL};
    item.args = args;
    struct guarded_args guard = {.operation = {&item, 1}, .abort_id = SLICE("id")};
    struct apply apply;
    apply_begin(&apply, world->rows, &world->arena, ++world->index, 1, world->time_ms);
    coord_apply(&apply,
                &(struct command){.operation = operation_guarded, .origin = world->origin, .args = &guard});
    note_all(world, apply.answers.first);
}

/* Returns the index of a request that has been offered the lock. */
static uint64_t offer(struct coord_world *world)
{
    char release[64];
    DO("lease.session", "{\"node\":1,\"nonce\":1,\"ttl\":\"10s\"}");
    world->origin = world->index << LEASE_ENTRY_BITS;
    DO("lock.acquire", "{\"name\":\"a\"}");
    snprintf(release, sizeof release, "{\"name\":\"a\",\"token\":%llu}", (unsigned long long)world->index);
    acquire_abortably(world);
    DO("lock.release", release);
    assert_true(world->other_offered);
    return world->other_index;
}

static void take(struct coord_world *world, uint64_t request)
{
    char json[64];
    snprintf(json, sizeof json, "{\"index\":%llu}", (unsigned long long)request);
    DO("wait.take", json);
}

static bool is_held(struct coord_world *world)
{
    coord_world_ask(world, "lock.get", "{\"name\":\"a\"}");
    return !coord_world_says(world, "\"holders\":[]");
}

static bool has_abort_rows(struct coord_world *world)
{
    struct key from = key_of(KEY_ABORT);
    struct slice key, value;
    return rows_next(world->rows, &from, 1, &key, &value);
}

static void an_open_offer_is_rolled_back(void **state)
{
    struct coord_world *world = *state;
    uint64_t request = offer(world);
    assert_int_equal(DO("wait.abort", "{\"id\":\"id\"}"), OUTCOME_OK);
    assert_int_equal(world->others, 1);
    assert_int_equal(world->other_index, request);
    assert_int_equal(world->other_outcome, OUTCOME_WAIT_BROKEN_OFF);
    take(world, request);
    assert_int_equal(world->others, 0);
    assert_false(is_held(world));
    assert_false(has_abort_rows(world));
}

static void an_accepted_offer_stays(void **state)
{
    struct coord_world *world = *state;
    take(world, offer(world));
    DO("wait.abort", "{\"id\":\"id\"}");
    assert_int_equal(world->others, 0);
    assert_true(is_held(world));
}

static void rows_expire(void **state)
{
    struct coord_world *world = *state;
    take(world, offer(world));
    DO("wait.abort", "{\"id\":\"other\"}");
    world->time_ms += 1000;
    DO("wait.abort", "{\"id\":\"other\"}");
    world->time_ms += WAIT_ABORT_KEPT_MS - 1;
    DO("due", "{}");
    assert_true(has_abort_rows(world));
    world->time_ms++;
    DO("due", "{}");
    assert_false(has_abort_rows(world));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        COORD_TEST(an_open_offer_is_rolled_back),
        COORD_TEST(an_accepted_offer_stays),
        COORD_TEST(rows_expire),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
