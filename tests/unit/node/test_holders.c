// links: daemon -Wl,--allow-multiple-definition
/* A whole single-node cluster ends the calls of departed clients, and all calls when it stops. */
#include "api/call/boottime.h"
#include "api/call/inbox.h"
#include "base/memory.h"
#include "coordd/node/context.h"
#include "coordd/peers/peers.h"
#include "coordd/process/log.h"
#include "tests/support/calls.h"
#include "tests/unit/storage/storage_test.h"

static struct node *node;
static struct mailbox *mailbox;
static struct api_loop inbox;
static bool reads_pause;

bool response_backlog_is_full(void)
{
    return reads_pause;
}

/* The node does not sleep between its turns. */
void peers_wait(struct peers *peers, uint64_t until_ms)
{
    (void)peers, (void)until_ms;
}

static int set_up(void **state)
{
    char error[256] = "";
    mailbox = mailbox_new();
    inbox = (struct api_loop){0};
    inbox_open(&inbox, mailbox);
    struct node_settings settings = {.data_dir = *state = temporary_directory(),
                                     .heartbeat_ms = 100,
                                     .election_ms = 60000,
                                     .mailbox = mailbox};
    node = node_open(&settings, error, sizeof error);
    while (node && !mailbox_view(mailbox).ready) node_turn(node);
    return !node;
}

static int tear_down(void **state)
{
    node_close(node);
    inbox_close(&inbox);
    mailbox_free(mailbox);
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
    call->home = &inbox;
    mailbox_submit(mailbox, one_call(call));
    node_turn(node);
    return call;
}

static void notify(enum notice_kind kind, uint64_t number)
{
    struct notice *notice = memory_new(sizeof *notice);
    *notice = (struct notice){.kind = kind, .number = number};
    mailbox_notify(mailbox, notice);
}

static void assert_ends_when_its_client_leaves(const struct call *call, enum call_wait wait)
{
    assert_int_equal(call->work.wait, wait);
    notify(NOTICE_GONE, call->number + 1); /* no call of this node */
    notify(NOTICE_GONE, call->number);
    node_turn(node);
    assert_ptr_equal(inbox.calls.first, call);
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
    reads_pause = true;
    const struct call *call = submit_long_poll();
    assert_int_equal(call->work.wait, CALL_AWAITS_READ_TIME);
    reads_pause = false;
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
