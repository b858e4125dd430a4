// links: api lib support
/* A minimal second protocol on api/call/, without sockets or h2o. It multiplexes requests on a connection and
 * records what it would send. The tests play the node's part through the mailbox. */
#include "api/call/call.h"
#include "base/memory.h"
#include "base/resource.h"
#include "coord/primitive/backup.h"
#include "coord/primitive/kv/kv.h"
#include "tests/support/calls.h"
#include "tests/unit/api/api_tables.h"
#include "tests/unit/cmocka_all.h"

static const struct operation *const take = &thing_operations[0], *const get = &thing_operations[1];
static const struct operation watch = {.kind = OPERATION_STREAM, .may = MAY_READ, .args = &thing_record};
static const struct operation hold = {
    .kind = OPERATION_STREAM, .may = MAY_USE, .flags = OPERATION_WAITS, .args = &thing_record};
static const struct operation renew = {
    .kind = OPERATION_RENEWAL, .effect = EFFECT_KEEPS, .may = MAY_USE, .args = &thing_record};

enum { FREE_BYTES = 1024 * 1024 };

static struct {
    struct dispatcher_shared shared;
    struct dispatcher dispatcher;
    struct metrics *metrics;
    struct client_connection connection;
    struct rpc {
        struct exchange exchange;
        enum outcome outcome; /* 0 until a response or an error has been sent */
        size_t response_size; /* what the protocol reports as the encoded size */
        struct buffer received;
        bool ended;
    } rpcs[4];
    struct call *calls[4]; /* as the node has received them, by the index of their RPC */
    struct notice_chain notices;
} world;

/* --- the protocol --- */

static struct rpc *rpc_of(struct exchange *exchange)
{
    return CONTAINER_OF(exchange, struct rpc, exchange);
}

static struct slice address(const struct client_connection *connection, struct arena *arena)
{
    return arena_printf(arena, "client-%d", (int)connection->address);
}

static size_t encode_response(struct exchange *exchange, const struct call *call)
{
    (void)call;
    return rpc_of(exchange)->response_size;
}

static void finish(struct exchange *exchange, enum outcome outcome)
{
    assert_int_equal(rpc_of(exchange)->outcome, 0);
    rpc_of(exchange)->outcome = outcome;
    exchange_close(exchange);
}

static void send_response(struct exchange *exchange, struct call *call)
{
    finish(exchange, call->response.outcome);
}

static void send_error(struct exchange *exchange, const struct problem *problem)
{
    finish(exchange, problem->outcome);
}

static void begin_stream(struct exchange *exchange)
{
    rpc_of(exchange)->outcome = OUTCOME_OK;
}

static void write_stream(struct exchange *exchange, struct chunk *const *chunks, size_t count, bool last)
{
    struct rpc *rpc = rpc_of(exchange);
    for (size_t i = 0; i < count; i++)
        buffer_add_slice(&rpc->received, slice_of(chunks[i]->bytes, chunks[i]->size));
    rpc->ended = last;
    if (last) exchange_close(exchange);
}

static const struct protocol protocol = {address,    encode_response, send_response,
                                         send_error, begin_stream,    write_stream};

static void submit(size_t index, const struct operation *operation, const void *args, size_t size)
{
    struct rpc *rpc = &world.rpcs[index];
    struct request_info info = {.path = SLICE("/rpc")};
    struct problem problem = {0};
    struct call *call = call_new();
    rpc->outcome = 0;
    exchange_open(&rpc->exchange, &world.connection);
    call_identify(&rpc->exchange, call, &info);
    call->request.operation = operation;
    call->request.args = memcpy(arena_alloc(&call->arena, size), args, size);
    call->request.form = STREAM_NDJSON;
    if ((call_is_vital(operation) ||
         exchange_admit(&rpc->exchange, call->request.caller, 0, &problem) == QUOTA_OK) &&
        call_prepare(&rpc->exchange, call, &info, &problem)) {
        call_submit(&rpc->exchange, call);
        return;
    }
    finish(&rpc->exchange, problem.outcome);
    call_free(call);
}

static void start(size_t index, const struct operation *operation, uint64_t wait_ms)
{
    struct thing_args args = {.name = SLICE("a"), .wait_ms = wait_ms, .count = index};
    submit(index, operation, &args, sizeof args);
}

/* --- the node --- */

/* Returns the number of calls that the node has received. Notices are kept for take_notice. */
static size_t node_receive(void)
{
    struct mail mail = mailbox_take(world.shared.mailbox, SIZE_MAX);
    size_t count = 0;
    CHAIN_SPLICE(&world.notices, &mail.notices, link);
    for (struct call *call = mail.calls.first; call; call = call->link.next, count++)
        world.calls[((const struct thing_args *)call->request.args)->count] = call;
    return count;
}

enum { PASSES_TO_READ_ALL = 2 };

/* Runs one pass of the event loop, and returns the number of calls that reached the node. */
static size_t pass(void)
{
    dispatcher_begin_pass(&world.dispatcher);
    dispatcher_receive(&world.dispatcher);
    dispatcher_end_pass(&world.dispatcher, PASSES_TO_READ_ALL);
    return node_receive();
}

static void node_respond(size_t index, enum outcome outcome)
{
    world.calls[index]->response.outcome = outcome;
    mailbox_deliver(one_call(world.calls[index]));
    pass();
}

static void node_send(struct stream *stream, struct slice bytes, bool last)
{
    struct chunk *chunk = bytes.size ? chunk_new(bytes) : NULL;
    struct stream_batch *batch = stream_batch_new(&world.dispatcher.inbox, chunk, last);
    if (chunk) chunk_release(chunk);
    stream_batch_add(batch, stream);
    mailbox_post(one_batch(batch));
    pass();
}

/* Removes the notice of that kind and number, and returns false if the node has got none. */
static bool take_notice(enum notice_kind kind, uint64_t number)
{
    node_receive();
    CHAIN_EACH (notice, &world.notices, link) {
        if (notice->kind != kind || notice->number != number) continue;
        CHAIN_REMOVE(&world.notices, notice, link);
        if (notice->call) call_free(notice->call);
        free(notice);
        return true;
    }
    return false;
}

static struct stream *open_stream(size_t index, const struct operation *operation, uint64_t *number)
{
    start(index, operation, 0);
    pass();
    struct stream *stream = world.calls[index]->stream;
    *number = world.calls[index]->number;
    node_respond(index, OUTCOME_OK);
    return stream;
}

static int set_up(void **state)
{
    (void)state;
    memset(&world, 0, sizeof world);
    world.shared.mailbox = mailbox_new();
    world.shared.admin = admin_new();
    world.shared.quota = quota_new(&(struct quota_limits){0});
    world.shared.pool = pool_new(FREE_BYTES, 1 << 30);
    world.shared.threads = 1;
    world.metrics = metrics_new();
    dispatcher_open(&world.dispatcher, &world.shared, world.metrics);
    client_connection_open(&world.connection, &world.dispatcher, &protocol, 7);
    return 0;
}

/* Every test must account for all of its notices, calls, streams and chunks. */
static int tear_down(void **state)
{
    (void)state;
    client_connection_close(&world.connection);
    node_receive();
    assert_null(world.notices.first);
    assert_int_equal(world.dispatcher.call_count + world.dispatcher.waiting_count, 0);
    assert_int_equal(world.dispatcher.stream_count + chunk_bytes_alive(), 0);
    assert_true(dispatcher_deadline_ms(&world.dispatcher) == UINT64_MAX);
    for (size_t i = 0; i < sizeof world.rpcs / sizeof *world.rpcs; i++) buffer_free(&world.rpcs[i].received);
    dispatcher_close(&world.dispatcher);
    metrics_free(world.metrics);
    pool_free(world.shared.pool);
    quota_free(world.shared.quota);
    admin_free(world.shared.admin);
    mailbox_free(world.shared.mailbox);
    return 0;
}

/* --- calls --- */

static void calls_of_one_connection_finish_in_any_order(void **state)
{
    (void)state;
    for (size_t i = 0; i < 3; i++) start(i, take, 1000);
    assert_int_equal(node_receive(), 0);
    assert_int_equal(pass(), 3);
    assert_true(world.calls[0]->link.next == world.calls[1] && world.calls[1]->link.next == world.calls[2]);
    assert_int_equal(world.calls[0]->request.wait_ms, 1000);
    node_respond(2, OUTCOME_CREATED);
    assert_true(!world.rpcs[0].outcome && !world.rpcs[1].outcome && world.rpcs[2].outcome == OUTCOME_CREATED);
    node_respond(0, OUTCOME_NO_LEADER);
    node_respond(1, OUTCOME_OK);
    assert_true(world.rpcs[0].outcome == OUTCOME_NO_LEADER && world.rpcs[1].outcome == OUTCOME_OK);
    assert_int_equal(metrics_of(world.metrics, take)->by_outcome[outcome_position(OUTCOME_CREATED)], 1);
}

static void an_abandoned_call_stops_waiting_and_the_others_continue(void **state)
{
    (void)state;
    start(0, take, 1000);
    start(1, take, 1000);
    pass();
    call_abandon(&world.rpcs[0].exchange);
    assert_int_equal(world.rpcs[0].outcome, OUTCOME_OUTCOME_UNKNOWN);
    assert_true(take_notice(NOTICE_GONE, world.calls[0]->number));
    node_respond(0, OUTCOME_WAIT_BROKEN_OFF);
    node_respond(1, OUTCOME_CREATED);
    assert_int_equal(world.rpcs[1].outcome, OUTCOME_CREATED);
}

static void deadlines_follow_the_wait_and_a_late_grant_goes_back(void **state)
{
    (void)state;
    start(0, get, 0);
    start(1, take, 1000);
    pass();
    uint64_t first_ms = world.calls[0]->request.arrived_ms + CALL_TIMEOUT_MS, number = world.calls[1]->number;
    assert_int_equal(dispatcher_deadline_ms(&world.dispatcher), first_ms);
    dispatcher_expire(&world.dispatcher, first_ms - 1);
    assert_int_equal(world.rpcs[0].outcome, 0);
    dispatcher_expire(&world.dispatcher, first_ms);
    assert_true(world.rpcs[0].outcome == OUTCOME_OVERLOADED && !world.rpcs[1].outcome);
    call_shorten_deadline(&world.rpcs[1].exchange, first_ms + 2000);
    assert_int_equal(dispatcher_deadline_ms(&world.dispatcher), first_ms + 1000);
    call_shorten_deadline(&world.rpcs[1].exchange, first_ms + 1);
    dispatcher_expire(&world.dispatcher, first_ms + 1);
    assert_int_equal(world.rpcs[1].outcome, OUTCOME_OUTCOME_UNKNOWN);
    assert_true(take_notice(NOTICE_GONE, number));
    node_respond(0, OUTCOME_OK);
    node_respond(1, OUTCOME_CREATED);
    assert_true(take_notice(NOTICE_UNDELIVERED, number));
}

static void progress_extends_a_deadline(void **state)
{
    (void)state;
    start(0, take, 0);
    pass();
    uint64_t progress_ms = world.calls[0]->request.arrived_ms + 4000;
    world.calls[0]->progress_ms = progress_ms;
    dispatcher_expire(&world.dispatcher, progress_ms + CALL_TIMEOUT_MS - 1);
    assert_int_equal(world.rpcs[0].outcome, 0);
    dispatcher_expire(&world.dispatcher, progress_ms + CALL_TIMEOUT_MS);
    assert_int_equal(world.rpcs[0].outcome, OUTCOME_OUTCOME_UNKNOWN);
    node_respond(0, OUTCOME_DELETE_INCOMPLETE);
}

static void a_closed_connection_gives_up_all_of_its_calls_and_streams(void **state)
{
    (void)state;
    uint64_t stream_number;
    struct stream *stream = open_stream(2, &watch, &stream_number);
    start(0, take, 1000);
    start(1, take, 0);
    pass();
    uint64_t granted = world.calls[1]->number;
    client_connection_close(&world.connection);
    assert_true(take_notice(NOTICE_GONE, world.calls[0]->number) && take_notice(NOTICE_GONE, stream_number));
    node_respond(0, OUTCOME_WAIT_BROKEN_OFF);
    node_respond(1, OUTCOME_CREATED);
    assert_true(take_notice(NOTICE_UNDELIVERED, granted));
    node_send(stream, SLICE("late"), true);
    assert_true(!world.rpcs[0].outcome && !world.rpcs[1].outcome && !world.rpcs[2].received.size);
}

static void only_a_read_loses_its_response_for_lack_of_memory(void **state)
{
    (void)state;
    world.rpcs[0].response_size = world.rpcs[1].response_size = FREE_BYTES + 1;
    start(0, take, 0);
    start(1, get, 0);
    pass();
    call_set_reserved(world.calls[0], FREE_BYTES);
    node_respond(0, OUTCOME_CREATED);
    node_respond(1, OUTCOME_OK);
    assert_int_equal(world.rpcs[0].outcome, OUTCOME_CREATED);
    assert_int_equal(world.rpcs[1].outcome, OUTCOME_OVERLOADED);
    assert_true(pool_admits(world.shared.pool, POOL_REQUEST, FREE_BYTES));
}

static void a_read_above_the_limit_of_its_protocol_is_rejected(void **state)
{
    (void)state;
    world.rpcs[0].response_size = SIZE_MAX;
    start(0, get, 0);
    start(1, &hold, 0);
    pass();
    node_respond(0, OUTCOME_OK);
    assert_int_equal(world.rpcs[0].outcome, OUTCOME_OVERLOADED);
    node_respond(1, OUTCOME_NO_LEADER); /* The node never fed this stream, so it gets no notice. */
    assert_int_equal(world.rpcs[1].outcome, OUTCOME_NO_LEADER);
}

static void a_barrier_is_answered_after_the_requests_that_had_arrived(void **state)
{
    (void)state;
    mailbox_ask_barrier(world.shared.mailbox, 9);
    for (size_t i = 0; i < PASSES_TO_READ_ALL; i++) {
        pass();
        assert_false(take_notice(NOTICE_BARRIER, 9));
    }
    assert_true(dispatcher_begin_pass(&world.dispatcher));
    start(0, &renew, 0);
    assert_int_equal(pass(), 1);
    assert_true(take_notice(NOTICE_BARRIER, 9));
    assert_false(dispatcher_begin_pass(&world.dispatcher));
    node_respond(0, OUTCOME_OK);
}

/* The renewal seems to arrive in the future, so real time cannot end its delay. */
static struct call *gather_renewal(void)
{
    start(0, &renew, 0);
    struct call *call = world.rpcs[0].exchange.call;
    call->request.arrived_ms += 3600000;
    dispatcher_gather(&world.dispatcher, call);
    assert_int_equal(pass(), 0);
    return call;
}

static void a_gathered_renewal_waits_for_a_call_a_barrier_or_its_time(void **state)
{
    (void)state;
    gather_renewal();
    start(1, &renew, 0);
    assert_int_equal(pass(), 2);
    node_respond(0, OUTCOME_OK);
    node_respond(1, OUTCOME_OK);

    gather_renewal();
    mailbox_ask_barrier(world.shared.mailbox, 9);
    size_t submitted = 0;
    while (!take_notice(NOTICE_BARRIER, 9)) submitted += pass();
    assert_int_equal(submitted, 1);
    node_respond(0, OUTCOME_OK);

    uint64_t now_ms = dispatcher_now_ms(&world.dispatcher);
    gather_renewal()->request.arrived_ms = now_ms - GATHER_MS;
    assert_int_equal(dispatcher_deadline_ms(&world.dispatcher), now_ms);
    assert_int_equal(pass(), 1);
    node_respond(0, OUTCOME_OK);
}

static void the_waiting_quota_counts_calls_until_they_end(void **state)
{
    (void)state;
    quota_set(world.shared.quota, &(struct quota_limits){.waiting = 1});
    start(0, take, 1000);
    start(1, take, 1000);
    start(2, take, 0);
    assert_int_equal(world.rpcs[1].outcome, OUTCOME_TOO_MANY_REQUESTS);
    assert_int_equal(pass(), 2);
    node_respond(0, OUTCOME_CREATED);
    node_respond(2, OUTCOME_CREATED);
    start(1, take, 1000);
    assert_int_equal(pass(), 1);
    node_respond(1, OUTCOME_CREATED);
}

static void the_connection_quota_spares_renewals(void **state)
{
    (void)state;
    struct client_connection other;
    struct exchange exchange;
    quota_set(world.shared.quota, &(struct quota_limits){.connections = 1});
    client_connection_open(&other, &world.dispatcher, &protocol, world.connection.address);
    exchange_open(&exchange, &other);
    assert_int_equal(exchange_admit(&exchange, NULL, 0, &(struct problem){0}), QUOTA_OK);
    start(0, get, 0);
    assert_int_equal(world.rpcs[0].outcome, OUTCOME_TOO_MANY_REQUESTS);
    start(1, &renew, 0);
    client_connection_close(&other);
    start(0, get, 0);
    assert_int_equal(pass(), 2);
    node_respond(0, OUTCOME_OK);
    node_respond(1, OUTCOME_OK);
}

static void waits_are_rejected_first_and_renewals_never_for_lack_of_memory(void **state)
{
    (void)state;
    pool_free(world.shared.pool);
    world.shared.pool = pool_new(FREE_BYTES, 4000);
    pool_resize(world.shared.pool, world.metrics, 0, 3000);
    start(0, take, 1000);
    start(1, get, 0);
    start(2, get, 0);
    start(3, &renew, 0);
    assert_int_equal(world.rpcs[0].outcome, OUTCOME_OVERLOADED);
    assert_int_equal(world.rpcs[2].outcome, OUTCOME_OVERLOADED);
    assert_int_equal(pass(), 2);
    node_respond(1, OUTCOME_OK);
    node_respond(3, OUTCOME_OK);
    assert_true(pool_admits_overhead(world.shared.pool, POOL_REQUEST, 999));
}

static void an_abandoned_request_is_in_flight_until_the_node_returns_it(void **state)
{
    static struct {
        struct thing_args args;
        char rest[100000];
    } large = {.args.name = {(const uint8_t *)"a", 1}};
    (void)state;
    submit(0, get, &large, sizeof large);
    pass();
    exchange_close(&world.rpcs[0].exchange);
    assert_true(world.metrics->bytes_in_flight >= sizeof large);
    node_respond(0, OUTCOME_OK);
    assert_int_equal(world.metrics->bytes_in_flight, 0);
}

static void only_two_backups_run_at_a_time(void **state)
{
    (void)state;
    for (size_t i = 0; i < 3; i++) start(i, operation_backup, 0);
    assert_int_equal(world.rpcs[2].outcome, OUTCOME_OVERLOADED);
    assert_int_equal(pass(), 2);
    node_respond(0, OUTCOME_NO_LEADER);
    node_respond(1, OUTCOME_NO_LEADER);
    assert_int_equal(resource_used(RESOURCE_BACKUPS), 0);
}

/* --- streams --- */

static void each_stream_has_one_write_in_flight_and_returns_credit(void **state)
{
    (void)state;
    static const char page[16 * 1024];
    uint64_t slow_number, fast_number;
    struct stream *slow = open_stream(0, &watch, &slow_number), *fast = open_stream(1, &watch, &fast_number);
    node_send(slow, slice_of(page, sizeof page), false);
    node_send(slow, SLICE("a"), false);
    node_send(slow, SLICE("b"), true);
    node_send(fast, slice_of(page, sizeof page), false);
    assert_false(take_notice(NOTICE_CREDIT, fast_number));
    stream_written(&world.rpcs[1].exchange);
    assert_true(take_notice(NOTICE_CREDIT, fast_number));
    assert_true(world.rpcs[0].received.size == sizeof page && !world.rpcs[0].ended);
    stream_written(&world.rpcs[0].exchange);
    assert_true(slice_is(slice_skip(buffer_slice(&world.rpcs[0].received), sizeof page), "ab"));
    assert_true(world.rpcs[0].ended && !world.rpcs[1].ended);
    call_abandon(&world.rpcs[1].exchange);
    assert_true(world.rpcs[1].ended && take_notice(NOTICE_GONE, fast_number));
    node_send(fast, (struct slice){0}, true);
}

static void hold_streams_end_as_lost_if_the_node_hangs(void **state)
{
    (void)state;
    uint64_t hold_number, watch_number;
    mailbox_show(world.shared.mailbox, &(struct node_view){.held_until_ms = 1000});
    struct stream *held = open_stream(0, &hold, &hold_number),
                  *watched = open_stream(1, &watch, &watch_number);
    assert_int_equal(dispatcher_deadline_ms(&world.dispatcher), 1000);
    mailbox_show(world.shared.mailbox, &(struct node_view){.held_until_ms = 2000});
    pass();
    dispatcher_expire(&world.dispatcher, 1999);
    assert_false(world.rpcs[0].ended);
    dispatcher_expire(&world.dispatcher, 2000);
    assert_true(take_notice(NOTICE_HOLD_DROPPED, hold_number));
    assert_true(world.rpcs[0].ended && !world.rpcs[1].ended && take_notice(NOTICE_GONE, hold_number));
    assert_non_null(memmem(world.rpcs[0].received.data, world.rpcs[0].received.size, "\"lost\"", 6));
    node_send(held, (struct slice){0}, true);
    node_send(watched, (struct slice){0}, true);
}

static void shutdown_ends_everything_and_rejects_new_calls(void **state)
{
    (void)state;
    uint64_t number;
    struct stream *stream = open_stream(0, &watch, &number);
    start(1, get, 0);
    pass();
    dispatcher_drain(&world.dispatcher);
    start(2, get, 0);
    assert_true(world.rpcs[0].ended && take_notice(NOTICE_GONE, number));
    assert_true(world.rpcs[1].outcome == OUTCOME_SHUTTING_DOWN &&
                world.rpcs[2].outcome == OUTCOME_SHUTTING_DOWN);
    node_respond(1, OUTCOME_OK);
    node_send(stream, (struct slice){0}, true);
}

static void an_internal_operation_never_reaches_the_node(void **state)
{
    (void)state;
    start(0, operation_by_name(SLICE("lease.expire")), 0);
    assert_int_equal(world.rpcs[0].outcome, OUTCOME_ROUTE_NOT_FOUND);
    assert_int_equal(pass(), 0);
}

static void an_argument_outside_its_bounds_never_reaches_the_node(void **state)
{
    (void)state;
    static const uint8_t key[KV_KEY_MAX + 1];
    struct kv_put_args args = {.key = slice_of(key, sizeof key)};
    submit(0, operation_by_name(SLICE("kv.put")), &args, sizeof args);
    assert_int_equal(world.rpcs[0].outcome, OUTCOME_BAD_FIELD);
    assert_int_equal(pass(), 0);
}

static void the_dispatcher_counts_the_connections_of_every_protocol(void **state)
{
    (void)state;
    const struct protocol other = protocol;
    struct client_connection connection;
    client_connection_open(&connection, &world.dispatcher, &other, 8);
    assert_int_equal(world.dispatcher.connection_count, 2);
    client_connection_close(&connection);
    assert_int_equal(world.dispatcher.connection_count, 1);
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(calls_of_one_connection_finish_in_any_order),
        CASE(an_abandoned_call_stops_waiting_and_the_others_continue),
        CASE(deadlines_follow_the_wait_and_a_late_grant_goes_back),
        CASE(progress_extends_a_deadline),
        CASE(a_closed_connection_gives_up_all_of_its_calls_and_streams),
        CASE(only_a_read_loses_its_response_for_lack_of_memory),
        CASE(a_read_above_the_limit_of_its_protocol_is_rejected),
        CASE(a_gathered_renewal_waits_for_a_call_a_barrier_or_its_time),
        CASE(a_barrier_is_answered_after_the_requests_that_had_arrived),
        CASE(the_waiting_quota_counts_calls_until_they_end),
        CASE(the_connection_quota_spares_renewals),
        CASE(an_internal_operation_never_reaches_the_node),
        CASE(an_argument_outside_its_bounds_never_reaches_the_node),
        CASE(the_dispatcher_counts_the_connections_of_every_protocol),
        CASE(waits_are_rejected_first_and_renewals_never_for_lack_of_memory),
        CASE(an_abandoned_request_is_in_flight_until_the_node_returns_it),
        CASE(only_two_backups_run_at_a_time),
        CASE(each_stream_has_one_write_in_flight_and_returns_credit),
        CASE(hold_streams_end_as_lost_if_the_node_hangs),
        CASE(shutdown_ends_everything_and_rejects_new_calls),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
