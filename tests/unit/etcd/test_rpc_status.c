// links: api lib support
/* The gRPC status of every outcome, and the check of a call's arguments. */
#include "api/etcd/rpc_internal.h"
#include "tests/unit/cmocka_all.h"

static bool is_same(struct rpc_status a, struct rpc_status b)
{
    return a.code == b.code && slice_equal(a.message, b.message);
}

static void test_every_error_has_a_status_that_names_it(void **state)
{
    struct arena arena = {0};
    (void)state;
    for (size_t i = 0; i < problem_outcome_count(); i++) {
        const struct outcome_facts *facts = problem_outcome_at(i);
        struct rpc_status status = rpc_status_of(facts->outcome, SLICE("why"), &arena);
        assert_int_not_equal(status.code, RPC_OK);
        assert_true(slice_starts_with(status.message, SLICE("etcdserver: ")) ||
                    slice_equal(status.message, arena_printf(&arena, "coordd: %s: why", facts->code)));
        /* Clients repeat a read after Unavailable, which would be endless if the error is permanent. */
        if (status.code == RPC_UNAVAILABLE) assert_true(facts->retryable);
    }
    assert_true(is_same(rpc_status_of(OUTCOME_OUTCOME_UNKNOWN, SLICE("why"), &arena), ETCD_TIMED_OUT));
    assert_true(is_same(rpc_status_of(OUTCOME_SESSION_OVER, SLICE("why"), &arena), ETCD_TIMED_OUT));
    arena_free(&arena);
}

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
    struct slice error = rpc_check_bounds(&batch_record, &(struct batch){{items, count}}, &arena);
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

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_every_error_has_a_status_that_names_it),
                                       cmocka_unit_test(test_nested_arguments_are_checked)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
