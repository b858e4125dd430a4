// links: api lib
/* Which requests are let in by their head alone. */
#include "api/http/origin_check.h"
#include "tests/unit/cmocka_all.h"

static struct request_head head_for(const char *host)
{
    return (struct request_head){
        .method = SLICE("POST"),
        .target = SLICE("/v1/locks/x/acquire"),
        .host = host ? slice_text(host) : (struct slice){0},
        .version = HEAD_VERSION_1_1,
    };
}

static enum outcome question(const struct origin_check *gate, const struct request_head *head)
{
    struct problem problem = {.outcome = OUTCOME_OK};
    bool admitted = origin_check_admits(gate, head, false, &problem);
    assert_int_equal(admitted, problem.outcome == OUTCOME_OK);
    return problem.outcome;
}

static enum outcome ask_host(const struct origin_check *gate, const char *host)
{
    struct request_head head = head_for(host);
    return question(gate, &head);
}

static void loopback_and_own_names_are_hosts(void **state)
{
    (void)state;
    struct origin_check *gate = origin_check_new("127.0.0.1:7400", "n1", "coordd.example, db.internal");
    static const char *const good[] = {
        "127.0.0.1",  "127.0.0.1:7400", "127.9.9.9:1", "localhost", "LocalHost:7400",    "localhost.",
        "[::1]:7400", "[::1]",          "n1:7400",     "N1",        "coordd.example:80", "DB.internal"};
    for (size_t i = 0; i < sizeof good / sizeof *good; i++)
        assert_int_equal(ask_host(gate, good[i]), OUTCOME_OK);
    static const char *const foreign[] = {"evil.example",
                                          "evil.example:7400",
                                          "localhost.evil.example",
                                          "127.0.0.1.evil.example",
                                          "10.0.0.1:7400",
                                          "[fe80::1]:7400",
                                          "n2",
                                          "*",
                                          "coordd.example.evil"};
    for (size_t i = 0; i < sizeof foreign / sizeof *foreign; i++)
        assert_int_equal(ask_host(gate, foreign[i]), OUTCOME_BAD_HOST);
    origin_check_free(gate);
}

static void a_port_alone_listens_on_every_address(void **state)
{
    (void)state;
    static const char *const listens[] = {
        ":7400", "*:7400", "0.0.0.0:7400", "[::]:7400", "127.0.0.1:1, :7400", ":7400,unix:/run/a.sock"};
    for (size_t i = 0; i < sizeof listens / sizeof *listens; i++) {
        struct origin_check *gate = origin_check_new(listens[i], "n1", NULL);
        assert_int_equal(ask_host(gate, "10.0.0.1:7400"), OUTCOME_OK);
        assert_int_equal(ask_host(gate, "[fe80::1]:7400"), OUTCOME_OK);
        assert_int_equal(ask_host(gate, "evil.example"), OUTCOME_BAD_HOST);
        origin_check_free(gate);
    }
}

static void malformed_and_missing_hosts_are_bad_requests(void **state)
{
    (void)state;
    struct origin_check *gate = origin_check_new("127.0.0.1:7400", "n1", NULL);
    static const char *const bad[] = {
        "", ":7400", "localhost:x", "localhost:74000000", "localhost:1:2", "[::1", "[", "[]", "[::1]x"};
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        assert_int_equal(ask_host(gate, bad[i]), OUTCOME_BAD_REQUEST);
    assert_int_equal(ask_host(gate, NULL), OUTCOME_BAD_REQUEST);
    origin_check_free(gate);
}

static void any_address_is_a_host_when_listening_on_all(void **state)
{
    (void)state;
    static const char *const listens[] = {"0.0.0.0:7400", "[::]:7400", "*:7400"};
    for (size_t i = 0; i < sizeof listens / sizeof *listens; i++) {
        struct origin_check *gate = origin_check_new(listens[i], "n1", NULL);
        assert_int_equal(ask_host(gate, "10.1.2.3:7400"), OUTCOME_OK);
        assert_int_equal(ask_host(gate, "[fd00::5]:7400"), OUTCOME_OK);
        assert_int_equal(ask_host(gate, "evil.example"), OUTCOME_BAD_HOST);
        origin_check_free(gate);
    }
    struct origin_check *gate = origin_check_new("10.1.2.3:7400", "n1", NULL);
    assert_int_equal(ask_host(gate, "10.1.2.3:7400"), OUTCOME_OK);
    assert_int_equal(ask_host(gate, "10.1.2.4:7400"), OUTCOME_BAD_HOST);
    origin_check_free(gate);
    gate = origin_check_new("10.1.2.3:7400,unix:/run/coordd.sock, db.internal:7401", "n1", NULL);
    assert_int_equal(ask_host(gate, "10.1.2.3:7401"), OUTCOME_OK);
    assert_int_equal(ask_host(gate, "db.internal"), OUTCOME_OK);
    assert_int_equal(ask_host(gate, "unix"), OUTCOME_BAD_HOST);
    origin_check_free(gate);
}

static void a_star_accepts_any_host(void **state)
{
    (void)state;
    struct origin_check *gate = origin_check_new("127.0.0.1:7400", "n1", "a,*");
    assert_int_equal(ask_host(gate, "evil.example"), OUTCOME_OK);
    assert_int_equal(ask_host(gate, NULL), OUTCOME_BAD_REQUEST);
    origin_check_free(gate);
}

static void pages_of_other_sites_are_refused(void **state)
{
    (void)state;
    struct origin_check *gate = origin_check_new("127.0.0.1:7400", "n1", NULL);
    struct request_head head = head_for("localhost:7400");
    head.origin = SLICE("http://localhost:7400");
    assert_int_equal(question(gate, &head), OUTCOME_OK);
    head.origin = SLICE("https://localhost:7400");
    assert_int_equal(question(gate, &head), OUTCOME_OK);
    static const char *const foreign[] = {"http://evil.example", "http://localhost:3000",
                                          "http://localhost",    "null",
                                          "localhost:7400",      "http://localhost:7400.evil"};
    for (size_t i = 0; i < sizeof foreign / sizeof *foreign; i++) {
        head.origin = slice_text(foreign[i]);
        assert_int_equal(question(gate, &head), OUTCOME_CROSS_SITE);
    }
    head.origin = (struct slice){0};
    head.site = SLICE("cross-site");
    assert_int_equal(question(gate, &head), OUTCOME_CROSS_SITE);
    head.site = SLICE("same-origin");
    assert_int_equal(question(gate, &head), OUTCOME_OK);
    origin_check_free(gate);
}

static void health_asks_no_host(void **state)
{
    (void)state;
    struct origin_check *gate = origin_check_new("127.0.0.1:7400", "n1", NULL);
    struct request_head head = head_for(NULL);
    struct problem problem = {0};
    head.site = SLICE("cross-site");
    assert_true(origin_check_admits(gate, &head, true, &problem));
    head.header_bytes = HEAD_BYTES_MAX + 1;
    assert_false(origin_check_admits(gate, &head, true, &problem));
    origin_check_free(gate);
}

static void heads_have_limits(void **state)
{
    (void)state;
    struct origin_check *gate = origin_check_new("127.0.0.1:7400", "n1", NULL);
    struct request_head head = head_for("localhost");
    head.header_bytes = HEAD_BYTES_MAX;
    assert_int_equal(question(gate, &head), OUTCOME_OK);
    head.header_bytes++;
    assert_int_equal(question(gate, &head), OUTCOME_HEADERS_TOO_LARGE);
    head = head_for("localhost");
    head.nameless = true;
    assert_int_equal(question(gate, &head), OUTCOME_BAD_REQUEST);
    origin_check_free(gate);
}

static void what_can_be_read_in_two_ways_is_refused(void **state)
{
    static const struct {
        int version;
        unsigned hosts, lengths, codings;
        enum outcome outcome;
    } cases[] = {
        {0x101, 1, 1, 0, OUTCOME_OK},          {0x101, 1, 0, 1, OUTCOME_OK},
        {0x100, 1, 1, 0, OUTCOME_OK},          {0x100, 1, 0, 1, OUTCOME_BAD_REQUEST},
        {0x101, 2, 0, 0, OUTCOME_BAD_REQUEST}, {0x101, 1, 2, 0, OUTCOME_BAD_REQUEST},
        {0x101, 1, 1, 1, OUTCOME_BAD_REQUEST}, {0x101, 1, 0, 2, OUTCOME_BAD_REQUEST},
    };
    (void)state;
    struct origin_check *gate = origin_check_new("127.0.0.1:7400", "n1", NULL);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct request_head head = head_for("localhost");
        head.version = cases[i].version;
        head.hosts = cases[i].hosts;
        head.lengths = cases[i].lengths;
        head.codings = cases[i].codings;
        assert_int_equal(question(gate, &head), cases[i].outcome);
    }
    struct request_head head = head_for(NULL);
    head.version = 0x100; /* it knew no Host */
    assert_int_equal(question(gate, &head), OUTCOME_OK);
    origin_check_free(gate);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(loopback_and_own_names_are_hosts),
        cmocka_unit_test(a_port_alone_listens_on_every_address),
        cmocka_unit_test(malformed_and_missing_hosts_are_bad_requests),
        cmocka_unit_test(any_address_is_a_host_when_listening_on_all),
        cmocka_unit_test(a_star_accepts_any_host),
        cmocka_unit_test(pages_of_other_sites_are_refused),
        cmocka_unit_test(health_asks_no_host),
        cmocka_unit_test(heads_have_limits),
        cmocka_unit_test(what_can_be_read_in_two_ways_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
