// links: lib
/* The fast paths for the head of a field must accept exactly the varints in their shortest form. */
#include "coord/codec/record_head.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

enum { PADDING_MAX = 9 };

/* Returns the size of the varint, or 0. The amount of input after it selects the path. */
static size_t read_padded(struct slice bytes, size_t padding, uint64_t *value)
{
    uint8_t *input = malloc(bytes.size + padding);
    memcpy(input, bytes.data, bytes.size);
    memset(input + bytes.size, 0xff, padding);
    const uint8_t *after = head_get_varint(input, input + bytes.size + padding, value);
    size_t size = after ? (size_t)(after - input) : 0;
    free(input);
    return size;
}

static void check(uint64_t number, size_t padding)
{
    uint8_t memory[32];
    uint64_t value, tag;
    struct buffer bytes = BUFFER_ON(memory), head = {0};
    buffer_add_varint(&bytes, number);
    assert_int_equal(read_padded(buffer_slice(&bytes), padding, &value), bytes.size);
    assert_int_equal(value, number);
    head_add(&head, 511, number);
    assert_ptr_equal(head_get(head.data, head.data + head.size, &tag, &value), head.data + 2 + bytes.size);
    assert_true(tag == 511 && value == number);
    for (size_t size = 1; size < head.size; size++)
        assert_null(head_get(head.data, head.data + size, &tag, &value));
    buffer_free(&head);
    memory[bytes.size - 1] |= 128;
    assert_int_equal(read_padded(buffer_slice(&bytes), padding, &value), 0); /* It has no end. */
    buffer_add_byte(&bytes, 0);
    assert_int_equal(read_padded(buffer_slice(&bytes), padding, &value), 0); /* It is overlong. */
}

static void every_size_at_every_distance_from_the_end(void **state)
{
    (void)state;
    for (size_t padding = 0; padding <= PADDING_MAX; padding++)
        for (unsigned bits = 0; bits < 64; bits++) {
            check(UINT64_MAX >> bits, padding);
            check(UINT64_C(1) << bits, padding);
            check(UINT64_C(0x5a3c96e187d2b40f) >> bits, padding);
        }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(every_size_at_every_distance_from_the_end)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
