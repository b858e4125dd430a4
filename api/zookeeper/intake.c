/* See intake.h. */
#include "api/zookeeper/intake.h"

#include "api/zookeeper/jute.h"
#include "api/zookeeper/request.h"

enum { UNPARSED_MAX = 4 * ZNODE_PATH_MAX, NULL_LIST = -1 };

static size_t begin_request(int32_t xid, int32_t opcode, struct buffer *queue)
{
    size_t start = jute_begin_frame(queue);
    jute_write_int(queue, xid);
    jute_write_int(queue, opcode);
    return start;
}

/* These two return false if the bytes are incomplete or malformed. */
static bool begin_list(struct zk_intake *intake, struct jute_reader *in)
{
    if (!intake->begun_lists) intake->zxid = jute_read_long(in);
    int32_t count = jute_read_int(in);
    if (in->failed || count < NULL_LIST) return false;
    intake->paths = count == NULL_LIST ? 0 : count;
    intake->begun_lists++;
    return true;
}

static bool add_watch(struct zk_intake *intake, struct jute_reader *in, struct buffer *queue)
{
    struct slice path = jute_read_bytes(in);
    if (in->failed) return false;
    size_t start = begin_request(intake->xid, ZK_RESTORE_WATCH, queue);
    jute_write_bytes(queue, path);
    jute_write_int(queue, intake->begun_lists - 1);
    jute_write_long(queue, intake->zxid);
    jute_end_frame(queue, start);
    intake->paths--;
    return true;
}

static bool add_watches(struct zk_intake *intake, struct slice bytes, bool ends, struct buffer *queue)
{
    buffer_add_slice(&intake->unparsed.buffer, bytes);
    while (intake->paths || intake->begun_lists < intake->lists) {
        struct jute_reader in = {.rest = zk_fifo_bytes(&intake->unparsed)};
        size_t size = in.rest.size;
        if (!(intake->paths ? add_watch(intake, &in, queue) : begin_list(intake, &in)))
            return !ends && size <= UNPARSED_MAX;
        zk_fifo_consume(&intake->unparsed, size - in.rest.size);
    }
    jute_end_frame(queue, begin_request(intake->xid, ZK_SET_WATCHES, queue));
    zk_fifo_free(&intake->unparsed);
    *intake = (struct zk_intake){0};
    return true;
}

bool zk_intake_add(struct zk_intake *intake, enum zk_framing framing, struct slice bytes, bool ends,
                   struct buffer *queue)
{
    if (framing == ZK_FRAME_CONTINUED) return !intake->lists || add_watches(intake, bytes, ends, queue);
    struct jute_reader in = {.rest = bytes};
    int32_t xid = jute_read_int(&in), opcode = jute_read_int(&in);
    if (opcode == ZK_SET_WATCHES || opcode == ZK_SET_WATCHES2) {
        intake->xid = xid;
        intake->lists = opcode == ZK_SET_WATCHES ? ZK_OLD_WATCH_LISTS : ZK_WATCH_LISTS;
        return add_watches(intake, in.rest, ends, queue);
    }
    if (framing == ZK_FRAME_OVERSIZED || opcode == ZK_RESTORE_WATCH)
        jute_end_frame(queue, begin_request(xid, ZK_OVERSIZED, queue));
    else
        jute_write_bytes(queue, bytes);
    return true;
}
