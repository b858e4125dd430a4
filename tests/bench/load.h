/* What the load generator's parts share: a client, what it asks, and how a system is asked. load.c has the
 * loop and the figures; load_coordd.c, load_etcd.c, load_grpc.c and load_zookeeper.c have a system each. */
#ifndef COORDD_BENCH_LOAD_H
#define COORDD_BENCH_LOAD_H

#include "loop.h"

/* Others than coordd have the first four. */
enum act { ACQUIRE, RELEASE, PUT, GET, RENEW, COUNT, LIMIT, HELLO, REFUSED, TXN, BATCH, FILL, HOLD };

struct client {
    struct connection connection;
    enum act act;    /* under way */
    int lock;        /* the number of its lock */
    bool waits;      /* for a lock that others have */
    bool has_lease;  /* Its locks use one lease, even if the system could create one for each. */
    bool skips_sync; /* Its reads from ZooKeeper may be stale. */
    bool failed;     /* the act */
    char lease[32], key[256];
    unsigned long long token;
    double due_us; /* At a fixed rate: when the act should have begun, or 0 if the client is idle. */
    void *own;     /* of a system's own */
};

struct peer {
    const char *name;
    /* Connects, and prepares what a client keeps: a session, a lease. */
    void (*open)(struct client *client, int port, int epoll);
    void (*ask)(struct client *client);
    /* Reads what is there. True: the act is done, or has failed. */
    bool (*take)(struct client *client);
};
extern const struct peer peer_coordd, peer_etcd, peer_grpc, peer_zookeeper;

/* What PUT writes, `value_size` letters and a zero, and the number of the key that a client is to use now. */
extern char *value;
extern size_t value_size;
long key_number(const struct client *client);

/* A request of HTTP/1.1 with a body. */
void http_send(struct client *client, const char *method, const char *path, const char *body, size_t size);

#endif
