#include "storage/pacing.h"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdint.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum {
    STEP_PAGES = 8,              /* the average number of changed pages in one step */
    STEP_BYTES_MIN = 512 * 1024, /* of the file; consecutive pages are cheap to write together */
    PACED_MS_MAX = 250 /* after this time the rest is flushed at once, so that a slow disk keeps up */
};

static _Thread_local size_t paced_pages;
static _Thread_local unsigned failed_flushes;

void pacing_begin(size_t pages)
{
    paced_pages = pages;
}

unsigned pacing_failed_flushes(void)
{
    return failed_flushes;
}

static int64_t now_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

/* Returns -1 with errno set if the device failed. The kernel reports such an error only once, so the flush
 * that follows would hide it. ENOSYS and EPERM only mean that a sandbox does not offer the system call. */
static int write_back(int file, size_t pages)
{
    const unsigned flags = SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER;
    struct stat facts;
    if (pages < 2 * (size_t)STEP_PAGES || fstat(file, &facts)) return 0;
    off_t step = facts.st_size / (off_t)(pages / STEP_PAGES);
    if (step < STEP_BYTES_MIN) step = STEP_BYTES_MIN;
    int64_t until_ms = now_ms() + PACED_MS_MAX;
    for (off_t at = 0; at + step < facts.st_size && now_ms() < until_ms; at += step)
        if (sync_file_range(file, at, step, flags)) return errno == ENOSYS || errno == EPERM ? 0 : -1;
    return 0;
}

static int (*next_fdatasync)(int file);

static int call_kernel(int file)
{
    return (int)syscall(SYS_fdatasync, file);
}

/* A statically linked program has no other definition of the symbol. */
static void find_next(void)
{
    void *symbol = dlsym(RTLD_NEXT, "fdatasync");
    next_fdatasync = call_kernel;
    if (symbol) memcpy(&next_fdatasync, &symbol, sizeof next_fdatasync);
}

/* The symbol is weak, because tests with a faulty disk define their own. */
// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): the C library's name is reserved
__attribute__((weak, visibility("default"))) int fdatasync(int file)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, find_next);
    if (write_back(file, paced_pages) == 0 && next_fdatasync(file) == 0) return 0;
    failed_flushes++;
    return -1;
}
