// links: lib support
/* The check of a filled struct against its field table. */
#include "coord/codec/record_bounds.h"
#include "tests/unit/api/api_tables.h"
#include "tests/unit/cmocka_all.h"

struct item {
    struct slice key;
    uint64_t count;
};
static const struct field item_fields[] = {
    FIELD(1, BYTES, item, key, "key", .flags = FIELD_REQUIRED, .min = 1, .max = 3),
    FIELD(2, UINT, item, count, "count", .min = 2, .max = 9)};
static const struct record item_record = RECORD("Item", item, item_fields);

struct batch {
    struct list items;
};
static const struct field batch_fields[] = {
    FIELD(1, LIST, batch, items, "items", .max = 2, .record = &item_record)};
static const struct record batch_record = RECORD("Batch", batch, batch_fields);

static void expect_error(struct item last, size_t count, const char *expected)
{
    struct arena arena = {0};
    struct item items[3] = {{SLICE("a"), 0}, {SLICE("b"), 2}};
    items[count - 1] = last;
    struct slice error = record_check_bounds(&batch_record, &(struct batch){{items, count}}, &arena);
    assert_string_equal(error.size ? (const char *)error.data : "", expected);
    arena_free(&arena);
}

static void test_nested_arguments_are_checked(void **state)
{
    (void)state;
    expect_error((struct item){SLICE("abc"), 9}, 2, "");
    expect_error((struct item){SLICE("abcd"), 9}, 2, "key must be 1 to 3 bytes long, but it has 4");
    expect_error((struct item){SLICE(""), 9}, 2, "key must be 1 to 3 bytes long, but it has 0");
    expect_error((struct item){SLICE("a"), 10}, 2, "count must be from 2 to 9");
    expect_error((struct item){SLICE("a"), 1}, 1, "count must be from 2 to 9");
    expect_error((struct item){SLICE("a"), 2}, 3, "items may have at most 2 items");
}

static void expect_of_thing(struct thing_args args, const char *expected)
{
    struct arena arena = {0};
    struct slice error = record_check_bounds(&thing_record, &args, &arena);
    assert_string_equal(error.size ? (const char *)error.data : "", expected);
    arena_free(&arena);
}

static void test_every_type_of_argument_is_checked(void **state)
{
    (void)state;
    static const uint8_t bytes[256];
    struct slice name = SLICE("a"), long_name = slice_of(bytes, sizeof bytes);
    expect_of_thing((struct thing_args){.name = name, .mode = 2, .lease = UINT64_MAX}, "");
    expect_of_thing((struct thing_args){0}, "name must be 1 to 255 bytes long, but it has 0");
    expect_of_thing((struct thing_args){.name = SLICE("\xff")}, "name must be UTF-8");
    expect_of_thing((struct thing_args){.name = name, .mode = 3}, "mode must be from 0 to 2");
    expect_of_thing((struct thing_args){.name = name, .meta = slice_of(bytes, 65)},
                    "meta must be 0 to 64 bytes long, but it has 65");
    expect_of_thing((struct thing_args){.name = name, .names = {&long_name, 1}},
                    "names must be 0 to 255 bytes long, but it has 256");
    expect_of_thing((struct thing_args){.name = name, .leases = {NULL, 1001}},
                    "leases may have at most 1000 items");
    expect_of_thing((struct thing_args){.name = name, .one = &(struct part_args){.number = 10}},
                    "number must be from 0 to 9");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_nested_arguments_are_checked),
                                       cmocka_unit_test(test_every_type_of_argument_is_checked)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
