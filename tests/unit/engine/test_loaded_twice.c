// links: lib support
/* The assertion in tests/support/loaded_twice.c. */
#include "base/check.h"
#include "coord/apply.h"
#include "tests/support/rows_memory.h"
#include "tests/unit/cmocka_all.h"

#include <sys/wait.h>
#include <unistd.h>

enum { REPORTED = 7 };

struct object {
    uint64_t value;
};
static const struct field fields[] = {FIELD(1, UINT, object, value, "value")};
static const struct record record = RECORD("object", object, fields);

static void exit_if_reported(const char *reason)
{
    if (strstr(reason, "\"a\" was loaded twice")) _exit(REPORTED);
}

/* Runs the steps in one entry of a child process. "a" loads the first copy, and "A" changes and saves it. "b" and
 * "B" do the same for the second copy, and "-" deletes the row. Returns whether the assertion failed. */
static bool is_reported(enum key_kind kind, const char *steps)
{
    pid_t child = fork();
    int status;
    assert_true(child >= 0);
    if (!child) {
        struct arena arena = {0};
        struct apply apply;
        struct object copies[2] = {{0}};
        struct key key = key_with(kind, SLICE("a"));
        fatal_tell(exit_if_reported);
        apply_begin(&apply, rows_memory_begun(), &arena, 1, 1, 1);
        for (uint64_t i = 0; steps[i]; i++) {
            struct object *copy = &copies[steps[i] == 'b' || steps[i] == 'B'];
            if (steps[i] == '-') {
                row_delete(&apply, key_slice(&key));
            } else if (steps[i] == 'a' || steps[i] == 'b') {
                row_get(&apply, key_slice(&key), &record, copy);
            } else {
                copy->value = i;
                row_put(&apply, key_slice(&key), &record, copy);
            }
        }
        _exit(0);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFEXITED(status) && (WEXITSTATUS(status) == 0 || WEXITSTATUS(status) == REPORTED));
    return WEXITSTATUS(status) == REPORTED;
}

static void a_stale_copy_of_any_object_cannot_be_saved(void **state)
{
    static const enum key_kind kinds[] = {KEY_LOCK,    KEY_ELECTION, KEY_QUEUE, KEY_SCHEDULE, KEY_GROUP,
                                          KEY_ONCE,    KEY_COUNTER,  KEY_LATCH, KEY_BARRIER,  KEY_LIMIT,
                                          KEY_BREAKER, KEY_COMMIT,   KEY_ZNODE};
    (void)state;
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) assert_true(is_reported(kinds[i], "abBA"));
    assert_true(is_reported(KEY_LOCK, "abAB"));
    assert_true(is_reported(KEY_LOCK, "aAbBA"));
}

static void copies_that_lose_no_change_are_allowed(void **state)
{
    (void)state;
    assert_false(is_reported(KEY_LOCK, "aAA"));
    assert_false(is_reported(KEY_LOCK, "abA"));
    assert_false(is_reported(KEY_LOCK, "abBaA"));
    assert_false(is_reported(KEY_LOCK, "abB-A"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_stale_copy_of_any_object_cannot_be_saved),
                                       cmocka_unit_test(copies_that_lose_no_change_are_allowed)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
