// links: daemon
/* Reads whose wait is over. */
#include "coordd/node/context.h"
#include "coordd/node/request/requests.h"
#include "coordd/node/wakeup.h"

#include "tests/support/calls.h"
#include "tests/unit/cmocka_all.h"

/* Nothing else may wake a quiet node for a long time. */
static void the_last_look_is_in_a_turn_that_comes_at_once(void **state)
{
    struct node node = {.request.session.id = 1, .now_ms = 10000};
    struct call call = {.work.operation = operation_by_name(SLICE("kv.get")),
                        .work.arrived_ms = 3000,
                        .work.wait_expired = true};
    (void)state;
    questions_open(&node, 0);
    requests_rerun_reads(&node, one_call(&call));
    assert_ptr_equal(node.request.questions.all.first->call, &call);
    assert_int_equal(call.work.arrived_ms, 10000);
    assert_int_equal(wakeup_next_ms(&node), 0);
    questions_free(&node);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_last_look_is_in_a_turn_that_comes_at_once)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
