// links: api lib support
/* The gRPC status of every outcome. */
#include "api/etcd/rpc_internal.h"
#include "tests/unit/cmocka_all.h"

static bool is_same(struct rpc_status a, struct rpc_status b)
{
    return a.code == b.code && slice_equal(a.message, b.message);
}

static void test_every_error_has_a_status_that_names_it(void **state)
{
    struct arena arena = {0};
    (void)state;
    for (size_t i = 0; i < outcome_count; i++) {
        const struct outcome_facts *facts = &outcome_table[i];
        struct rpc_status status = rpc_status_of(facts->outcome, SLICE("why"), &arena);
        assert_int_not_equal(status.code, RPC_OK);
        assert_true(slice_starts_with(status.message, SLICE("etcdserver: ")) ||
                    slice_equal(status.message, arena_printf(&arena, "coordd: %s: why", facts->code)));
        /* Clients repeat a read after Unavailable, which would be endless if the error is permanent. */
        if (status.code == RPC_UNAVAILABLE) assert_true(facts->retryable);
    }
    assert_true(is_same(rpc_status_of(OUTCOME_OUTCOME_UNKNOWN, SLICE("why"), &arena), ETCD_TIMED_OUT));
    assert_true(is_same(rpc_status_of(OUTCOME_SESSION_OVER, SLICE("why"), &arena), ETCD_TIMED_OUT));
    arena_free(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_every_error_has_a_status_that_names_it)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
