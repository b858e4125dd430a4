/* Runs the seeds of a random test in a child process, and minimizes the first failure by omitting steps.
 * The test must seed each step separately, and must report a failure with CHECK or fatal. tests/unit/README.md
 * describes the environment variables. */
#ifndef COORDD_TESTS_UNIT_ENGINE_RANDOM_SEARCH_H
#define COORDD_TESTS_UNIT_ENGINE_RANDOM_SEARCH_H

#include "base/check.h"

#include <inttypes.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

enum { SEARCH_STEPS_MAX = 256, SEARCH_SEED_CPU_SECONDS = 20, SEARCH_EXTRA_SEEDS = 4000 };

struct search {
    const char *name; /* of the test case */
    void (*run)(uint64_t seed, const bool *omitted);
    /* Whether the seeds so far have reached enough. If not, up to SEARCH_EXTRA_SEEDS more run. May be NULL. */
    bool (*covered)(bool prints);
    uint64_t first, last;
    size_t steps;
    bool omitted[SEARCH_STEPS_MAX];
};

struct search_failure {
    uint64_t seed; /* 0 if all seeds have passed */
    int status;
    char reason[400];
};
static struct search_failure *search_shared;

static inline void search_end_child(const char *reason)
{
    snprintf(search_shared->reason, sizeof search_shared->reason, "%s", reason);
    fflush(stdout);
    _exit(1);
}

static inline _Noreturn void search_in_child(const struct search *search)
{
    static const int caught_by_cmocka[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL};
    for (size_t i = 0; i < sizeof caught_by_cmocka / sizeof *caught_by_cmocka; i++)
        signal(caught_by_cmocka[i], SIG_DFL);
    setrlimit(RLIMIT_CORE, &(struct rlimit){0});
    fatal_tell(search_end_child);
    for (uint64_t seed = search->first; seed <= search->last + SEARCH_EXTRA_SEEDS; seed++) {
        if (seed > search->last && (!search->covered || search->covered(false))) break;
        search_shared->seed = seed;
        setitimer(ITIMER_VIRTUAL, &(struct itimerval){.it_value = {.tv_sec = SEARCH_SEED_CPU_SECONDS}}, NULL);
        search->run(seed, search->omitted);
    }
    search_shared->seed = 0;
    CHECK(!search->covered || search->covered(true));
    exit(0);
}

static inline struct search_failure search_try(const struct search *search)
{
    search_shared =
        mmap(NULL, sizeof *search_shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    CHECK(search_shared != MAP_FAILED);
    fflush(NULL);
    pid_t child = fork();
    if (!child) search_in_child(search);
    CHECK(child > 0 && waitpid(child, &search_shared->status, 0) == child);
    struct search_failure failure = *search_shared;
    munmap(search_shared, sizeof *search_shared);
    if (WIFSIGNALED(failure.status))
        snprintf(failure.reason, sizeof failure.reason, "%s", strsignal(WTERMSIG(failure.status)));
    return failure;
}

/* Omits these steps if the same failure occurs without them. */
static inline bool search_omit(struct search *search, size_t from, size_t count,
                               const struct search_failure *wanted)
{
    struct search smaller = *search;
    for (size_t i = from; i < from + count && i < search->steps; i++) smaller.omitted[i] = true;
    if (memcmp(smaller.omitted, search->omitted, sizeof search->omitted) == 0) return false;
    struct search_failure failure = search_try(&smaller);
    if (failure.status != wanted->status || strcmp(failure.reason, wanted->reason) != 0) return false;
    *search = smaller;
    return true;
}

/* Afterwards, the search has only the failing seed, and the failure needs each remaining step. */
static inline void search_minimize(struct search *search, const struct search_failure *failure)
{
    search->first = search->last = failure->seed;
    search->covered = NULL;
    for (bool shrinks = true; shrinks;) {
        shrinks = false;
        for (size_t count = SEARCH_STEPS_MAX / 2; count; count /= 2)
            for (size_t end = SEARCH_STEPS_MAX; end; end -= count)
                shrinks |= search_omit(search, end - count, count, failure);
    }
}

static inline void search_read_environment(struct search *search)
{
    char *seeds = getenv("SEEDS"), *fresh = getenv("FRESH_SEEDS"), *steps = getenv("STEPS");
    if (seeds) {
        search->first = strtoull(seeds, &seeds, 10);
        search->last = strtoull(seeds, NULL, 10);
        search->covered = NULL;
    } else if (fresh) {
        uint32_t random = 0;
        CHECK(getrandom(&random, sizeof random, 0) == sizeof random);
        search->first = search->last + 1 + random;
        search->last = search->first + strtoull(fresh, NULL, 10) - 1;
        printf("seeds %" PRIu64 " to %" PRIu64 "\n", search->first, search->last);
    }
    CHECK(search->first && search->first <= search->last && search->steps <= SEARCH_STEPS_MAX);
    if (!steps) return;
    memset(search->omitted, true, sizeof search->omitted);
    for (size_t step; (step = strtoull(steps, &steps, 10));) {
        CHECK(step <= search->steps);
        search->omitted[step - 1] = false;
    }
}

static inline bool search_passes(struct search search)
{
    search_read_environment(&search);
    struct search_failure failure = search_try(&search);
    if (!failure.status) return true;
    printf("seed %" PRIu64 " failed: %s\n", failure.seed, failure.reason);
    if (!failure.seed || getenv("SHOW")) return false;
    search_minimize(&search, &failure);
    setenv("SHOW", "1", 1);
    search_try(&search);
    unsetenv("SHOW");
    printf("%s\nTo replay it, set TEST_CASE=%s SHOW=1 SEEDS='%" PRIu64 " %" PRIu64 "' STEPS='",
           failure.reason, search.name, failure.seed, failure.seed);
    for (size_t i = 0; i < search.steps; i++)
        if (!search.omitted[i]) printf(" %zu", i + 1);
    puts("'");
    return false;
}

#endif
