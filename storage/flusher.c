#include "storage/flusher.h"

#include "base/check.h"
#include "base/memory.h"
#include "storage/disk.h"
#include "storage/monotonic.h"

#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>

struct flusher {
    pthread_t thread;
    bool has_thread;
    /* `requested` starts a flush, or stops the thread if `flush` is NULL. `ended` signals the result. */
    sem_t requested, ended;
    atomic_bool done;
    int (*flush)(void *subject);
    void *subject;
    int file, error;
    uint64_t took_us;
    void (*callback)(void *context);
    void *context;
};

static void wait_for(sem_t *semaphore)
{
    while (sem_wait(semaphore)) {
    } /* Retry if a signal interrupted the wait. */
}

static void *run(void *argument)
{
    struct flusher *flusher = argument;
    pthread_setname_np(pthread_self(), "flusher");
    for (;;) {
        wait_for(&flusher->requested);
        if (!flusher->flush) return NULL;
        void (*callback)(void *) = flusher->callback;
        void *context = flusher->context;
        int64_t began_us = monotonic_us();
        flusher->error = flusher->flush(flusher->subject);
        flusher->took_us = (uint64_t)(monotonic_us() - began_us);
        atomic_store(&flusher->done, true);
        CHECK(sem_post(&flusher->ended) == 0);
        callback(context);
    }
}

struct flusher *flusher_new(void)
{
    struct flusher *flusher = memory_new(sizeof *flusher);
    CHECK(sem_init(&flusher->requested, 0, 0) == 0 && sem_init(&flusher->ended, 0, 0) == 0);
    return flusher;
}

void flusher_free(struct flusher *flusher)
{
    if (!flusher) return;
    if (flusher->has_thread) {
        flusher->flush = NULL;
        CHECK(sem_post(&flusher->requested) == 0 && pthread_join(flusher->thread, NULL) == 0);
    }
    sem_destroy(&flusher->requested);
    sem_destroy(&flusher->ended);
    free(flusher);
}

bool flusher_begin_with(struct flusher *flusher, int (*flush)(void *subject), void *subject,
                        void (*ended)(void *context), void *context)
{
    if (!flusher->has_thread) flusher->has_thread = pthread_create(&flusher->thread, NULL, run, flusher) == 0;
    if (!flusher->has_thread) return false;
    flusher->flush = flush;
    flusher->subject = subject;
    flusher->callback = ended;
    flusher->context = context;
    atomic_store(&flusher->done, false);
    CHECK(sem_post(&flusher->requested) == 0);
    return true;
}

static int flush_file(void *file)
{
    return disk_sync(*(const int *)file);
}

bool flusher_begin(struct flusher *flusher, int file, void (*ended)(void *context), void *context)
{
    flusher->file = file;
    return flusher_begin_with(flusher, flush_file, &flusher->file, ended, context);
}

bool flusher_is_done(const struct flusher *flusher)
{
    return atomic_load(&flusher->done);
}

int flusher_end(struct flusher *flusher, uint64_t *took_us)
{
    wait_for(&flusher->ended);
    *took_us = flusher->took_us;
    return flusher->error;
}
