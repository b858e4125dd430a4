// links: lib
/* Which ports count as exposed to other machines. tests/zookeeper/test_secured_ports.py checks the gaps on real nodes. */
#include "coord/gap/access_gap.h"
#include "tests/unit/cmocka_all.h"

static const struct access_facts without_access_control = {.anonymous_data = DATA_ALL,
                                                           .anonymous_backups = true};

static void required_certificates_expose_nothing(void **state)
{
    (void)state;
    struct access_facts facts = without_access_control;
    facts.settings.ports[PORT_HTTP] = (struct port_addresses){.tls = true, .remote_tls = true};
    assert_true(access_gap_find(&facts, PORT_HTTP).is_exposed);
    assert_int_equal(access_gap_find(&facts, PORT_HTTP).protection, PROTECTION_NONE);
    facts.settings.client_ca = facts.settings.requires_certificate = true;
    assert_false(access_gap_find(&facts, PORT_HTTP).is_exposed);

    facts.settings.ports[PORT_HTTP].plain = true;
    assert_false(access_gap_find(&facts, PORT_HTTP).is_exposed);
    assert_int_equal(access_gap_find(&facts, PORT_HTTP).protection, PROTECTION_CERTIFICATE);
}

static void the_open_port_is_named_instead_of_the_reachable_one(void **state)
{
    (void)state;
    struct access_facts facts = without_access_control;
    facts.etcd_auth = facts.settings.ports[PORT_HTTP].plain = true;
    facts.settings.ports[PORT_ETCD] = (struct port_addresses){.plain = true, .remote_plain = true};
    assert_false(access_gap_find(&facts, PORT_ETCD).is_exposed);
    assert_int_equal(access_gap_find(&facts, PORT_HTTP).protected_port, PORT_ETCD);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(required_certificates_expose_nothing),
        cmocka_unit_test(the_open_port_is_named_instead_of_the_reachable_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
