// links: lib
/* Numbers with a fractional part: parsing, output, and what nodes of a lower level receive. */
#include "coord/codec/fraction.h"
#include "coord/codec/record.h"
#include "tests/unit/cmocka_all.h"

static void numbers_are_read_as_languages_print_them(void **state)
{
    static const char *const cases[][2] = {{"0", "0"},
                                           {"3", "3"},
                                           {"30.0", "30"},
                                           {"0.35", "0.35"},
                                           {" .35 ", "0.35"},
                                           {"3.5e-05", "0.000035"},
                                           {"1E+9", "1000000000"},
                                           {"0.30000000000000004", "0.3"},
                                           {"0.9999996", "1"},
                                           {"5e-324", "0"},
                                           {"999999999.999999", "999999999.999999"}};
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct buffer out = {0};
        uint64_t stored;
        assert_true(fraction_from_text(slice_text(cases[i][0]), 0, 1000000000, &stored));
        fraction_json(&(struct json){&out, false}, stored);
        buffer_add_byte(&out, 0);
        assert_string_equal((const char *)out.data, cases[i][1]);
        buffer_free(&out);
    }
}

static void other_text_and_numbers_out_of_range_are_rejected(void **state)
{
    static const char *const cases[] = {"",
                                        ".",
                                        "-1",
                                        "1,5",
                                        "NaN",
                                        "1e",
                                        "1e+",
                                        "2%",
                                        "1.2.3",
                                        "0.99",
                                        "10.01",
                                        "1e999",
                                        "1e99999999999999999999",
                                        "18446744073709551617"};
    uint64_t stored;
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        if (fraction_from_text(slice_text(cases[i]), 1, 10, &stored)) fail_msg("%s was accepted", cases[i]);
}

struct sample {
    uint64_t load;
};

static void lower_levels_receive_integers(void **state)
{
    static const struct field fields[] = {FIELD(1, UINT, sample, load, "load", .flags = FIELD_FRACTION)};
    static const struct record record = RECORD("sample", sample, fields);
    static const struct {
        const char *text;
        uint64_t level, encoded;
    } cases[] = {{"7", 4, 7}, {"7", 5, 7}, {"6.35", 4, 7}, {"6.35", 5, FRACTION_MARK + 6350000}};
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct buffer out = {0};
        struct sample sent, received;
        assert_true(fraction_from_text(slice_text(cases[i].text), 0, 10, &sent.load));
        record_encode_at(&record, &sent, cases[i].level, &out);
        assert_true(record_decode(&record, &received, buffer_slice(&out), NULL));
        assert_int_equal(received.load, cases[i].encoded);
        buffer_free(&out);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(numbers_are_read_as_languages_print_them),
        cmocka_unit_test(other_text_and_numbers_out_of_range_are_rejected),
        cmocka_unit_test(lower_levels_receive_integers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
