// links: api lib
/* The time budget for large request bodies, with reads that take 1 ms each. */
#include "api/server/bulk_reads.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { PASSES = 50, SOCKETS = PASSES * BULK_READS_MS };

struct thread {
    struct bulk_reads bulk;
    size_t extra_passes;
    uint64_t now_ms, rounds[SOCKETS], reads[SOCKETS];
};

/* Visits the first `count` sockets, starting with the newest, and returns the duration of the pass. */
static uint64_t pass(struct thread *thread, size_t count)
{
    uint64_t began_ms = thread->now_ms;
    while (count--) {
        if (!bulk_reads_admit(&thread->bulk, &thread->rounds[count], thread->now_ms)) continue;
        thread->reads[count]++;
        thread->now_ms++;
    }
    bulk_reads_end_pass(&thread->bulk, 1 + thread->extra_passes);
    return thread->now_ms - began_ms;
}

static void many_bodies_share_short_passes_equally(void **state)
{
    struct thread thread = {0};
    (void)state;
    pass(&thread, SOCKETS);
    for (int i = 0; i < 2 * PASSES; i++) assert_int_equal(pass(&thread, SOCKETS), BULK_READS_MS);
    for (size_t i = 0; i < SOCKETS; i++) assert_int_equal(thread.reads[i], 2);
}

static void a_few_bodies_are_read_in_every_pass(void **state)
{
    struct thread thread = {0};
    (void)state;
    pass(&thread, 3);
    for (int i = 0; i < PASSES; i++) assert_int_equal(pass(&thread, 3), 3);
}

static void new_connections_do_not_starve_an_old_one(void **state)
{
    struct thread thread = {0};
    (void)state;
    for (size_t i = 1; i <= PASSES; i++) pass(&thread, i * BULK_READS_MS);
    assert_in_range(thread.reads[0], 5, PASSES);
}

static void a_pass_that_visits_only_other_sockets_does_not_end_the_round(void **state)
{
    struct thread thread = {.extra_passes = 1};
    (void)state;
    for (int i = 0; i <= PASSES; i++) {
        pass(&thread, SOCKETS);
        pass(&thread, 0);
    }
    for (size_t i = 0; i < SOCKETS; i++) assert_int_equal(thread.reads[i], 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(many_bodies_share_short_passes_equally),
        cmocka_unit_test(a_few_bodies_are_read_in_every_pass),
        cmocka_unit_test(new_connections_do_not_starve_an_old_one),
        cmocka_unit_test(a_pass_that_visits_only_other_sockets_does_not_end_the_round),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
