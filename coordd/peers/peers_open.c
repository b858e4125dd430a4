/* The peer port before it is used: keys, addresses, the listening socket. All that an operator can get wrong
 * is found here, and said in one line. */
#include "coordd/peers/peers_internal.h"

#include "base/failure.h"
#include "base/host_port.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

enum { LOOKING_MS = 10, BACKLOG = 64 };

static bool is_loopback(const struct sockaddr_storage *address)
{
    if (address->ss_family == AF_INET)
        return (ntohl(((const struct sockaddr_in *)(const void *)address)->sin_addr.s_addr) >> 24) == 127;
    return IN6_IS_ADDR_LOOPBACK(&((const struct sockaddr_in6 *)(const void *)address)->sin6_addr);
}

static bool is_any(const struct sockaddr_storage *address)
{
    if (address->ss_family == AF_INET)
        return ((const struct sockaddr_in *)(const void *)address)->sin_addr.s_addr == htonl(INADDR_ANY);
    return IN6_IS_ADDR_UNSPECIFIED(&((const struct sockaddr_in6 *)(const void *)address)->sin6_addr);
}

static unsigned port_of(const struct sockaddr_storage *address)
{
    return ntohs(address->ss_family == AF_INET
                     ? ((const struct sockaddr_in *)(const void *)address)->sin_port
                     : ((const struct sockaddr_in6 *)(const void *)address)->sin6_port);
}

/* Returns -1 on failure, with the cause in errno. An IPv6 wildcard address also accepts IPv4. */
static int bound_socket(const struct sockaddr *address, socklen_t size)
{
    int fd = socket(address->sa_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0) return -1;
    if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) == 0 &&
        (address->sa_family != AF_INET6 ||
         setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &(int){0}, sizeof(int)) == 0) &&
        bind(fd, address, size) == 0)
        return fd;
    int cause = errno;
    close(fd);
    errno = cause;
    return -1;
}

static bool bind_port(struct peers *peers, const struct peer_addresses *found, char *error, size_t error_size)
{
    struct sockaddr_storage bound;
    socklen_t size = sizeof bound;
    /* ":PORT" means all addresses of both IP versions, or of IPv4 on a machine without IPv6. */
    struct sockaddr_in6 any = {.sin6_family = AF_INET6,
                               .sin6_port = htons((uint16_t)port_of(&found->list[0]))};
    bool no_host = !host_port_parse(slice_text(peers->listen)).written_host.size;
    peers->listen_fd = no_host ? bound_socket((const struct sockaddr *)&any, sizeof any) : -1;
    if (peers->listen_fd < 0)
        peers->listen_fd = bound_socket((const struct sockaddr *)&found->list[0], found->sizes[0]);
    if (peers->listen_fd >= 0 && listen(peers->listen_fd, BACKLOG) == 0 &&
        getsockname(peers->listen_fd, (struct sockaddr *)&bound, &size) == 0) {
        peers->port = port_of(&bound);
        return true;
    }
    return FAILURE(error, error_size, "cannot listen on --peer-listen %s: %s", peers->listen,
                   strerror(errno));
}

static void find(const char *address, struct peer_addresses *found)
{
    if (peer_resolve_now(address, true, found)) return;
    struct peer_lookup *lookup = peer_lookup_begin(address, -1); /* at the start there is time for it */
    while (!peer_lookup_done(lookup)) poll(NULL, 0, LOOKING_MS);
    peer_lookup_end(lookup, found);
}

/* Port 0 lets the system choose: the others must hear which. */
static void advertise_listen(struct peers *peers, const struct sockaddr_storage *address)
{
    struct slice host = host_port_parse(slice_text(peers->listen)).written_host;
    if (port_of(address))
        snprintf(peers->advertise, sizeof peers->advertise, "%s", peers->listen);
    else
        snprintf(peers->advertise, sizeof peers->advertise, "%.*s:%u", SLICE_ARGS(host), peers->port);
}

static bool misconfigured(const struct peers *peers)
{
    if (peers->settings.misconfigured) *peers->settings.misconfigured = true;
    return false;
}

static bool open_port(struct peers *peers, char *error, size_t error_size)
{
    struct peer_addresses found;
    find(peers->listen, &found);
    if (!found.count)
        return FAILURE(error, error_size, "cannot resolve --peer-listen %s: %s", peers->listen, found.error);
    if (!is_loopback(&found.list[0]) && !peers->keys.secrets.count && !peers_tls(peers)) {
        snprintf(error, error_size,
                 "--peer-listen %s is reachable from other machines, so it needs authentication: give all "
                 "nodes a --cluster-secret-file (head -c 32 /dev/urandom | base64 > FILE) or certificates "
                 "(--peer-cert, --peer-key, --peer-ca)",
                 peers->listen);
        return misconfigured(peers);
    }
    if (is_any(&found.list[0]) && !peers->advertise[0] && peers->settings.known)
        snprintf(peers->advertise, sizeof peers->advertise, "%s", peers->settings.known);
    if (is_any(&found.list[0]) && !peers->advertise[0]) {
        snprintf(error, error_size,
                 "--peer-listen %s is a wildcard address; set --advertise-peer HOST:PORT to the address that "
                 "the other nodes should use",
                 peers->listen);
        return misconfigured(peers);
    }
    if (!bind_port(peers, &found, error, error_size)) return false;
    if (!peers->advertise[0]) advertise_listen(peers, &found.list[0]);
    return true;
}

bool peers_prepare(struct peers *peers, char *error, size_t error_size)
{
    if (!peer_keys_open(peers, error, error_size)) return false;
    if (peers->settings.listen && !open_port(peers, error, error_size)) return false;
    if (strlen(peers->advertise) < RAFT_ADDRESS_SIZE) return true;
    snprintf(error, error_size, "%s is too long; the maximum is %d bytes",
             peers->settings.advertise ? "--advertise-peer" : "--peer-listen", RAFT_ADDRESS_SIZE - 1);
    return misconfigured(peers);
}
