// links: daemon
/* The command lines of clients: as meant, or refused. What a refusal says goes to standard error. */
#include "coordd/client/cli_args.h"
#include "tests/unit/cmocka_all.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

static const struct usage runs = {.name = "runs",
                                  .operands = "NAME",
                                  .least = 1,
                                  .most = 1,
                                  .runs = true,
                                  .text = "",
                                  .options = {{"ttl", "15s", "", true},
                                              {"on-conflict", "reject", "", false},
                                              {"if-exists", NULL, "", false},
                                              {"tags", "TEXT", "", false}}};
static const struct usage looks = {
    .name = "looks", .operands = "[PREFIX]", .most = 1, .json = true, .text = ""};

static struct cli_args line;

static bool reads(const struct usage *usage, const char **argv)
{
    int argc = 0, status = -1;
    while (argv[argc]) argc++;
    bool read = cli_read(&line, usage, argc, (char **)argv, &status);
    assert_true(read || status == (usage->runs ? 125 : 2));
    return read;
}

#define READS(usage, ...) reads(&(usage), (const char *[]){__VA_ARGS__, NULL})

static void options_stand_anywhere_before_the_command(void **state)
{
    (void)state;
    assert_true(READS(runs, "--ttl=1m", "a b", "--endpoints", "http://n1", "--", "sh", "--ttl", "2m"));
    assert_string_equal(line.operands[0], "a b");
    assert_string_equal(cli_option(&line, "ttl"), "1m");
    assert_null(cli_option(&line, "tags"));
    assert_string_equal(line.cluster.endpoints, "http://n1");
    assert_string_equal(line.command[0], "sh");
    assert_string_equal(line.command[2], "2m");
    assert_true(READS(looks, "--json") && line.json && !line.operands[0]);
    assert_true(READS(looks, "--", "--json") && !line.json);
    assert_string_equal(line.operands[0], "--json");
    assert_int_equal(line.literal, 0);
    assert_true(READS(looks, "x") && line.literal > 1);
}

static void what_cannot_be_meant_is_refused(void **state)
{
    (void)state;
    assert_false(READS(runs, "a"));
    assert_false(READS(runs, "a", "--"));
    assert_false(READS(runs, "--", "sh"));
    assert_false(READS(runs, "a", "sh"));
    assert_false(READS(runs, "a", "--tt", "1s", "--", "sh"));
    assert_false(READS(runs, "a", "--ttls", "1s", "--", "sh"));
    assert_false(READS(runs, "a", "--ttl", "--", "sh"));
    assert_false(READS(runs, "a", "--if-exists=yes", "--", "sh"));
    assert_false(READS(runs, "a", "--json", "--", "sh"));
    assert_false(READS(looks, "a", "b"));
    assert_false(READS(looks, "a", "--", "b"));
}

static void durations(void **state)
{
    uint64_t ms;
    (void)state;
    assert_true(READS(runs, "a", "--ttl", "90s", "--", "sh") && cli_duration(&line, "ttl", 5, &ms) &&
                ms == 90000);
    assert_true(READS(runs, "a", "--ttl", "1 y", "--", "sh") && !cli_duration(&line, "ttl", 5, &ms));
    assert_true(READS(runs, "a", "--", "sh") && cli_duration(&line, "ttl", 5, &ms) && ms == 5);
}

static void parameters_are_encoded(void **state)
{
    struct buffer target = {0};
    (void)state;
    assert_true(READS(runs, "a", "--ttl", "1s", "--tags", "a&b=\xc3\xa9/", "--on-conflict", "reject",
                      "--if-exists", "--", "sh"));
    struct client *client = cli_client(&line);
    assert_non_null(client);
    target_add(&target, "/v1/%s", "x y/z");
    cli_parameters(&line, &target);
    assert_string_equal(target_text(&target),
                        "/v1/x%20y%2Fz?on_conflict=reject&if_exists=true&tags=a%26b%3D%C3%A9%2F");
    buffer_free(&target);
    client_close(client);
}

/* Users may have put them beside anything else. */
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
    const struct CMUnitTest tests[] = {cmocka_unit_test(options_stand_anywhere_before_the_command),
                                       cmocka_unit_test(what_cannot_be_meant_is_refused),
                                       cmocka_unit_test(durations), cmocka_unit_test(parameters_are_encoded),
                                       cmocka_unit_test(numbers_of_any_size_can_be_read)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
