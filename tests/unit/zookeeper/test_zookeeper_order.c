// links: api lib support
/* Delays the execution of runs, their responses and the feed at random. Each connection must still get exactly the
 * bytes that a server without any delays would have sent. */
#include "api/zookeeper/jute.h"
#include "api/zookeeper/order.h"
#include "api/zookeeper/reply.h"
#include "base/resource.h"
#include "tests/unit/cmocka_all.h"

enum { SEEDS = 300, STEPS = 600, CLIENTS = 3, PATHS = 5, CHANGES_MAX = STEPS };
static const char *const paths[PATHS] = {"/", "/a", "/a/b", "/a/b/c", "/ab"};
static const int parents[PATHS] = {-1, 0, 1, 2, 0};

struct client {
    struct zk_order order;
    enum { FREE, SUBMITTED, EXECUTED } call;
    int32_t sent, executed;
    uint64_t seen_revision;
    unsigned watches[PATHS]; /* as the server without delays has them */
    struct buffer expected;
};

static struct world {
    uint64_t random, zxid, revision, changed_at;
    bool exists[PATHS];
    struct zk_orders orders;
    struct client clients[CLIENTS];
    struct change {
        enum znode_event_kind kind;
        int path;
        uint64_t zxid, revision;
    } changes[CHANGES_MAX];
    size_t change_count, published;
} world;

static unsigned draw(size_t below)
{
    world.random = world.random * 6364136223846793005u + 1442695040888963407u;
    return (unsigned)((world.random >> 33) % below);
}

/* --- the server without delays --- */

static void notify(int path, enum zk_event_type type, unsigned one_time)
{
    for (struct client *client = world.clients; client < world.clients + CLIENTS; client++) {
        bool matches = client->watches[path] & (one_time | ZK_WATCH_PERSISTENT);
        for (int above = path; above >= 0 && type != ZK_CHILDREN_CHANGED; above = parents[above])
            matches |= (client->watches[above] & ZK_WATCH_RECURSIVE) != 0;
        client->watches[path] &= ~one_time;
        if (matches) zk_write_event(type, (int64_t)world.zxid, slice_text(paths[path]), &client->expected);
    }
}

/* A setData creates a missing znode here, and a znode needs no parent. */
static enum zk_error change(int path, bool deletes)
{
    enum znode_event_kind kind = world.exists[path] ? ZNODE_DATA_CHANGED : ZNODE_CREATED;
    if (deletes && (!path || !world.exists[path])) return ZK_NO_NODE;
    if (deletes) kind = ZNODE_DELETED;
    world.exists[path] = !deletes;
    world.changed_at = world.revision;
    world.changes[world.change_count++] = (struct change){kind, path, ++world.zxid, world.revision};
    if (deletes)
        notify(path, ZK_DELETED, ZK_WATCH_DATA | ZK_WATCH_CHILDREN);
    else
        notify(path, kind == ZNODE_CREATED ? ZK_CREATED : ZK_DATA_CHANGED, ZK_WATCH_DATA);
    if (kind != ZNODE_DATA_CHANGED) notify(parents[path], ZK_CHILDREN_CHANGED, ZK_WATCH_CHILDREN);
    return ZK_OK;
}

static void execute_request(struct client *client, struct zk_request *request)
{
    int path = 0;
    enum zk_error error = ZK_OK;
    while (path < PATHS - 1 && !slice_is(request->path, paths[path])) path++;
    assert_int_equal(request->xid, ++client->executed);
    if (request->opcode == ZK_SYNC) assert_int_not_equal(client->order.run.kind, ZK_RUN_READ);
    if (request->opcode == ZK_SET_DATA || request->opcode == ZK_DELETE) {
        assert_int_equal(client->order.run.kind, ZK_RUN_WRITE);
        error = change(path, request->opcode == ZK_DELETE);
    } else if (request->opcode < ZK_SYNC && !world.exists[path]) {
        error = ZK_NO_NODE;
    }
    request->reply = (struct zk_reply){.zxid = world.zxid, .error = error};
    if (!error || request->opcode == ZK_EXISTS) client->watches[path] |= request->watch;
    if (request->opcode == ZK_REMOVE_WATCHES) {
        if (!(client->watches[path] & request->checked_watches)) error = ZK_NO_WATCHER;
        client->watches[path] &= ~request->checked_watches;
    }
    zk_write_reply(request->xid, world.zxid, error, (struct slice){0}, &client->expected);
}

/* A run may be rejected, or end early. */
static void execute(struct client *client)
{
    struct zk_run *run = &client->order.run;
    assert_true(run->min_revision >= client->seen_revision);
    run->answered = draw(3) ? run->count : draw(run->count);
    if (!run->answered) return;
    world.revision += run->kind == ZK_RUN_WRITE;
    for (size_t i = 0; i < run->answered; i++) execute_request(client, &run->requests[i]);
    run->revision = client->seen_revision = world.revision;
    run->changed_at = world.changed_at;
}

/* --- the steps --- */

static void send_request(struct client *client)
{
    static const int32_t opcodes[] = {ZK_SET_DATA,       ZK_SET_DATA, ZK_SET_DATA,     ZK_DELETE,
                                      ZK_EXISTS,         ZK_GET_DATA, ZK_GET_CHILDREN, ZK_SYNC,
                                      ZK_REMOVE_WATCHES, ZK_ADD_WATCH};
    /* The first client has only one-time watches, so it often has none. */
    int32_t opcode = opcodes[draw(sizeof opcodes / sizeof *opcodes - (client == world.clients))];
    struct buffer frame = {0};
    jute_write_int(&frame, ++client->sent);
    jute_write_int(&frame, opcode);
    jute_write_bytes(&frame, slice_text(paths[draw(PATHS)]));
    if (opcode == ZK_SET_DATA) jute_write_null(&frame);
    if (opcode == ZK_EXISTS || opcode == ZK_GET_DATA || opcode == ZK_GET_CHILDREN)
        jute_write_bool(&frame, draw(3));
    else
        jute_write_int(&frame, (int32_t)(opcode == ZK_REMOVE_WATCHES ? 1 + draw(5) : draw(2)));
    jute_write_bytes(&client->order.queue.buffer, buffer_slice(&frame));
    buffer_free(&frame);
}

static void advance_call(struct client *client)
{
    if (zk_order_begin(&client->order, 1 + draw(12))) {
        assert_int_equal(client->call, FREE);
        client->call = SUBMITTED;
    } else if (client->call == SUBMITTED) {
        execute(client);
        client->call = EXECUTED;
    } else if (client->call == EXECUTED) {
        zk_order_finish(&client->order);
        client->call = FREE;
    }
}

static void advance_feed(void)
{
    if (world.published == world.change_count) return;
    const struct change *next = &world.changes[world.published++];
    zk_orders_publish(&world.orders, next->kind, slice_text(paths[next->path]),
                      &(struct znode_event){.zxid = next->zxid});
    if (world.published == world.change_count || next[1].revision > next->revision)
        world.orders.revision = next->revision;
}

static void step(unsigned feed_speed, bool settling)
{
    struct client *client = &world.clients[draw(CLIENTS)];
    if (!settling && draw(3) == 0) send_request(client);
    if (draw(2)) advance_call(client);
    if (draw(8) < feed_speed) advance_feed();
    if (draw(2)) zk_orders_merge(&world.orders);
    if (!settling && draw(40) == 0) client->order.suspended = true;
    if (client->order.suspended && draw(5) == 0) zk_order_resume(&client->order);
}

static bool may_see(struct zk_order *order, const struct zk_change *seen)
{
    (void)seen;
    assert_false(order->suspended);
    return true;
}

static void replied(struct zk_order *order, const struct zk_request *request)
{
    (void)order, (void)request;
}

static void changed(struct zk_order *order)
{
    (void)order;
}

static void begin(uint64_t seed, size_t watch_bytes)
{
    world = (struct world){
        .random = seed, .exists = {true}, .orders = {may_see, replied, changed, .table = {.seed = seed}}};
    resource_open(RESOURCE_ZOOKEEPER_WATCHES, watch_bytes);
    for (size_t i = 0; i < CLIENTS; i++) world.clients[i].order.orders = &world.orders;
}

static void end(void)
{
    for (struct client *client = world.clients; client < world.clients + CLIENTS; client++) {
        zk_order_close(&client->order);
        zk_fifo_free(&client->order.output);
        buffer_free(&client->expected);
    }
    assert_int_equal(resource_used(RESOURCE_ZOOKEEPER_WATCHES) + world.orders.table.count, 0);
}

static void delays_change_nothing(void **state)
{
    (void)state;
    for (unsigned seed = 1; seed <= SEEDS; seed++) {
        begin(seed, 0);
        for (size_t i = 0; i < STEPS; i++) step(1 + seed % 8, false);
        for (size_t i = 0; i < (size_t)STEPS * 4; i++) step(8, true);
        for (struct client *client = world.clients; client < world.clients + CLIENTS; client++) {
            size_t watches = 0;
            for (size_t i = 0; i < PATHS; i++)
                watches += (size_t)(client->watches[i] >= ZK_WATCH_RECURSIVE) +
                           (client->watches[i] % ZK_WATCH_RECURSIVE > 0);
            if (client->executed != client->sent || watches != client->order.watcher.watches.count ||
                !slice_equal(zk_fifo_bytes(&client->order.output), buffer_slice(&client->expected)))
                fail_msg("seed %u: a connection has different output or watches", seed);
        }
        assert_true(world.orders.events_sent > 10);
        end();
    }
}

/* Returns the number of watches that the connection could set. */
static size_t watch_until_rejected(struct zk_order *order)
{
    for (bool rejected = false; !rejected;) {
        struct buffer *queue = &order->queue.buffer;
        size_t frame = jute_begin_frame(queue);
        jute_write_long(queue, ZK_EXISTS);
        size_t path = jute_begin_frame(queue);
        buffer_printf(queue, "/%06zu", world.orders.table.count);
        jute_end_frame(queue, path);
        jute_write_bool(queue, true);
        jute_end_frame(queue, frame);
        struct zk_run *run = zk_order_begin(order, 1);
        run->requests[0].reply.error = run->requests[0].rejection;
        rejected = run->requests[0].rejection == ZK_QUOTA_EXCEEDED;
        run->answered = 1;
        zk_order_finish(order);
        assert_true(resource_fits(RESOURCE_ZOOKEEPER_WATCHES, 1));
    }
    return order->watcher.watches.count;
}

static void one_connection_leaves_memory_for_the_watches_of_others(void **state)
{
    (void)state;
    begin(1, 1000000);
    size_t first = watch_until_rejected(&world.clients[0].order);
    assert_true(first > 2000 && watch_until_rejected(&world.clients[1].order) > first / 3);
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(delays_change_nothing),
        cmocka_unit_test(one_connection_leaves_memory_for_the_watches_of_others),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
