// links: lib
/* The comparisons of short keys must agree with those of slices, because they order the rows in the state file. */
#include "base/short_keys.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

enum { SIZE_MAX_TRIED = 35 };

static int sign(int order)
{
    return (order > 0) - (order < 0);
}

static void check(struct slice a, struct slice b)
{
    assert_int_equal(sign(short_key_compare(a, b)), sign(slice_compare(a, b)));
    assert_int_equal(short_key_equal(a, b), slice_equal(a, b));
}

/* Each key has its own allocation, so that a sanitizer notices a read beyond it. */
static uint8_t *key_of_size(size_t size)
{
    uint8_t *key = size ? malloc(size) : NULL;
    for (size_t at = 0; at < size; at++) key[at] = 0x7f;
    return key;
}

static void every_size_and_position_of_a_difference(void **state)
{
    (void)state;
    for (size_t one = 0; one <= SIZE_MAX_TRIED; one++)
        for (size_t other = 0; other <= SIZE_MAX_TRIED; other++) {
            uint8_t *a = key_of_size(one), *b = key_of_size(other);
            check(slice_of(a, one), slice_of(b, other));
            for (size_t at = one; at--;) { /* The later bytes point to the opposite order. */
                a[at] = 0x80;
                check(slice_of(a, one), slice_of(b, other));
                check(slice_of(b, other), slice_of(a, one));
                a[at] = 0;
            }
            for (size_t at = 0; at < one; at++) a[at] = 0x7f;
            for (size_t at = 0; at < one; a[at++] = 0x7f) { /* Only one byte differs. */
                a[at] = 0;
                check(slice_of(a, one), slice_of(b, other));
            }
            free(a);
            free(b);
        }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(every_size_and_position_of_a_difference)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
