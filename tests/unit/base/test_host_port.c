// links: lib
/* Every spelling of an address that some setting accepts, and the near misses. */
#include "base/host_port.h"
#include "tests/unit/cmocka_all.h"

static void the_host_ends_at_its_bracket_or_the_last_colon(void **state)
{
    (void)state;
    static const struct {
        const char *text, *written_host, *host, *port; /* The port is NULL if no colon follows the host. */
        bool is_unambiguous;
    } cases[] = {
        {"", "", "", NULL, true},
        {"a.example", "a.example", "a.example", NULL, true},
        {"a.example:", "a.example", "a.example", "", true},
        {"a.example:http", "a.example", "a.example", "http", true},
        {":7400", "", "", "7400", true},
        {"[::1]", "[::1]", "::1", NULL, true},
        {"[fe80::1%eth0]:7400", "[fe80::1%eth0]", "fe80::1%eth0", "7400", true},
        {"[a.example]:7400", "[a.example]", "a.example", "7400", true},
        {"[]:7400", "[]", "", "7400", true},
        {"::1:7400", "::1", "::1", "7400", false},
        {"https://[::1]:7400", "https://[::1]", "https://[::1]", "7400", false},
        {"[a:7400", "[a", "[a", "7400", false},
        {"[::1]x:7400", "[::1]", "::1", NULL, false},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct host_port parsed = host_port_parse(slice_text(cases[i].text));
        if (!slice_is(parsed.written_host, cases[i].written_host) || !slice_is(parsed.host, cases[i].host) ||
            parsed.has_colon != (cases[i].port != NULL) ||
            !slice_is(parsed.port, cases[i].port ? cases[i].port : "") ||
            parsed.is_unambiguous != cases[i].is_unambiguous)
            fail_msg("'%s'", cases[i].text);
    }
    assert_false(host_port_parse((struct slice){0}).has_colon);
}

static void a_port_does_not_wrap_around(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        uint64_t number;
        bool is_numeric, is_valid;
    } cases[] = {
        {"a:0", 0, true, true},          {"a:07400", 7400, true, true},
        {"a:65535", 65535, true, true},  {"a:65536", 65536, true, false},
        {"a:007400", 7400, true, false}, {"a:18446744073709551617", UINT64_MAX, true, false},
        {"a:", 0, false, false},         {"a:+1", 0, false, false},
        {"a:1 ", 0, false, false},       {"[::1]:1:2", 0, false, false},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct host_port parsed = host_port_parse(slice_text(cases[i].text));
        if (parsed.number != cases[i].number || parsed.is_numeric != cases[i].is_numeric ||
            parsed.has_valid_port != cases[i].is_valid)
            fail_msg("'%s'", cases[i].text);
    }
}

static void only_wildcards_mean_all_addresses(void **state)
{
    (void)state;
    const char *wildcards[] = {"", "*", "0.0.0.0", "[::]"},
               *others[] = {"[]", "[::1]", "0.0.0.1", "localhost"};
    for (size_t i = 0; i < 4; i++) {
        assert_true(host_is_wildcard(slice_text(wildcards[i])));
        assert_false(host_is_wildcard(slice_text(others[i])));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_host_ends_at_its_bracket_or_the_last_colon),
        cmocka_unit_test(a_port_does_not_wrap_around),
        cmocka_unit_test(only_wildcards_mean_all_addresses),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
