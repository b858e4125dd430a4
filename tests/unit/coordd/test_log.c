// links: daemon
/* Log lines: one fact a line, in the format that was chosen, whatever is in it. */
#include "coordd/process/log.h"

#include "base/check.h"
#include "tests/unit/cmocka_all.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

/* What it writes in a process of its own. */
static const char *said(void (*say)(void))
{
    static char text[2000];
    int ends[2];
    size_t size = 0;
    ssize_t got;
    fflush(NULL);
    assert_int_equal(pipe(ends), 0);
    pid_t child = fork();
    if (child == 0) {
        dup2(ends[1], STDERR_FILENO);
        say();
        _exit(0);
    }
    close(ends[1]);
    while ((got = read(ends[0], text + size, sizeof text - size - 1)) > 0) size += (size_t)got;
    text[size] = 0;
    close(ends[0]);
    waitpid(child, NULL, 0);
    return text;
}

static void assert_says(void (*say)(void), const char *end)
{
    const char *text = said(say);
    size_t size = strlen(text), wanted = strlen(end);
    if (size < wanted || strcmp(text + size - wanted, end) != 0) fail_msg("%s", text);
}

static void say_numbers(void)
{
    char user[] = "17";
    LOG(INFO, "counted", {"count", log_number(17)}, {"name", user}, {"id", log_hex(17)},
        {"most", log_number(UINT64_MAX)});
}

static void say_numbers_in_json(void)
{
    log_configure("info", "json");
    say_numbers();
}

static void numbers_are_numbers_and_texts_are_texts(void **state)
{
    (void)state;
    assert_says(say_numbers, " level=info fact=counted count=17 name=17 id=0000000000000011 "
                             "most=18446744073709551615\n");
    assert_says(say_numbers_in_json,
                "\"level\":\"info\",\"fact\":\"counted\",\"count\":17,\"name\":\"17\",\"id\":"
                "\"0000000000000011\",\"most\":18446744073709551615}\n");
}

static void die(void)
{
    log_configure("error", "json");
    fatal("the disk is %s", "gone");
}

static void what_ends_the_process_is_a_line_too(void **state)
{
    (void)state;
    assert_says(die, "\"level\":\"error\",\"fact\":\"fatal error: exiting\",\"why\":\"the disk is gone\"}\n");
}

static void say_bytes(void)
{
    log_configure("info", "json");
    LOG(INFO, "read", {"file", "a\xff\n\"b\""}, {"name", "\u00e4"});
}

static void what_is_no_utf8_does_not_break_a_line(void **state)
{
    (void)state;
    assert_says(say_bytes, "\"file\":\"a?\\n\\\"b\\\"\",\"name\":\"\u00e4\"}\n");
}

static void say_little(void)
{
    log_configure("warn", "text");
    LOG_FACT(INFO, "not said");
    LOG_FACT(WARN, "said");
}

static void what_is_below_the_level_is_left_out(void **state)
{
    (void)state;
    const char *text = said(say_little);
    assert_null(strstr(text, "not said"));
    assert_non_null(strstr(text, "level=warn fact=said\n"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(numbers_are_numbers_and_texts_are_texts),
        cmocka_unit_test(what_ends_the_process_is_a_line_too),
        cmocka_unit_test(what_is_no_utf8_does_not_break_a_line),
        cmocka_unit_test(what_is_below_the_level_is_left_out),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
