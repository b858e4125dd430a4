// links: daemon
/* Tests that any command output becomes a valid JSON string within the size limit. */
#include "coordd/cli/text.h"
#include "tests/unit/cmocka_all.h"

static void fits(struct slice text, size_t max, const char *expected, bool same)
{
    struct buffer out = {0};
    assert_int_equal(text_fit(&out, text, max), same);
    assert_int_equal(out.size, strlen(expected));
    assert_memory_equal(out.data, expected, out.size);
    buffer_free(&out);
}

static void valid_text_is_unchanged(void **state)
{
    (void)state;
    fits(slice_text("caf\u00e9 \U0001f600\n"), 100, "caf\u00e9 \U0001f600\n", true);
    fits(slice_text("abc"), 5, "abc", true);
}

static void invalid_utf8_is_replaced(void **state)
{
    (void)state;
    fits(slice_text("caf\xe9"), 100, "caf\ufffd", false);
    fits(slice_of("a\0b", 3), 100, "a\ufffdb", false);
    fits(slice_text("\xc3"), 100, "\ufffd", false);
}

static void text_is_truncated_between_characters(void **state)
{
    (void)state;
    fits(slice_text("abcd"), 5, "abc", false);
    fits(slice_text("ab\u00e9"), 5, "ab", false);
    fits(slice_text("a\n\""), 7, "a\n\"", true);
    fits(slice_text("a\n\""), 6, "a\n", false);
    fits(slice_text("a\x01"), 8, "a", false);
    fits(slice_text("a\x01"), 9, "a\x01", true);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(valid_text_is_unchanged),
        cmocka_unit_test(invalid_utf8_is_replaced),
        cmocka_unit_test(text_is_truncated_between_characters),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
