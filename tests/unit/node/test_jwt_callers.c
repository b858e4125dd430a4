// links: node_fake support
/* The node's cache and queue of JWTs. */
#include "coordd/node/request/access/jwt_callers.c" // NOLINT(bugprone-suspicious-include): the test needs its limits

#include "tests/unit/access/jwt_world.h"
#include "base/resource.h"
#include "tests/unit/node/fake/node.h"

#include <openssl/sha.h>

enum { CHECK_US = 500, CHECKS_PER_TURN = TURN_BUDGET_US / CHECK_US };

static struct node the_node;
static struct coord_world *world;
static size_t overloaded, refused;

static uint64_t work_us(void)
{
    return signature_checks * CHECK_US;
}

/* Counts and frees the rejected calls. No call may have been postponed instead. */
static void take_refusals(void)
{
    struct call_chain calls = fake_take_responses(the_node.pending);
    CHAIN_EACH (call, &calls, link) {
        overloaded += call->response.outcome == OUTCOME_OVERLOADED;
        refused++;
        call_free(call);
    }
    assert_null(postponed_take_all(&the_node).first);
}

static int set_up(void **state)
{
    *state = world = coord_world_new();
    fake_reset();
    fake.clock.work_us = work_us;
    fake_node_open(&the_node, 1);
    the_node.rows = world->rows;
    signature_checks = overloaded = refused = 0;
    return run_as(world, NULL, "issuer.put", ISSUER("ci", "coordd", KEY("one"), )) != OUTCOME_OK;
}

static int tear_down(void **state)
{
    jwt_callers_refuse(&the_node, OUTCOME_SHUTTING_DOWN, "");
    take_refusals();
    fake_node_close(&the_node);
    return coord_world_tear_down(state);
}

/* Calls with the same number have the same JWT. */
static struct call *call_with(const char *signature, uint64_t number, struct call *next)
{
    char claims[200];
    snprintf(claims, sizeof claims, CLAIMS(",'jti':%llu"), (unsigned long long)number);
    struct call *call = call_new();
    struct caller *caller = arena_alloc(&call->arena, sizeof *caller);
    uint8_t *digest = arena_alloc(&call->arena, ACCESS_DIGEST_SIZE);
    struct slice jwt = arena_copy(&call->arena, make_jwt(HEADER, claims, signature));
    SHA256(jwt.data, jwt.size, digest);
    *caller = (struct caller){.kind = CALLER_TOKEN, .key = {digest, ACCESS_DIGEST_SIZE}, .jwt = jwt};
    call->request.operation = operation_by_name(SLICE("lock.list"));
    call->request.caller = caller;
    call_begin_work(call);
    call->number = number;
    call->link.next = next;
    return call;
}

/* Runs one event-loop iteration, and returns how many calls proceed with a valid JWT. */
static size_t turn(struct call *calls)
{
    size_t valid = 0;
    the_node.now_ms++;
    fake.state.mark.time_ms = world->time_ms;
    the_node.run_again = false;
    struct call_chain ready = jwt_callers_admit(&the_node, (struct call_chain){.first = calls});
    CHAIN_EACH (call, &ready, link) {
        assert_int_equal(call->work.caller->kind == CALLER_JWT, !call->work.caller->refusal);
        valid += call->work.caller->kind == CALLER_JWT;
        call_free(call);
    }
    take_refusals();
    return valid;
}

static void a_signature_is_checked_once_while_its_key_is_trusted(void **state)
{
    assert_int_equal(turn(call_with("one", 1, call_with("one", 1, NULL))), 2);
    assert_int_equal(turn(call_with("one", 1, NULL)), 1);
    run_as(*state, NULL, "issuer.put", ISSUER("ci", "coordd", KEY("two") "," KEY("one"), ));
    assert_int_equal(turn(call_with("one", 1, NULL)), 1);
    assert_int_equal(signature_checks, 1);
    run_as(*state, NULL, "issuer.put", ISSUER("ci", "coordd", KEY("two"), ));
    assert_int_equal(turn(call_with("one", 1, NULL)), 0);
}

static void a_signature_is_checked_again_for_another_issuer(void **state)
{
    assert_int_equal(turn(call_with("one", 1, NULL)), 1);
    run_as(*state, NULL, "issuer.delete", "{'name':'ci'}");
    run_as(*state, NULL, "issuer.put", ISSUER("other", "coordd", KEY("one"), ));
    assert_int_equal(turn(call_with("one", 1, NULL)), 1);
    assert_int_equal(signature_checks, 2);
}

static void a_signature_is_checked_again_for_another_key_with_the_same_id(void **state)
{
    assert_int_equal(turn(call_with("one", 1, NULL)), 1);
    struct key signer = first_part(*state, "ci", ISSUER_KEY);
    run_as(*state, NULL, "issuer.put", ISSUER("ci", "coordd", KEY(""), ));
    move_first_part(*state, "ci", ISSUER_KEY, signer);
    assert_int_equal(turn(call_with("one", 1, NULL)), 0);
    assert_int_equal(signature_checks, 2);
}

static void forged_jwts_delay_neither_the_turn_nor_known_clients(void **state)
{
    (void)state;
    turn(call_with("one", 1, NULL));
    struct call *calls = call_with("one", 1, NULL);
    for (uint64_t i = 0; i < resource_limit(RESOURCE_JWT_CHECKS) + 9; i++)
        calls = call_with("forged", i, calls);
    signature_checks = 0;
    assert_int_equal(turn(call_with("one", 2, calls)), 2);
    assert_true(signature_checks == CHECKS_PER_TURN && overloaded == 10 && the_node.run_again);
    assert_null(jwt_callers_admit(&the_node, (struct call_chain){0}).first); /* The turn's budget is spent. */
    size_t valid = turn(call_with("one", 3, NULL));
    while (the_node.run_again) valid += turn(NULL);
    assert_true(valid == 1 && signature_checks == resource_limit(RESOURCE_JWT_CHECKS) + 1);
}

static void a_client_that_disconnects_leaves_the_queue(void **state)
{
    (void)state;
    struct call *calls = NULL;
    for (uint64_t i = 1; i <= CHECKS_PER_TURN + 4; i++) calls = call_with("one", i, calls);
    turn(calls);
    static const uint64_t gone[] = {1, 4, 99}; /* the last, the first, and one that is not queued */
    for (size_t i = 0; i < 3; i++)
        CHAIN_EACH (call, &the_node.request.jwt_callers.queue, link)
            if (call->number == gone[i]) jwt_callers_gone(&the_node, call);
    take_refusals();
    assert_int_equal(refused, 2);
    assert_int_equal(turn(call_with("one", 100, NULL)), 3);
}

static void the_cache_is_bounded_and_keeps_what_is_in_use(void **state)
{
    (void)state;
    size_t count = 2 * GENERATION_MAX + 10;
    for (uint64_t i = 0; i < count; i++)
        turn(call_with("one", i, i % 1000 ? NULL : call_with("one", 0, NULL)));
    assert_int_equal(signature_checks, count);
    assert_true(the_node.request.jwt_callers.recent.count + the_node.request.jwt_callers.older.count < count);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_signature_is_checked_once_while_its_key_is_trusted, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_signature_is_checked_again_for_another_issuer, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_signature_is_checked_again_for_another_key_with_the_same_id, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(forged_jwts_delay_neither_the_turn_nor_known_clients, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_client_that_disconnects_leaves_the_queue, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_cache_is_bounded_and_keeps_what_is_in_use, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
