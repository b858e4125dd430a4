/* Opens the listening sockets: every address of every front end, for each thread. */
#include "api/server/server_internal.h"

#include "base/check.h"
#include "base/failure.h"
#include "base/host_port.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

enum { SOCKET_MODE = 0660, PATH_BYTES = sizeof((struct sockaddr_un *)0)->sun_path };

/* --- TCP --- */

/* Returns the wildcard address. If the machine supports both, one IPv6 socket also accepts IPv4. */
static const char *wildcard_address(void)
{
    struct sockaddr_in6 any = {.sin6_family = AF_INET6};
    int fd = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool dual_stack = fd >= 0 && setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &(int){0}, sizeof(int)) == 0 &&
                      bind(fd, (const struct sockaddr *)&any, sizeof any) == 0;
    if (fd >= 0) close(fd);
    return dual_stack ? "::" : "0.0.0.0";
}

/* Resolves "HOST:PORT" or "[ADDRESS]:PORT". ":PORT" and "*:PORT" mean all addresses. */
static struct addrinfo *resolve(const char *listen, char *error, size_t error_size)
{
    char host[256];
    struct host_port parsed = host_port_parse(slice_text(listen));
    /* getaddrinfo would read the port 99999 as 34463. */
    if (!parsed.has_valid_port || parsed.written_host.size >= sizeof host) {
        snprintf(error, error_size, "listen address %s is not HOST:PORT", listen);
        return NULL;
    }
    bool any = !parsed.written_host.size || slice_is(parsed.host, "*");
    snprintf(host, sizeof host, "%.*s", SLICE_ARGS(parsed.host));
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE | AI_NUMERICSERV},
                    *address = NULL;
    int rc = getaddrinfo(any ? wildcard_address() : host, (const char *)parsed.port.data, &hints, &address);
    if (rc) snprintf(error, error_size, "listen address %s: %s", listen, gai_strerror(rc));
    return rc ? NULL : address;
}

/* Accepted connections inherit these options. h2o has no timeout for a client that does not read. TCP
 * keepalive detects a client whose machine or network fails while it waits, for example for a lock. */
static void set_timeouts(int fd)
{
    setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &(unsigned){CONNECTION_READER_MS}, sizeof(unsigned));
    setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &(int){1}, sizeof(int));
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &(int){CONNECTION_READER_MS / 2000}, sizeof(int));
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &(int){1}, sizeof(int));
}

static int listen_at(const struct sockaddr *address, socklen_t size, bool shared)
{
    int fd = socket(address->sa_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0), on = 1;
    if (fd < 0) return -1;
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (shared) setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &on, sizeof on);
    if (address->sa_family == AF_INET6) setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &(int){0}, sizeof(int));
    set_timeouts(fd);
    if (bind(fd, address, size) == 0 && listen(fd, INT_MAX /* The kernel caps the backlog. */) == 0)
        return fd;
    int saved = errno;
    close(fd);
    errno = saved;
    return -1;
}

static uint16_t *port_in(struct sockaddr_storage *address)
{
    return address->ss_family == AF_INET6 ? &((struct sockaddr_in6 *)address)->sin6_port
                                          : &((struct sockaddr_in *)address)->sin_port;
}

static void add_listener(struct loop *loop, const struct listener *listener)
{
    loop->listeners[loop->listener_count] = *listener;
    loop->listeners[loop->listener_count++].loop = loop;
}

/* Listens on one address in every thread. If the port is 0, all threads share the port that the first one
 * gets. */
static bool listen_in_loops(struct api *api, const struct addrinfo *info, struct listener listener,
                            unsigned *port)
{
    struct sockaddr_storage address = {0};
    socklen_t size = info->ai_addrlen;
    memcpy(&address, info->ai_addr, size);
    if (*port) *port_in(&address) = htons((uint16_t)*port);
    for (unsigned i = 0; i < api->loop_count; i++) {
        listener.fd = listen_at((struct sockaddr *)&address, size, api->loop_count > 1);
        if (listener.fd < 0) return false;
        add_listener(&api->loops[i], &listener);
        CHECK(getsockname(listener.fd, (struct sockaddr *)&address, &size) == 0);
    }
    *port = ntohs(*port_in(&address));
    return true;
}

/* /etc/hosts may list an address twice. */
static bool is_duplicate(const struct addrinfo *all, const struct addrinfo *info)
{
    while (all != info && (all->ai_addrlen != info->ai_addrlen ||
                           memcmp(all->ai_addr, info->ai_addr, info->ai_addrlen) != 0))
        all = all->ai_next;
    return all != info;
}

/* Listens on every address of the name. For example, localhost may be both 127.0.0.1 and ::1. */
static bool listen_on_port(struct api *api, const char *listen, struct listener kind, char *error,
                           size_t error_size)
{
    struct addrinfo *all = resolve(listen, error, error_size);
    if (!all) return false;
    bool done = true;
    unsigned port = 0;
    for (const struct addrinfo *info = all; info && done; info = info->ai_next) {
        if (is_duplicate(all, info)) continue;
        if (api->loops[0].listener_count == API_LISTENERS_MAX) break;
        done = listen_in_loops(api, info, kind, &port) || errno == EADDRNOTAVAIL || errno == EAFNOSUPPORT;
    }
    int saved_errno = errno;
    freeaddrinfo(all);
    if (!done || !port)
        return FAILURE(error, error_size, "cannot listen on %s: %s", listen, strerror(saved_errno));
    struct slice host = host_port_parse(slice_text(listen)).written_host;
    buffer_printf(&kind.port->listens, "%s%.*s:%u", kind.secure ? "https://" : "", SLICE_ARGS(host), port);
    return true;
}

/* --- Unix sockets --- */

/* Returns true if the file is a socket on which no process listens any more. */
static bool is_stale(const struct sockaddr_un *address)
{
    struct stat file;
    if (lstat(address->sun_path, &file) || !S_ISSOCK(file.st_mode)) return false;
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0) return false;
    bool refused =
        connect(fd, (const struct sockaddr *)address, sizeof *address) != 0 && errno == ECONNREFUSED;
    close(fd);
    return refused;
}

static int bind_file(const struct sockaddr_un *address, unsigned mode)
{
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0) return -1;
    const struct sockaddr *name = (const struct sockaddr *)address;
    bool bound = bind(fd, name, sizeof *address) == 0 ||
                 (errno == EADDRINUSE && is_stale(address) && unlink(address->sun_path) == 0 &&
                  bind(fd, name, sizeof *address) == 0);
    if (bound && chmod(address->sun_path, mode) == 0 && listen(fd, INT_MAX) == 0) return fd;
    int saved = errno;
    if (bound) unlink(address->sun_path);
    close(fd);
    errno = saved;
    return -1;
}

static void explain_file_error(const char *path, int number, char *error, size_t error_size)
{
    struct stat file;
    const char *cause = strerror(number);
    if (number == EADDRINUSE)
        cause = lstat(path, &file) == 0 && !S_ISSOCK(file.st_mode)
                    ? "the path exists and is not a socket"
                    : "another process may be listening on this socket";
    snprintf(error, error_size, "cannot listen on unix:%s: %s", path, cause);
}

/* All threads accept from the same socket. */
static bool listen_on_file(struct port *port, const char *path, unsigned mode, char *error, size_t error_size)
{
    struct api *api = port->api;
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    struct stat file;
    if (*path != '/' || strlen(path) >= PATH_BYTES)
        return FAILURE(error, error_size,
                       *path == '/'
                           ? "listen address unix:%s: the path of a socket must have at most %d bytes"
                           : "listen address unix:%s: the path must be absolute, starting with /",
                       path, PATH_BYTES - 1);
    memcpy(address.sun_path, path, strlen(path));
    int fd = bind_file(&address, mode ? mode : SOCKET_MODE);
    if (fd < 0) {
        explain_file_error(path, errno, error, error_size);
        return false;
    }
    for (unsigned i = 0; i < api->loop_count; i++) {
        struct listener listener = {
            .port = port, .fd = i ? fcntl(fd, F_DUPFD_CLOEXEC, 0) : fd, .local = true};
        CHECK(listener.fd >= 0);
        add_listener(&api->loops[i], &listener);
    }
    if (lstat(path, &file) == 0)
        api->files[api->file_count++] = (struct socket_file){address, file.st_dev, file.st_ino};
    buffer_printf(&port->listens, "unix:%s", path);
    return true;
}

/* Another process may have replaced a file with its own socket, which must stay. */
void listen_remove_files(struct api *api)
{
    for (size_t i = 0; i < api->file_count; i++) {
        const struct socket_file *mine = &api->files[i];
        struct stat file;
        if (lstat(mine->address.sun_path, &file) == 0 && file.st_dev == mine->device &&
            file.st_ino == mine->inode)
            unlink(mine->address.sun_path);
    }
    api->file_count = 0;
}

/* --- all addresses --- */

static bool listen_on(struct api *api, const struct api_settings *settings, const char *listen,
                      struct port *port, char *error, size_t error_size)
{
    if (api->loops[0].listener_count == API_LISTENERS_MAX)
        return FAILURE(error, error_size, "cannot listen on %s: at most %d listen addresses are allowed",
                       listen, API_LISTENERS_MAX);
    if (port->listens.size) buffer_add_byte(&port->listens, ',');
    if (strncmp(listen, "unix:", 5) == 0 && port->front_end->unix_sockets)
        return listen_on_file(port, listen + 5, settings->socket_mode, error, error_size);
    bool plain = strncmp(listen, "http://", 7) == 0;
    struct listener kind = {.secure = api->tls && !plain, .port = port};
    if (strncmp(listen, "https://", 8) != 0)
        return listen_on_port(api, listen + (plain ? 7 : 0), kind, error, error_size);
    if (kind.secure) return listen_on_port(api, listen + 8, kind, error, error_size);
    return FAILURE(error, error_size, "listen address %s needs --tls-cert and --tls-key", listen);
}

/* The socket never listens, so that no client can connect to it. */
static bool port_is_in_use(const char *listen)
{
    char ignored[1];
    struct addrinfo *all = resolve(listen, ignored, sizeof ignored);
    if (!all) return false;
    bool used = false;
    for (const struct addrinfo *info = all; info && !used; info = info->ai_next) {
        int fd = socket(info->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
        if (fd < 0) continue;
        setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
        used = bind(fd, info->ai_addr, info->ai_addrlen) != 0 && errno == EADDRINUSE;
        close(fd);
    }
    freeaddrinfo(all);
    return used;
}

static bool file_is_in_use(const char *path)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    struct stat file;
    if (strlen(path) >= PATH_BYTES) return false;
    memcpy(address.sun_path, path, strlen(path));
    return lstat(path, &file) == 0 && !is_stale(&address);
}

bool api_ports_are_free(const char *addresses, char *error, size_t error_size)
{
    if (!addresses) return true;
    char *all = h2o_strdup(NULL, addresses, SIZE_MAX).base, *rest = all, *each;
    bool used = false;
    while (!used && (each = strsep(&rest, ","))) {
        each += strspn(each, " ");
        if (strncmp(each, "unix:", 5) == 0) {
            used = file_is_in_use(each + 5);
            if (used) explain_file_error(each + 5, EADDRINUSE, error, error_size);
            continue;
        }
        if (strstr(each, "://")) each = strstr(each, "://") + 3;
        used = port_is_in_use(each);
        if (used) snprintf(error, error_size, "cannot listen on %s: %s", each, strerror(EADDRINUSE));
    }
    free(all);
    return !used;
}

bool listen_all(struct api *api, const struct api_settings *settings, char *error, size_t error_size)
{
    bool done = true;
    for (struct port *port = api->ports; port->front_end; port++) {
        char *all = port->listen ? h2o_strdup(NULL, port->listen, SIZE_MAX).base : NULL, *rest = all, *each;
        while (done && (each = strsep(&rest, ",")))
            done = listen_on(api, settings, each + strspn(each, " "), port, error, error_size);
        free(all);
        buffer_add_byte(&port->listens, 0);
    }
    if (done) return true;
    for (unsigned i = 0; i < api->loop_count; i++)
        while (api->loops[i].listener_count)
            close(api->loops[i].listeners[--api->loops[i].listener_count].fd);
    listen_remove_files(api);
    return false;
}
