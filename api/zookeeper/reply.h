/* Encodes what the server sends. */
#ifndef COORDD_API_ZOOKEEPER_REPLY_H
#define COORDD_API_ZOOKEEPER_REPLY_H

#include "api/zookeeper/request.h"

/* A timeout of 0 reports that the session has expired. */
void zk_write_connected(const struct zk_connect_request *request, uint64_t session, uint64_t timeout_ms,
                        struct buffer *out);
void zk_write_reply(int32_t xid, uint64_t zxid, enum zk_error error, struct slice body, struct buffer *out);
void zk_write_event(enum zk_event_type type, int64_t zxid, struct slice path, struct buffer *out);

/* Sets request->reply from the state machine's reply, and appends its body. `ids` are the connection's identities. */
void zk_reply_encode(struct zk_request *request, const struct znode_reply *reply, struct list ids,
                     struct buffer *bodies);

#endif
