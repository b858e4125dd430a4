/* A session with one ZooKeeper server. Once it is open, it never reconnects. Functions that fail set `error`. */
#ifndef COORDD_ZOOKEEPER_SOURCE_SOURCE_SESSION_H
#define COORDD_ZOOKEEPER_SOURCE_SOURCE_SESSION_H

#include "api/zookeeper/codes.h"
#include "api/zookeeper/jute.h"
#include "base/failure.h"
#include "coordd/zookeeper_source/source_socket.h"

struct source {
    struct slice hosts;       /* A valid list. The first server that accepts a session is used. */
    SSL_CTX *tls;             /* May be NULL. */
    struct slice credentials; /* A line with USER:PASSWORD for each digest identity. */
};

struct source_session {
    BIO *connection;
    struct buffer output, frame;
    int32_t sent_xid, received_xid, timeout_ms;
    int64_t id;
    uint8_t password[ZK_PASSWORD_SIZE];
    bool batches; /* The server supports multiRead, which came with ZooKeeper 3.6. */
    struct {
        size_t start, reply_bytes;
        bool open;
    } batch;                  /* The multiRead at the end of `output`. */
    struct jute_reader reply; /* The unread part of `frame`. */
    bool reply_is_batch;
    uint64_t zxid;    /* The newest zxid that the server has reported. */
    bool unreachable; /* The failure is that of the connection. */
    bool denied;      /* The failure is a lack of permission. */
    char error[1800];
};

#define SOURCE_FAILURE(session, ...) FAILURE((session)->error, sizeof(session)->error, __VA_ARGS__)

bool source_hosts_are_valid(struct slice hosts);
/* Call source_close in any case. */
bool source_open(struct source_session *session, const struct source *source);
void source_close(struct source_session *session);
/* Brings the server, and `zxid`, up to date with the leader. */
bool source_sync(struct source_session *session);
/* Keeps the session alive. A failure shows in the next request. */
void source_ping(struct source_session *session);

/* Queues a read, which the next source_receive sends. If the server allows it, consecutive reads of data and children
 * share a request, whose size is limited by the expected sizes of their replies. */
void source_request(struct source_session *session, enum zk_opcode opcode, struct slice path,
                    size_t reply_bytes);
/* Receives the result of the oldest read, which had this opcode. Unless `error` is set, read all fields of the result
 * from session->reply. They are valid until the next call. */
bool source_receive(struct source_session *session, enum zk_opcode opcode, int32_t *error);
/* Fails if the reply was shorter than its fields. */
bool source_parsed(struct source_session *session);

#endif
