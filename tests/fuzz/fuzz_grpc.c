/* One gRPC connection, with the real services behind it. The first byte of the input selects the size of the
 * pieces in which the rest arrives after the HTTP/2 preface, and the second selects how the node responds. */
#include "api/etcd/grpc.h"
#include "api/http/origin_check.h"
#include "base/check.h"
#include "coord/lease/lease.h"

#include <stdlib.h>

enum { CAPACITY_BYTES = 2 * 1024 * 1024, OUTPUT_BYTES = 4096 };
enum { NODE_IS_SLOW = 1, CLIENT_IS_SLOW = 2, OVER_LIMIT = 4, SHUTS_DOWN = 8, TIME_PASSES = 16 };

static struct dispatcher_shared shared;
static struct dispatcher dispatcher;
static struct rpc_host *host;
static unsigned mode, responses;

static struct slice address(const struct client_connection *connection, struct arena *arena)
{
    (void)connection, (void)arena;
    return SLICE("client");
}

static void on_output(void *context)
{
    (void)context;
}

static enum resource lacking(void *context)
{
    (void)context;
    return mode & OVER_LIMIT ? RESOURCE_CONNECTIONS : RESOURCE_NONE;
}

/* Renewals succeed, so that streams have output. Everything else fails in one of several ways. */
static void respond(struct call *call)
{
    static const enum outcome errors[] = {OUTCOME_NO_LEADER, OUTCOME_OUTCOME_UNKNOWN, OUTCOME_SENSELESS,
                                          OUTCOME_FORBIDDEN};
    static const struct lease_result renewed = {.expires_in_ms = 5000};
    call->response.outcome = errors[responses++ % (sizeof errors / sizeof *errors)];
    call->response.detail = SLICE(" a detail with 100% \r\n unusual \xff bytes ");
    if (call->request.operation != operation_lease_renew) return;
    call->response.outcome = OUTCOME_OK;
    call->response.result = &renewed;
}

static void run_node(void)
{
    struct mail mail = mailbox_take(shared.mailbox, SIZE_MAX);
    CHAIN_EACH (notice, &mail.notices, link) {
        if (notice->call) call_free(notice->call);
        free(notice);
    }
    CHAIN_EACH (call, &mail.calls, link) respond(call);
    mailbox_deliver(mail.calls);
}

static void pass(bool node_runs)
{
    uint64_t now_ns = dispatcher.now_ns + (mode & TIME_PASSES ? 3000000000u : 0);
    dispatcher_begin_pass(&dispatcher);
    dispatcher.now_ns = now_ns;
    dispatcher_receive(&dispatcher);
    dispatcher_expire(&dispatcher, dispatcher_now_ms(&dispatcher));
    rpc_host_run(host);
    dispatcher_end_pass(&dispatcher, 1);
    if (node_runs) run_node();
}

static void drain_output(struct grpc *grpc)
{
    struct buffer out = {0};
    while (grpc_output(grpc, &out, OUTPUT_BYTES)) out.size = 0;
    buffer_free(&out);
}

static struct origin_check *origin_check;

static void serve(struct client_connection *connection, struct slice input, size_t piece)
{
    struct grpc *grpc = grpc_new(&(struct grpc_options){.host = host,
                                                        .origin_check = origin_check,
                                                        .connection = connection,
                                                        .on_output = on_output,
                                                        .lacking = lacking});
    grpc_input(grpc, SLICE("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0"));
    for (size_t at = 0; at < input.size; at += piece) {
        grpc_input(grpc, slice_of(input.data + at, input.size - at < piece ? input.size - at : piece));
        if ((mode & SHUTS_DOWN) && at >= input.size / 2) grpc_go_away(grpc);
        pass(!(mode & NODE_IS_SLOW));
        grpc_tick(grpc);
        if (mode & CLIENT_IS_SLOW) continue;
        drain_output(grpc);
        if (grpc_is_done(grpc)) break;
    }
    pass(!(mode & NODE_IS_SLOW));
    if (mode & SHUTS_DOWN) rpc_host_drain(host);
    drain_output(grpc);
    grpc_free(grpc);
}

static void set_up(void)
{
    origin_check = origin_check_new("", NULL, NULL);
    shared.mailbox = mailbox_new();
    /* The metrics need a whole server. They are protected here, and `respond` denies every access. */
    mailbox_show(shared.mailbox, &(struct node_view){.access_on = true});
    shared.admin = admin_new();
    shared.quota = quota_new(&(struct quota_limits){0});
    shared.pool = pool_new(CAPACITY_BYTES, 1 << 30);
    shared.threads = 1;
    dispatcher_open(&dispatcher, &shared, metrics_new());
    dispatcher.now_ns = 1000000000;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct protocol protocol = {.address = address};
    struct client_connection connection;
    if (size < 2) return 0;
    if (!dispatcher.shared) set_up();
    mode = data[1];
    responses = mode >> 6;
    static struct rpc_counts counts;
    host = rpc_host_new(&dispatcher, &counts);
    client_connection_open(&connection, &dispatcher, &protocol, 1);
    serve(&connection, slice_of(data + 2, size - 2), data[0] ? data[0] + size / 64 : size);
    client_connection_close(&connection);
    do pass(true);
    while (dispatcher.call_count || rpc_host_deadline_ms(host) == 0);
    CHECK(rpc_host_deadline_ms(host) == UINT64_MAX);
    rpc_host_free(host);
    CHECK(pool_admits(shared.pool, POOL_REQUEST, CAPACITY_BYTES) && !dispatcher.readers.first &&
          !dispatcher.starved.count && !dispatcher.stream_count && !dispatcher.connection_count);
    return 0;
}
