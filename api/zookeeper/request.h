/* Parses ZooKeeper's requests into those of the state machine. */
#ifndef COORDD_API_ZOOKEEPER_REQUEST_H
#define COORDD_API_ZOOKEEPER_REQUEST_H

#include "api/zookeeper/codes.h"
#include "coord/primitive/znode/znode.h"

/* These opcodes exist only in the queue of a connection. */
enum {
    ZK_OVERSIZED = INT32_MIN, /* stands for a frame that was skipped */
    ZK_RESTORE_WATCH,         /* one watch of a setWatches request; it gets no reply */
};

enum { ZK_OLD_WATCH_LISTS = 3, ZK_WATCH_LISTS = 5 }; /* The lists of setWatches and of setWatches2. */

enum zk_watch_kind {
    ZK_WATCH_DATA = 1,
    ZK_WATCH_CHILDREN = 2,
    ZK_WATCH_PERSISTENT = 4,
    ZK_WATCH_RECURSIVE = 8,
    ZK_WATCH_ANY = 15
};

struct zk_request {
    int32_t xid, opcode;
    size_t size; /* of its frame, including the length */
    struct znode_request znode;
    const int32_t *part_opcodes;
    struct slice path;
    struct slice scheme, credential; /* of auth and sasl */
    unsigned watch;                  /* the kind of watch that it sets, or 0 */
    unsigned checked_watches;        /* the kinds that checkWatches or removeWatches names */
    bool awaits_creation;            /* The restored watch was set on a missing znode... */
    int64_t seen_zxid;               /* ...or on the znode as it was at this zxid. */
    enum zk_error rejection;         /* If it is set, the request does not run. */
    bool sets_quota;
    struct zk_reply {
        uint64_t zxid;
        enum zk_error error;
        enum zk_event_type missed; /* what a restored watch has missed */
        size_t size;               /* of the body */
    } reply;
};

struct zk_connect_request {
    int32_t timeout_ms;
    uint64_t session;
    uint8_t password[ZK_PASSWORD_SIZE];
    bool has_read_only_flag; /* Old clients neither send nor expect it. */
};

bool zk_connect_parse(struct slice frame, struct zk_connect_request *request);

int32_t zk_frame_opcode(struct slice frame);
/* Parses a queued frame, into which the request then points. A bad request gets a `rejection`. */
void zk_request_parse(struct slice frame, struct arena *arena, struct zk_request *request);
void zk_request_reject(struct zk_request *request, enum zk_error error);

static inline bool zk_opcode_authenticates(int32_t opcode)
{
    return opcode == ZK_AUTH || opcode == ZK_SASL;
}

#endif
