/* Flow control. The protocol has none of its own, so a connection stops reading while too many of its requests are
 * queued, and runs none while too much of its output is unsent. Events cannot be slowed down, so a client that falls
 * too far behind them is disconnected. It then restores its watches, as after any disconnect. */
#include "api/zookeeper/port.h"

#include "api/zookeeper/jute.h"
#include "base/min_max.h"
#include "base/resource.h"

/* Some clients do not read while they write a request, so each direction has space for more than the largest one. */
enum { BUFFERED_EXTRA = 1024 * 1024, EVENTS_BEHIND_MAX = 64 * 1024 * 1024 };

static struct pool *pool(void)
{
    return zk_thread.loop->api->shared.pool;
}

static bool is_full(const struct zk_client *client, const struct zk_fifo *fifo)
{
    size_t size = zk_fifo_bytes(fifo).size;
    return size >= client->framer.frame_max + BUFFERED_EXTRA ||
           (size && !pool_admits_more(pool(), POOL_SPARE, 0, 0, client->counted_bytes));
}

bool zk_flow_is_backed_up(const struct zk_client *client)
{
    return is_full(client, &client->order.output);
}

/* A large frame gets all of its memory at once, so that incomplete frames cannot block each other. */
static bool admits_frame(struct zk_client *client)
{
    struct zk_framer *framer = &client->framer;
    if (framer->wanted <= larger(framer->partial.capacity, POOL_SMALL_BYTES)) return true;
    if (!pool_admits_more(pool(), POOL_UPLOAD, framer->wanted, 0, client->counted_bytes)) return false;
    buffer_reserve(&framer->partial, framer->wanted - framer->partial.size);
    return true;
}

/* The end of a paused connection goes unnoticed, so its wait for memory is limited. */
static bool must_pause(struct zk_client *client)
{
    if (client->word) return true; /* A client such as nc closes its side before it reads the page. */
    if (client->phase != ZK_CONNECTING && client->phase != ZK_CONNECTED) return false;
    if (is_full(client, &client->order.queue)) return true;
    if (admits_frame(client)) return false;
    if (!zk_fifo_bytes(&client->order.queue).size) zk_call_stall(client);
    return true;
}

static void evict(struct pool_reader *reader)
{
    struct zk_client *client = CONTAINER_OF(reader, struct zk_client, reader);
    resource_count_rejection(RESOURCE_BYTES_IN_FLIGHT);
    zk_client_report(client, SLICE("the client reads its replies and events too slowly"));
    zk_client_end(client, ZK_END_LIMIT);
    zk_fifo_free(&client->order.output);
    shutdown(h2o_socket_get_fd(client->connection.socket), SHUT_RDWR);
}

static void count_bytes(struct zk_client *client, size_t bytes, size_t unread)
{
    pool_resize(pool(), zk_thread.loop->metrics, client->counted_bytes, bytes);
    client->counted_bytes = bytes;
    client->reader.evict = evict;
    pool_set_unread(&zk_thread.loop->dispatcher.readers, &client->reader,
                    unread > POOL_SMALL_BYTES ? unread : 0);
}

/* A client whose socket is full loses early, so that memory remains for the requests of others. */
static bool is_too_far_behind(struct zk_client *client)
{
    struct zk_order *order = &client->order;
    order->event_bytes = lesser(order->event_bytes, zk_fifo_bytes(&order->output).size);
    size_t behind = order->event_bytes + order->held.size;
    enum pool_class class = byte_socket_is_full(&client->connection) ? POOL_LASTING : POOL_OUTCOME;
    return behind > EVENTS_BEHIND_MAX || !pool_admits_more(pool(), class, 0, 0, behind);
}

void zk_flow_update(struct zk_client *client)
{
    const struct zk_order *order = &client->order;
    size_t unread = zk_fifo_bytes(&order->output).size + order->held.size;
    bool paused = must_pause(client);
    if (paused != client->paused) byte_socket_set_paused(&client->connection, paused);
    if (paused && !client->paused) zk_client_wake(client); /* It needs a timer. */
    client->paused = paused;
    /* The call has a second copy of the run. */
    count_bytes(client,
                client->framer.partial.capacity + client->intake.unparsed.buffer.capacity +
                    order->queue.buffer.size + 2 * arena_size(&order->run.arena) + order->run.bodies.size +
                    order->output.consumed + unread,
                unread);
    if (client->phase != ZK_ENDED && is_too_far_behind(client)) evict(&client->reader);
}

/* Each connection reads once before it can pause, and very many of them could exhaust the memory with that. */
void zk_flow_count_input(struct zk_client *client)
{
    size_t before = client->counted_bytes;
    zk_flow_update(client);
    if (client->counted_bytes <= before + POOL_SMALL_BYTES || !pool_is_short(pool(), POOL_OUTCOME)) return;
    resource_count_rejection(RESOURCE_BYTES_IN_FLIGHT);
    zk_client_report(client, SLICE("the requests in progress use all of this node's memory for requests"));
    zk_client_end(client, ZK_END_LIMIT);
}

/* --- memory for runs --- */

static void set_starved(struct zk_client *client, bool starved)
{
    if (starved && !client->is_starved) CHAIN_APPEND(&zk_thread.starved, client, starved_link);
    if (!starved && client->is_starved) CHAIN_REMOVE(&zk_thread.starved, client, starved_link);
    client->is_starved = starved;
}

/* Queued requests may fill the budget, and only running them frees it. One connection at a time may therefore exceed it. */
size_t zk_flow_admit_run(struct zk_client *client)
{
    enum { DECODED_GROWTH = 20, USUAL_RUN_BYTES = 64 * 1024 }; /* A multi of short parts grows most. */
    struct slice queue = zk_fifo_bytes(&client->order.queue);
    if (!queue.size || client->order.state != ZK_ORDER_IDLE) return 0;
    size_t first = jute_read_bytes(&(struct jute_reader){.rest = queue}).size;
    bool admitted = client == zk_thread.favored ||
                    pool_admits(pool(), POOL_REQUEST,
                                DECODED_GROWTH * larger(first, lesser(queue.size, USUAL_RUN_BYTES)));
    set_starved(client, !admitted && first > POOL_TINY_BYTES);
    return admitted ? ZNODE_WRITES_MAX : !client->is_starved;
}

bool zk_flow_next_turn(void)
{
    if (zk_thread.favored && zk_thread.favored->work.operation) return false;
    zk_thread.favored = zk_thread.starved.first;
    if (!zk_thread.favored) return false;
    set_starved(zk_thread.favored, false);
    zk_client_wake(zk_thread.favored);
    return true;
}

void zk_flow_close(struct zk_client *client)
{
    set_starved(client, false);
    if (zk_thread.favored == client) zk_thread.favored = NULL;
    count_bytes(client, 0, 0);
}
