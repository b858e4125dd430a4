/* The connected sessions of all API threads, for the four-letter words and the diagnosis. Only a connection's own
 * thread writes its entry, and any thread may read it. */
#ifndef COORDD_API_ZOOKEEPER_ROSTER_H
#define COORDD_API_ZOOKEEPER_ROSTER_H

#include "api/server/server.h"
#include "api/zookeeper/request.h"

enum { ZK_ADDRESS_SIZE = 88 };

struct zk_roster_entry {
    CHAIN_LINK(zk_roster_entry) link;
    uint64_t session; /* 0 while the entry is not in the roster */
    uint64_t timeout_ms, joined_ms;
    char address[ZK_ADDRESS_SIZE]; /* with the port */
    metric received, replies, events, watch_bytes;
    metric outstanding; /* the requests of the run in flight */
    metric last_opcode, last_xid, last_zxid, last_reply_ms;
    metric runs, total_us, last_us, fastest_us, slowest_us;
};

struct zk_roster {
    pthread_mutex_t mutex;
    CHAIN(, zk_roster_entry) entries;
};

void zk_roster_join(struct zk_roster *roster, struct zk_roster_entry *entry,
                    const struct connection *connection, const struct znode_connected *session);
/* Does nothing if the entry is not in the roster. */
void zk_roster_leave(struct zk_roster *roster, struct zk_roster_entry *entry);
void zk_roster_count_reply(struct zk_roster_entry *entry, const struct zk_request *request, uint64_t now_ms);
void zk_roster_count_run(struct zk_roster_entry *entry, uint64_t duration_us);

/* Appends one line for each connection, in the format of ZooKeeper's `cons`. */
void zk_roster_text(struct zk_roster *roster, struct buffer *out);

struct zk_watchers {
    size_t count; /* of the connections that have watches */
    size_t largest_bytes;
    char largest_address[ZK_ADDRESS_SIZE];
};
struct zk_watchers zk_roster_watchers(struct zk_roster *roster);

#endif
