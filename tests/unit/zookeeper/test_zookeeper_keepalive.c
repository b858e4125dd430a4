// links: api lib
/* When a ZooKeeper connection renews its session, and when it may send. */
#include "api/zookeeper/keepalive.h"
#include "tests/unit/cmocka_all.h"

enum { TIMEOUT_MS = 600, START_MS = 1000, END_MS = START_MS + 20 * TIMEOUT_MS };

struct history {
    unsigned renewals, pings, blocked_ms;
    uint64_t lease_ends_ms, last_input_ms;
};

/* The client pings or sends a request at each interval, and falls silent halfway. Every `failing`th renewal fails. */
static struct history run(uint64_t interval_ms, bool pings, uint64_t delay_ms, unsigned failing)
{
    struct zk_keepalive keepalive = {.timeout_ms = TIMEOUT_MS, .confirmed_ms = START_MS};
    struct history history = {.lease_ends_ms = START_MS + TIMEOUT_MS};
    for (uint64_t now_ms = START_MS, began_ms = 0; now_ms < END_MS; now_ms++) {
        if (now_ms < END_MS / 2 && now_ms % interval_ms == 0) {
            if (pings) zk_keepalive_ping(&keepalive);
            keepalive.active = true;
            history.pings += pings;
            history.last_input_ms = now_ms;
        }
        if (zk_keepalive_due_ms(&keepalive) <= now_ms) zk_keepalive_begin(&keepalive, began_ms = now_ms);
        if (now_ms == began_ms + delay_ms && ++history.renewals % failing == 0) {
            zk_keepalive_fail(&keepalive, now_ms + 5);
        } else if (now_ms == began_ms + delay_ms) {
            zk_keepalive_confirm(&keepalive, now_ms);
            history.lease_ends_ms = began_ms + TIMEOUT_MS;
        }
        bool covers_input = history.lease_ends_ms >= history.last_input_ms + TIMEOUT_MS;
        bool doubts_in_time = now_ms + TIMEOUT_MS * 2 / 3 < history.lease_ends_ms;
        assert_true(zk_keepalive_end_ms(&keepalive) < history.lease_ends_ms);
        if (!zk_keepalive_may_send(&keepalive, now_ms))
            history.blocked_ms += now_ms < END_MS / 2;
        else if (!doubts_in_time) /* ZooKeeper would also send an event now, but no late reply. */
            assert_true(covers_input && now_ms != began_ms + delay_ms && now_ms < history.lease_ends_ms);
    }
    assert_int_equal(keepalive.confirmed_pings, history.pings);
    assert_true(history.lease_ends_ms >= history.last_input_ms + TIMEOUT_MS);
    return history;
}

static void a_client_doubts_its_session_before_the_lease_ends(void **state)
{
    (void)state;
    for (uint64_t delay_ms = 1; delay_ms < TIMEOUT_MS; delay_ms += 37)
        for (unsigned failing = 2; failing < 6; failing++) {
            run(TIMEOUT_MS / 3, true, delay_ms, failing);
            run(TIMEOUT_MS * 2 / 3, true, delay_ms, failing);
            run(7, false, delay_ms, failing);
        }
}

static void a_busy_client_never_waits_and_a_silent_one_expires(void **state)
{
    (void)state;
    struct history history = run(1, false, TIMEOUT_MS / 7, UINT32_MAX);
    assert_int_equal(history.blocked_ms, 0);
    assert_in_range(history.renewals, 50, 60);
    assert_true(history.lease_ends_ms <= history.last_input_ms + TIMEOUT_MS + TIMEOUT_MS / 6);
}

static void output_waits_only_for_the_renewal_of_a_late_ping(void **state)
{
    (void)state;
    enum { DELAY_MS = 2 };
    struct history history = run(TIMEOUT_MS * 2 / 3, true, DELAY_MS, UINT32_MAX);
    assert_int_equal(history.blocked_ms, history.pings * DELAY_MS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_client_doubts_its_session_before_the_lease_ends),
        cmocka_unit_test(a_busy_client_never_waits_and_a_silent_one_expires),
        cmocka_unit_test(output_waits_only_for_the_renewal_of_a_late_ping),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
