// links: api lib
/* The identity of a caller and its details for the audit trail, which must outlive the request. */
#include "api/call/caller.h"
#include "tests/unit/cmocka_all.h"

static void what_is_known_outlives_the_head(void **state)
{
    (void)state;
    char trace[] = "00-0123456789abcdef0123456789abcdef-0123456789abcdef-01", reason[] = "host is gone";
    char name[] = "worker-1";
    struct arena arena = {0};
    struct admin *admin = admin_new();
    const struct caller *caller = caller_of((struct slice){0}, slice_text(name), admin, &arena);
    caller = caller_for_audit(caller, slice_text(trace), slice_text(reason), (struct slice){0}, &arena);
    memset(trace, 'x', sizeof trace);
    memset(name, 'x', sizeof name);
    memset(reason, 'x', sizeof reason);
    assert_true(slice_is(caller->request, "0123456789abcdef0123456789abcdef"));
    assert_true(slice_is(caller->reason, "host is gone"));
    assert_true(slice_is(caller->key, "worker-1"));
    admin_free(admin);
    arena_free(&arena);
}

static const struct caller *noted(const char *trace, const char *reason, struct arena *arena)
{
    return caller_for_audit(&(struct caller){0}, slice_text(trace), slice_text(reason), (struct slice){0},
                            arena);
}

static void a_trace_id_of_zeros_is_replaced(void **state)
{
    (void)state;
    struct arena arena = {0};
    struct slice id = noted("00-00000000000000000000000000000000-0123456789abcdef-01", "", &arena)->request;
    assert_true(id.size == 32 && !slice_is(id, "00000000000000000000000000000000"));
    arena_free(&arena);
}

static void a_reason_keeps_its_letters_and_loses_its_control_characters(void **state)
{
    (void)state;
    static const char *const cases[][2] = {{"Gerät 故障", "Gerät 故障"},
                                           {"Ger\xe4t", "Gerät"},
                                           {"\x1b[ \xc2\x9b \x7f", "?[ ? ?"},
                                           {"\x9b \xc2", "? Â"}};
    struct arena arena = {0};
    char text[301] = "";
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        assert_true(slice_is(noted("", cases[i][0], &arena)->reason, cases[i][1]));
    memset(text, 0xe4, 300);
    assert_int_equal(noted("", text, &arena)->reason.size, 254);
    for (size_t i = 0; i < 300; i++) text[i] = "ä"[i % 2];
    assert_int_equal(noted("", text, &arena)->reason.size, 254);
    arena_free(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_is_known_outlives_the_head), cmocka_unit_test(a_trace_id_of_zeros_is_replaced),
        cmocka_unit_test(a_reason_keeps_its_letters_and_loses_its_control_characters)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
