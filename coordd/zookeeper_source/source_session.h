/* A session with one ZooKeeper server. It never reconnects. Functions that fail set `error`. */
#ifndef COORDD_ZOOKEEPER_SOURCE_SOURCE_SESSION_H
#define COORDD_ZOOKEEPER_SOURCE_SOURCE_SESSION_H

#include "api/zookeeper/codes.h"
#include "api/zookeeper/jute.h"
#include "base/failure.h"
#include "coordd/zookeeper_source/source_socket.h"

struct source_session {
    BIO *connection;
    struct buffer output, frame;
    int32_t sent_xid, received_xid, timeout_ms;
    uint64_t zxid;    /* The newest zxid that the server has reported. */
    bool unreachable; /* The failure is that of the connection. */
    bool denied;      /* The failure is a lack of permission. */
    char error[1800];
};

#define SOURCE_FAILURE(session, ...) FAILURE((session)->error, sizeof(session)->error, __VA_ARGS__)

bool source_hosts_are_valid(struct slice hosts);
/* Uses the first server of a valid list that accepts a session. Call source_close in any case. */
bool source_open(struct source_session *session, struct slice hosts, SSL_CTX *tls);
void source_close(struct source_session *session);
/* Adds a digest identity, given as USER:PASSWORD. */
bool source_authenticate(struct source_session *session, struct slice credential);
/* Brings the server, and `zxid`, up to date with the leader. */
bool source_sync(struct source_session *session);
/* Keeps the session alive. A failure shows in the next request. */
void source_ping(struct source_session *session);

/* Queues a read, which the next source_receive sends. */
void source_request(struct source_session *session, enum zk_opcode opcode, struct slice path);
/* Returns the next reply, whose body is valid until the next call. */
bool source_receive(struct source_session *session, int32_t *error, struct jute_reader *body);
/* Fails if the body was shorter than its fields. */
bool source_parsed(struct source_session *session, const struct jute_reader *body);

#endif
