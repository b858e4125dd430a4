/* See order.h, whose rules the comments cite by number. */
#include "api/zookeeper/order.h"

#include "api/zookeeper/jute.h"
#include "api/zookeeper/reply.h"
#include "base/check.h"
#include "base/heap.h"
#include "base/min_max.h"
#include "base/resource.h"

enum { RUN_BYTES_MAX = 60 * 1000 }; /* Only a single request may make a command large (call_parts.h). */

/* --- events --- */

static void send_event(struct zk_order *order, enum zk_event_type type, int64_t zxid, struct slice path)
{
    size_t before = order->output.buffer.size;
    zk_write_event(type, zxid, path, &order->output.buffer);
    order->event_bytes += order->output.buffer.size - before;
    order->events_sent++;
    order->orders->events_sent++;
}

struct firing {
    struct zk_watch_table *table;
    unsigned kinds;
    bool matched;
};

static void fire_watch(struct zk_watch *watch, void *context)
{
    struct firing *firing = context;
    if (!(watch->kinds & firing->kinds)) return;
    firing->matched = true;
    zk_watch_clear(firing->table, watch, firing->kinds & (ZK_WATCH_DATA | ZK_WATCH_CHILDREN));
}

/* A connection gets one event, however many of its watches match. */
static void fire(struct zk_order *order, const struct zk_change *change)
{
    static const unsigned kinds[] = {
        [ZK_CREATED] = ZK_WATCH_ANY & ~ZK_WATCH_CHILDREN,
        [ZK_DELETED] = ZK_WATCH_ANY,
        [ZK_DATA_CHANGED] = ZK_WATCH_ANY & ~ZK_WATCH_CHILDREN,
        [ZK_CHILDREN_CHANGED] = ZK_WATCH_CHILDREN | ZK_WATCH_PERSISTENT,
    };
    struct firing firing = {.table = &order->orders->table, .kinds = kinds[change->type]};
    zk_watch_visit(firing.table, &order->watcher, change->path, fire_watch, &firing);
    if (firing.matched && order->orders->may_see(order, change))
        send_event(order, change->type, (int64_t)change->zxid, change->path);
}

static void hold(struct zk_order *order, const struct zk_change *change)
{
    jute_write_long(&order->held, (int64_t)change->zxid);
    jute_write_int(&order->held, (int32_t)change->type);
    jute_write_bytes(&order->held, change->path);
    jute_write_bytes(&order->held, change->acl);
}

static void fire_held(struct zk_order *order, struct slice *held, uint64_t through_zxid)
{
    while (held->size) {
        struct jute_reader in = {.rest = *held};
        struct zk_change change = {.zxid = (uint64_t)jute_read_long(&in)};
        if (change.zxid > through_zxid) return;
        change.type = (enum zk_event_type)jute_read_int(&in);
        change.path = jute_read_bytes(&in);
        change.acl = jute_read_bytes(&in);
        *held = in.rest;
        fire(order, &change);
    }
}

static void offer(struct zk_watch *watch, void *context)
{
    const struct zk_change *change = context;
    struct zk_order *order = CONTAINER_OF(watch->watcher, struct zk_order, watcher);
    if (order->offered == order->orders->serial) return;
    order->offered = order->orders->serial;
    order->orders->offered_bytes += sizeof *change + change->path.size + change->acl.size;
    if (order->state != ZK_ORDER_IDLE || order->suspended) /* Rule 3 */
        hold(order, change);
    else
        fire(order, change);
    order->orders->changed(order);
}

static void publish(struct zk_orders *orders, struct zk_change change)
{
    orders->serial++;
    zk_watch_visit(&orders->table, NULL, change.path, offer, &change);
}

void zk_orders_publish(struct zk_orders *orders, enum znode_event_kind kind, struct slice path,
                       const struct znode_event *event)
{
    if (kind == ZNODE_DATA_CHANGED)
        publish(orders, (struct zk_change){ZK_DATA_CHANGED, event->zxid, path, event->acl});
    if (kind != ZNODE_CREATED && kind != ZNODE_DELETED) return;
    const uint8_t *slash = memrchr(path.data, '/', path.size);
    struct slice parent = slice_of(path.data, larger((size_t)(slash - path.data), 1));
    publish(orders, (struct zk_change){kind == ZNODE_CREATED ? ZK_CREATED : ZK_DELETED, event->zxid, path,
                                       event->acl});
    publish(orders, (struct zk_change){ZK_CHILDREN_CHANGED, event->zxid, parent, event->parent_acl});
}

/* --- the watches of requests --- */

static struct zk_watch *find_watch(struct zk_order *order, struct slice path, unsigned kind)
{
    return zk_watch_find(&order->orders->table, &order->watcher, path, kind == ZK_WATCH_RECURSIVE);
}

static struct zk_watch *enter_watch(struct zk_order *order, const struct zk_request *request)
{
    return zk_watch_enter(&order->orders->table, &order->watcher, request->path,
                          request->watch == ZK_WATCH_RECURSIVE);
}

static void expect_watch(struct zk_order *order, struct zk_request *request)
{
    if (zk_watch_has_capacity(&order->watcher)) {
        enter_watch(order, request);
    } else if (!find_watch(order, request->path, request->watch)) {
        resource_count_rejection(RESOURCE_ZOOKEEPER_WATCHES);
        zk_request_reject(request, ZK_QUOTA_EXCEEDED);
    }
}

static void set_watch(struct zk_order *order, const struct zk_request *request)
{
    const struct zk_reply *reply = &request->reply;
    if (reply->missed)
        send_event(order, reply->missed, -1, request->path);
    else if (!reply->error || (reply->error == ZK_NO_NODE && request->opcode == ZK_EXISTS))
        enter_watch(order, request)->kinds |= request->watch;
}

static enum zk_error check_watches(struct zk_order *order, const struct zk_request *request)
{
    struct zk_watch *watches[] = {find_watch(order, request->path, ZK_WATCH_DATA),
                                  find_watch(order, request->path, ZK_WATCH_RECURSIVE)};
    enum zk_error error = ZK_NO_WATCHER;
    for (size_t i = 0; i < 2; i++) {
        if (!watches[i] || !(watches[i]->kinds & request->checked_watches)) continue;
        if (request->opcode == ZK_REMOVE_WATCHES)
            zk_watch_clear(&order->orders->table, watches[i], request->checked_watches);
        error = ZK_OK;
    }
    return error;
}

/* --- runs --- */

/* An authentication changes the rights of the requests after it, so it runs alone. A ping also ends a run. */
static size_t count_frames(struct slice queue, size_t count_max)
{
    struct jute_reader in = {.rest = queue};
    size_t count = 0;
    for (; in.rest.size && count < count_max; count++) {
        int32_t opcode = zk_frame_opcode(jute_read_bytes(&in));
        bool alone = zk_opcode_authenticates(opcode) || opcode == ZK_PING;
        if (alone || queue.size - in.rest.size > RUN_BYTES_MAX) return larger(count, 1);
    }
    return count;
}

/* Reads between writes join their command, because each run of writes costs a commit. */
static void parse_run(struct zk_run *run, struct slice queue, size_t count)
{
    struct jute_reader in = {.rest = queue};
    run->requests = arena_alloc(&run->arena, count * sizeof *run->requests);
    for (size_t i = 0; i < count; i++) {
        struct zk_request *request = &run->requests[i];
        zk_request_parse(arena_copy(&run->arena, jute_read_bytes(&in)), &run->arena, request);
        bool writes = znode_request_writes(&request->znode);
        if (writes && i == 0) run->kind = ZK_RUN_WRITE;
        if (writes && run->kind != ZK_RUN_WRITE) return;
        if (!writes && run->kind == ZK_RUN_WRITE) continue;
        if (request->opcode == ZK_SYNC) run->kind = ZK_RUN_SYNC; /* Rule 6 */
        if (zk_opcode_authenticates(request->opcode)) run->kind = ZK_RUN_AUTHENTICATION;
        run->count = i + 1;
        run->bytes = queue.size - in.rest.size;
    }
}

struct zk_run *zk_order_begin(struct zk_order *order, size_t count_max)
{
    struct zk_run *run = &order->run;
    struct slice queue = zk_fifo_bytes(&order->queue);
    if (order->state != ZK_ORDER_IDLE) return NULL; /* Rule 1 */
    if (!queue.size || order->suspended) return NULL;
    order->state = ZK_ORDER_RUNNING;
    run->min_revision = order->revision; /* Rule 6 */
    parse_run(run, queue, count_frames(queue, count_max));
    for (size_t i = 0; i < run->count; i++)
        if (run->requests[i].watch) expect_watch(order, &run->requests[i]); /* Rule 2 */
    return run;
}

static void end_run(struct zk_order *order)
{
    struct zk_run *run = &order->run;
    for (size_t i = 0; i < run->count; i++) {
        const struct zk_request *request = &run->requests[i];
        if (request->watch)
            zk_watch_clear(&order->orders->table, find_watch(order, request->path, request->watch), 0);
    }
    if (order->state == ZK_ORDER_MERGING) CHAIN_REMOVE(&order->orders->merging, order, link);
    order->state = ZK_ORDER_IDLE;
    arena_free(&run->arena);
    buffer_free(&run->bodies);
    buffer_free(&order->held);
    *run = (struct zk_run){0};
}

static void send_reply(struct zk_order *order, struct zk_request *request, struct slice *bodies)
{
    struct zk_reply *reply = &request->reply;
    if (request->checked_watches && !reply->error) reply->error = check_watches(order, request);
    if (request->opcode != ZK_RESTORE_WATCH)
        zk_write_reply(request->xid, reply->zxid, reply->error, slice_of(bodies->data, reply->size),
                       &order->output.buffer);
    *bodies = slice_skip(*bodies, reply->size);
    order->orders->replied(order, request);
}

static void merge(struct zk_order *order)
{
    struct zk_run *run = &order->run;
    struct slice held = buffer_slice(&order->held), bodies = buffer_slice(&run->bodies);
    size_t answered_bytes = 0;
    if (order->suspended) return;
    if (order->watcher.watches.count && order->orders->revision < run->changed_at) return; /* Rule 4 */
    for (size_t i = 0; i < run->answered; i++) {                                           /* Rule 5 */
        struct zk_request *request = &run->requests[i];
        fire_held(order, &held, request->reply.zxid);
        send_reply(order, request, &bodies);
        if (request->watch) set_watch(order, request);
        answered_bytes += request->size;
    }
    fire_held(order, &held, UINT64_MAX);
    zk_fifo_consume(&order->queue, answered_bytes);
    end_run(order);
    order->orders->changed(order);
}

void zk_order_finish(struct zk_order *order)
{
    CHECK(order->state == ZK_ORDER_RUNNING && order->run.answered <= order->run.count);
    order->state = ZK_ORDER_MERGING;
    order->revision = larger(order->revision, order->run.revision);
    CHAIN_APPEND(&order->orders->merging, order, link);
    merge(order);
}

void zk_orders_merge(struct zk_orders *orders)
{
    CHAIN_EACH (order, &orders->merging, link) merge(order);
}

void zk_order_resume(struct zk_order *order)
{
    order->suspended = false;
    if (order->state != ZK_ORDER_RUNNING) merge(order);
}

static struct slice next_frame(const struct zk_order *order)
{
    return jute_read_bytes(&(struct jute_reader){.rest = zk_fifo_bytes(&order->queue)});
}

bool zk_order_ping_is_next(const struct zk_order *order)
{
    return order->state == ZK_ORDER_IDLE && zk_frame_opcode(next_frame(order)) == ZK_PING;
}

void zk_order_answer_ping(struct zk_order *order)
{
    zk_fifo_consume(&order->queue, JUTE_INT_SIZE + next_frame(order).size);
    zk_write_reply(ZK_PING_XID, 0, ZK_OK, (struct slice){0}, &order->output.buffer);
    order->orders->replied(order, &(struct zk_request){.xid = ZK_PING_XID, .opcode = ZK_PING});
}

void zk_order_close(struct zk_order *order)
{
    end_run(order);
    zk_watcher_free(&order->orders->table, &order->watcher);
    zk_fifo_free(&order->queue);
}
