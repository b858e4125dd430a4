// links: daemon
/* What dig cannot send or show. tests/process/test_dns.py has the rest. */
#include "coordd/cli/dns/responder.h"
#include "unit/cmocka_all.h"

#define HEADER(additional) "id\0\0\0\1\0\0\0\0\0" additional
#define QUESTION(name) name "\1x\0\0\1\0\1"
#define OPT "\0\0\51\4\0\0\0\0\0\0\0"

static struct dns_responder responder = {.domain = {2, "\1x"}};
static struct buffer response;

/* Applies the updates in as many parts as possible, as if a pipe delivered single bytes. */
static void set(struct dns_zone *zone, const char *object, const char *tag, const char *addresses)
{
    struct buffer targets = {0}, updates = {0};
    for (struct slice rest = slice_text(addresses ? addresses : ""); rest.size;)
        assert_true(dns_update_add_target(&targets, slice_take_until(&rest, ' '), 1));
    assert_true(dns_update_name(&updates, object, tag, addresses ? &targets : NULL));
    dns_update_validity(&updates, 100);
    for (size_t done = 0, end = 1; end <= updates.size; end++)
        done += dns_zone_apply(zone, slice_of(updates.data + done, end - done));
    buffer_free(&targets);
    buffer_free(&updates);
}

/* Returns the response code, or -1 if there is no response. */
static int ask(struct slice message, uint64_t now_ms)
{
    dns_respond(&responder, message, false, now_ms, &response);
    return response.size ? response.data[3] & 15 : -1;
}

static uint8_t last_address_byte(struct slice message)
{
    assert_int_equal(ask(message, 0), DNS_NOERROR);
    return response.data[response.size - 1];
}

static void malformed_queries_are_rejected(void **state)
{
    (void)state;
    struct slice valid = SLICE(HEADER("\1") QUESTION("") OPT);
    assert_int_equal(ask(valid, 0), DNS_NOERROR);
    for (size_t size = 0; size < valid.size; size++)
        assert_int_equal(ask(slice_of(valid.data, size), 0), size < DNS_HEADER_SIZE ? -1 : DNS_FORMERR);
    assert_int_equal(ask(SLICE(HEADER("\2") QUESTION("") OPT OPT), 0), DNS_FORMERR);
    assert_int_equal(ask(SLICE(HEADER("\0") "\300\14\0\1\0\1"), 0), DNS_FORMERR);
    assert_int_equal(ask(SLICE("id\200\0\0\1\0\0\0\0\0\0" QUESTION("")), 0), -1);
}

static void an_unconfirmed_leader_is_not_named(void **state)
{
    (void)state;
    set(&responder.leaders, "db", NULL, "10.0.0.1");
    assert_int_equal(ask(SLICE(HEADER("\0") QUESTION("\2db\6leader")), 99), DNS_NOERROR);
    assert_int_equal(ask(SLICE(HEADER("\0") QUESTION("\2db\6leader")), 100), DNS_SERVFAIL);
}

static void colliding_names_are_not_merged(void **state)
{
    (void)state;
    struct slice query = SLICE(HEADER("\0") QUESTION("\4blue\3web\5group"));
    set(&responder.groups, "blue.web", NULL, "10.0.0.1");
    set(&responder.groups, "Blue.web", NULL, "10.0.0.2");
    set(&responder.groups, "web", "blue", "10.0.0.3");
    assert_int_equal(last_address_byte(query), 1);
    set(&responder.groups, "blue.web", NULL, NULL);
    assert_int_equal(last_address_byte(query), 2);
    set(&responder.groups, "Blue.web", NULL, NULL);
    assert_int_equal(last_address_byte(query), 3);
}

static void addresses_rotate_evenly(void **state)
{
    (void)state;
    unsigned count = 0;
    set(&responder.groups, "api", NULL, "10.0.0.0:1 10.0.0.0:2 10.0.0.0:3 10.0.0.1:1 [::1]:1");
    for (int i = 0; i < 1000; i++) count += last_address_byte(SLICE(HEADER("\0") QUESTION("\3api\5group")));
    assert_in_range(count, 440, 560);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(malformed_queries_are_rejected),
                                       cmocka_unit_test(an_unconfirmed_leader_is_not_named),
                                       cmocka_unit_test(colliding_names_are_not_merged),
                                       cmocka_unit_test(addresses_rotate_evenly)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
