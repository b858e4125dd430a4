// links: node_fake
/* A whole single-node cluster ends the calls of departed clients, and all calls when it stops. */
#include "base/memory.h"
#include "coordd/process/log.h"
#include "tests/support/calls.h"
#include "tests/unit/storage/storage_test.h"
#include "tests/unit/node/fake/node.h"

static struct node *node;

static int set_up(void **state)
{
    fake_reset();
    *state = temporary_directory();
    node = fake_node_start(*state, 60000);
    return 0;
}

static int tear_down(void **state)
{
    fake_node_stop(node);
    remove_tree(*state);
    free(*state);
    return 0;
}

static struct call *submit_long_poll(void)
{
    struct call *call = call_new();
    const struct operation *get = operation_by_name(SLICE("kv.get"));
    char *args = arena_alloc(&call->arena, get->args->size);
    struct slice key = SLICE("k");
    memcpy(args + record_field(get->args, SLICE("key"))->offset, &key, sizeof key);
    call->request = (struct call_request){.operation = get,
                                          .args = args,
                                          .arrived_ms = boottime_ms(),
                                          .wait_ms = 600000,
                                          .since_given = true,
                                          .since = node->apply.index};
    mailbox_submit(node->settings.mailbox, one_call(call));
    node_turn(node);
    return call;
}

static void notify(enum notice_kind kind, uint64_t number)
{
    struct notice *notice = memory_new(sizeof *notice);
    *notice = (struct notice){.kind = kind, .number = number};
    mailbox_notify(node->settings.mailbox, notice);
}

static void assert_ends_when_its_client_leaves(const struct call *call, enum call_wait wait)
{
    assert_int_equal(call->work.wait, wait);
    notify(NOTICE_GONE, call->number + 1); /* no call of this node */
    notify(NOTICE_GONE, call->number);
    node_turn(node);
    assert_ptr_equal(fake.delivered.first, call);
    assert_int_equal(call->response.outcome,
                     wait == CALL_AWAITS_RETRY ? OUTCOME_CLUSTER_LEVEL : OUTCOME_WAIT_BROKEN_OFF);
}

static void a_long_poll_ends_when_its_client_leaves(void **state)
{
    (void)state;
    assert_ends_when_its_client_leaves(submit_long_poll(), CALL_AWAITS_CHANGE);
}

static void a_postponed_call_ends_when_its_client_leaves(void **state)
{
    (void)state;
    node->settings.admin = true; /* Calls wait until access control is on. */
    assert_ends_when_its_client_leaves(submit_long_poll(), CALL_AWAITS_RETRY);
}

static void a_long_poll_that_begins_during_the_shutdown_is_rejected(void **state)
{
    (void)state;
    fake.backlog_is_full = true;
    const struct call *call = submit_long_poll();
    assert_int_equal(call->work.wait, CALL_AWAITS_READ_TIME);
    fake.backlog_is_full = false;
    notify(NOTICE_STOP, 0);
    while (node_turn(node)) continue;
    assert_int_equal(call->response.outcome, OUTCOME_SHUTTING_DOWN);
}

int main(void)
{
    log_configure("error", "text");
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_long_poll_ends_when_its_client_leaves, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_postponed_call_ends_when_its_client_leaves, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_long_poll_that_begins_during_the_shutdown_is_rejected, set_up,
                                        tear_down)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
