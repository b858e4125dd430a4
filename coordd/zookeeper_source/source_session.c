#include "coordd/zookeeper_source/source_session.h"

#include "base/min_max.h"

#include <errno.h>

/* The largest replies are lists of children, which the server does not limit. */
enum { REPLY_MAX = 1024 * 1024 * 1024, HANDSHAKE_MAX = 256, READ_STEP = 65536 };

static bool disconnect(struct source_session *session, const char *reason)
{
    session->unreachable = true;
    BIO_free_all(session->connection);
    session->connection = NULL;
    return SOURCE_FAILURE(session, "%s", reason);
}

static bool flush(struct source_session *session)
{
    BIO *connection = session->connection;
    int size = (int)session->output.size;
    session->output.size = 0;
    if (!connection) return false;
    return !size ||
           (BIO_write(connection, session->output.data, size) == size && BIO_flush(connection) == 1) ||
           disconnect(session, source_socket_failure(connection));
}

static bool read_exactly(struct source_session *session, size_t size, struct jute_reader *reader)
{
    struct buffer *frame = &session->frame;
    for (frame->size = 0; frame->size < size;) {
        size_t step = lesser(size - frame->size, READ_STEP);
        errno = 0;
        int got = BIO_read(session->connection, buffer_reserve(frame, step), (int)step);
        if (got > 0)
            frame->size += (size_t)got;
        else if (errno != EINTR)
            return disconnect(session, source_socket_failure(session->connection));
    }
    *reader = (struct jute_reader){.rest = buffer_slice(frame)};
    return true;
}

bool source_parsed(struct source_session *session, const struct jute_reader *body)
{
    return !body->failed || disconnect(session, "the response is not in ZooKeeper's protocol");
}

static bool read_frame(struct source_session *session, size_t max, struct jute_reader *reader)
{
    if (!flush(session) || !read_exactly(session, JUTE_INT_SIZE, reader)) return false;
    uint32_t size = (uint32_t)jute_read_int(reader);
    reader->failed = size > max;
    return source_parsed(session, reader) && read_exactly(session, size, reader);
}

static size_t begin_request(struct source_session *session, int32_t xid, enum zk_opcode opcode)
{
    size_t start = jute_begin_frame(&session->output);
    jute_write_int(&session->output, xid);
    jute_write_int(&session->output, opcode);
    return start;
}

static bool receive(struct source_session *session, int32_t expected, int32_t *error,
                    struct jute_reader *body)
{
    int32_t xid;
    do {
        if (!read_frame(session, REPLY_MAX, body)) return false;
    } while ((xid = jute_read_int(body)) == ZK_PING_XID);
    int64_t zxid = jute_read_long(body);
    *error = jute_read_int(body);
    if (zxid > (int64_t)session->zxid) session->zxid = (uint64_t)zxid;
    body->failed |= xid != expected;
    return source_parsed(session, body);
}

void source_request(struct source_session *session, enum zk_opcode opcode, struct slice path)
{
    size_t start = begin_request(session, ++session->sent_xid, opcode);
    jute_write_bytes(&session->output, path);
    if (opcode != ZK_GET_ACL && opcode != ZK_SYNC) jute_write_bool(&session->output, false); /* No watch. */
    jute_end_frame(&session->output, start);
}

bool source_receive(struct source_session *session, int32_t *error, struct jute_reader *body)
{
    return receive(session, ++session->received_xid, error, body);
}

static bool succeeds(struct source_session *session, int32_t xid)
{
    int32_t error;
    struct jute_reader body;
    if (!receive(session, xid, &error, &body)) return false;
    session->denied = error == ZK_AUTH_FAILED || error == ZK_AUTH_REQUIRED || error == ZK_NO_AUTH;
    if (session->denied) return SOURCE_FAILURE(session, "the source requires different credentials");
    return !error || SOURCE_FAILURE(session, "the source returned ZooKeeper's error %d", error);
}

bool source_sync(struct source_session *session)
{
    source_request(session, ZK_SYNC, SLICE("/"));
    return succeeds(session, ++session->received_xid);
}

bool source_authenticate(struct source_session *session, struct slice credential)
{
    size_t start = begin_request(session, ZK_AUTH_XID, ZK_AUTH);
    jute_write_int(&session->output, 0);
    jute_write_bytes(&session->output, SLICE("digest"));
    jute_write_bytes(&session->output, credential);
    jute_end_frame(&session->output, start);
    return succeeds(session, ZK_AUTH_XID);
}

void source_ping(struct source_session *session)
{
    jute_end_frame(&session->output, begin_request(session, ZK_PING_XID, ZK_PING));
    flush(session);
}

static bool handshake(struct source_session *session)
{
    static const uint8_t no_password[ZK_PASSWORD_SIZE];
    struct buffer *out = &session->output;
    size_t start = jute_begin_frame(out);
    jute_write_int(out, 0);  /* protocol version */
    jute_write_long(out, 0); /* last zxid */
    jute_write_int(out, SOURCE_TIMEOUT_S * 1000);
    jute_write_long(out, 0); /* session ID */
    jute_write_bytes(out, slice_of(no_password, sizeof no_password));
    jute_write_bool(out, false); /* A read-only server may have stale data. */
    jute_end_frame(out, start);
    struct jute_reader response;
    if (!read_frame(session, HANDSHAKE_MAX, &response)) return false;
    jute_read_int(&response);
    session->timeout_ms = jute_read_int(&response);
    response.failed |= session->timeout_ms <= 0;
    return source_parsed(session, &response);
}

bool source_hosts_are_valid(struct slice hosts)
{
    struct address address;
    do {
        if (!address_parse(&address, slice_take_until(&hosts, ','))) return false;
    } while (hosts.size);
    return true;
}

bool source_open(struct source_session *session, struct slice hosts, SSL_CTX *tls)
{
    struct buffer reasons = {0};
    while (hosts.size && !session->connection) {
        struct slice host = slice_take_until(&hosts, ',');
        struct address address;
        address_parse(&address, host);
        session->connection = source_dial(&address, tls, session->error, sizeof session->error);
        if (!session->connection || !handshake(session))
            buffer_printf(&reasons, "%s%.*s: %s", reasons.size ? "; " : "", SLICE_ARGS(host), session->error);
    }
    session->unreachable = !session->connection;
    bool open = session->connection || SOURCE_FAILURE(session, "%.*s", SLICE_ARGS(buffer_slice(&reasons)));
    buffer_free(&reasons);
    return open;
}

void source_close(struct source_session *session)
{
    int32_t error;
    struct jute_reader body;
    jute_end_frame(&session->output, begin_request(session, ++session->sent_xid, ZK_CLOSE));
    while (session->received_xid < session->sent_xid && source_receive(session, &error, &body)) continue;
    BIO_free_all(session->connection);
    buffer_free(&session->output);
    buffer_free(&session->frame);
}
