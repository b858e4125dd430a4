/* The input of a ZooKeeper connection, in pieces whose size is the first byte. Its requests pass the parser, the order
 * and the state machine. Each must get one reply, and the invariants of the state must hold. */
#include "api/zookeeper/intake.h"
#include "api/zookeeper/order.h"
#include "api/zookeeper/reply.h"
#include "base/check.h"
#include "base/min_max.h"
#include "base/resource.h"
#include "coord/codec/record_bounds.h"
#include "coord/coord.h"
#include "coord/event.h"
#include "tests/support/rows_memory.h"

static struct world {
    struct rows *rows;
    struct arena arena;
    struct zk_orders orders;
    struct zk_order order;
    struct zk_intake intake;
    struct znode_call call;
    size_t requests, replies;
} world;

static bool may_see(struct zk_order *order, const struct zk_change *change)
{
    (void)order;
    return !change->acl.size || znode_acl_allows(change->acl, world.call.ids, ZNODE_MAY_READ);
}

static void replied(struct zk_order *order, const struct zk_request *request)
{
    (void)order;
    world.replies += request->opcode != ZK_RESTORE_WATCH;
}

static void changed(struct zk_order *order)
{
    (void)order;
}

/* Returns the result, or NULL after an error. */
static const void *execute(const struct operation *operation, const void *args)
{
    struct apply apply;
    if (record_check_bounds(operation->args, args, &world.arena).size) return NULL;
    apply_begin(&apply, world.rows, &world.arena, ++world.orders.revision, 1, 1000);
    if (operation->kind == OPERATION_QUERY)
        coord_query(&apply, operation, args);
    else
        coord_apply(&apply, &(struct command){.time_ms = 1000, .operation = operation, .args = args});
    CHAIN_EACH (event, &apply.events, link)
        if (event->primitive == &znode_primitive)
            zk_orders_publish(&world.orders, event->kind->code, slice_skip(event->path, strlen(ZNODE_PREFIX)),
                              event->data);
    return apply.answers.first->outcome == OUTCOME_OK ? apply.answers.first->data : NULL;
}

static void serve(struct zk_run *run)
{
    struct znode_request *requests = arena_alloc(&world.arena, run->count * sizeof *requests);
    for (size_t i = 0; i < run->count; i++) requests[i] = run->requests[i].znode;
    world.call.requests = (struct list){requests, run->count};
    const struct znode_result *result =
        execute(run->kind == ZK_RUN_WRITE ? operation_znode_write : operation_znode_read, &world.call);
    const struct znode_reply failed = {.error = ZNODE_BAD_ARGUMENTS},
                             *replies = result ? result->replies.items : &failed;
    run->answered = result ? result->replies.count : 1;
    for (size_t i = 0; i < run->answered; i++)
        zk_reply_encode(&run->requests[i], &replies[i], world.call.ids, &run->bodies);
    zk_order_finish(&world.order);
    arena_reset(&world.arena);
}

static bool take(struct zk_framer *framer, struct slice piece)
{
    for (;;) {
        struct slice frame;
        bool first = !framer->begun;
        enum zk_framing framing = zk_framer_next(framer, &piece, &frame);
        if (framing == ZK_FRAME_INCOMPLETE || framing == ZK_FRAME_INVALID)
            return framing == ZK_FRAME_INCOMPLETE;
        if (first && !zk_connect_parse(frame, &(struct zk_connect_request){0})) return false;
        if (first) continue;
        world.requests += framing != ZK_FRAME_CONTINUED;
        if (!zk_intake_add(&world.intake, framing, frame, !framer->remaining, &world.order.queue.buffer))
            return false;
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct znode_id ids[] = {{SLICE("ip"), SLICE("127.0.0.1")}, {SLICE("digest"), SLICE("user:hash")}};
    struct zk_framer framer = {.frame_max = size % 2 ? ZK_FIRST_FRAME_MAX : ZNODE_DATA_MAX};
    resource_open(RESOURCE_ZOOKEEPER_WATCHES, 4096);
    world = (struct world){.rows = rows_memory_begun(),
                           .orders = {may_see, replied, changed, .table = {.seed = 0}},
                           .order.orders = &world.orders};
    const struct znode_connected *session =
        execute(operation_znode_connect, &(struct znode_connect_args){.timeout_ms = 4000});
    CHECK(session);
    world.call = (struct znode_call){session->session, session->connection, .ids = {ids, 2}};
    for (size_t at = 1; at < size; at += data[0] + 1u) {
        bool valid = take(&framer, slice_of(data + at, lesser(size - at, data[0] + 1u)));
        for (struct zk_run *run; (run = zk_order_begin(&world.order, ZNODE_WRITES_MAX));) serve(run);
        if (!valid) break;
    }
    coord_check(world.rows, &world.arena);
    zk_order_close(&world.order);
    bool is_unfinished = world.intake.lists > 0;
    CHECK(world.replies + is_unfinished == world.requests && !resource_used(RESOURCE_ZOOKEEPER_WATCHES));
    zk_fifo_free(&world.intake.unparsed);
    zk_fifo_free(&world.order.output);
    buffer_free(&framer.partial);
    arena_free(&world.arena);
    rows_memory_free(world.rows);
    world = (struct world){0};
    return 0;
}
