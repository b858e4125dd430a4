// links: daemon
/* What operators write, in files, flags and the environment: as meant, as it always was, or refused with what
 * to write. */
#include "coordd/config/config.h"
#include "coordd/config/config_check.h"
#include "tests/unit/cmocka_all.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static struct config config;
static char error[512];

static bool reads_flags(int argc, char **argv)
{
    config_free(&config);
    error[0] = 0;
    return config_read(&config, argc, argv, error, sizeof error);
}

/* The file lies in a directory of its own, which is the current one. */
static bool reads_bytes(const char *text, size_t size)
{
    FILE *file = fopen("settings", "we");
    assert_true(file && fwrite(text, 1, size, file) == size);
    fclose(file);
    return reads_flags(2, (char *[]){"--config", "settings", NULL});
}

static bool reads(const char *text)
{
    return reads_bytes(text, strlen(text));
}

/* "": none. */
static const char *first_warning(void)
{
    return config.warnings.first ? config.warnings.first->text : "";
}

static void assert_warned(const char *says)
{
    if (!strstr(first_warning(), says)) fail_msg("\"%s\" does not say \"%s\"", first_warning(), says);
}

static void assert_refused(const char *text, const char *says)
{
    if (reads(text)) fail_msg("taken: %s", text);
    if (!strstr(error, says)) fail_msg("\"%s\" does not say \"%s\"", error, says);
}

static void lines_are_read_as_people_save_them(void **state)
{
    (void)state;
    static const struct {
        const char *text, *value;
    } lines[] = {
        {"data-dir = d\n", "d"},
        {"data-dir = d", "d"},
        {"data-dir=d\n", "d"},
        {"\t data-dir\t=\td \t\n", "d"},
        {"data-dir = d\r\n", "d"},
        {"\n# text\n\n   # more\ndata-dir = d\n\n", "d"},
        {"# text\rdata-dir = d\rname = x\r", "d"},
        {"# text\r more\ndata-dir = d\n", "d"},
        {"\xef\xbb\xbf"
         "data-dir = d\r\n",
         "d"},
        {"data-dir = d  # where it is kept\n", "d"},
        {"data-dir = d\t# = \"\n", "d"},
        {"data-dir = \"d\"\n", "d"},
        {"data-dir = 'd'   # in quotes\n", "d"},
        {"data-dir = \"a # b\"\n", "a # b"},
        {"data-dir = ' a \"b\" '\n", " a \"b\" "},
        {"data-dir = a b\n", "a b"},
        {"data-dir = d#2\n", "d#2"},
        {"data-dir =#2\n", "#2"},
        {"data-dir = a=b\n", "a=b"},
        {"data-dir = it's\n", "it's"},
        {"data-dir = \"\u201cd\u201d\"\n", "\u201cd\u201d"},
        {"data-dir = \u201cd\u201d\n", "d"},
        {"\u00a0\n\u00a0# text\n\u00a0data-dir\u00a0=\u00a0d\n", "d"},
        {"data-dir =\u00a0\u201ed\u201c # text\n", "d"},
    };
    for (size_t i = 0; i < sizeof lines / sizeof *lines; i++) {
        if (!reads(lines[i].text)) fail_msg("%s: %s", lines[i].text, error);
        assert_string_equal(config.data_dir, lines[i].value);
        if (config.warnings.first) fail_msg("%s: %s", lines[i].text, first_warning());
    }
    assert_true(reads_bytes("name = n\n\0\0\0", 12));
    assert_true(reads_bytes("\0\0\0\0", 4));
    assert_true(reads_bytes("\xff\xfen\0a\0m\0e\0=\0x\0\0\0\0", 17));
    assert_string_equal(config.name, "x");
    assert_true(reads_bytes("\xfe\xff\0n\0a\0m\0e\0=\0y\0\r\0\n", 18));
    assert_string_equal(config.name, "y");
    assert_true(reads("") && reads("\n") && reads("# nothing\r\n") && reads("\xef\xbb\xbf"));
    assert_string_equal(config.data_dir, "coordd-data");
}

static void what_is_wrong_is_refused_with_its_line(void **state)
{
    (void)state;
    assert_refused("data-dir = # nothing\n", "settings:1: --data-dir needs a value");
    assert_refused("\nheartbeat-ms = fast\n",
                   "settings:2: --heartbeat-ms must be a duration from 10 to 10000 ms, not 'fast'");
    assert_refused("name = a b\n", "settings:1: --name must be 1 to 63 characters");
    assert_refused("data-dir: d\n", "settings:1: not a `key = value` line: 'data-dir: d'");
    assert_refused("data_dir = d\n", "settings:1: unknown setting 'data_dir' (did you mean data-dir?)");
    assert_refused("colour = red\n", "settings:1: unknown setting 'colour'");
    assert_null(strstr(error, "mean"));
    assert_refused("name = a\nname = a\n", "settings:2: 'name' is given twice");
    assert_false(reads_bytes("\xff\xfe#\0\n\0n", 7));
    assert_non_null(strstr(error, "settings:2: the file ends within a UTF-16 character"));
    assert_false(reads_bytes("n\0=\0a\0", 6));
    assert_non_null(
        strstr(error, "settings:1: the file is binary, UTF-32, or UTF-16 without a byte order mark"));
    assert_false(reads_bytes("name=\0a", 7));
    assert_non_null(strstr(error, "settings:1: the line contains a NUL byte; save the file as UTF-8"));
}

/* Version 0.1.0 took a comment and quotes for part of the name. */
static void a_directory_of_the_former_name_is_not_passed_over(void **state)
{
    (void)state;
    assert_int_equal(mkdir("d  # note", 0700), 0);
    assert_int_equal(mkdir("'d'", 0700), 0);
    assert_true(reads("\ndata-dir = d  # note\n"));
    assert_string_equal(config.data_dir, "d  # note");
    assert_warned("settings:2: data-dir: using `d  # note` literally");
    assert_true(reads("data-dir = 'd'\n"));
    assert_string_equal(config.data_dir, "'d'");
    assert_warned("rename it to `d`");
    setenv("COORDD_DATA_DIR", "'d'", 1);
    assert_true(reads_flags(0, NULL));
    assert_string_equal(config.data_dir, "'d'");
    assert_warned("COORDD_DATA_DIR: using");
    unsetenv("COORDD_DATA_DIR");
    assert_true(reads("data-dir = \"d  # note\"\n"));
    assert_string_equal(config.data_dir, "d  # note");
    assert_null(config.warnings.first);
    assert_true(reads("data-dir = d\n"));
    assert_true(reads("data-dir = d  # another note\n"));
    assert_int_equal(rmdir("d  # note") | rmdir("'d'"), 0);
    assert_true(reads("data-dir = d  # note\n"));
    assert_string_equal(config.data_dir, "d");
}

/* As in version 0.1.0, too. */
static void quotes_that_enclose_nothing_are_taken_with_a_warning(void **state)
{
    (void)state;
    static const char *const lines[][2] = {
        {"data-dir = \"d\n", "\"d"}, {"data-dir = 'd' e\n", "'d' e"}, {"data-dir = \"d\"#e\n", "\"d\"#e"}};
    for (size_t i = 0; i < sizeof lines / sizeof *lines; i++) {
        if (!reads(lines[i][0])) fail_msg("%s: %s", lines[i][0], error);
        assert_string_equal(config.data_dir, lines[i][1]);
        assert_warned("including its quotes");
    }
    assert_true(reads("name = 'n1'\n"));
    assert_string_equal(config.name, "'n1'");
    assert_warned("settings:1: name: using `'n1'` literally");
    assert_true(reads("name = \"n1\"  # never was a name\n"));
    assert_string_equal(config.name, "n1");
}

static void only_a_node_with_data_keeps_an_invisible_space_in_its_name(void **state)
{
    (void)state;
    assert_refused("\nname =\u00a0n1\n", "settings:2: name has a no-break space");
    assert_refused("name = n1\u202f\n", "settings:1: name has a no-break space");
    assert_refused("name = \u200bn1\n", "settings:1: name has a no-break space");
    assert_int_equal(mkdir("log", 0700), 0);
    assert_true(reads("name =\u00a0n1\ndata-dir = .\n"));
    assert_string_equal(config.name, "\u00a0n1");
    assert_int_equal(rmdir("log"), 0);
}

static void what_a_service_tells_is_left_alone(void **state)
{
    (void)state;
    static const char *const told[][2] = {{"COORDD_SERVICE_HOST", "10.96.0.17"},
                                          {"COORDD_SERVICE_PORT", "7400"},
                                          {"COORDD_SERVICE_PORT_HTTP", "7400"},
                                          {"COORDD_PORT", "tcp://10.96.0.17:7400"},
                                          {"COORDD_PORT_7400_TCP", "tcp://10.96.0.17:7400"},
                                          {"COORDD_PORT_7400_TCP_PROTO", "tcp"},
                                          {"COORDD_PORT_7400_TCP_PORT", "7400"},
                                          {"COORDD_PORT_7400_TCP_ADDR", "10.96.0.17"},
                                          {"COORDD_PEERS_SERVICE_HOST", "10.96.0.18"},
                                          {"COORDD_PEERS_PORT_7401_TCP", "tcp://10.96.0.18:7401"}};
    enum { COUNT = sizeof told / sizeof *told };
    for (size_t i = 0; i < COUNT; i++) setenv(told[i][0], told[i][1], 1);
    setenv("COORDD_NAME", "n7", 1);
    if (!reads_flags(0, NULL)) fail_msg("%s", error);
    assert_string_equal(config.name, "n7");
    assert_warned("from a Service called coordd");
    assert_null(config.warnings.first->link.next);
    for (size_t i = 0; i < COUNT; i++) unsetenv(told[i][0]);
    unsetenv("COORDD_NAME");
}

static void a_misspelt_variable_is_refused_by_name(void **state)
{
    (void)state;
    static const char *const wrong[][3] = {{"COORDD_DATADIR", "d", "(did you mean data-dir?)"},
                                           {"COORDD_LISTEN_ADDRESS", ":1", "(did you mean listen?)"},
                                           {"COORDD_PORT", "7400", "COORDD_PORT in the environment"},
                                           {"COORDD_PORT_TCP", "7400", "COORDD_PORT_TCP in"}};
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        setenv(wrong[i][0], wrong[i][1], 1);
        assert_false(reads_flags(0, NULL));
        if (!strstr(error, wrong[i][0]) || !strstr(error, wrong[i][2])) fail_msg("%s", error);
        unsetenv(wrong[i][0]);
    }
}

static void a_hint_names_the_setting_with_the_same_purpose(void **state)
{
    (void)state;
    static char *const hints[][2] = {{"--listen-client-urls", "mean etcd-listen?"},
                                     {"--listen-client-urls=http://127.0.0.1:2379", "mean etcd-listen?"},
                                     {"--listen-peer-urls", "mean peer-listen?"},
                                     {"--listen-metrics-urls", "mean listen?"},
                                     {"--advertise-client-urls", "mean etcd-advertise?"},
                                     {"--initial-cluster-state=existing", "mean join?"},
                                     {"--initial-cluster-token", "token'; see"},
                                     {"--datadir=/var/lib/coordd", "mean data-dir?"}};
    for (size_t i = 0; i < sizeof hints / sizeof *hints; i++)
        if (reads_flags(1, (char *[]){hints[i][0], NULL}) || !strstr(error, hints[i][1]))
            fail_msg("%s", error);
    assert_refused("clientPort=2181\n", "mean zookeeper-listen?");
}

static bool takes(char *flag, char *value)
{
    return reads_flags(2, (char *[]){flag, value, NULL});
}

static void hosts_are_taken_as_meant(void **state)
{
    (void)state;
    static char *const good[] = {
        "",    "*",         "a",         "coord.example, other_one,10.0.0.1", "[::1],[fe80::1]", "A.b",
        "a;b", "a,\n\tb\n", "\"a\", 'b'"};
    for (size_t i = 0; i < sizeof good / sizeof *good; i++)
        if (!takes("--hosts", good[i]) || config.warnings.first) fail_msg("%s: %s", good[i], first_warning());
    static char *const odd[][3] = {{"http://x", ",x", "'http://x' (using x)"},
                                   {"a,https://coord.example:443/v1", ",a,coord.example", "using"},
                                   {"coord.example:7400", ",coord.example", "using"},
                                   {"coord.example.", ",coord.example", "using"},
                                   {"x/", ",x", "using"},
                                   {"fe80::1", ",[fe80::1]", "using [fe80::1]"},
                                   {"http://[fe80::1]:7400/", ",[fe80::1]", "using"},
                                   {"*.example,a", "*.example,a,a", "'*.example' (write each name in full"},
                                   {"*:7400", "*:7400", "* alone for any"},
                                   {"b\u00fccher.example", "b\u00fccher.example", "xn--"}};
    for (size_t i = 0; i < sizeof odd / sizeof *odd; i++) {
        if (!takes("--hosts", odd[i][0])) fail_msg("%s", error);
        size_t size = strlen(config.hosts), end = strlen(odd[i][1]);
        if (size < end || strcmp(config.hosts + size - end, odd[i][1]) != 0) fail_msg("%s", config.hosts);
        assert_warned(odd[i][2]);
    }
}

/* Whether the others are needed is only known when there are data. */
static void ports_are_in_range(void **state)
{
    (void)state;
    assert_true(takes("--peer-listen", "127.0.0.1:0") && takes("--peer-listen", ":65535"));
    assert_false(takes("--peer-listen", "127.0.0.1:86567"));
    assert_non_null(strstr(error, "'127.0.0.1:86567' must be from 0 to 65535"));
    assert_true(takes("--initial-cluster", "n1=a:1,n2=[::1]:65535") && !config.warnings.first);
    assert_true(takes("--join", "a:7401") && !config.warnings.first);
    static char *const wrong[][3] = {
        {"--join", "a:0", "must be from 1 to 65535"},
        {"--advertise-peer", "a:65536", "must be from 1 to 65535"},
        {"--advertise-peer", "a:18446744073709551617", "must be from 1 to 65535"},
        {"--initial-cluster", "n1=a:1,n2=b:70000", "'n2=b:70000'"}};
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        assert_true(takes(wrong[i][0], wrong[i][1]));
        assert_warned(wrong[i][2]);
    }
}

static void a_duration_that_may_mean_seconds_is_rejected(void **state)
{
    (void)state;
    assert_refused("idle-timeout = 3600\n", "needs a unit; write 3600s");
    assert_true(takes("--idle-timeout", "3600s") && !config.warnings.first);
    assert_true(takes("--idle-timeout", "3600ms") && !config.warnings.first);
    assert_true(takes("--idle-timeout", "120000") && !config.warnings.first);
    assert_true(takes("--election-timeout-ms", "1000") && !config.warnings.first);
}

static void a_switch_needs_no_value(void **state)
{
    (void)state;
    assert_true(reads_flags(0, NULL) && !config.observer);
    assert_true(reads_flags(1, (char *[]){"--observer", NULL}) && config.observer);
    assert_true(takes("--observer", "--join=a:1") && config.observer && config.join);
    assert_true(takes("--observer", "false") && !config.observer);
    assert_true(reads("observer = true\n") && config.observer);
    assert_false(takes("--observer", "n4"));
}

/* Seven members with long host names need more than a kilobyte. */
static void a_long_line_is_read_whole(void **state)
{
    (void)state;
    char text[5000];
    snprintf(text, sizeof text, "initial-cluster = n1=%04000d:1\n", 0);
    assert_true(reads(text));
    assert_int_equal(strlen(config.initial_cluster), 4005);
}

static void what_differs_is_named(void **state)
{
    (void)state;
    struct config other;
    struct buffer names = {0};
    assert_true(reads("name = a\nheartbeat-ms = 50\nlog-level = debug\n"));
    assert_true(config_read(&other, 0, NULL, error, sizeof error));
    config_differences(&config, &other, &names);
    buffer_add_byte(&names, 0);
    assert_string_equal((const char *)names.data, "name, heartbeat-ms, config");
    names.size = 0;
    config_differences(&config, &config, &names);
    assert_int_equal(names.size, 0);
    buffer_free(&names);
    config_free(&other);
}

static void what_others_reach_is_known(void **state)
{
    (void)state;
    assert_false(check_open("127.0.0.1:7400, localhost:0,[::1]:7400,unix:/run/socket"));
    assert_false(check_open("http://127.0.0.1:7400,https://localhost:7443"));
    assert_true(check_open("127.0.0.1:7400,:7400"));
    assert_true(check_open("https://:7443"));
    assert_true(check_open("http://n1:7400"));
}

static char directory[] = "/tmp/coordd-test-XXXXXX";

static int enter(void **state)
{
    (void)state;
    return mkdtemp(directory) ? chdir(directory) : -1;
}

static int leave(void **state)
{
    (void)state;
    config_free(&config);
    remove("settings");
    return chdir("/") | rmdir(directory);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(lines_are_read_as_people_save_them),
        cmocka_unit_test(what_is_wrong_is_refused_with_its_line),
        cmocka_unit_test(a_directory_of_the_former_name_is_not_passed_over),
        cmocka_unit_test(quotes_that_enclose_nothing_are_taken_with_a_warning),
        cmocka_unit_test(only_a_node_with_data_keeps_an_invisible_space_in_its_name),
        cmocka_unit_test(what_a_service_tells_is_left_alone),
        cmocka_unit_test(a_misspelt_variable_is_refused_by_name),
        cmocka_unit_test(a_hint_names_the_setting_with_the_same_purpose),
        cmocka_unit_test(hosts_are_taken_as_meant),
        cmocka_unit_test(ports_are_in_range),
        cmocka_unit_test(a_duration_that_may_mean_seconds_is_rejected),
        cmocka_unit_test(a_switch_needs_no_value),
        cmocka_unit_test(a_long_line_is_read_whole),
        cmocka_unit_test(what_differs_is_named),
        cmocka_unit_test(what_others_reach_is_known),
    };
    return cmocka_run_group_tests(tests, enter, leave);
}
