/* A preloaded library through which lockstep.py controls the time of a node.
 *
 * The clocks show the time in a shared file, and no timeout expires by itself. SIGCONT interrupts epoll_wait,
 * which then compares its deadline with that time. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <time.h>

static const volatile struct control {
    int64_t now_ms;
    int64_t profiles; /* The number of profiles that the test has requested. */
} * control;

__attribute__((constructor)) static void open_control(void)
{
    const char *path = getenv("LOCKSTEP_CONTROL");
    if (!path) abort();
    control = mmap(NULL, sizeof *control, PROT_READ, MAP_SHARED, open(path, O_RDONLY | O_CLOEXEC), 0);
}

/* callgrind writes a profile whenever this function is entered. */
__attribute__((noinline)) static void lockstep_profile(void)
{
    __asm__ volatile("");
}

// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): glibc uses reserved names
int clock_gettime(clockid_t clock, struct timespec *time)
{
    int64_t now_ms = control ? control->now_ms : 0;
    (void)clock;
    *time = (struct timespec){now_ms / 1000, now_ms % 1000 * 1000000};
    return 0;
}

int gettimeofday(struct timeval *time, void *zone)
{
    struct timespec now;
    (void)zone;
    clock_gettime(CLOCK_REALTIME, &now);
    TIMESPEC_TO_TIMEVAL(time, &now);
    return 0;
}

int epoll_wait(int descriptor, struct epoll_event *events, int count, int timeout_ms)
{
    static _Atomic int64_t profiles;
    int64_t deadline_ms = timeout_ms < 0 ? INT64_MAX : control->now_ms + timeout_ms;
    for (;;) {
        if (atomic_exchange(&profiles, control->profiles) != control->profiles) lockstep_profile();
        int ready = epoll_pwait(descriptor, events, count, control->now_ms < deadline_ms ? -1 : 0, NULL);
        if (ready >= 0 || errno != EINTR) return ready;
    }
}

/* The periodic work of the main thread does not depend on requests. */
int sigtimedwait(const sigset_t *signals, siginfo_t *info, const struct timespec *timeout)
{
    int number = 0;
    (void)info;
    (void)timeout;
    sigwait(signals, &number);
    return number;
}
// NOLINTEND(readability-inconsistent-declaration-parameter-name)
