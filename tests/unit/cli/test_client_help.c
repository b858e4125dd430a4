// links: daemon
/* Tests the layout of help texts. */
#include "coordd/cli/help.h"
#include "tests/unit/cmocka_all.h"

#include <stdlib.h>

#define FORTY "0123456789012345678901234567890123456789"

static void assert_layout(const char *text, const char *expected)
{
    char *printed = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&printed, &size);
    help_text(out, text);
    fclose(out);
    assert_string_equal(printed, expected);
    free(printed);
}

static void prose_is_wrapped(void **state)
{
    (void)state;
    assert_layout(FORTY " " FORTY " " FORTY, FORTY " " FORTY "\n" FORTY "\n");
    assert_layout(FORTY FORTY FORTY " a", FORTY FORTY FORTY "\na\n");
    assert_layout("One\nsentence.\nAnother one\n\nExample:\n  a  b\nEnd",
                  "One sentence.\nAnother one\n\nExample:\n  a  b\nEnd\n");
}

static void rows_have_two_columns(void **state)
{
    (void)state;
    assert_layout("Rows\na\t" FORTY " " FORTY "\n" FORTY "\tb", "Rows\n"
                                                                "  a                          " FORTY "\n"
                                                                "                             " FORTY "\n"
                                                                "  " FORTY "  b\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(prose_is_wrapped),
                                       cmocka_unit_test(rows_have_two_columns)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
