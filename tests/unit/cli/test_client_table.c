// links: daemon
/* Tests that table columns align and that user-supplied strings cannot control the terminal. */
#include "base/units.h"
#include "coordd/cli/table.h"
#include "tests/unit/cmocka_all.h"

#include <jansson.h>

static const struct column columns[] = {{"NAME", "name", COLUMN_TEXT},
                                        {"N", "inner.0.count", COLUMN_NUMBER},
                                        {"SINCE", "since_ms", COLUMN_DURATION},
                                        {"LAST", "last", COLUMN_TEXT},
                                        {0}};

static void shows(const char *rows, const char *expected)
{
    char text[1024] = "";
    FILE *out = fmemopen(text, sizeof text, "w");
    json_t *array = json_loads(rows, 0, NULL);
    assert_true(array && out);
    table_write(out, columns, array);
    fclose(out);
    json_decref(array);
    assert_string_equal(text, expected);
}

static void columns_align(void **state)
{
    (void)state;
    shows("[]", "NAME  N  SINCE  LAST\n");
    shows("[{\"name\":\"\u00e9\u00e9\u00e9\u00e9\u00e9\",\"inner\":[{\"count\":7}],\"since_ms\":3900000,"
          "\"last\":true},"
          "{\"name\":null,\"inner\":[{\"count\":1234}],\"since_ms\":59999,\"last\":{\"a\":[1]}},"
          "{\"name\":\"\",\"inner\":[]}]",
          "NAME      N  SINCE  LAST\n"
          "\u00e9\u00e9\u00e9\u00e9\u00e9     7  1h 5m  yes\n"
          "-      1234  59s    {\"a\":[1]}\n"
          "-         -  -      -\n");
}

static void control_characters_are_escaped(void **state)
{
    (void)state;
    shows("[{\"name\":\"a\\n\\u001b[31m\\u007f\\u009b1m\",\"last\":\"x\"}]",
          "NAME                     N  SINCE  LAST\n"
          "a\\x0a\\x1b[31m\\x7f\\x9b1m  -  -      x\n");
    shows("[{\"name\":{\"a\":\"\\u001b\\u009b1m\"},\"last\":\"x\"}]",
          "NAME                  N  SINCE  LAST\n"
          "{\"a\":\"\\u001B\\x9b1m\"}  -  -      x\n");
}

static void durations(void **state)
{
    static const struct {
        uint64_t ms;
        const char *text;
    } cases[] = {{0, "0ms"},       {999, "999ms"},  {1000, "1s"},
                 {61000, "1m 1s"}, {3600000, "1h"}, {90000000, "1d 1h"}};
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        assert_string_equal(units_duration(cases[i].ms).text, cases[i].text);
}

static void sizes(void **state)
{
    (void)state;
    assert_string_equal(units_bytes(1023).text, "1023 B");
    assert_string_equal(units_bytes(1024).text, "1.0 KiB");
    assert_string_equal(units_bytes(3 << 19).text, "1.5 MiB");
    assert_string_equal(units_bytes(UINT64_MAX).text, "15.9 EiB");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(columns_align),
                                       cmocka_unit_test(control_characters_are_escaped),
                                       cmocka_unit_test(durations), cmocka_unit_test(sizes)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
