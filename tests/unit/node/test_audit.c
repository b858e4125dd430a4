// links: daemon support
/* The log has a bounded number of denied requests in each minute. */
#include "coordd/node/request/access/audit.h"
#include "tests/support/calls.h"
#include "tests/unit/cmocka_all.h"

#include <stdio.h>
#include <unistd.h>

/* Denies requests from one address, and returns how many of the resulting lines contain the text. */
static size_t deny(struct audit *audit, const char *address, size_t count, uint64_t now_ms, const char *text)
{
    FILE *log = tmpfile();
    int saved = dup(STDERR_FILENO);
    char line[512];
    size_t found = 0;
    assert_true(log && saved >= 0 && dup2(fileno(log), STDERR_FILENO) >= 0);
    audit_calls(audit, (struct call_chain){0}, now_ms);
    for (size_t i = 0; i < count; i++) {
        struct call call = {.work.operation = operation_by_name(SLICE("lock.get")),
                            .response.outcome = i % 2 ? OUTCOME_FORBIDDEN : OUTCOME_UNAUTHENTICATED,
                            .request.address = slice_text(address)};
        audit_calls(audit, one_call(&call), now_ms);
        arena_free(&call.arena);
    }
    assert_true(dup2(saved, STDERR_FILENO) >= 0);
    close(saved);
    assert_int_equal(fseek(log, 0, SEEK_SET), 0);
    while (fgets(line, sizeof line, log)) found += strstr(line, text) != NULL;
    fclose(log);
    return found;
}

static void refusals_are_bounded_for_each_client_and_in_total(void **state)
{
    (void)state;
    struct audit audit = {0};
    char address[20];
    for (int i = 0; i < 12; i++) {
        snprintf(address, sizeof address, "10.0.0.%d", i);
        assert_int_equal(deny(&audit, address, 15, 100000, "\"access denied\""), i < 10 ? 10 : 0);
    }
    assert_int_equal(deny(&audit, "10.0.1.1", 1, 159999, "access denied"), 0);
    assert_int_equal(deny(&audit, "", 0, 160000, "further requests were not logged\" count=81\n"), 1);
    assert_int_equal(deny(&audit, "10.0.0.1", 15, 160000, "access denied"), 10);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(refusals_are_bounded_for_each_client_and_in_total)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
