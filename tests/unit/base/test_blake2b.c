// links: lib
/* The expected hashes are those of Python's hashlib.blake2b with digest_size=32. */
#include "base/blake2b.h"
#include "tests/unit/cmocka_all.h"

#include <stdio.h>

static void inputs_around_the_block_size_have_their_known_hashes(void **state)
{
    static const struct {
        size_t size;
        const char *hash;
    } cases[] = {{0, "0e5751c026e543b2e8ab2eb06099daa1d1e5df47778f7787faab45cdf12fe3a8"},
                 {3, "3d8c3d594928271f44aad7a04b177154806867bcf918e1549c0bc16f9da2b09b"},
                 {127, "f2fe67ff342e21b8f45e8f2e0bcd1d9243245d50ee6c78042e9c491388791c72"},
                 {128, "c3582f71ebb2be66fa5dd750f80baae97554f3b015663c8be377cfcb2488c1d1"},
                 {129, "f7f3c46ba2564ff4c4c162da1f5b605f9f1c4aa6a20652a9f9a337c1a2f5b9c9"},
                 {256, "582f782226018ec33076bd8d1c42413530ac7e1126260ffc0f306ba3befc3f24"},
                 {1000, "b372d0608f720c8c3dd41e9c8eecb10143b41abe520b616607e754bf79c08331"}};
    uint8_t input[1000];
    (void)state;
    for (size_t i = 0; i < sizeof input; i++) input[i] = (uint8_t)(i % 251);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct blake2b hash = blake2b(slice_of(input, cases[i].size));
        char text[2 * BLAKE2B_SIZE + 1];
        for (size_t k = 0; k < BLAKE2B_SIZE; k++) snprintf(text + 2 * k, 3, "%02x", hash.bytes[k]);
        assert_string_equal(text, cases[i].hash);
    }
}

static void numbers_are_the_first_bytes_of_the_hash(void **state)
{
    (void)state;
    assert_int_equal(blake2b_number((struct slice){0}), 0xb243e526c051570e);
    assert_int_equal(blake2b_number(SLICE("cert:alice")), 0xb395062f2213fe74);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(inputs_around_the_block_size_have_their_known_hashes),
                                       cmocka_unit_test(numbers_are_the_first_bytes_of_the_hash)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
