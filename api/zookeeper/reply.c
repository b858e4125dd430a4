/* See reply.h. */
#include "api/zookeeper/reply.h"

#include "api/zookeeper/jute.h"
#include "base/check.h"

enum { STATE_CONNECTED = 3 };

/* --- frames --- */

void zk_write_connected(const struct zk_connect_request *request, uint64_t session, uint64_t timeout_ms,
                        struct buffer *out)
{
    static const uint8_t no_password[ZK_PASSWORD_SIZE];
    size_t start = jute_begin_frame(out);
    jute_write_int(out, 0);
    jute_write_int(out, (int32_t)timeout_ms);
    jute_write_long(out, (int64_t)session);
    jute_write_bytes(out, slice_of(session ? request->password : no_password, ZK_PASSWORD_SIZE));
    if (request->has_read_only_flag) jute_write_bool(out, false);
    jute_end_frame(out, start);
}

static size_t begin_reply(int32_t xid, int64_t zxid, enum zk_error error, struct buffer *out)
{
    size_t start = jute_begin_frame(out);
    jute_write_int(out, xid);
    jute_write_long(out, zxid);
    jute_write_int(out, error);
    return start;
}

void zk_write_reply(int32_t xid, uint64_t zxid, enum zk_error error, struct slice body, struct buffer *out)
{
    size_t start = begin_reply(xid, (int64_t)zxid, error, out);
    buffer_add_slice(out, body);
    jute_end_frame(out, start);
}

void zk_write_event(enum zk_event_type type, int64_t zxid, struct slice path, struct buffer *out)
{
    size_t start = begin_reply(ZK_EVENT_XID, zxid, ZK_OK, out);
    jute_write_int(out, (int32_t)type);
    jute_write_int(out, STATE_CONNECTED);
    jute_write_bytes(out, path);
    jute_end_frame(out, start);
}

/* --- bodies --- */

static void write_stat(const struct znode_stat *stat, struct buffer *out)
{
    jute_write_long(out, (int64_t)stat->czxid);
    jute_write_long(out, (int64_t)stat->mzxid);
    jute_write_long(out, (int64_t)stat->ctime_ms);
    jute_write_long(out, (int64_t)stat->mtime_ms);
    jute_write_int(out, (int32_t)stat->version);
    jute_write_int(out, (int32_t)stat->cversion);
    jute_write_int(out, (int32_t)stat->aversion);
    jute_write_long(out, (int64_t)stat->owner);
    jute_write_int(out, (int32_t)stat->data_size);
    jute_write_int(out, (int32_t)stat->children);
    jute_write_long(out, (int64_t)stat->pzxid);
}

static void write_names(struct list list, struct buffer *out)
{
    const struct slice *names = list.items;
    jute_write_int(out, (int32_t)list.count);
    for (size_t i = 0; i < list.count; i++) jute_write_bytes(out, names[i]);
}

static void write_acl(struct list list, struct buffer *out)
{
    const struct znode_acl *acl = list.items;
    jute_write_int(out, (int32_t)list.count);
    for (size_t i = 0; i < list.count; i++) {
        jute_write_int(out, (int32_t)acl[i].permissions);
        jute_write_bytes(out, acl[i].scheme);
        jute_write_bytes(out, acl[i].id);
    }
}

static void write_ids(struct list list, struct buffer *out)
{
    const struct znode_id *ids = list.items;
    jute_write_int(out, (int32_t)list.count);
    for (size_t i = 0; i < list.count; i++) {
        struct slice id = ids[i].id;
        jute_write_bytes(out, ids[i].scheme);
        jute_write_bytes(out, slice_is(ids[i].scheme, "digest") ? slice_take_until(&id, ':') : id);
    }
}

static void write_result(int32_t opcode, uint64_t verb, const struct znode_reply *reply, struct buffer *out)
{
    switch (verb) {
    case ZNODE_CREATE:
        jute_write_bytes(out, reply->path);
        if (opcode != ZK_CREATE) write_stat(reply->stat, out);
        break;
    case ZNODE_GET_DATA:
        if (reply->null_data)
            jute_write_null(out);
        else
            jute_write_bytes(out, reply->data);
        write_stat(reply->stat, out);
        break;
    case ZNODE_GET_ACL:
        write_acl(reply->acl, out);
        write_stat(reply->stat, out);
        break;
    case ZNODE_GET_CHILDREN:
    case ZNODE_GET_EPHEMERALS:
        write_names(reply->names, out);
        if (opcode == ZK_GET_CHILDREN2) write_stat(reply->stat, out);
        break;
    case ZNODE_EXISTS:
    case ZNODE_SET_DATA:
    case ZNODE_SET_ACL:
        write_stat(reply->stat, out);
        break;
    case ZNODE_COUNT_BELOW:
        jute_write_int(out, (int32_t)reply->count);
        break;
    case ZNODE_MAY_WATCH:
        jute_write_int(out, ZK_OK);
        break;
    default:
        break;
    }
}

static enum zk_error error_of(const struct znode_reply *reply)
{
    return -(int32_t)reply->error;
}

static void write_part_header(int32_t opcode, bool done, enum zk_error error, struct buffer *out)
{
    jute_write_int(out, opcode);
    jute_write_bool(out, done);
    jute_write_int(out, error);
}

static void write_parts(const struct zk_request *request, struct list list, struct buffer *out)
{
    const struct znode_request *parts = request->znode.parts.items;
    const struct znode_reply *replies = list.items;
    bool rolled_back = false;
    CHECK(list.count == request->znode.parts.count);
    for (size_t i = 0; i < list.count; i++) rolled_back |= request->opcode == ZK_MULTI && replies[i].error;
    for (size_t i = 0; i < list.count; i++) {
        int32_t opcode = request->part_opcodes[i];
        if (opcode == ZK_CREATE_TTL || opcode == ZK_CREATE_CONTAINER || parts[i].mode == ZNODE_CONTAINER)
            opcode = ZK_CREATE2;
        if (rolled_back || replies[i].error) {
            write_part_header(ZK_ERROR_RESULT, false, error_of(&replies[i]), out);
            jute_write_int(out, error_of(&replies[i]));
        } else {
            write_part_header(opcode, false, ZK_OK, out);
            write_result(opcode, parts[i].verb, &replies[i], out);
        }
    }
    write_part_header(ZK_ERROR_RESULT, true, ZK_SYSTEM_ERROR, out);
}

/* As in ZooKeeper, a persistent watch does not learn what it has missed. */
static enum zk_event_type missed_event(const struct zk_request *request, const struct znode_reply *reply)
{
    if (!(request->watch & (ZK_WATCH_DATA | ZK_WATCH_CHILDREN))) return ZK_NO_EVENT;
    if (reply->error)
        return reply->error == ZNODE_NO_NODE && !request->awaits_creation ? ZK_DELETED : ZK_NO_EVENT;
    if (request->awaits_creation) return ZK_CREATED;
    if (request->watch == ZK_WATCH_DATA)
        return (int64_t)reply->stat->mzxid > request->seen_zxid ? ZK_DATA_CHANGED : ZK_NO_EVENT;
    return (int64_t)reply->stat->pzxid > request->seen_zxid ? ZK_CHILDREN_CHANGED : ZK_NO_EVENT;
}

void zk_reply_encode(struct zk_request *request, const struct znode_reply *reply, struct list ids,
                     struct buffer *bodies)
{
    size_t before = bodies->size;
    request->reply = (struct zk_reply){.zxid = reply->zxid, .error = request->rejection};
    if (request->rejection) return;
    if (request->opcode == ZK_RESTORE_WATCH)
        request->reply.missed = missed_event(request, reply);
    else if (reply->error)
        request->reply.error = error_of(reply);
    else if (request->opcode == ZK_MULTI || request->opcode == ZK_MULTI_READ)
        write_parts(request, reply->parts, bodies);
    else if (request->opcode == ZK_SYNC)
        jute_write_bytes(bodies, request->path);
    else if (request->opcode == ZK_WHO_AM_I)
        write_ids(ids, bodies);
    else
        write_result(request->opcode, request->znode.verb, reply, bodies);
    request->reply.size = bodies->size - before;
}
