// links: lib
/* Strings are escaped and validated a word at a time, so each byte is tried at each position. */
#include "base/json.h"
#include "tests/unit/cmocka_all.h"

enum { SIZE = 60 };

static void add_expected(struct buffer *out, uint8_t byte)
{
    static const char bytes[] = "\"\\\b\t\n\f\r", letters[] = "\"\\btnfr";
    const char *known = byte ? strchr(bytes, byte) : NULL;
    if (known)
        buffer_printf(out, "\\%c", letters[known - bytes]);
    else if (byte < 0x20 || byte == 0x7f)
        buffer_printf(out, "\\u%04x", byte);
    else
        buffer_add_byte(out, byte);
}

static void check_escaped(struct slice text)
{
    struct buffer expected = {0}, out = {0};
    buffer_add_byte(&expected, '"');
    for (size_t i = 0; i < text.size; i++) add_expected(&expected, text.data[i]);
    buffer_add_byte(&expected, '"');
    json_text(&(struct json){&out, false}, text);
    assert_true(out.size <= out.capacity && slice_equal(buffer_slice(&out), buffer_slice(&expected)));
    buffer_free(&expected);
    buffer_free(&out);
}

static void every_byte_at_every_position(void **state)
{
    (void)state;
    uint8_t text[SIZE];
    for (unsigned byte = 0; byte < 256; byte++) {
        for (size_t at = 0; at < SIZE; at++) {
            memset(text, 'a', SIZE);
            text[at] = (uint8_t)byte;
            check_escaped(slice_of(text, SIZE));
            assert_int_equal(utf8_size(slice_of(text, SIZE)), byte && byte < 0x80 ? SIZE : at);
            memset(text, (int)byte, at);
            check_escaped(slice_of(text, SIZE));
        }
    }
}

static void a_string_that_fits_does_not_grow_its_buffer(void **state)
{
    (void)state;
    uint8_t array[22];
    struct buffer out = BUFFER_ON(array);
    json_text(&(struct json){&out, false}, SLICE("01234567890123456789"));
    assert_ptr_equal(out.data, array);
    assert_int_equal(out.size, sizeof array);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_byte_at_every_position),
        cmocka_unit_test(a_string_that_fits_does_not_grow_its_buffer),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
