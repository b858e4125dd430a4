#include "coordd/zookeeper_source/source_session.h"

#include "base/min_max.h"

#include <errno.h>

/* The largest replies are lists of children, which the server does not limit. */
enum { REPLY_MAX = 1024 * 1024 * 1024, HANDSHAKE_MAX = 256, READ_STEP = 65536 };
enum { BATCH_REPLY_BYTES = 2 * 1024 * 1024, NO_OPCODE = -1 };

static bool disconnect(struct source_session *session, const char *reason)
{
    session->unreachable = true;
    BIO_free_all(session->connection);
    session->connection = NULL;
    return SOURCE_FAILURE(session, "%s", reason);
}

/* --- requests --- */

static void write_part_header(struct buffer *out, int32_t opcode)
{
    jute_write_int(out, opcode);
    jute_write_bool(out, opcode == NO_OPCODE); /* It ends the batch. */
    jute_write_int(out, -1);                   /* error */
}

static void end_batch(struct source_session *session)
{
    if (!session->batch.open) return;
    write_part_header(&session->output, NO_OPCODE);
    jute_end_frame(&session->output, session->batch.start);
    session->batch.open = false;
    session->batch.reply_bytes = 0;
}

static size_t begin_request(struct source_session *session, int32_t xid, enum zk_opcode opcode)
{
    end_batch(session);
    size_t start = jute_begin_frame(&session->output);
    jute_write_int(&session->output, xid);
    jute_write_int(&session->output, opcode);
    return start;
}

static bool is_batched(const struct source_session *session, enum zk_opcode opcode)
{
    return session->batches && (opcode == ZK_GET_DATA || opcode == ZK_GET_CHILDREN);
}

static void write_read(struct buffer *out, enum zk_opcode opcode, struct slice path)
{
    jute_write_bytes(out, path);
    if (opcode != ZK_GET_ACL && opcode != ZK_SYNC) jute_write_bool(out, false); /* No watch. */
}

void source_request(struct source_session *session, enum zk_opcode opcode, struct slice path,
                    size_t reply_bytes)
{
    if (!is_batched(session, opcode)) {
        size_t start = begin_request(session, ++session->sent_xid, opcode);
        write_read(&session->output, opcode, path);
        jute_end_frame(&session->output, start);
        return;
    }
    if (!session->batch.open || session->batch.reply_bytes + reply_bytes > BATCH_REPLY_BYTES) {
        session->batch.start = begin_request(session, ++session->sent_xid, ZK_MULTI_READ);
        session->batch.open = true;
    }
    session->batch.reply_bytes += reply_bytes;
    write_part_header(&session->output, opcode);
    write_read(&session->output, opcode, path);
}

static bool flush(struct source_session *session)
{
    end_batch(session);
    BIO *connection = session->connection;
    int size = (int)session->output.size;
    session->output.size = 0;
    if (!connection) return false;
    return !size ||
           (BIO_write(connection, session->output.data, size) == size && BIO_flush(connection) == 1) ||
           disconnect(session, source_socket_failure(connection));
}

void source_ping(struct source_session *session)
{
    jute_end_frame(&session->output, begin_request(session, ZK_PING_XID, ZK_PING));
    flush(session);
}

/* --- replies --- */

static bool read_exactly(struct source_session *session, size_t size)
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
    session->reply = (struct jute_reader){.rest = buffer_slice(frame)};
    return true;
}

bool source_parsed(struct source_session *session)
{
    return !session->reply.failed || disconnect(session, "the response is not in ZooKeeper's protocol");
}

static bool read_frame(struct source_session *session, size_t max)
{
    session->reply_is_batch = false;
    if (!flush(session) || !read_exactly(session, JUTE_INT_SIZE)) return false;
    uint32_t size = (uint32_t)jute_read_int(&session->reply);
    session->reply.failed = size > max;
    return source_parsed(session) && read_exactly(session, size);
}

static bool receive(struct source_session *session, int32_t expected, int32_t *error)
{
    struct jute_reader *reply = &session->reply;
    int32_t xid;
    do {
        if (!read_frame(session, REPLY_MAX)) return false;
    } while ((xid = jute_read_int(reply)) == ZK_PING_XID);
    int64_t zxid = jute_read_long(reply);
    *error = jute_read_int(reply);
    if (zxid > (int64_t)session->zxid) session->zxid = (uint64_t)zxid;
    reply->failed |= xid != expected;
    return source_parsed(session);
}

/* Returns false at the end of the batch. */
static bool read_part_header(struct jute_reader *reply, enum zk_opcode opcode, int32_t *error)
{
    int32_t type = jute_read_int(reply);
    bool done = jute_read_bool(reply);
    jute_read_int(reply);
    if (done) return false;
    *error = type == NO_OPCODE ? jute_read_int(reply) : 0;
    reply->failed |= !*error && type != (int32_t)opcode;
    return true;
}

bool source_receive(struct source_session *session, enum zk_opcode opcode, int32_t *error)
{
    bool batched = is_batched(session, opcode);
    if (batched && session->reply_is_batch && read_part_header(&session->reply, opcode, error))
        return source_parsed(session);
    if (!receive(session, ++session->received_xid, error)) return false;
    if (!batched || *error) return true;
    session->reply_is_batch = true;
    if (!read_part_header(&session->reply, opcode, error)) session->reply.failed = true;
    return source_parsed(session);
}

static bool succeeds(struct source_session *session, int32_t xid)
{
    int32_t error;
    if (!receive(session, xid, &error)) return false;
    session->denied = error == ZK_AUTH_FAILED || error == ZK_AUTH_REQUIRED || error == ZK_NO_AUTH;
    if (session->denied) return SOURCE_FAILURE(session, "the source requires different credentials");
    return !error || SOURCE_FAILURE(session, "the source returned ZooKeeper's error %d", error);
}

bool source_sync(struct source_session *session)
{
    source_request(session, ZK_SYNC, SLICE("/"), 0);
    return succeeds(session, ++session->received_xid);
}

/* --- opening and closing --- */

static bool authenticate(struct source_session *session, struct slice credential)
{
    size_t start = begin_request(session, ZK_AUTH_XID, ZK_AUTH);
    jute_write_int(&session->output, 0);
    jute_write_bytes(&session->output, SLICE("digest"));
    jute_write_bytes(&session->output, credential);
    jute_end_frame(&session->output, start);
    return succeeds(session, ZK_AUTH_XID);
}

/* Creates the session, or resumes it if it has an ID. */
static bool handshake(struct source_session *session)
{
    struct buffer *out = &session->output;
    size_t start = jute_begin_frame(out);
    jute_write_int(out, 0);  /* protocol version */
    jute_write_long(out, 0); /* last zxid */
    jute_write_int(out, SOURCE_TIMEOUT_S * 1000);
    jute_write_long(out, session->id);
    jute_write_bytes(out, slice_of(session->password, sizeof session->password));
    jute_write_bool(out, false); /* A read-only server may have stale data. */
    jute_end_frame(out, start);
    struct jute_reader *reply = &session->reply;
    if (!read_frame(session, HANDSHAKE_MAX)) return false;
    jute_read_int(reply);
    session->timeout_ms = jute_read_int(reply);
    int64_t id = jute_read_long(reply);
    struct slice password = jute_read_bytes(reply);
    reply->failed |= password.size != sizeof session->password;
    if (!source_parsed(session)) return false;
    if (session->timeout_ms <= 0) return disconnect(session, "the session has expired");
    session->id = id;
    memcpy(session->password, password.data, sizeof session->password);
    return true;
}

bool source_hosts_are_valid(struct slice hosts)
{
    struct address address;
    do {
        if (!address_parse(&address, slice_take_until(&hosts, ','))) return false;
    } while (hosts.size);
    return true;
}

static bool connect_to_any(struct source_session *session, struct slice hosts, SSL_CTX *tls)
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

static bool attach(struct source_session *session, const struct source *source)
{
    if (!connect_to_any(session, source->hosts, source->tls)) return false;
    for (struct slice rest = source->credentials; rest.size;)
        if (!authenticate(session, slice_take_until(&rest, '\n'))) return false;
    return source_sync(session);
}

static bool accepts_batches(struct source_session *session)
{
    int32_t error;
    session->batches = true;
    source_request(session, ZK_GET_DATA, SLICE("/"), 0);
    return receive(session, ++session->received_xid, &error) && !error;
}

bool source_open(struct source_session *session, const struct source *source)
{
    if (!attach(session, source)) return false;
    session->batches = accepts_batches(session);
    if (session->batches) return true;
    /* An older server closes the connection after an unknown request. A new session would leave this one to expire
     * during the walk, which would then have to be repeated. */
    disconnect(session, "the server does not support multiRead");
    return attach(session, source);
}

void source_close(struct source_session *session)
{
    int32_t error;
    jute_end_frame(&session->output, begin_request(session, ++session->sent_xid, ZK_CLOSE));
    while (session->received_xid < session->sent_xid && receive(session, ++session->received_xid, &error))
        continue;
    BIO_free_all(session->connection);
    buffer_free(&session->output);
    buffer_free(&session->frame);
}
