// links: lib
/* Which ports are closed, and when a node refuses to start. tests/zookeeper/test_secured_ports.py checks real nodes. */
#include "coord/gap/access_gap.h"
#include "tests/unit/cmocka_all.h"

#include <string.h>

static const struct access_facts without_access_control = {.anonymous_data = DATA_ALL,
                                                           .anonymous_backups = true};

static void required_certificates_protect_only_tls_addresses(void **state)
{
    (void)state;
    struct access_facts facts = without_access_control;
    facts.settings.ports[PORT_HTTP] = (struct port_addresses){.tls = true, .remote_tls = true};
    assert_int_equal(access_gap_find(&facts, PORT_HTTP).closure, CLOSURE_NETWORK);
    facts.settings.client_ca = facts.settings.requires_certificate = true;
    assert_int_equal(access_gap_find(&facts, PORT_HTTP).withheld, 0);

    facts.settings.ports[PORT_HTTP].plain = true;
    assert_int_equal(access_gap_find(&facts, PORT_HTTP).withheld, DATA_ALL);
    facts.settings.ports[PORT_HTTP].remote_plain = true;
    assert_int_equal(access_gap_find(&facts, PORT_HTTP).closure, CLOSURE_NETWORK);
}

static void a_gap_stops_only_an_upgrade(void **state)
{
    (void)state;
    struct arena arena = {0};
    struct access_facts facts = without_access_control;
    facts.etcd_auth = facts.settings.ports[PORT_HTTP].plain = true;
    facts.settings.ports[PORT_ETCD] = (struct port_addresses){.plain = true, .remote_plain = true};
    facts.settings.ports[PORT_ZOOKEEPER].gap_accepted = true;
    assert_int_equal(access_gap_find(&facts, PORT_HTTP).withheld, DATA_KEYS);
    assert_null(access_gap_refusal(&facts, false, &arena));
    assert_non_null(strstr(access_gap_refusal(&facts, true, &arena), "--accept-access-gap http,zookeeper"));
    assert_non_null(
        strstr(access_gap_refusal(&facts, true, &arena), "give all clients credentials, and only then"));
    arena_free(&arena);
}

static void protected_data_does_not_depend_on_the_http_address(void **state)
{
    (void)state;
    struct access_facts facts = without_access_control;
    facts.etcd_auth = true;
    assert_int_equal(access_gap_protected_data(facts), 0);
    facts.settings.has_ports = facts.settings.ports[PORT_ETCD].plain = true;
    assert_int_equal(access_gap_protected_data(facts), DATA_KEYS);
    facts.settings.ports[PORT_HTTP].tls = facts.settings.client_ca = facts.settings.requires_certificate =
        true;
    assert_int_equal(access_gap_protected_data(facts), DATA_ALL);
    facts.settings.ports[PORT_HTTP].gap_accepted = true;
    assert_int_equal(access_gap_protected_data(facts), DATA_ALL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(required_certificates_protect_only_tls_addresses),
        cmocka_unit_test(a_gap_stops_only_an_upgrade),
        cmocka_unit_test(protected_data_does_not_depend_on_the_http_address),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
