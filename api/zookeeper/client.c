/* The life of a connection. Input, responses, events and timers only change its state and wake it. At the end of the
 * pass, zk_client_advance does whatever has become possible. */
#include "api/zookeeper/port.h"

#include "base/min_max.h"
#include "base/resource.h"

#include <stdio.h>

enum { REPORT_INTERVAL_MS = 1000, REPORT_BURST_MS = 20 * REPORT_INTERVAL_MS };
enum { FRAME_OVERHEAD = 128 * 1024 }; /* A request may have the largest data, and still a path and an ACL. */

void zk_client_open(struct zk_client *client)
{
    client->order.orders = &zk_thread.orders;
    client->opened_ms = zk_now_ms();
    CHAIN_APPEND(&zk_thread.clients, client, link);
    zk_identity_open(client);
    zk_rights_forget(client);
}

void zk_client_wake(struct zk_client *client)
{
    if (!client->is_ready) CHAIN_APPEND(&zk_thread.ready, client, ready_link);
    client->is_ready = true;
}

void zk_client_report(const struct zk_client *client, struct slice why)
{
    struct arena arena = {0};
    char address[80], text[512];
    if (zk_thread.next_report_ms > zk_now_ms() + REPORT_BURST_MS) return;
    zk_thread.next_report_ms = larger(zk_thread.next_report_ms, zk_now_ms()) + REPORT_INTERVAL_MS;
    struct slice peer = connection_address(&client->connection.client, &arena);
    snprintf(address, sizeof address, "%.*s", SLICE_ARGS(peer));
    snprintf(text, sizeof text, "%.*s", SLICE_ARGS(why));
    zk_thread.port->options.report(address, text);
    arena_free(&arena);
}

/* --- the end --- */

void zk_client_end(struct zk_client *client, enum zk_ending ending)
{
    if (client->phase == ZK_ENDED) return;
    metric_add(&zk_thread.counts->of[ZK_COUNT_ENDINGS + ending], 1);
    client->phase = ZK_ENDED;
    zk_client_wake(client);
}

/* Releases everything but the output. */
static void release(struct zk_client *client)
{
    zk_session_leave(client);
    zk_run_cancel(client);
    exchange_close(&client->identity.lookup);
    zk_order_close(&client->order);
    zk_roster_leave(&zk_thread.port->roster, &client->entry);
    buffer_free(&client->framer.partial);
    zk_fifo_free(&client->intake.unparsed);
    heap_remove(&zk_thread.timers, &client->timer);
}

void zk_client_free(struct zk_client *client)
{
    zk_client_end(client, ZK_END_CLIENT);
    release(client);
    zk_fifo_free(&client->order.output);
    zk_identity_free(&client->identity);
    zk_flow_close(client);
    if (client->is_ready) CHAIN_REMOVE(&zk_thread.ready, client, ready_link);
    CHAIN_REMOVE(&zk_thread.clients, client, link);
}

/* --- input and output --- */

static void take_first_frame(struct zk_client *client, enum zk_framing framing, struct slice frame)
{
    struct connection *connection = &client->connection;
    if (framing == ZK_FRAME_INVALID && zk_word_begin(client, frame)) return;
    if (framing == ZK_FRAME_INVALID || !zk_connect_parse(frame, &client->connect)) {
        zk_client_report(client, frame.data[0] == SECURE_FIRST_BYTE
                                     ? SLICE("the client uses TLS, but this port does not")
                                     : SLICE("the client does not speak ZooKeeper's protocol"));
        zk_client_end(client, ZK_END_PROTOCOL);
    } else if (!connection_has_room(connection)) {
        resource_count_rejection(capacity_lacking(connection->over_limit));
        zk_client_end(client, ZK_END_LIMIT);
    } else {
        client->phase = ZK_CONNECTING;
    }
}

/* A ping starts its renewal on arrival, so that a long pipeline cannot cost the session. */
static void take_request(struct zk_client *client, enum zk_framing framing, struct slice frame)
{
    if (framing == ZK_FRAME_INVALID) {
        zk_client_report(client, SLICE("a frame has an invalid length"));
        zk_client_end(client, ZK_END_PROTOCOL);
    } else if (!zk_intake_add(&client->intake, framing, frame, !client->framer.remaining,
                              &client->order.queue.buffer)) {
        zk_client_report(client, SLICE("the request that restores the client's watches is malformed"));
        zk_client_end(client, ZK_END_PROTOCOL);
    } else if (framing == ZK_FRAME_COMPLETE && zk_frame_opcode(frame) == ZK_PING) {
        zk_keepalive_ping(&client->keepalive);
    } else {
        client->keepalive.active = true;
    }
}

void zk_client_input(struct zk_client *client, struct slice bytes)
{
    client->framer.frame_max = zk_data_max() + FRAME_OVERHEAD;
    while (client->phase != ZK_ENDED && client->phase != ZK_ANSWERING_WORD) {
        struct slice frame;
        enum zk_framing framing = zk_framer_next(&client->framer, &bytes, &frame);
        if (framing == ZK_FRAME_INCOMPLETE) break;
        metric_add(&zk_thread.counts->of[ZK_COUNT_FRAMES], framing != ZK_FRAME_CONTINUED);
        metric_add(&client->entry.received, framing != ZK_FRAME_CONTINUED);
        if (client->phase == ZK_AWAITING_CONNECT)
            take_first_frame(client, framing, frame);
        else
            take_request(client, framing, frame);
    }
    zk_flow_count_input(client);
    if (client->phase == ZK_ENDED) release(client);
    zk_client_wake(client);
}

bool zk_client_output(struct zk_client *client, struct buffer *out, size_t limit)
{
    struct slice unsent = zk_fifo_bytes(&client->order.output);
    if (!unsent.size) return false;
    if (client->paused && !client->keepalive.active) { /* Its pings are unread, but it reads its replies. */
        client->keepalive.active = true;
        zk_client_wake(client);
    }
    if (!client->last_reply && !zk_keepalive_may_send(&client->keepalive, zk_now_ms())) return false;
    if (zk_fifo_bytes(&client->order.queue).size) zk_client_wake(client);
    size_t size = lesser(unsent.size, limit);
    buffer_add(out, unsent.data, size);
    zk_fifo_consume(&client->order.output, size);
    zk_flow_update(client);
    return size < unsent.size;
}

/* --- progress --- */

/* Without the required authentication, a ping is rejected like any other request. */
static bool ping_is_next(const struct zk_client *client)
{
    return zk_order_ping_is_next(&client->order) && !zk_identity_is_missing(&client->identity);
}

static void answer_pings(struct zk_client *client)
{
    for (; client->keepalive.confirmed_pings && ping_is_next(client); client->keepalive.confirmed_pings--)
        zk_order_answer_ping(&client->order);
}

static void serve(struct zk_client *client, uint64_t now_ms)
{
    bool backed_up = zk_flow_is_backed_up(client);
    if (!backed_up) answer_pings(client);
    bool has_requests = zk_fifo_bytes(&client->order.queue).size && !ping_is_next(client);
    /* A client that waits for this node counts as alive, but one that does not read must show it. */
    if (!backed_up && (has_requests || client->paused)) client->keepalive.active = true;
    if (zk_keepalive_due_ms(&client->keepalive) <= now_ms) zk_session_renew(client);
    if (client->phase != ZK_CONNECTED || now_ms < client->retry_ms) return;
    if (client->order.suspended && (has_requests || client->order.held.size))
        zk_rights_look_up(client);
    else if (has_requests && !backed_up && zk_keepalive_may_send(&client->keepalive, now_ms))
        zk_run_next(client);
}

static uint64_t timeout_ms(const struct zk_client *client)
{
    return client->session ? zk_keepalive_end_ms(&client->keepalive)
                           : client->opened_ms + CONNECTION_REQUEST_MS;
}

/* The timer only moves to an earlier time, so most requests do not touch the heap. */
static void set_timer(struct zk_client *client, uint64_t now_ms)
{
    uint64_t at_ms = timeout_ms(client);
    if (client->session) at_ms = lesser(at_ms, zk_keepalive_due_ms(&client->keepalive));
    if (client->retry_ms > now_ms) at_ms = lesser(at_ms, client->retry_ms);
    if (client->paused) at_ms = lesser(at_ms, now_ms + ZK_RETRY_MS);
    if (!client->timer.place || at_ms < client->timer.at_ms)
        heap_set(&zk_thread.timers, &client->timer, at_ms);
}

void zk_client_advance(struct zk_client *client)
{
    uint64_t now_ms = zk_now_ms();
    CHAIN_REMOVE(&zk_thread.ready, client, ready_link);
    client->is_ready = false;
    if (now_ms >= timeout_ms(client)) zk_client_end(client, ZK_END_TIMEOUT);
    if (client->phase == ZK_CONNECTING && now_ms >= client->retry_ms) zk_session_connect(client);
    if (client->phase == ZK_CONNECTED) serve(client, now_ms);
    metric_set(&client->entry.watch_bytes, client->order.watcher.bytes);
    metric_set(&client->entry.events, client->order.events_sent);
    zk_flow_update(client);
    if (client->phase == ZK_ENDED)
        release(client);
    else
        set_timer(client, now_ms);
    byte_socket_has_output(&client->connection);
}
