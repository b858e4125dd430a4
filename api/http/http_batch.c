/* POST /v1/batch: runs each item as a separate call, and sends all responses together.
 *
 * A batch does its work at the beginning of a pass, in steps of a few items, and takes turns with the other
 * batches. Only its renewals start on arrival, because the expiry barrier must not overtake them.
 *
 * A small batch that has only renewals is vital: like a single renewal, it is exempt from the quotas and the
 * connection limits, and may use the node's reserves.
 *
 * Invariant: until its response is sent, a batch is in `ready` or has a call in flight. */
#include "api/http/http.h"

#include "api/call/batch.h"
#include "api/call/unsent_grant.h"
#include "api/server/crowd.h"
#include "base/json_field.h"
#include "base/json_read.h"
#include "coord/grant/grant.h"

enum {
    STEP_ITEMS = 64,
    VITAL_BODY_BYTES = 64 * 1024,
    PASS_BYTES = 512 * 1024, /* the work of one pass, in bytes of requests and responses */
    ITEM_BYTES = 512,        /* the further work for each item, in the same unit */
    BUSY_CALLS = 2048,       /* With this many calls in flight, each batch runs only one step at a time. */
    RESERVED_BYTES = POOL_TINY_BYTES,   /* reserved for each response, so that a batch can always finish */
    RESPONSES_BYTES = 16 * 1024 * 1024, /* Above this total, operations with large responses fail. */
};

struct part {
    struct exchange exchange;
    struct http_batch *batch; /* NULL until the part starts */
    struct batch_item item;
    size_t offset, size; /* of its response in batch->responses */
    bool withheld;       /* Its response did not fit. */
};

/* It is stored in the pool of its request. */
struct http_batch {
    CHAIN_LINK(http_batch) link;
    struct request *request;
    struct conditions headers;
    struct request_info info;
    struct buffer responses; /* in the order in which the parts finished */
    struct pool_share *share;
    struct call_chain grants; /* See unsent_grant.h. */
    size_t counted_before;    /* the connection's bytes in flight without the batch */
    uint64_t deadline_ms;     /* No part starts after this time. */
    bool is_ready, half_closed, may_grant, vital;
    bool gathers;                              /* See dispatcher_gather. */
    bool succeeded, rejected, unauthenticated; /* These are true if they hold for any part. */
    size_t count, next, running;
    struct part parts[];
};

static __thread CHAIN(, http_batch) ready;

static struct loop *loop_of(const struct http_batch *batch)
{
    return batch->request->connection->loop;
}

static void set_ready(struct http_batch *batch, bool is_ready)
{
    if (batch->is_ready == is_ready) return;
    batch->is_ready = is_ready;
    if (is_ready && batch->vital)
        CHAIN_PREPEND(&ready, batch, link);
    else if (is_ready)
        CHAIN_APPEND(&ready, batch, link);
    else
        CHAIN_REMOVE(&ready, batch, link);
}

/* --- the response of a part --- */

/* Finishes a part. The body of its response is in loop->scratch. */
static void keep_reply(struct part *part, const struct reply *reply)
{
    struct http_batch *batch = part->batch;
    struct slice body = json_trim(buffer_slice(&loop_of(batch)->scratch));
    struct json json = {&batch->responses, false};
    part->offset = batch->responses.size;
    json_open(&json, '{');
    json_uint_field(&json, "status", (uint64_t)reply->status);
    if (reply->has_revision) json_uint_field(&json, "revision", reply->revision);
    if (reply->replayed) json_bool_field(&json, "replayed", true);
    if (reply->retry_s) json_uint_field(&json, "retry_after", reply->retry_s);
    if (reply->request.size) json_text_field(&json, "request_id", reply->request);
    if (reply->status >= 400)
        batch_write_key(&part->item, (size_t)(part - batch->parts), &batch->headers, &json);
    if (body.size) json_raw_field(&json, "body", body);
    json_close(&json, '}');
    part->size = batch->responses.size - part->offset;
    pool_share_set_unsent(batch->share, batch->responses.size);
    if (part->size > RESERVED_BYTES) flight_add(batch->request->connection, part->size - RESERVED_BYTES);
    batch->succeeded |= reply->status < 400;
    batch->unauthenticated |= reply->status == 401;
    batch->rejected |= reply->status == 401 || reply->status == 403;
    exchange_close(&part->exchange);
    if (--batch->running == 0 || batch->next < batch->count) set_ready(batch, true);
}

/* Keeps only the short top-level values of a body, as for a retry whose response was too large to store. */
static void truncate_body(struct buffer *body)
{
    enum { VALUE_BYTES_MAX = 255 + 2 /* the quotes */ };
    struct buffer kept = {0};
    struct slice name, value;
    for (struct slice rest = json_inside(json_trim(buffer_slice(body))); json_next(&rest, &name, &value);)
        if (value.size <= VALUE_BYTES_MAX && value.data[0] != '[' && value.data[0] != '{')
            buffer_printf(&kept, "%.*s:%.*s,", SLICE_ARGS(name), SLICE_ARGS(value));
    buffer_add_text(&kept, "\"response_truncated\":true}");
    body->size = strlen("{");
    buffer_add_slice(body, buffer_slice(&kept));
    buffer_free(&kept);
}

/* The node stops the writes of a batch at RESPONSES_BYTES. They exceed that only if it has underestimated them. */
static size_t encode_part(struct exchange *exchange, const struct call *call)
{
    struct part *part = CONTAINER_OF(exchange, struct part, exchange);
    struct loop *loop = loop_of(part->batch);
    const struct operation *operation = call->request.operation;
    struct route route = {.operation = operation};
    if (operation->result) route.revision = record_field(operation->result, SLICE("revision"));
    bool full = part->batch->responses.size >= RESPONSES_BYTES;
    part->withheld = full && call_is_read(call) && response_is_large(call);
    if (part->withheld) return SIZE_MAX;
    loop->scratch.size = 0;
    http_thread.reply = reply_to_call(&route, call, REPLY_JSON, &loop->scratch);
    size_t size = loop->scratch.size;
    if (call_is_read(call))
        part->withheld = size > RESERVED_BYTES && (full || !pool_admits_more(call->pool, POOL_REQUEST, size,
                                                                             part->batch->responses.size, 0));
    else if (part->batch->responses.size / 2 >= RESPONSES_BYTES && size > POOL_SMALL_BYTES &&
             !call_is_vital(operation))
        truncate_body(&loop->scratch);
    return part->withheld ? SIZE_MAX : loop->scratch.size;
}

static void on_part_response(struct exchange *exchange, struct call *call)
{
    struct part *part = CONTAINER_OF(exchange, struct part, exchange);
    keep_reply(part, &http_thread.reply);
    struct call *grant = unsent_grant_keep(call);
    if (!grant) return;
    CHAIN_APPEND(&part->batch->grants, grant, link);
    flight_add(part->batch->request->connection, arena_size(&grant->arena));
}

static void on_part_error(struct exchange *exchange, const struct problem *problem)
{
    struct part *part = CONTAINER_OF(exchange, struct part, exchange);
    struct buffer *scratch = &loop_of(part->batch)->scratch;
    struct problem shown = *problem;
    if (part->withheld)
        shown.detail = SLICE("the responses of this batch are too large in total; retry this operation in a "
                             "smaller batch");
    scratch->size = 0;
    struct reply reply = reply_to_problem(&shown, scratch);
    keep_reply(part, &reply);
}

static const struct protocol part_protocol = {
    .encode_response = encode_part,
    .send_response = on_part_response,
    .send_error = on_part_error,
};

/* --- starting parts --- */

static bool is_renewal(const struct part *part)
{
    return part->item.operation && call_is_vital(part->item.operation);
}

/* Renewals do not wait for their step, so they are limited here. Even vital batches leave half of the
 * reserve of calls to single renewals. The result for a list of leases is many times larger than the list. */
static bool reserve_for_renewal(struct part *part, struct problem *problem)
{
    enum { GROWTH = 64, BYTES_MAX = 4 * 1024 * 1024 };
    const struct dispatcher *dispatcher = &loop_of(part->batch)->dispatcher;
    const struct pool *pool = dispatcher->shared->pool;
    size_t bytes = part->item.text.size < BYTES_MAX / GROWTH ? part->item.text.size * GROWTH : BYTES_MAX;
    enum pool_class class = part->batch->vital ? POOL_VITAL : POOL_REQUEST;
    size_t reserve = part->batch->vital ? dispatcher->calls_max / 8 : 0;
    if (dispatcher->call_count < dispatcher->calls_max + reserve &&
        pool_admits_more(pool, class, bytes, part->batch->request->connection->bytes, 0) &&
        pool_admits_overhead(pool, class, 0)) {
        flight_add(part->batch->request->connection, bytes);
        return true;
    }
    enum resource lacking =
        pool_admits_overhead(pool, class, 0) ? RESOURCE_BYTES_IN_FLIGHT : RESOURCE_REQUEST_MEMORY;
    if (dispatcher->call_count >= dispatcher->calls_max + reserve) lacking = RESOURCE_REQUESTS;
    *problem = problem_overloaded(
        lacking, "this node is overloaded; send the renewal as a separate request, which has priority");
    return false;
}

/* The response of a write is kept even without memory, so a batch that has outgrown its reservation stops. */
static bool lacks_memory_for_write(const struct part *part)
{
    const struct http_batch *batch = part->batch;
    return part->item.operation && part->item.operation->kind == OPERATION_COMMAND &&
           (batch->grants.first || batch->responses.size > batch->next * RESERVED_BYTES) &&
           pool_is_short(loop_of(batch)->api->shared.pool, POOL_REQUEST);
}

/* The quotas have counted the first part together with the batch. */
static bool admit_part(struct part *part, const struct call *call, struct problem *problem)
{
    if (loop_now_ms(loop_of(part->batch)) >= part->batch->deadline_ms) {
        *problem = problem_overloaded(
            RESOURCE_RESPONSE_TIME, "the operation did not run, because the rest of its batch took too long");
        return false;
    }
    if (is_renewal(part)) return reserve_for_renewal(part, problem);
    if (lacks_memory_for_write(part)) {
        *problem = problem_overloaded(
            RESOURCE_BYTES_IN_FLIGHT,
            "the operation did not run, because this node has no memory left for its response");
        return false;
    }
    return part == part->batch->parts ||
           exchange_admit(&part->exchange, call->request.caller, part->item.text.size, problem) == QUOTA_OK;
}

/* Returns the bytes that decoding has needed beyond the usual. */
static size_t start_part(struct http_batch *batch, size_t position)
{
    struct part *part = &batch->parts[position];
    struct problem problem = {0};
    struct call *call = call_new();
    call->request.covered_bytes = RESERVED_BYTES;
    call->share = pool_share_hold(batch->share);
    part->batch = batch;
    batch->running++;
    batch->info.body_size = part->item.text.size;
    exchange_open_part(&part->exchange, &batch->request->exchange, &part_protocol);
    call_identify(&part->exchange, call, &batch->info);
    if (admit_part(part, call, &problem) &&
        batch_read_item(&part->item, position, &batch->headers, call, &problem) &&
        call_prepare(&part->exchange, call, &batch->info, &problem)) {
        call_submit(&part->exchange, call);
        if (batch->gathers) dispatcher_gather(&loop_of(batch)->dispatcher, call);
        if (batch->half_closed) call_shorten_deadline(&part->exchange, batch->deadline_ms);
        return call->excess_bytes;
    }
    size_t decoded = arena_used(&call->arena);
    exchange_count_unsubmitted(&part->exchange, part->item.operation, problem.outcome);
    batch->rejected = true;
    on_part_error(&part->exchange, &problem);
    call_free(call);
    return decoded > POOL_SMALL_BYTES ? decoded : 0;
}

/* Batches leave at least half of the node's limits to single requests. */
static bool is_busy(const struct dispatcher *dispatcher)
{
    return dispatcher->call_count - dispatcher->waiting_count >= BUSY_CALLS ||
           dispatcher->call_count >= dispatcher->calls_max / 2 ||
           pool_is_short(dispatcher->shared->pool, POOL_IDLE) ||
           !pool_admits_overhead(dispatcher->shared->pool, POOL_IDLE, 0);
}

/* Returns the work that it has done. */
static size_t start_step(struct http_batch *batch)
{
    size_t work = 0;
    for (size_t i = 0; i < STEP_ITEMS && work < PASS_BYTES && batch->next < batch->count; i++) {
        size_t position = batch->next++;
        if (!batch->parts[position].batch) work += start_part(batch, position);
        work += ITEM_BYTES + batch->parts[position].item.text.size;
    }
    set_ready(batch, true);
    return work;
}

/* --- ending a batch --- */

/* Cancels the calls in flight and undoes the grants that were not sent. A second call has no effect. */
static void close_batch(void *arg)
{
    struct http_batch *batch = arg;
    if (!batch->request) return;
    for (size_t i = 0; batch->running && i < batch->count; i++) exchange_close(&batch->parts[i].exchange);
    CHAIN_EACH (grant, &batch->grants, link) unsent_grant_undo(&loop_of(batch)->dispatcher, grant);
    buffer_free(&batch->responses);
    pool_share_release(batch->share);
    set_ready(batch, false);
    request_release(batch->request);
    batch->request->batch = NULL;
    batch->request = NULL;
}

void batch_abandon(struct request *request)
{
    struct loop *loop = request->connection->loop;
    close_batch(request->batch);
    metric_add(&loop->metrics->gone, 1);
    send_problem(loop, request->req,
                 &(struct problem){.outcome = OUTCOME_OUTCOME_UNKNOWN,
                                   .detail = SLICE("the client closed its side of the connection")});
}

void batch_shorten_deadline(struct http_batch *batch, uint64_t at_ms)
{
    if (!batch->may_grant) return;
    batch->half_closed = true;
    if (at_ms < batch->deadline_ms) batch->deadline_ms = at_ms;
    for (size_t i = 0; i < batch->count; i++) call_shorten_deadline(&batch->parts[i].exchange, at_ms);
}

static void write_responses(const struct http_batch *batch, struct buffer *out)
{
    out->size = 0;
    buffer_add_text(out, "{\"responses\":[");
    for (size_t i = 0; i < batch->count; i++) {
        if (i) buffer_add_byte(out, ',');
        buffer_add(out, batch->responses.data + batch->parts[i].offset, batch->parts[i].size);
    }
    buffer_add_text(out, "]}\n");
}

/* A batch without any success is throttled like a single rejected request. */
static void finish(struct http_batch *batch)
{
    const struct reply reply = {.status = 200, .type = "application/json", .renewal = batch->vital};
    struct request *request = batch->request;
    struct loop *loop = loop_of(batch);
    if (batch->half_closed && loop_now_ms(loop) >= batch->deadline_ms) {
        batch_abandon(request);
        return;
    }
    write_responses(batch, &loop->scratch);
    CHAIN_EACH (grant, &batch->grants, link) call_free(grant);
    batch->grants = (struct call_chain){0};
    close_batch(batch);
    if (batch->unauthenticated) client_connection_count_error(&request->connection->client, true);
    if (batch->rejected && !batch->succeeded) {
        send_refusal(loop, request->req, &reply, buffer_slice(&loop->scratch));
        return;
    }
    connection_set_bytes(request->connection, batch->counted_before);
    send_reply(loop, request->req, &reply, buffer_slice(&loop->scratch));
}

bool batches_begin_pass(void)
{
    bool any = ready.first != NULL;
    for (size_t work = 0; ready.first && work < PASS_BYTES;) {
        struct http_batch *batch = ready.first;
        set_ready(batch, false);
        if (batch->next < batch->count) {
            if (!batch->running || !is_busy(&loop_of(batch)->dispatcher)) work += start_step(batch);
        } else if (!batch->running) {
            if (!batch->vital) work += batch->responses.size;
            finish(batch);
        }
    }
    return any;
}

/* --- a new batch --- */

static size_t reserved_bytes(const struct batch_items *items)
{
    return items->count * (sizeof(struct part) + RESERVED_BYTES);
}

static void begin(struct request *request, const struct request_head *head, const struct request_info *info,
                  const struct batch_items *items, bool vital)
{
    struct connection *connection = request->connection;
    struct http_batch *batch = request->batch = h2o_mem_alloc_shared(
        &request->req->pool, sizeof *batch + items->count * sizeof(struct part), close_batch);
    *batch = (struct http_batch){.request = request,
                                 .headers = head->conditions,
                                 .info = *info,
                                 .share = pool_share_new(RESPONSES_BYTES),
                                 .counted_before = connection->bytes,
                                 .deadline_ms = loop_now_ms(connection->loop) + CALL_TIMEOUT_MS,
                                 .vital = vital,
                                 .gathers = vital && crowd_note_renewals(connection),
                                 .next = vital ? items->count : 0,
                                 .count = items->count};
    batch->headers.batch_size = items->count;
    flight_add(connection, reserved_bytes(items));
    request_watch(request);
    for (size_t i = 0; i < items->count; i++) {
        batch->parts[i] = (struct part){.item = items->each[i]};
        batch->may_grant |= items->each[i].operation && grant_may_need_undo(items->each[i].operation);
        if (is_renewal(&batch->parts[i])) start_part(batch, i);
    }
    set_ready(batch, !vital || !batch->running);
}

static bool has_only_a_few_renewals(const struct batch_items *items)
{
    for (size_t i = 0; i < items->count; i++)
        if (!items->each[i].operation || items->each[i].operation->kind != OPERATION_RENEWAL) return false;
    return items->count && items->count <= RENEWAL_BATCH_ITEMS_MAX;
}

static bool check_target(const struct request_head *head, struct slice query, struct problem *problem)
{
    if (!slice_is(head->method, "POST"))
        *problem = (struct problem){.outcome = OUTCOME_METHOD_NOT_ALLOWED,
                                    .detail = SLICE("this method is not allowed on this path; use POST"),
                                    .allow = "POST"};
    else if (query.size)
        *problem = (struct problem){
            .outcome = OUTCOME_BAD_FIELD,
            .detail = SLICE("a batch has no query parameters; put the arguments into its operations")};
    else
        return true;
    return false;
}

void serve_batch(struct request *request, const struct request_head *head, struct slice path,
                 struct slice query)
{
    struct loop *loop = request->connection->loop;
    bool small = request->req->entity.len <= VITAL_BODY_BYTES;
    if (!small && !connection_has_room(request->connection)) {
        refuse_over_limit(loop, request->req, request->connection->over_limit);
        return;
    }
    struct request_info info = request_info_of(request, head, path);
    struct problem problem = {0};
    struct batch_items items;
    struct call *call = call_new();
    call_identify(&request->exchange, call, &info);
    bool valid =
        check_target(head, query, &problem) &&
        batch_split(slice_of_iovec(request->req->entity), &head->conditions, &call->arena, &items, &problem);
    for (size_t i = 1; valid && i < items.count; i++) info.body_size -= items.each[i].text.size;
    bool vital = valid && small && has_only_a_few_renewals(&items);
    if (!vital && !connection_has_room(request->connection)) {
        refuse_over_limit(loop, request->req, request->connection->over_limit);
    } else if (!vital &&
               (!request_admit(request, call->request.caller, info.body_size, &problem) || !valid)) {
        refuse(loop, request->req, NULL, &problem);
    } else if (!pool_admits(loop->api->shared.pool, vital ? POOL_VITAL : POOL_REQUEST,
                            reserved_bytes(&items))) {
        problem = problem_overloaded(RESOURCE_BYTES_IN_FLIGHT,
                                     "this node has no memory left for the responses of a batch; "
                                     "retry later or use another node");
        refuse(loop, request->req, NULL, &problem);
    } else {
        begin(request, head, &info, &items, vital);
    }
    call_free(call);
}
