#include "storage/worker.h"

#include "base/check.h"
#include "base/memory.h"
#include "storage/monotonic.h"

#include <pthread.h>
#include <stdint.h>
#include <time.h>

struct worker {
    pthread_t thread;
    void (*work)(void *context);
    void *context;
    atomic_bool done;
};

static _Thread_local int64_t resumed_us;

static void *run(void *argument)
{
    struct worker *worker = argument;
    pthread_setname_np(pthread_self(), "worker");
    resumed_us = monotonic_us();
    worker->work(worker->context);
    atomic_store(&worker->done, true);
    return NULL;
}

struct worker *worker_begin(void (*work)(void *context), void *context)
{
    struct worker *worker = memory_new(sizeof *worker);
    worker->work = work;
    worker->context = context;
    if (pthread_create(&worker->thread, NULL, run, worker) == 0) return worker;
    free(worker);
    return NULL;
}

bool worker_done(const struct worker *worker)
{
    return atomic_load(&worker->done);
}

void worker_end(struct worker *worker)
{
    CHECK(pthread_join(worker->thread, NULL) == 0);
    free(worker);
}

void worker_throttle(const atomic_bool *canceled)
{
    enum { POLL_US = 10000 };
    int64_t now = monotonic_us(), until = now + now - resumed_us;
    for (; now < until && !atomic_load(canceled); now = monotonic_us()) {
        int64_t left = until - now;
        nanosleep(&(struct timespec){.tv_nsec = 1000 * (left < POLL_US ? left : POLL_US)}, NULL);
    }
    resumed_us = now;
}
