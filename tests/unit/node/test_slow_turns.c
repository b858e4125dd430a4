// links: daemon -Wl,--allow-multiple-definition
/* A whole single-node cluster runs on a clock that the test controls. Each of its event-loop iterations takes
 * longer than a heartbeat interval, as it does on a slow disk under load. */
#include "api/call/boottime.h"
#include "api/metrics/node_view.h"
#include "coord/lease/lease.h"
#include "coordd/process/clock.h"
#include "coordd/process/log.h"
#include "coordd/node/node.h"
#include "coordd/peers/peers.h"
#include "tests/support/calls.h"
#include "tests/unit/storage/storage_test.h"

enum { HEARTBEAT_MS = 100, SLOW_TURN_MS = 150, TURNS_MAX = 400 /* one minute, many times the lease's TTL */ };

static uint64_t now_ms = 100000;
static enum outcome response; /* to the test's only request; 0 until the node has responded */

/* --- replacements for the clocks and the API threads --- */

uint64_t boottime_ms(void)
{
    return now_ms;
}

uint64_t wallclock_ms(void)
{
    return 1800000000000 + now_ms;
}

/* No time passes during a flush, so the node never moves its flushes to another thread. */
uint64_t steady_us(void)
{
    return now_ms * 1000;
}

void peers_wait(struct peers *peers, uint64_t until_ms)
{
    (void)peers, (void)until_ms;
    now_ms += SLOW_TURN_MS;
}

void mailbox_deliver(struct call_chain calls)
{
    if (!calls.first) return;
    response = calls.first->response.outcome;
    call_free(calls.first);
}

/* --- tests --- */

static void submit_lease_creation(struct mailbox *mailbox)
{
    const struct record *shape = operation_lease_create->args;
    uint64_t ttl_ms = 2000;
    struct call *call = call_new();
    call->request.operation = operation_lease_create;
    call->request.args = arena_alloc(&call->arena, shape->size);
    memcpy((char *)call->request.args + record_field(shape, SLICE("ttl"))->offset, &ttl_ms, sizeof ttl_ms);
    call->request.arrived_ms = now_ms;
    mailbox_submit(mailbox, one_call(call));
}

/* An expiry takes several iterations. If each slow iteration restarted it, no lock would ever be freed. */
static void a_lease_expires_although_every_turn_is_slow(void **state)
{
    (void)state;
    char error[256] = "", *directory = temporary_directory();
    struct mailbox *mailbox = mailbox_new();
    struct node_settings settings = {
        .data_dir = directory, .heartbeat_ms = HEARTBEAT_MS, .election_ms = 1000, .mailbox = mailbox};
    struct node *node = node_open(&settings, error, sizeof error);
    if (!node) fail_msg("%s", error);
    for (int i = 0; i < TURNS_MAX && !mailbox_view(mailbox).ready; i++) node_turn(node);
    submit_lease_creation(mailbox);
    for (int i = 0; i < TURNS_MAX && !mailbox_view(mailbox).expired_leases; i++) node_turn(node);
    uint64_t expired = mailbox_view(mailbox).expired_leases;
    node_close(node);
    mailbox_free(mailbox);
    remove_tree(directory);
    free(directory);
    assert_int_equal(response, OUTCOME_CREATED);
    assert_int_equal(expired, 1);
}

int main(void)
{
    log_configure("error", "text");
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_lease_expires_although_every_turn_is_slow)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
