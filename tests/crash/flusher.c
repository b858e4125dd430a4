/* storage/flusher.h without a thread, so that the seed determines when a background commit writes. */
#include "tests/crash/flusher.h"

#include "base/check.h"
#include "base/memory.h"

struct flusher {
    int (*flush)(void *subject); /* NULL unless a flush has begun and not run yet */
    void *subject;
    int error;
};

static struct flusher *latest;

static void run(struct flusher *flusher)
{
    if (flusher->flush) flusher->error = flusher->flush(flusher->subject);
    flusher->flush = NULL;
}

void flusher_run_latest(void)
{
    if (latest) run(latest);
}

struct flusher *flusher_new(void)
{
    return memory_new(sizeof(struct flusher));
}

void flusher_free(struct flusher *flusher)
{
    if (latest == flusher) latest = NULL;
    free(flusher);
}

/* The log then flushes in place. */
bool flusher_begin(struct flusher *flusher, int file, void (*ended)(void *context), void *context)
{
    (void)flusher, (void)file, (void)ended, (void)context;
    return false;
}

bool flusher_begin_with(struct flusher *flusher, int (*flush)(void *subject), void *subject,
                        void (*ended)(void *context), void *context)
{
    (void)ended, (void)context;
    CHECK(!flusher->flush);
    *flusher = (struct flusher){.flush = flush, .subject = subject};
    latest = flusher;
    return true;
}

bool flusher_is_done(const struct flusher *flusher)
{
    return !flusher->flush;
}

int flusher_end(struct flusher *flusher, uint64_t *took_us)
{
    run(flusher);
    *took_us = 0;
    return flusher->error;
}
