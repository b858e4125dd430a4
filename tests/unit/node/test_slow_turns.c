// links: node_fake
/* A whole single-node cluster runs on a clock that the test controls. Each of its event-loop iterations takes
 * longer than a heartbeat interval, as it does on a slow disk under load. */
#include "api/metrics/node_view.h"
#include "coordd/process/log.h"
#include "tests/unit/storage/storage_test.h"
#include "tests/unit/node/fake/node.h"

enum { SLOW_TURN_MS = 150, TURNS_MAX = 400 /* one minute, many times the lease's TTL */ };

/* An expiry takes several iterations. If each slow iteration restarted it, no lock would ever be freed. */
static void a_lease_expires_although_every_turn_is_slow(void **state)
{
    (void)state;
    char *directory = temporary_directory();
    fake_reset();
    fake.clock.turn_ms = SLOW_TURN_MS;
    struct node *node = fake_node_start(directory, FAKE_ELECTION_MS);
    struct mailbox *mailbox = node->settings.mailbox;

    const struct call *call = fake_node_create_lease(node, 2000);
    for (int i = 0; i < TURNS_MAX && !mailbox_view(mailbox).expired_leases; i++) node_turn(node);
    uint64_t expired = mailbox_view(mailbox).expired_leases;
    assert_ptr_equal(fake.delivered.first, call);
    enum outcome response = call->response.outcome;
    fake_node_stop(node);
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
