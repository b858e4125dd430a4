/* Further ways in which a node waits. These versions follow the clock of ../instructions/lockstep.c. */
#include <poll.h>
#include <sys/epoll.h>
#include <time.h>
#include <unistd.h>

// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): glibc uses reserved names
int poll(struct pollfd *all, nfds_t count, int timeout_ms)
{
    int descriptor = epoll_create1(EPOLL_CLOEXEC);
    for (nfds_t i = 0; i < count; i++)
        epoll_ctl(descriptor, EPOLL_CTL_ADD, all[i].fd,
                  &(struct epoll_event){.events = (uint32_t)all[i].events});
    epoll_wait(descriptor, &(struct epoll_event){0}, 1, timeout_ms);
    close(descriptor);
    return ppoll(all, count, &(struct timespec){0}, NULL);
}

int nanosleep(const struct timespec *duration, struct timespec *left)
{
    (void)left;
    return poll(NULL, 0, (int)(duration->tv_sec * 1000 + duration->tv_nsec / 1000000 + 1));
}
// NOLINTEND(readability-inconsistent-declaration-parameter-name)
