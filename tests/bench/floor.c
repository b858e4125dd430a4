/* The least that a durable, replicated lock service can cost on a machine: bench_floor DIRECTORY PORT
 *
 * It has no Raft, no state and no parser. The leader tells two follower processes about each batch of
 * requests, all three write and flush 100 bytes for each request, and a request gets its response when two
 * of them have done so. It understands just enough for bench_load: each read is one request, and all
 * requests with `wait` queue for the same lock. */
#include "loop.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <unistd.h>

enum { LOG_SIZE = 64 << 20, PAGE = 4096, ENTRY_SIZE = 100, CLIENTS_MAX = 4096, FOLLOWERS = 2 };

static int log_fd;
static off_t log_end;
static uint64_t flushed;
static char block[CLIENTS_MAX * ENTRY_SIZE];

/* The file is written page by page in advance, so that a flush has no metadata and no large page to write. */
static void open_log(const char *directory, int node)
{
    char path[PAGE];
    snprintf(path, sizeof path, "%s/log%d", directory, node);
    log_fd = open(path, O_CREAT | O_WRONLY | O_CLOEXEC, 0600);
    for (off_t at = 0; at < LOG_SIZE; at += PAGE)
        if (pwrite(log_fd, block, PAGE, at) != PAGE) fail(path);
    if (fsync(log_fd)) fail(path);
    memset(block, 1, sizeof block);
}

static void flush_through(uint64_t index)
{
    while (flushed < index) {
        size_t count = index - flushed < CLIENTS_MAX ? index - flushed : CLIENTS_MAX;
        ssize_t size = (ssize_t)count * ENTRY_SIZE;
        if (log_end + size > LOG_SIZE) log_end = 0;
        if (pwrite(log_fd, block, (size_t)size, log_end) != size || fdatasync(log_fd)) fail("log");
        log_end += size;
        flushed += count;
    }
}

static void send_index(int fd, uint64_t index)
{
    if (write(fd, &index, sizeof index) != sizeof index) fail("write");
}

/* Returns the newest of the indexes that have arrived. */
static uint64_t receive_index(int fd)
{
    uint64_t indexes[512];
    ssize_t size = read(fd, indexes, sizeof indexes);
    if (size < (ssize_t)sizeof *indexes) exit(1);
    return indexes[(size_t)size / sizeof *indexes - 1];
}

static int without_delay(int fd)
{
    if (setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int))) fail("socket");
    return fd;
}

static int listen_on(struct sockaddr_in *address)
{
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    socklen_t size = sizeof *address;
    address->sin_family = AF_INET;
    address->sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    if (bind(fd, (struct sockaddr *)address, size) || listen(fd, CLIENTS_MAX) ||
        getsockname(fd, (struct sockaddr *)address, &size))
        fail("listen");
    return fd;
}

static int start_follower(const char *directory, int node)
{
    struct sockaddr_in address = {0};
    int listener = listen_on(&address);
    if (fork()) return without_delay(accept(listener, NULL, NULL));
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    open_log(directory, node);
    int leader = without_delay(socket(AF_INET, SOCK_STREAM, 0));
    if (connect(leader, (struct sockaddr *)&address, sizeof address)) fail("connect");
    for (;;) {
        flush_through(receive_index(leader));
        send_index(leader, flushed);
    }
}

static struct request {
    int fd;
    bool waits, releases;
} requests[CLIENTS_MAX];
static uint64_t received, applied, acknowledged[FOLLOWERS];

static void respond(int fd)
{
    static const char response[] = "HTTP/1.1 200 OK\r\nContent-Length: 11\r\n\r\n{\"token\":1}";
    send(fd, response, sizeof response - 1, MSG_NOSIGNAL);
}

/* The first client in the queue holds the lock. */
static void apply(const struct request *request)
{
    static int queue[CLIENTS_MAX];
    static uint64_t first, end;
    if (request->waits) {
        queue[end++ % CLIENTS_MAX] = request->fd;
        if (end - first > 1) return;
    } else if (request->releases && first < end && ++first < end) {
        respond(queue[first % CLIENTS_MAX]);
    }
    respond(request->fd);
}

static void apply_committed(void)
{
    uint64_t low = acknowledged[acknowledged[1] < acknowledged[0]];
    uint64_t high = acknowledged[0] + acknowledged[1] - low;
    uint64_t median = flushed > high ? high : flushed > low ? flushed : low;
    while (applied < median) apply(&requests[applied++ % CLIENTS_MAX]);
}

static void receive_request(int fd)
{
    char text[PAGE];
    ssize_t size = read(fd, text, sizeof text - 1);
    if (size <= 0) {
        close(fd);
        return;
    }
    text[size] = 0;
    requests[received++ % CLIENTS_MAX] =
        (struct request){fd, strstr(text, "wait="), strstr(text, "/release")};
}

static void watch(int epoll, int fd)
{
    if (epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &(struct epoll_event){EPOLLIN, {.fd = fd}})) fail("epoll_ctl");
}

int main(int argc, char **argv)
{
    if (argc != 3) return fputs("usage: bench_floor DIRECTORY PORT\n", stderr), 2;
    int epoll = epoll_create1(0), followers[FOLLOWERS];
    for (int i = 0; i < FOLLOWERS; i++) watch(epoll, followers[i] = start_follower(argv[1], i + 1));
    open_log(argv[1], 0);
    int listener = listen_on(&(struct sockaddr_in){.sin_port = htons((uint16_t)strtol(argv[2], NULL, 10))});
    watch(epoll, listener);
    for (;;) {
        struct epoll_event events[256];
        int count = epoll_wait(epoll, events, sizeof events / sizeof *events, -1);
        for (int i = 0; i < count; i++) {
            int fd = events[i].data.fd;
            if (fd == listener)
                watch(epoll, without_delay(accept(listener, NULL, NULL)));
            else if (fd == followers[0] || fd == followers[1])
                acknowledged[fd == followers[1]] = receive_index(fd);
            else
                receive_request(fd);
        }
        for (int i = 0; i < FOLLOWERS && received > flushed; i++) send_index(followers[i], received);
        apply_committed();
        flush_through(received);
        apply_committed();
    }
}
