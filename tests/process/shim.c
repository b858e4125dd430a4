/* LD_PRELOAD for coordd: while the file named by SHIM_FAIL exists, fdatasync fails with EIO; while the one
 * named by SHIM_HANG exists, it does not return. It takes as many milliseconds longer as stand in the file
 * named by SHIM_SLOW. The wall clock is ahead by as many seconds as stand in the file named by SHIM_AHEAD.
 * SHIM_AHEAD_MS does the same in milliseconds.
 * With SHIM_KILL the process is killed after that many changes of directories, and flushes. With
 * SHIM_LOCKLESS no file system knows locks. While the file named by SHIM_NO_ADDRESS_SPACE exists, no address
 * space can be reserved for a larger map. With SHIM_STATE_ONLY, only the flushes of the state fail, hang or are slow.
 * With SHIM_WRITEBACK_ERRNO, sync_file_range does nothing and fails with that error, or succeeds if it is 0.
 * The device writes back as many bytes per second as the file named by SHIM_RATE specifies, and the calls
 * that wait for those bytes take that long. */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

static void changed(void)
{
    static int count;
    const char *kill_after = getenv("SHIM_KILL");
    if (kill_after && ++count == atoi(kill_after)) kill(getpid(), SIGKILL);
}

int rename(const char *from, const char *to)
{
    int result = renameat(AT_FDCWD, from, AT_FDCWD, to);
    changed();
    return result;
}

int remove(const char *path)
{
    int result = unlinkat(AT_FDCWD, path, 0);
    if (result && errno == EISDIR) result = unlinkat(AT_FDCWD, path, AT_REMOVEDIR);
    if (!result) changed();
    return result;
}

int mkdir(const char *path, mode_t mode)
{
    int result = mkdirat(AT_FDCWD, path, mode);
    changed();
    return result;
}

static long long number_in(const char *path)
{
    char text[32] = "";
    int saved = errno, file = open(path, O_RDONLY | O_CLOEXEC);
    errno = saved; /* h2o reads the clock between epoll_wait and the check of its error. */
    if (file < 0) return 0;
    if (read(file, text, sizeof text - 1) < 0) text[0] = 0;
    close(file);
    return atoll(text);
}

static bool is_state(int file)
{
    char link[32], path[4096] = "";
    snprintf(link, sizeof link, "/proc/self/fd/%d", file);
    return readlink(link, path, sizeof path - 1) > 0 && strstr(path, "/data.mdb");
}

/* --- a slow device, which writes pages in the order in which they were queued --- */

enum { PAGE_BYTES = 4096, PAGES_MAX = 1 << 16 };

static pthread_mutex_t device_mutex = PTHREAD_MUTEX_INITIALIZER;
static struct {
    struct page {
        ino_t inode;
        off_t offset;
        long long clean_us; /* When the device will have written it; 0 while it is not queued. */
    } pages[PAGES_MAX];
    size_t count;
    long long idle_us; /* When the queue will be empty. */
} device;

static long long now_us(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000000LL + now.tv_nsec / 1000;
}

/* Returns 0 if the file is not on a slow device. */
static long long rate_of(int file, ino_t *inode)
{
    struct stat facts;
    const char *path = getenv("SHIM_RATE");
    if (!path || fstat(file, &facts) || !S_ISREG(facts.st_mode)) return 0;
    *inode = facts.st_ino;
    return getenv("SHIM_STATE_ONLY") && !is_state(file) ? 0 : number_in(path);
}

static void make_dirty(int file, off_t from, off_t to)
{
    ino_t inode;
    if (!rate_of(file, &inode)) return;
    pthread_mutex_lock(&device_mutex);
    for (off_t at = from - from % PAGE_BYTES; at < to; at += PAGE_BYTES) {
        if (device.count == PAGES_MAX) abort();
        device.pages[device.count++] = (struct page){inode, at, 0};
    }
    pthread_mutex_unlock(&device_mutex);
}

/* Takes as long as sync_file_range with these arguments would. */
static void write_back(int file, off_t from, off_t size, unsigned flags)
{
    ino_t inode;
    long long rate = rate_of(file, &inode);
    if (!rate) return;
    pthread_mutex_lock(&device_mutex);
    long long began_us = now_us(), until_us = began_us;
    if (device.idle_us < began_us) device.idle_us = began_us;
    size_t kept = 0;
    for (size_t i = 0; i < device.count; i++) {
        struct page page = device.pages[i];
        if (page.inode == inode && page.offset + PAGE_BYTES > from && (!size || page.offset < from + size)) {
            unsigned wait = page.clean_us ? SYNC_FILE_RANGE_WAIT_BEFORE : 0;
            if (!page.clean_us && flags & SYNC_FILE_RANGE_WRITE)
                page.clean_us = device.idle_us += PAGE_BYTES * 1000000LL / rate;
            if (flags & (wait | SYNC_FILE_RANGE_WAIT_AFTER) && page.clean_us > until_us)
                until_us = page.clean_us;
        }
        if (!page.clean_us || page.clean_us > began_us) device.pages[kept++] = page;
    }
    device.count = kept;
    pthread_mutex_unlock(&device_mutex);
    usleep((useconds_t)(until_us - began_us));
}

ssize_t pwrite(int file, const void *data, size_t size, off_t offset)
{
    ssize_t written = pwrite64(file, data, size, offset);
    if (written > 0) make_dirty(file, offset, offset + written);
    return written;
}

ssize_t pwritev(int file, const struct iovec *parts, int count, off_t offset)
{
    ssize_t written = pwritev64(file, parts, count, offset);
    if (written > 0) make_dirty(file, offset, offset + written);
    return written;
}

ssize_t writev(int file, const struct iovec *parts, int count)
{
    ssize_t written = syscall(SYS_writev, file, parts, count);
    off_t end = written > 0 && getenv("SHIM_RATE") ? lseek(file, 0, SEEK_CUR) : -1;
    if (end > 0) make_dirty(file, end - written, end);
    return written;
}

/* --- flushes and other calls --- */

int fdatasync(int file)
{
    static int (*real)(int);
    const char *fail = getenv("SHIM_FAIL"), *hang = getenv("SHIM_HANG"), *slow = getenv("SHIM_SLOW");
    if (!real) {
        void *symbol = dlsym(RTLD_NEXT, "fdatasync");
        memcpy(&real, &symbol, sizeof real);
    }
    if (getenv("SHIM_STATE_ONLY") && !is_state(file)) fail = hang = slow = NULL;
    write_back(file, 0, 0, SYNC_FILE_RANGE_WRITE_AND_WAIT);
    if (slow) usleep((useconds_t)number_in(slow) * 1000);
    while (hang && access(hang, F_OK) == 0) usleep(20000);
    if (fail && access(fail, F_OK) == 0) {
        errno = EIO;
        return -1;
    }
    int result = real(file);
    changed();
    return result;
}

int sync_file_range(int file, off64_t offset, off64_t size, unsigned flags)
{
    const char *error = getenv("SHIM_WRITEBACK_ERRNO");
    if (error) {
        errno = (int)strtol(error, NULL, 10);
        return errno ? -1 : 0;
    }
    write_back(file, offset, size, flags);
    return (int)syscall(SYS_sync_file_range, file, offset, size, flags);
}

int clock_gettime(clockid_t clock, struct timespec *now)
{
    const char *path = getenv("SHIM_AHEAD");
    int result = (int)syscall(SYS_clock_gettime, clock, now);
    if (path && clock == CLOCK_REALTIME) now->tv_sec += (time_t)number_in(path);
    if ((path = getenv("SHIM_AHEAD_MS")) && clock == CLOCK_REALTIME) {
        long long ns = now->tv_sec * 1000000000LL + now->tv_nsec + (long long)number_in(path) * 1000000;
        *now = (struct timespec){ns / 1000000000, ns % 1000000000};
    }
    return result;
}

int gettimeofday(struct timeval *restrict now, void *restrict zone)
{
    struct timespec exact;
    (void)zone;
    if (clock_gettime(CLOCK_REALTIME, &exact)) return -1;
    *now = (struct timeval){exact.tv_sec, exact.tv_nsec / 1000};
    return 0;
}

time_t time(time_t *now)
{
    struct timespec exact;
    if (clock_gettime(CLOCK_REALTIME, &exact)) return -1;
    if (now) *now = exact.tv_sec;
    return exact.tv_sec;
}

int flock(int file, int how)
{
    if (!getenv("SHIM_LOCKLESS")) return (int)syscall(SYS_flock, file, how);
    errno = ENOLCK;
    return -1;
}

void *mmap(void *address, size_t size, int protection, int flags, int file, off_t offset)
{
    const char *path = getenv("SHIM_NO_ADDRESS_SPACE");
    if (path && protection == PROT_NONE && access(path, F_OK) == 0) {
        errno = ENOMEM;
        return MAP_FAILED;
    }
    return mmap64(address, size, protection, flags, file, offset);
}
