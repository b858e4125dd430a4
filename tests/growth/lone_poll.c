/* A node without peers sleeps in poll. This version waits in the epoll_wait of ../instructions/lockstep.c, so that its
 * timeout follows the test's clock. */
#include <poll.h>
#include <sys/epoll.h>
#include <unistd.h>

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): glibc uses reserved names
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
