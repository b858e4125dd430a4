// links: daemon
/* Tests the help of `coordd call`, and that the operation tables hold everything that it needs. */
#include "coordd/cli/commands/describe.h"
#include "tests/unit/cmocka_all.h"

#include <stdlib.h>

static struct buffer text;

static const char *names(const char *operation)
{
    text.size = 0;
    describe_names(operation_by_name(slice_text(operation)), &text);
    buffer_add_byte(&text, 0);
    return (const char *)text.data;
}

static bool help_contains(const char *operation, const char *wanted)
{
    text.size = 0;
    describe_operation(operation_by_name(slice_text(operation)), &text);
    buffer_add_byte(&text, 0);
    return strstr((const char *)text.data, wanted);
}

static void names_come_from_the_path(void **state)
{
    (void)state;
    assert_string_equal(names("counter.add"), "NAME");
    assert_string_equal(names("kv.get"), "KEY");
    assert_string_equal(names("group.join"), "GROUP ID");
    assert_string_equal(names("txn"), "");
    assert_false(help_contains("group.join", "\nid="));
    assert_true(help_contains("group.join", "\naddress=TEXT\t"));
}

static void arguments_have_types_and_limits(void **state)
{
    (void)state;
    assert_true(help_contains("counter.add", "\nby=N\t") && help_contains("counter.add", " (default: 1)"));
    assert_false(help_contains("counter.add", "default: -")); /* an open bound is not a default */
    assert_true(help_contains("lock.acquire", "\nmode=exclusive|"));
    assert_true(help_contains("commit.begin", "(1ms to 7d; default: 30s)"));
    assert_true(help_contains("commit.begin", "(at most 100 items; required)"));
    assert_true(help_contains("queue.next", "\nclaim.max=N\t"));
    assert_true(help_contains("policy.put", "each item: path, may"));
    assert_true(help_contains("counter.get", "\nsince=REVISION\t"));
    assert_true(help_contains("counter.get", "Response fields: name, value, previous, revision"));
    assert_false(help_contains("queue.patch", "; default: ")); /* a patch has no defaults */
}

/* This also catches a new field type that describe.c does not know. */
static void every_operation_is_described(void **state)
{
    struct list_columns list_columns;
    (void)state;
    for (size_t p = 0; primitives[p]; p++)
        for (size_t i = 0; i < primitives[p]->operation_count; i++) {
            const struct operation *operation = &primitives[p]->operations[i];
            if (!operation->path) continue;
            assert_false(help_contains(operation->name, "(null)"));
            const char *page = describe_page(operation);
            if (page)
                assert_true(describe_list(operation, page, &list_columns) && list_columns.columns[0].title);
        }
}

static void lists_have_the_columns_of_their_plain_form(void **state)
{
    struct list_columns list_columns;
    (void)state;
    assert_true(describe_list(operation_by_name(SLICE("lock.list")), "locks", &list_columns));
    assert_string_equal(list_columns.columns[1].path, "holder.token");
    assert_string_equal(list_columns.columns[3].title, "EXPIRES IN");
    assert_int_equal(list_columns.columns[3].kind, COLUMN_DURATION);
    assert_null(list_columns.columns[4].title);
    assert_true(describe_list(operation_by_name(SLICE("policy.get")), "rules", &list_columns));
    assert_string_equal(list_columns.columns[1].title, "MAY");
    assert_false(describe_list(operation_by_name(SLICE("counter.get")), "value", &list_columns));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(names_come_from_the_path),
                                       cmocka_unit_test(arguments_have_types_and_limits),
                                       cmocka_unit_test(every_operation_is_described),
                                       cmocka_unit_test(lists_have_the_columns_of_their_plain_form)};
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    buffer_free(&text);
    return failed;
}
