// links: lib
/* Lines are the same however the file was saved, and however its bytes arrive. */
#include "base/lines.h"
#include "base/min_max.h"
#include "tests/unit/cmocka_all.h"

/* Adds `step` bytes at a time. In `expected`, each line ends with "|", and an error follows its line number. */
static void check_in_steps(struct lines lines, struct slice input, size_t step, const char *expected)
{
    struct buffer seen = {0};
    while (!lines.ended && !*lines.error) {
        size_t size = lesser(step, input.size);
        lines_add(&lines, slice_of(input.data, size));
        input = slice_skip(input, size);
        while (lines_next(&lines)) {
            buffer_add_slice(&seen, lines.text);
            buffer_add_byte(&seen, '|');
        }
    }
    if (*lines.error) buffer_printf(&seen, "%llu: %s", lines.number, lines.error);
    if (!slice_is(buffer_slice(&seen), expected))
        fail_msg("in steps of %zu: \"%.*s\", not \"%s\"", step, SLICE_ARGS(buffer_slice(&seen)), expected);
    buffer_free(&seen);
    lines_free(&lines);
}

static void check(bool structured, struct slice input, const char *expected)
{
    for (size_t step = 1; step <= input.size + 1; step++)
        check_in_steps((struct lines){.max = 10, .structured = structured}, input, step, expected);
}

static void every_form_gives_the_same_lines(void **state)
{
    (void)state;
    const struct slice forms[] = {
        SLICE("x\n\n\u00e9\u20ac\U0001f600\n"),
        SLICE("x\n\n\u00e9\u20ac\U0001f600"),
        SLICE("x\r\r\u00e9\u20ac\U0001f600\r"),
        SLICE("\ufeffx\r\n\r\n\ufeff\u00e9\u20ac\U0001f600\r\n\ufeff"),
        SLICE("\xff\xfex\0\r\0\n\0\r\0\n\0\xe9\0\xac\x20\x3d\xd8\0\xde\r\0\n\0"),
        SLICE("\xfe\xff\0x\0\n\0\n\0\xe9\x20\xac\xd8\x3d\xde\0"),
    };
    for (size_t i = 0; i < sizeof forms / sizeof *forms; i++) {
        check(false, forms[i], "x||\u00e9\u20ac\U0001f600|");
        check(true, forms[i], "x||\u00e9\u20ac\U0001f600|");
    }
    check(false, SLICE(""), "");
    check(false, SLICE("\xff\xfe"), "");
    check(false, SLICE("\n"), "|");
    check(false, SLICE("one\rtwo\rthree\rfour\rfive\r"), "one|two|three|four|five|");
}

static void only_a_structured_format_ends_a_line_at_every_cr(void **state)
{
    (void)state;
    check(false, SLICE("x\ry\nz\r\r\n"), "x\ry|z\r|");
    check(true, SLICE("x\ry\nz\r\r\n"), "x|y|z||");
}

static void only_a_mark_selects_utf16(void **state)
{
    (void)state;
    const struct slice files[] = {SLICE("x\0\n\0y\0"), SLICE("\0x\0\n\0y"), SLICE("\xff\xfe\0\0x\0\0\0"),
                                  SLICE("\0\0\xfe\xff\0\0\0x")};
    for (size_t i = 0; i < 2 * sizeof files / sizeof *files; i++)
        check(i % 2, files[i / 2],
              "1: the file is binary, UTF-32, or UTF-16 without a byte order mark; save it as UTF-8");
}

/* The mark shifts the pairs of surrogates, so that each part of 64 KiB ends within one. */
static void a_character_can_span_two_parts_of_a_large_file(void **state)
{
    (void)state;
    struct buffer file = {0}, text = {0};
    buffer_add_text(&file, "\xff\xfe");
    for (int i = 0; i < 40000; i++) {
        buffer_add_slice(&file, SLICE("\x3d\xd8\0\xde"));
        buffer_add_text(&text, "\U0001f600");
    }
    struct lines lines = {.max = text.size, .input = buffer_slice(&file), .ended = true};
    assert_true(lines_next(&lines) && slice_equal(lines.text, buffer_slice(&text)));
    lines_free(&lines);
    buffer_free(&file);
    buffer_free(&text);
}

static void an_error_follows_the_good_lines(void **state)
{
    (void)state;
    check(false, SLICE("\ufeff0123456789\r\n0123456789x\ny\n"),
          "0123456789|2: the line is too long; the limit is 10 bytes");
    check(false, SLICE("01234567890123456789"), "1: the line is too long; the limit is 10 bytes");
    check(false, SLICE("\xff\xfex\0\n\0y"), "x|2: the file ends within a UTF-16 character");
    check(false, SLICE("\xff\xfex\0\n\0\0\xd8y\0"), "x|2: the text has an unpaired UTF-16 surrogate");
    check(false, SLICE("\x1f\x8b\n"), "1: the file is compressed; decompress it with gunzip");
}

static void a_complete_line_needs_no_further_input(void **state)
{
    (void)state;
    const struct slice starts[] = {SLICE("\n"), SLICE("x\n"), SLICE("\xff\xfe\n\0")};
    for (size_t i = 0; i < sizeof starts / sizeof *starts; i++) {
        struct lines lines = {.max = 10};
        lines_add(&lines, starts[i]);
        assert_true(lines_next(&lines));
        lines_free(&lines);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_form_gives_the_same_lines),
        cmocka_unit_test(only_a_structured_format_ends_a_line_at_every_cr),
        cmocka_unit_test(only_a_mark_selects_utf16),
        cmocka_unit_test(a_character_can_span_two_parts_of_a_large_file),
        cmocka_unit_test(an_error_follows_the_good_lines),
        cmocka_unit_test(a_complete_line_needs_no_further_input),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
