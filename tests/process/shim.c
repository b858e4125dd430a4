/* LD_PRELOAD for coordd: while the file named by SHIM_FAIL exists, fdatasync fails with EIO; while the one
 * named by SHIM_HANG exists, it does not return. It takes as many milliseconds longer as stand in the file
 * named by SHIM_SLOW. The wall clock is ahead by as many seconds as stand in the file named by SHIM_AHEAD.
 * With SHIM_KILL the process is killed after that many changes of directories, and flushes. With
 * SHIM_LOCKLESS no file system knows locks. SHIM_MAP is the initial size of LMDB's map in MiB. While the file
 * named by SHIM_NO_ADDRESS_SPACE exists, no address space can be reserved for a larger map. With
 * SHIM_STATE_ONLY, only the flushes of the state fail, hang or are slow.
 * With SHIM_FAIL_WRITEBACK, sync_file_range fails with EIO. With SHIM_STATE_RATE, a flush of the state takes
 * as long as the growth of its file would at that many bytes per second. */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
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
    int file = open(path, O_RDONLY | O_CLOEXEC);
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

static void wait_for_growth(int file, long long bytes_per_s)
{
    static off_t flushed_size;
    struct stat facts;
    if (fstat(file, &facts)) return;
    if (facts.st_size > flushed_size)
        usleep((useconds_t)((facts.st_size - flushed_size) * 1000000 / bytes_per_s));
    flushed_size = facts.st_size;
}

int fdatasync(int file)
{
    static int (*real)(int);
    const char *fail = getenv("SHIM_FAIL"), *hang = getenv("SHIM_HANG"), *slow = getenv("SHIM_SLOW");
    if (!real) {
        void *symbol = dlsym(RTLD_NEXT, "fdatasync");
        memcpy(&real, &symbol, sizeof real);
    }
    if (getenv("SHIM_STATE_ONLY") && !is_state(file)) fail = hang = slow = NULL;
    const char *rate = getenv("SHIM_STATE_RATE");
    if (rate && is_state(file)) wait_for_growth(file, atoll(rate));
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
    if (!getenv("SHIM_FAIL_WRITEBACK")) return (int)syscall(SYS_sync_file_range, file, offset, size, flags);
    errno = EIO;
    return -1;
}

int clock_gettime(clockid_t clock, struct timespec *now)
{
    const char *path = getenv("SHIM_AHEAD");
    int result = (int)syscall(SYS_clock_gettime, clock, now);
    if (path && clock == CLOCK_REALTIME) now->tv_sec += (time_t)number_in(path);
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

int flock(int file, int how)
{
    if (!getenv("SHIM_LOCKLESS")) return (int)syscall(SYS_flock, file, how);
    errno = ENOLCK;
    return -1;
}

int mdb_env_set_mapsize(void *env, size_t size);
int mdb_env_set_mapsize(void *env, size_t size)
{
    int (*real)(void *, size_t);
    void *symbol = dlsym(RTLD_NEXT, "mdb_env_set_mapsize");
    const char *initial = getenv("SHIM_MAP");
    memcpy(&real, &symbol, sizeof real);
    return real(env, initial && size == (size_t)64 << 30 ? (size_t)atoi(initial) << 20 : size);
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
