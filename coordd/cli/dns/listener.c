#include "coordd/cli/dns/listener.h"

#include "base/check.h"
#include "base/failure.h"
#include "base/memory.h"
#include "coordd/cli/address.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <stdalign.h>
#include <unistd.h>

enum { BATCH = 32, IDLE_MS = 10000, LENGTH_SIZE = 2, RECEIVE_BUFFER_BYTES = 1 << 20 };

struct datagram {
    struct sockaddr_storage peer;
    /* The query's destination, which must be the response's source on a host with several addresses. */
    alignas(struct cmsghdr) uint8_t control[CMSG_SPACE(sizeof(struct in6_pktinfo))];
    struct iovec data;
    uint8_t query[DNS_UDP_MAX];
    struct buffer response;
};

/* A connection reads its next query only after the last response has been sent, which bounds its memory. */
struct connection {
    int fd;
    uint64_t active_ms; /* when it was accepted, or its last complete query arrived */
    struct buffer in, out;
    size_t sent;
};

struct dns_listener {
    struct dns_responder *responder;
    int udp, tcp;
    struct datagram datagrams[BATCH];
    struct connection connections[DNS_CONNECTIONS_MAX];
    size_t count;
    struct buffer response;
};

/* --- UDP --- */

/* Keeps the source address of a response, but lets the routing table choose the interface. */
static void clear_interface(struct msghdr *message)
{
    struct cmsghdr *control = CMSG_FIRSTHDR(message);
    if (!control) return;
    size_t at = control->cmsg_level == IPPROTO_IP ? offsetof(struct in_pktinfo, ipi_ifindex)
                                                  : offsetof(struct in6_pktinfo, ipi6_ifindex);
    memset(CMSG_DATA(control) + at, 0, sizeof(int));
}

static void serve_datagrams(struct dns_listener *listener, uint64_t now_ms)
{
    struct mmsghdr messages[BATCH];
    for (size_t i = 0; i < BATCH; i++) {
        struct datagram *datagram = &listener->datagrams[i];
        datagram->data = (struct iovec){datagram->query, sizeof datagram->query};
        messages[i].msg_hdr = (struct msghdr){.msg_name = &datagram->peer,
                                              .msg_namelen = sizeof datagram->peer,
                                              .msg_iov = &datagram->data,
                                              .msg_iovlen = 1,
                                              .msg_control = datagram->control,
                                              .msg_controllen = sizeof datagram->control};
    }
    int received = recvmmsg(listener->udp, messages, BATCH, 0, NULL), responses = 0;
    for (int i = 0; i < received; i++) {
        struct datagram *datagram = &listener->datagrams[i];
        dns_respond(listener->responder, slice_of(datagram->query, messages[i].msg_len), false, now_ms,
                    &datagram->response);
        datagram->data = (struct iovec){datagram->response.data, datagram->response.size};
        clear_interface(&messages[i].msg_hdr);
        if (datagram->response.size) messages[responses++] = messages[i];
    }
    for (int done = 0; done < responses;) {
        int sent = sendmmsg(listener->udp, messages + done, (unsigned)(responses - done), 0);
        done += sent > 0 ? sent : 1; /* a response that cannot be sent is dropped */
    }
}

/* --- TCP --- */

static size_t missing_bytes(const struct buffer *in)
{
    return LENGTH_SIZE + (in->size < LENGTH_SIZE ? 0 : (size_t)dns_u16(in->data)) - in->size;
}

/* This and the next function return false if the connection must be closed. */
static bool read_query(struct dns_listener *listener, struct connection *connection, uint64_t now_ms)
{
    struct buffer *in = &connection->in, *response = &listener->response;
    for (size_t missing; (missing = missing_bytes(in));) {
        ssize_t got = read(connection->fd, buffer_reserve(in, missing), missing);
        if (got <= 0) return got < 0 && errno == EAGAIN;
        in->size += (size_t)got;
    }
    dns_respond(listener->responder, slice_skip(buffer_slice(in), LENGTH_SIZE), true, now_ms, response);
    in->size = 0;
    connection->active_ms = now_ms;
    buffer_add(&connection->out, &(uint16_t){htons((uint16_t)response->size)}, LENGTH_SIZE);
    buffer_add_slice(&connection->out, buffer_slice(response));
    return response->size > 0;
}

static bool serve_connection(struct dns_listener *listener, struct connection *connection, uint64_t now_ms)
{
    struct buffer *out = &connection->out;
    if (!out->size && !read_query(listener, connection, now_ms)) return false;
    if (!out->size) return true;
    ssize_t sent =
        send(connection->fd, out->data + connection->sent, out->size - connection->sent, MSG_NOSIGNAL);
    if (sent < 0) return errno == EAGAIN;
    connection->sent += (size_t)sent;
    if (connection->sent == out->size) connection->sent = out->size = 0;
    return true;
}

static void close_connection(struct dns_listener *listener, size_t index)
{
    CHECK(index < listener->count);
    struct connection *connection = &listener->connections[index];
    close(connection->fd);
    buffer_free(&connection->in);
    buffer_free(&connection->out);
    *connection = listener->connections[--listener->count];
}

static void close_longest_idle(struct dns_listener *listener)
{
    size_t oldest = 0;
    for (size_t i = 1; i < listener->count; i++)
        if (listener->connections[i].active_ms < listener->connections[oldest].active_ms) oldest = i;
    if (listener->count) close_connection(listener, oldest);
}

static void accept_connection(struct dns_listener *listener, uint64_t now_ms)
{
    int fd = accept4(listener->tcp, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd < 0 ? errno == EMFILE || errno == ENFILE : listener->count == DNS_CONNECTIONS_MAX)
        close_longest_idle(listener);
    if (fd >= 0)
        listener->connections[listener->count++] = (struct connection){.fd = fd, .active_ms = now_ms};
}

/* --- both --- */

size_t dns_listener_prepare(const struct dns_listener *listener, struct pollfd *fds)
{
    fds[0] = (struct pollfd){.fd = listener->udp, .events = POLLIN};
    fds[1] = (struct pollfd){.fd = listener->tcp, .events = POLLIN};
    for (size_t i = 0; i < listener->count; i++) {
        const struct connection *connection = &listener->connections[i];
        fds[2 + i] = (struct pollfd){.fd = connection->fd, .events = connection->out.size ? POLLOUT : POLLIN};
    }
    return 2 + listener->count;
}

void dns_listener_serve(struct dns_listener *listener, const struct pollfd *fds, uint64_t now_ms)
{
    if (fds[0].revents) serve_datagrams(listener, now_ms);
    for (size_t i = listener->count; i--;) { /* backward, because closing moves the last connection */
        struct connection *connection = &listener->connections[i];
        CHECK(fds[2 + i].fd == connection->fd);
        bool open = !fds[2 + i].revents || serve_connection(listener, connection, now_ms);
        if (!open || now_ms >= connection->active_ms + IDLE_MS) close_connection(listener, i);
    }
    if (fds[1].revents) accept_connection(listener, now_ms);
}

static void set_option(int fd, int level, int name, int value)
{
    setsockopt(fd, level, name, &value, sizeof value);
}

/* Returns -1 on failure, with the cause in errno. */
static int open_socket(const struct addrinfo *address, int type)
{
    bool ipv6 = address->ai_family == AF_INET6;
    int fd = socket(address->ai_family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) return -1;
    if (ipv6) set_option(fd, IPPROTO_IPV6, IPV6_V6ONLY, 0);
    if (type == SOCK_STREAM) {
        set_option(fd, SOL_SOCKET, SO_REUSEADDR, 1);
        set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
    } else {
        set_option(fd, SOL_SOCKET, SO_RCVBUF, RECEIVE_BUFFER_BYTES);
        set_option(fd, ipv6 ? IPPROTO_IPV6 : IPPROTO_IP, ipv6 ? IPV6_RECVPKTINFO : IP_PKTINFO, 1);
    }
    if (bind(fd, address->ai_addr, address->ai_addrlen) == 0 &&
        (type == SOCK_DGRAM || listen(fd, SOMAXCONN) == 0))
        return fd;
    close(fd);
    return -1;
}

static const char *wildcard_host(void)
{
    int fd = socket(AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd >= 0) close(fd);
    return fd >= 0 ? "[::]" : "0.0.0.0";
}

static bool open_sockets(struct dns_listener *listener, const char *address, char *error, size_t error_size)
{
    char text[512], port[sizeof "65535"];
    struct address parsed;
    struct addrinfo *found;
    snprintf(text, sizeof text, "%s%s", *address == ':' ? wildcard_host() : "", address);
    if (!address_parse(&parsed, slice_text(text)) || !parsed.port)
        return FAILURE(error, error_size,
                       "the address must be HOST:PORT or :PORT, with a port from 1 to 65535");
    snprintf(port, sizeof port, "%u", parsed.port);
    int code = getaddrinfo(parsed.host, port, &(struct addrinfo){.ai_socktype = SOCK_DGRAM}, &found);
    if (code) return FAILURE(error, error_size, "%s", gai_strerror(code));
    listener->udp = open_socket(found, SOCK_DGRAM);
    if (listener->udp >= 0) listener->tcp = open_socket(found, SOCK_STREAM);
    if (listener->tcp < 0) snprintf(error, error_size, "%s", strerror(errno));
    freeaddrinfo(found);
    return listener->tcp >= 0;
}

struct dns_listener *dns_listener_open(const char *address, struct dns_responder *responder, char *error,
                                       size_t error_size)
{
    struct dns_listener *listener = memory_new(sizeof *listener);
    listener->responder = responder;
    listener->udp = listener->tcp = -1;
    if (open_sockets(listener, address, error, error_size)) return listener;
    dns_listener_close(listener);
    return NULL;
}

void dns_listener_close(struct dns_listener *listener)
{
    while (listener->count) close_connection(listener, 0);
    for (size_t i = 0; i < BATCH; i++) buffer_free(&listener->datagrams[i].response);
    if (listener->udp >= 0) close(listener->udp);
    if (listener->tcp >= 0) close(listener->tcp);
    buffer_free(&listener->response);
    free(listener);
}
