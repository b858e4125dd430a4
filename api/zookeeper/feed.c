/* The thread's stream of all znode events. The node thread encodes its messages, and the API thread passes them on
 * to the order of each connection. Without the feed no watch works, so its end disconnects all clients.
 *
 * A message has its type and the revision that it completes, or 0. An event has further fields. */
#include "api/zookeeper/port.h"

#include "api/zookeeper/jute.h"
#include "base/check.h"
#include "base/min_max.h"

enum { MESSAGE_BOOKMARK = -1, MESSAGE_RIGHTS = -2 }; /* The other types are enum znode_event_kind. */
enum { PASS_BYTES = 1024 * 1024 };

/* --- on the node thread --- */

static void encode_event(const struct event *event, const char *type, bool more, struct buffer *out)
{
    const struct znode_event *data = event->data;
    (void)type;
    CHECK(event->primitive == &znode_primitive);
    jute_write_int(out, event->kind->code);
    jute_write_long(out, more ? 0 : (int64_t)event->revision);
    jute_write_long(out, (int64_t)data->zxid);
    jute_write_long(out, (int64_t)data->session);
    jute_write_long(out, (int64_t)data->connection);
    jute_write_bytes(out, slice_skip(event->path, strlen(ZNODE_PREFIX)));
    jute_write_bytes(out, data->acl);
    jute_write_bytes(out, data->parent_acl);
}

static void encode_control(const char *type, uint64_t revision, bool resumable, struct slice detail,
                           struct buffer *out)
{
    (void)detail;
    jute_write_int(out, strcmp(type, "rights") == 0 ? MESSAGE_RIGHTS : MESSAGE_BOOKMARK);
    jute_write_long(out, resumable ? (int64_t)revision : 0);
}

enum stream_form zk_feed_add_form(void)
{
    return stream_form_add(&(struct stream_encoder){.event = encode_event, .control = encode_control});
}

/* --- on the API thread --- */

static void take_event(enum znode_event_kind kind, struct jute_reader *in)
{
    struct znode_event event = {.zxid = (uint64_t)jute_read_long(in)};
    event.session = (uint64_t)jute_read_long(in);
    event.connection = (uint64_t)jute_read_long(in);
    struct slice path = jute_read_bytes(in);
    event.acl = jute_read_bytes(in);
    event.parent_acl = jute_read_bytes(in);
    CHECK(!in->failed);
    if (kind == ZNODE_SESSION_MOVED || kind == ZNODE_SESSION_ENDED)
        zk_session_supersede(event.session, kind == ZNODE_SESSION_MOVED ? event.connection : UINT64_MAX);
    else
        zk_orders_publish(&zk_thread.orders, kind, path, &event);
}

static void take_message(struct jute_reader *in)
{
    int32_t type = jute_read_int(in);
    uint64_t revision = (uint64_t)jute_read_long(in);
    if (type > 0) take_event((enum znode_event_kind)type, in);
    if (type == MESSAGE_RIGHTS)
        CHAIN_EACH (client, &zk_thread.clients, link) zk_rights_forget(client);
    zk_thread.orders.revision = larger(zk_thread.orders.revision, revision);
}

static void end(struct exchange *exchange, const struct problem *problem)
{
    exchange_close(exchange);
    zk_fifo_free(&zk_thread.messages);
    zk_orders_merge(&zk_thread.orders);
    CHAIN_EACH (client, &zk_thread.clients, link) {
        if (client->phase != ZK_CONNECTING && client->phase != ZK_CONNECTED) continue;
        if (problem) zk_call_report(client, problem);
        zk_client_end(client, ZK_END_NODE);
    }
}

static void rejected(struct exchange *exchange, struct call *call)
{
    CHECK(!zk_call_succeeded(exchange, call));
}

static void begin(struct exchange *exchange)
{
    zk_thread.orders.revision = exchange->stream_revision;
    CHAIN_EACH (client, &zk_thread.clients, link) zk_client_wake(client);
}

static void take_chunks(struct exchange *exchange, struct chunk *const *chunks, size_t count, bool last)
{
    for (size_t i = 0; i < count; i++)
        buffer_add(&zk_thread.messages.buffer, chunks[i]->bytes, chunks[i]->size);
    if (last) end(exchange, NULL);
}

/* Each watcher gets a copy of an event. Between passes, those copies are written or counted. */
void zk_feed_proceed(void)
{
    uint64_t limit = zk_thread.orders.offered_bytes + PASS_BYTES;
    while (zk_thread.messages.buffer.size && zk_thread.orders.offered_bytes < limit) {
        struct jute_reader in = {.rest = zk_fifo_bytes(&zk_thread.messages)};
        size_t size = in.rest.size;
        while (in.rest.size && zk_thread.orders.offered_bytes < limit) take_message(&in);
        zk_fifo_consume(&zk_thread.messages, size - in.rest.size);
        if (!in.rest.size) stream_written(&zk_thread.feed);
    }
}

bool zk_feed_ensure(void)
{
    static const struct protocol protocol = {.encode_response = zk_call_no_encoding,
                                             .send_response = rejected,
                                             .send_error = end,
                                             .stream_begin = begin,
                                             .stream_write = take_chunks};
    if (!zk_thread.feed.operation) {
        struct call *call = zk_call_new(operation_znode_feed, NULL);
        call->request.form = zk_thread.port->form;
        zk_call_submit_own(&zk_thread.feed, &protocol, call);
    }
    return zk_thread.feed.stream != NULL;
}
