// links: node_fake
/* A command that takes several entries. */
#include "tests/unit/node/fake/node.h"

static void it_is_not_cancelled_and_a_shutdown_leaves_its_outcome_unknown(void **state)
{
    (void)state;
    enum { ORIGIN = 7, INDEX = 20, NOW_MS = 500 };
    struct pending *pending = pending_new();
    struct call *call = call_new();
    struct wait_cancel_args cancel;
    pending_clock(pending, NULL, NOW_MS);
    pending_add(pending, call);
    pending_sent(pending, call->number, ORIGIN);
    pending_reached(pending, ORIGIN, call->number, INDEX);
    pending_continues(pending, INDEX);
    pending_applied(pending, INDEX);
    assert_int_equal(call->progress_ms, NOW_MS);
    assert_false(pending_next_cancel(pending, UINT64_MAX, &cancel));

    pending_begin_shutdown(pending);
    assert_true(pending_next_cancel(pending, NOW_MS, &cancel));
    pending_cancelled(pending, &cancel);
    assert_ptr_equal(fake_take_responses(pending).first, call);
    assert_int_equal(call->response.outcome, OUTCOME_OUTCOME_UNKNOWN);
    call_free(call);
    pending_free(pending);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_is_not_cancelled_and_a_shutdown_leaves_its_outcome_unknown)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
