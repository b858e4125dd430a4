#include "coordd/process/notify.h"

#include "coordd/process/log.h"

#include <errno.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

static bool send_state(const char *path, const char *state)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    size_t size = strlen(path);
    if ((*path != '/' && *path != '@') || size >= sizeof address.sun_path) {
        errno = EINVAL;
        return false;
    }
    memcpy(address.sun_path, path, size);
    if (*path == '@') address.sun_path[0] = 0; /* a socket in the abstract namespace */
    int socket_ = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (socket_ < 0) return false;
    socklen_t address_size = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + size);
    ssize_t sent =
        sendto(socket_, state, strlen(state), MSG_NOSIGNAL, (struct sockaddr *)&address, address_size);
    int error = errno;
    close(socket_);
    errno = error;
    return sent >= 0;
}

void notify(const char *state)
{
    const char *path = getenv("NOTIFY_SOCKET");
    if (path && *path && !send_state(path, state))
        LOG(WARN, "cannot notify systemd through NOTIFY_SOCKET", {"state", state}, {"why", strerror(errno)});
}
