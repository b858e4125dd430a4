// links: api lib support
/* Offers: grants to requests that waited, until the node that has the client takes them. */
#include "coord/level.h"
#include "coord/grant/offer.h"
#include "coord/primitive/lock/rows/lock_row.h"
#include "coord/primitive/lock/transitions/lock_response.h"
#include "tests/unit/coord_world.h"
#include "tests/unit/cmocka_all.h"

#include <stdio.h>

#define DO(name, json) coord_world_do(world, name, json)
#define ASK(name, json) coord_world_ask(world, name, json)
#define SAYS(part) assert_true(coord_world_says(world, part))

enum { REQUEST = 9 /* the entry of the request */ };

/* A session, and the lock "a" for a lease of its own. The grant is offered to the request, and the
 * answers of that are noted. */
static void offer(struct coord_world *world, uint64_t ttl_ms)
{
    struct apply apply;
    struct lock lock;
    struct holder_row holder;
    DO("lease.session", "{\"node\":1,\"nonce\":1,\"ttl\":\"10s\"}");
    world->origin = world->index << LEASE_ENTRY_BITS;
    DO("lock.acquire", "{\"name\":\"a\",\"ttl\":\"1h\"}");
    apply_begin(&apply, world->rows, &world->arena, ++world->index, 1, world->time_ms);
    lock_load(&lock, &apply, SLICE("a"));
    assert_true(lock_holder(&lock, REQUEST, &holder));
    offer_grant(&apply, REQUEST, world->origin, ttl_ms, operation_by_name(SLICE("lock.acquire")),
                OUTCOME_CREATED, lock_granted(&lock, &holder, 0));
    assert_int_equal(apply.answers.first->offered, ttl_ms == 0 || ttl_ms > 30000);
    note_all(world, apply.answers.first);
    coord_check(world->rows, &world->arena);
}

static void assert_held(struct coord_world *world, bool held)
{
    ASK("lock.get", "{\"name\":\"a\"}");
    SAYS(held ? "\"mode\":\"exclusive\"" : "\"mode\":null");
}

static void what_ends_soon_is_no_offer(void **state)
{
    struct coord_world *world = *state;
    offer(world, 30000);
    assert_int_equal(world->other_outcome, OUTCOME_CREATED);
    DO("wait.cancel", "{\"index\":9,\"reason\":\"client_gone\"}");
    assert_held(world, true);
}

static void the_request_is_answered_when_it_is_taken(void **state)
{
    struct coord_world *world = *state;
    offer(world, 30001);
    DO("wait.take", "{\"index\":9}");
    assert_int_equal(world->other_index, REQUEST);
    assert_int_equal(world->other_outcome, OUTCOME_CREATED);
    DO("wait.take", "{\"index\":9}");
    assert_int_equal(world->others, 0);
    DO("wait.cancel", "{\"index\":9,\"reason\":\"client_gone\"}");
    DO("lease.session", "{\"node\":1,\"nonce\":2,\"ttl\":\"10s\"}");
    assert_held(world, true);
}

/* Its node says so before it has heard of the offer, and may be gone since. */
static void a_client_whose_time_is_over_is_offered_it_still(void **state)
{
    struct coord_world *world = *state;
    offer(world, 0);
    DO("wait.cancel", "{\"index\":9,\"reason\":\"timeout\"}");
    assert_int_equal(world->others, 0);
    assert_held(world, true);
    DO("wait.take", "{\"index\":9}");
    assert_int_equal(world->other_outcome, OUTCOME_CREATED);
    assert_held(world, true);
}

static void or_its_node_is_gone_since(void **state)
{
    struct coord_world *world = *state;
    offer(world, 0);
    DO("wait.cancel", "{\"index\":9,\"reason\":\"timeout\"}");
    DO("lease.session", "{\"node\":1,\"nonce\":2,\"ttl\":\"10s\"}");
    assert_int_equal(world->other_outcome, OUTCOME_SESSION_OVER);
    assert_held(world, false);
}

static void it_is_taken_back_when_the_client_is_gone(void **state)
{
    struct coord_world *world = *state;
    offer(world, 0);
    DO("wait.cancel", "{\"index\":9,\"reason\":\"client_gone\"}");
    assert_int_equal(world->others, 0);
    assert_held(world, false);
    DO("wait.take", "{\"index\":9}");
    assert_int_equal(world->others, 0);
}

static void it_is_taken_back_when_its_node_is_gone(void **state)
{
    struct coord_world *world = *state;
    offer(world, 0);
    DO("lease.session", "{\"node\":1,\"nonce\":2,\"ttl\":\"10s\"}");
    assert_int_equal(world->other_outcome, OUTCOME_SESSION_OVER);
    assert_held(world, false);
}

static void what_is_over_by_then_is_no_grant(void **state)
{
    struct coord_world *world = *state;
    offer(world, 0);
    DO("lock.break", "{\"name\":\"a\"}");
    DO("wait.take", "{\"index\":9}");
    assert_int_equal(world->other_outcome, OUTCOME_LEASE_OVER);
}

static void it_is_settled_once(void **state)
{
    struct coord_world *world = *state;
    struct apply apply;
    offer(world, 0);
    apply_begin(&apply, world->rows, &world->arena, ++world->index, 1, world->time_ms);
    assert_true(offer_settle(&apply, REQUEST));
    assert_int_equal(apply.answers.first->outcome, OUTCOME_WAIT_BROKEN_OFF);
    assert_false(offer_settle(&apply, REQUEST));
    DO("lease.session", "{\"node\":1,\"nonce\":2,\"ttl\":\"10s\"}");
    assert_held(world, true);
}

/* --- sessions that are present --- */

/* Entry 9 holds the lock "a", and the request of entry 10 waits for it. */
static void contend(struct coord_world *world)
{
    DO("lease.session", "{\"node\":1,\"nonce\":1,\"ttl\":\"10s\"}");
    world->origin = world->index << LEASE_ENTRY_BITS;
    DO("lock.acquire", "{\"name\":\"a\",\"ttl\":\"1h\"}");
    DO("lock.acquire", "{\"name\":\"a\",\"ttl\":\"1h\",\"wait\":\"1m\"}");
}

static void a_grant_to_a_present_session_is_final(void **state)
{
    struct coord_world *world = *state;
    contend(world);
    world->present = (struct list){(uint64_t[]){1, world->origin}, 2};
    DO("lock.release", "{\"name\":\"a\",\"token\":9}");
    assert_int_equal(world->other_outcome, OUTCOME_CREATED);
    assert_false(world->other_offered);
    DO("wait.cancel", "{\"index\":10,\"reason\":\"client_gone\"}");
    DO("lease.session", "{\"node\":1,\"nonce\":2,\"ttl\":\"10s\"}");
    assert_held(world, true);
}

static void a_grant_to_another_session_stays_provisional(void **state)
{
    struct coord_world *world = *state;
    contend(world);
    world->present = (struct list){(uint64_t[]){world->origin + 1}, 1};
    DO("lock.release", "{\"name\":\"a\",\"token\":9}");
    assert_true(world->other_offered);
    DO("lease.session", "{\"node\":1,\"nonce\":2,\"ttl\":\"10s\"}");
    assert_held(world, false);
}

static void a_grant_that_ends_in_its_own_entry_is_not_accepted(void **state)
{
    struct coord_world *world = *state;
    contend(world);
    world->present = (struct list){&world->origin, 1};
    DO("txn", "{\"then\":[{\"op\":\"lock.release\",\"name\":\"a\",\"token\":9},"
              "{\"op\":\"lock.break\",\"name\":\"a\"}]}");
    assert_int_equal(world->outcome, OUTCOME_OK);
    assert_true(world->other_offered);
    DO("wait.take", "{\"index\":10}");
    assert_int_equal(world->other_outcome, OUTCOME_LEASE_OVER);
}

static void a_retry_replays_a_grant_to_a_present_session(void **state)
{
    struct coord_world *world = *state;
    const char *acquire = "{\"name\":\"b\",\"ttl\":\"1h\",\"wait\":\"1m\"}";
    contend(world);
    DO("lock.acquire", acquire);
    coord_world_guarded(world, "key", NULL, 0, "lock.acquire", acquire);
    world->present = (struct list){&world->origin, 1};
    DO("lock.release", "{\"name\":\"b\",\"token\":11}");
    assert_int_equal(coord_world_guarded(world, "key", NULL, 0, "lock.acquire", acquire), OUTCOME_CREATED);
    assert_true(world->replayed);
    SAYS("\"token\":13");
}

/* The bytes are time, 0, count, sessions, code, origin and request. The operation "pulse" has no arguments. */
static void present_sessions_have_a_stable_encoding(void **state)
{
    struct coord_world *world = *state;
    static const uint8_t plain[] = {1, 20, 2, 3}, present[] = {1, 0, 2, 7, 8, 20, 2, 3};
    static const uint8_t none[] = {1, 0, 0, 20, 2, 3}, too_many[] = {1, 0, 100, 7, 8, 20, 2, 3};
    struct command command;
    assert_true(command_decode(slice_of(plain, sizeof plain), &world->arena, &command));
    assert_int_equal(command.present.count, 0);
    assert_true(command_decode(slice_of(present, sizeof present), &world->arena, &command));
    assert_int_equal(command.present.count, 2);
    command_encode(&command, &world->answer);
    assert_true(slice_equal(buffer_slice(&world->answer), slice_of(present, sizeof present)));
    for (size_t size = 0; size < sizeof present; size++)
        assert_false(command_decode(slice_of(present, size), &world->arena, &command));
    assert_false(command_decode(slice_of(none, sizeof none), &world->arena, &command));
    assert_false(command_decode(slice_of(too_many, sizeof too_many), &world->arena, &command));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        COORD_TEST(what_ends_soon_is_no_offer),
        COORD_TEST(the_request_is_answered_when_it_is_taken),
        COORD_TEST(a_client_whose_time_is_over_is_offered_it_still),
        COORD_TEST(or_its_node_is_gone_since),
        COORD_TEST(it_is_taken_back_when_the_client_is_gone),
        COORD_TEST(it_is_taken_back_when_its_node_is_gone),
        COORD_TEST(what_is_over_by_then_is_no_grant),
        COORD_TEST(it_is_settled_once),
        COORD_TEST(a_grant_to_a_present_session_is_final),
        COORD_TEST(a_grant_to_another_session_stays_provisional),
        COORD_TEST(a_grant_that_ends_in_its_own_entry_is_not_accepted),
        COORD_TEST(a_retry_replays_a_grant_to_a_present_session),
        COORD_TEST(present_sessions_have_a_stable_encoding),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
