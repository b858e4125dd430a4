/* ZooKeeper's order, built from calls and a feed of changes that can overtake each other. There are no sockets and
 * no clocks here.
 *
 * 1. A connection has one run of requests in flight, so they take effect and get their replies in order.
 * 2. A watch enters the table when its request is submitted, so no later change passes it by.
 * 3. A connection's changes are held while it has a run in flight.
 * 4. The replies of a connection with watches wait until the feed has passed the newest change that they can show.
 * 5. Each reply follows the held changes up to its zxid. Only then is its watch set.
 * 6. A run with a sync is linearizable. Any other run of reads sees at least the state of the previous run.
 *
 * The state machine adds the last rule: it rejects the runs of a connection whose session has moved. */
#ifndef COORDD_API_ZOOKEEPER_ORDER_H
#define COORDD_API_ZOOKEEPER_ORDER_H

#include "api/zookeeper/fifo.h"
#include "api/zookeeper/request.h"
#include "api/zookeeper/watch_table.h"

struct zk_change {
    enum zk_event_type type;
    uint64_t zxid;
    struct slice path, acl; /* The ACL is packed, and empty if every client may read the znode. */
};

enum zk_run_kind {
    ZK_RUN_READ,
    ZK_RUN_SYNC,
    ZK_RUN_WRITE,         /* It begins and ends with a write, and may have reads in between. */
    ZK_RUN_AUTHENTICATION /* one auth or sasl request */
};

struct zk_run {
    enum zk_run_kind kind;
    struct zk_request *requests;
    size_t count, bytes;
    uint64_t min_revision;
    struct arena arena;
    /* The caller sets the rest, and the `reply` of each request that was answered. */
    size_t answered;      /* The other requests return to the queue. */
    struct buffer bodies; /* of the replies */
    uint64_t revision;    /* of the state that the run has seen */
    uint64_t changed_at;  /* the revision of the newest change in that state */
};

/* One connection. Set `orders`, and zero the rest. */
struct zk_order {
    struct zk_orders *orders;
    enum { ZK_ORDER_IDLE, ZK_ORDER_RUNNING, ZK_ORDER_MERGING } state;
    bool suspended;        /* `may_see` cannot decide, so changes and replies wait until zk_order_resume. */
    struct zk_fifo queue;  /* the requests without a reply, from zk_intake_add */
    struct zk_fifo output; /* frames for the client */
    struct zk_run run;
    struct zk_watcher watcher;
    struct buffer held; /* changes */
    uint64_t offered;   /* the serial number of the last change that concerned it */
    uint64_t revision;  /* the newest state that it has seen */
    uint64_t events_sent;
    size_t event_bytes; /* It grows with each event in the output. The caller may lower it. */
    CHAIN_LINK(zk_order) link;
};

/* What the connections of one thread share. The callbacks must not call the functions below. */
struct zk_orders {
    bool (*may_see)(struct zk_order *order, const struct zk_change *change);
    void (*replied)(struct zk_order *order, const struct zk_request *request);
    void (*changed)(
        struct zk_order *order); /* Its output or its held changes have grown, or it is idle again. */
    struct zk_watch_table table;
    uint64_t revision; /* The feed sets this when it has passed on all changes up to that revision. */
    uint64_t serial, events_sent;
    uint64_t offered_bytes; /* the sum of all changes that were passed to a connection */
    CHAIN(, zk_order) merging;
};

/* Takes the next run of up to `count_max` requests, or returns NULL if there is none or it has to wait. */
struct zk_run *zk_order_begin(struct zk_order *order, size_t count_max);
/* Call this when the run has its result, or has failed without any effect. */
void zk_order_finish(struct zk_order *order);
void zk_order_resume(struct zk_order *order);
/* A ping needs no run, but keeps its place, because some clients match replies to requests by position. */
bool zk_order_ping_is_next(const struct zk_order *order);
void zk_order_answer_ping(struct zk_order *order);
/* Frees everything but the output. */
void zk_order_close(struct zk_order *order);

/* Takes the next event of the feed. */
void zk_orders_publish(struct zk_orders *orders, enum znode_event_kind kind, struct slice path,
                       const struct znode_event *event);
/* Sends the replies that have waited for the feed. */
void zk_orders_merge(struct zk_orders *orders);

#endif
