// links: storage lib
/* Work beside the node: who gives it up does not wait until it has rested. */
#include "storage/worker.h"

#include "tests/unit/cmocka_all.h"

#include <time.h>

enum { WORK_MS = 1000 };

struct times {
    atomic_bool given_up;
    int64_t began_ms, worked_ms, rested_ms;
};

static int64_t now_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static void work(void *context)
{
    struct times *times = context;
    times->began_ms = now_ms();
    nanosleep(&(struct timespec){WORK_MS / 1000, 0}, NULL);
    times->worked_ms = now_ms();
    worker_throttle(&times->given_up);
    times->rested_ms = now_ms();
}

static void it_rests_as_long_as_it_has_worked(void **state)
{
    struct times times = {0};
    (void)state;
    worker_end(worker_begin(work, &times));
    assert_true(times.rested_ms - times.worked_ms >= WORK_MS - 1);
}

static void what_is_given_up_does_not_rest(void **state)
{
    struct times times = {.given_up = true};
    (void)state;
    worker_end(worker_begin(work, &times));
    assert_true(times.rested_ms - times.worked_ms < (times.worked_ms - times.began_ms) / 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_rests_as_long_as_it_has_worked),
        cmocka_unit_test(what_is_given_up_does_not_rest),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
