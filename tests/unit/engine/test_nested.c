// links: api lib support
/* Operations within operations: what comes in can be read where it lies in the log, or no node would ever
 * start again. */
#include "api/call/body.h"
#include "base/json_read.h"
#include "coord/txn/txn.h"
#include "tests/unit/cmocka_all.h"

enum { WITHIN_JSON = JSON_DEPTH_MAX / 2 /* each operation is an object in an array */ };

static struct arena arena;

static const struct operation *txn(void)
{
    return operation_by_name(SLICE("txn"));
}

/* With who asked, and the key for safe retries, around it. */
static bool can_be_read(void *args)
{
    struct operation_item item = {txn(), args};
    struct guarded_args guarded = {.operation = {&item, 1}}, back;
    struct buffer bytes = {0};
    record_encode(&guarded_record, &guarded, &bytes);
    bool done = record_decode(&guarded_record, &back, arena_copy(&arena, buffer_slice(&bytes)), &arena);
    buffer_free(&bytes);
    return done;
}

/* {"then":[{"op":"txn","then":[ ... ]}]} with so many within the first. */
static struct slice nested(size_t count)
{
    struct buffer body = {0};
    buffer_printf(&body, "{\"then\":[");
    for (size_t i = 0; i < count; i++) buffer_printf(&body, "{\"op\":\"txn\",\"then\":[");
    for (size_t i = 0; i < count; i++) buffer_printf(&body, "]}");
    buffer_printf(&body, "]}");
    struct slice copy = arena_copy(&arena, buffer_slice(&body));
    buffer_free(&body);
    return copy;
}

static void what_comes_in_can_be_read(void **state)
{
    (void)state;
    for (size_t count = 0; count < WITHIN_JSON; count++) {
        struct problem problem = {0};
        void *args = arena_alloc(&arena, txn()->args->size);
        struct argument argument = {.setting = {.record = txn()->args, .data = args, .arena = &arena},
                                    .problem = &problem};
        bool done = body_parse(nested(count), &argument);
        assert_int_equal(done, count <= OPERATIONS_DEPTH_MAX);
        assert_int_equal(problem.outcome, done ? 0 : OUTCOME_BAD_FIELD);
        if (done) assert_true(can_be_read(args));
    }
}

/* Released versions let in whatever JSON can hold. */
static void what_came_in_once_can_be_read(void **state)
{
    (void)state;
    void *args = arena_alloc(&arena, txn()->args->size), *within = args;
    for (size_t count = 0; count < WITHIN_JSON; count++) {
        const struct operation *operation;
        struct setting setting = {.record = txn()->args, .data = within, .arena = &arena};
        within =
            setting_operation(&setting, record_field(txn()->args, SLICE("then")), SLICE("txn"), &operation);
        assert_non_null(within);
    }
    assert_true(can_be_read(args));
}

static int forget(void **state)
{
    (void)state;
    arena_free(&arena);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_comes_in_can_be_read),
        cmocka_unit_test(what_came_in_once_can_be_read),
    };
    return cmocka_run_group_tests(tests, NULL, forget);
}
