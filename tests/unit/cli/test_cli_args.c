// links: daemon
/* Tests the parsing of client command lines. The messages for invalid ones go to standard error. */
#include "coordd/cli/cli_args.h"
#include "tests/unit/cmocka_all.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

static const struct usage run_usage = {.name = "runs",
                                       .operands = "NAME",
                                       .min_operands = 1,
                                       .max_operands = 1,
                                       .runs_command = true,
                                       .text = "",
                                       .options = {{"ttl", "15s", "", true},
                                                   {"on-conflict", "reject", "", false},
                                                   {"if-exists", NULL, "", false},
                                                   {"tags", "TEXT", "", false}}};
static const struct usage query_usage = {
    .name = "looks", .operands = "[PREFIX]", .max_operands = 1, .json = true, .text = ""};

static struct cli_args args;

static bool reads(const struct usage *usage, const char **argv)
{
    int argc = 0, status = -1;
    while (argv[argc]) argc++;
    bool read = cli_read(&args, usage, argc, (char **)argv, &status);
    assert_true(read || status == (usage->runs_command ? 125 : 2));
    return read;
}

#define READS(usage, ...) reads(&(usage), (const char *[]){__VA_ARGS__, NULL})

static void options_may_appear_anywhere_before_the_command(void **state)
{
    (void)state;
    assert_true(READS(run_usage, "--ttl=1m", "a b", "--endpoints", "http://n1", "--", "sh", "--ttl", "2m"));
    assert_string_equal(args.operands[0], "a b");
    assert_string_equal(cli_option(&args, "ttl"), "1m");
    assert_null(cli_option(&args, "tags"));
    assert_string_equal(args.cluster.endpoints, "http://n1");
    assert_string_equal(args.command[0], "sh");
    assert_string_equal(args.command[2], "2m");
    assert_true(READS(query_usage, "--json") && args.json && !args.operands[0]);
    assert_true(READS(query_usage, "--", "--json") && !args.json);
    assert_string_equal(args.operands[0], "--json");
    assert_int_equal(args.first_literal, 0);
    assert_true(READS(query_usage, "x") && args.first_literal > 1);
}

static void invalid_command_lines_are_rejected(void **state)
{
    (void)state;
    assert_false(READS(run_usage, "a"));
    assert_false(READS(run_usage, "a", "--"));
    assert_false(READS(run_usage, "--", "sh"));
    assert_false(READS(run_usage, "a", "sh"));
    assert_false(READS(run_usage, "a", "--tt", "1s", "--", "sh"));
    assert_false(READS(run_usage, "a", "--ttls", "1s", "--", "sh"));
    assert_false(READS(run_usage, "a", "--ttl", "--", "sh"));
    assert_false(READS(run_usage, "a", "--if-exists=yes", "--", "sh"));
    assert_false(READS(run_usage, "a", "--json", "--", "sh"));
    assert_false(READS(query_usage, "a", "b"));
    assert_false(READS(query_usage, "--endpoints", ""));
    assert_false(READS(query_usage, "--endpoints", "http://"));
    assert_false(READS(query_usage, "a", "--", "b"));
}

static void durations(void **state)
{
    uint64_t ms;
    (void)state;
    assert_true(READS(run_usage, "a", "--ttl", "90s", "--", "sh") && cli_duration(&args, "ttl", 5, &ms) &&
                ms == 90000);
    assert_true(READS(run_usage, "a", "--ttl", "1 y", "--", "sh") && !cli_duration(&args, "ttl", 5, &ms));
    assert_true(READS(run_usage, "a", "--", "sh") && cli_duration(&args, "ttl", 5, &ms) && ms == 5);
}

static void parameters_are_encoded(void **state)
{
    struct buffer target = {0};
    (void)state;
    assert_true(READS(run_usage, "a", "--ttl", "1s", "--tags", "a&b=\xc3\xa9/", "--on-conflict", "reject",
                      "--if-exists", "--", "sh"));
    struct client *client = cli_client(&args);
    assert_non_null(client);
    target_add(&target, "/v1/%s", "x y/z");
    cli_parameters(&args, &target);
    assert_string_equal(target_text(&target),
                        "/v1/x%20y%2Fz?on_conflict=reject&if_exists=true&tags=a%26b%3D%C3%A9%2F");
    buffer_free(&target);
    client_close(client);
}

/* User data may contain a huge number next to values of any other type. */
static void numbers_of_any_size_can_be_read(void **state)
{
    (void)state;
    struct json_t *json = client_json(SLICE("{\"e\":[true,false,null,-1,\"-\"],\"n\":12345678901234567890}"));
    assert_non_null(json);
    assert_string_equal(json_string_value(json_object_get(json, "n")), "12345678901234567890");
    assert_true(json_is_false(json_array_get(json_object_get(json, "e"), 1)));
    json_decref(json);
}

int main(void)
{
    unsetenv("COORDD_ENDPOINTS");
    const struct CMUnitTest tests[] = {cmocka_unit_test(options_may_appear_anywhere_before_the_command),
                                       cmocka_unit_test(invalid_command_lines_are_rejected),
                                       cmocka_unit_test(durations), cmocka_unit_test(parameters_are_encoded),
                                       cmocka_unit_test(numbers_of_any_size_can_be_read)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
