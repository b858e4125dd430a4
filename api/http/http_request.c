#include "api/http/http.h"

#include "api/call/argument.h"
#include "api/call/caller.h"
#include "api/call/condition.h"
#include "api/http/query.h"
#include "coord/metrics_access.h"

#include <netdb.h>

/* Its bytes, and whether the last of them to arrive were body alone. */
static void note_body(struct loop *loop, const h2o_req_t *req, struct connection *connection)
{
    flight_begin(connection);
    connection->client = 0;
    if (!req->entity.len) return;
    metric_add(&loop->metrics->body_bytes_in, req->entity.len);
    if (connection->socket->bytes_read <= req->entity.len) connection->splits = true;
}

void serve_page(struct loop *loop, h2o_req_t *req, const struct page *page, struct slice method)
{
    size_t row = metrics_row_of_pages(loop->metrics);
    if (!slice_is(method, "GET") && !slice_is(method, "HEAD")) {
        refuse(loop, req, row,
               &(struct problem){.outcome = OUTCOME_METHOD_NOT_ALLOWED, .allow = "GET, HEAD"});
        return;
    }
    enum outcome outcome = OUTCOME_OK;
    loop->scratch.size = 0;
    struct reply reply =
        page->write(&loop->api->pages, loop_view(loop), loop_now_ms(loop), &outcome, &loop->scratch);
    if (!page->vital && !flight_has_room(loop, loop->scratch.size)) {
        metric_add(&loop->metrics->refused[REFUSED_BYTES], 1);
        refuse(loop, req, row, &(struct problem){.outcome = OUTCOME_OVERLOADED});
        return;
    }
    metrics_request(loop->metrics, row, outcome, 0);
    send_reply(loop, req, &reply, buffer_slice(&loop->scratch));
}

/* --- arguments --- */

/* The body as it is; a value that the query gave stands in for an empty one. */
static bool raw_value(struct argument *argument, struct slice body)
{
    const struct field *value = record_field(argument->setting.record, SLICE("value"));
    size_t position = (size_t)(value - argument->setting.record->fields);
    if (!body.size && (argument->setting.given >> position & 1)) return true;
    if (body.size > value->max) {
        argument->problem->outcome = OUTCOME_BODY_TOO_LARGE;
        argument->problem->limit = value->max;
        return false;
    }
    if (!argument_field(argument, SLICE("value"))) return false;
    return setting_bytes(&argument->setting, value, body) || argument_refuse_complaint(argument, value);
}

/* What the body gives: a raw value, the items of a list, or fields. */
static bool read_body(const struct route *route, struct argument *argument, struct slice body)
{
    const struct operation *operation = route->operation;
    if ((operation->flags & OPERATION_RAW) && operation->kind == OPERATION_COMMAND)
        return raw_value(argument, body);
    if (route->items) return body_parse_array(body, argument, route->items);
    return !body.size || body_parse(body, argument);
}

static bool read_arguments(h2o_req_t *req, const struct request_head *head, const struct route_match *match,
                           struct slice query, struct call *call, struct problem *problem)
{
    const struct operation *operation = match->route->operation;
    call->args = arena_alloc(&call->arena, operation->args->size);
    struct argument argument = {
        .setting = {.record = operation->args, .data = call->args, .arena = &call->arena},
        .shown = operation->shown,
        .problem = problem};
    for (size_t i = 0; i < match->route->part_count; i++)
        if (!argument_text(&argument, match->route->parts[i], match->parts[i])) return false;
    struct query_options options = {0};
    if (query.size && !query_parse(query, operation, &argument, &options)) return false;
    if (!query_seen(head->if_none_match, head->last_event_id, operation, &argument, &options)) return false;
    if (!conditions_apply(head, operation, &argument, call)) return false;
    if (!read_body(match->route, &argument, slice_of_iovec(req->entity))) return false;
    call->stale = options.stale;
    call->min_revision = options.min_revision;
    call->since_given = options.since_given;
    call->since = options.since;
    call->wait_ms = options.wait_ms;
    call->warning = problem->warning;
    return argument_done(&argument);
}

static bool has_room(const struct loop *loop, const struct call *call, struct problem *problem)
{
    if (call->operation->kind == OPERATION_STREAM && loop->stream_count >= loop->streams_max) {
        problem->outcome = OUTCOME_OVERLOADED;
        problem->limit = loop->streams_max;
        problem->detail = SLICE("too many streams are open on this node");
        return false;
    }
    bool calls = loop->calls_out < loop->calls_max;
    if (calls && (!call->wait_ms || loop->waiting_out < loop->waiting_max)) return true;
    problem->outcome = OUTCOME_OVERLOADED;
    problem->limit = calls ? HTTP_WAITING_MAX : HTTP_CALLS_MAX;
    problem->detail =
        calls ? SLICE("too many requests wait on this node") : SLICE("too many requests are under way");
    return false;
}

/* Over a Unix socket the kernel tells who it is. */
static struct slice local_client(const struct connection *connection, struct arena *arena)
{
    struct ucred user;
    socklen_t size = sizeof user;
    if (getsockopt(h2o_socket_get_fd(connection->socket), SOL_SOCKET, SO_PEERCRED, &user, &size))
        return SLICE("unix");
    return arena_printf(arena, "unix:uid=%u", user.uid);
}

/* Its address, for the log. */
static struct slice client_of(const struct connection *connection, struct arena *arena)
{
    struct sockaddr_storage address;
    char host[80]; /* an address of a link names its interface, too */
    if (connection->local) return local_client(connection, arena);
    socklen_t size = h2o_socket_getpeername(connection->socket, (struct sockaddr *)&address);
    if (getnameinfo((struct sockaddr *)&address, size, host, sizeof host, NULL, 0, NI_NUMERICHOST))
        return (struct slice){0};
    bool four = strncmp(host, "::ffff:", 7) == 0; /* over a socket of IPv6 */
    return arena_printf(arena, "%s", host + (four ? 7 : 0));
}

/* Into the arguments goes its digest; the answer shows it. */
static void make_secret(const struct route *route, struct call *call)
{
    struct slice digest;
    secret_make(&call->arena, &call->secret, &digest);
    memcpy((char *)call->args + route->secret->offset, &digest, sizeof digest);
}

/* The call may live longer than the connection. */
static struct slice certificate_of(const struct connection *connection, struct arena *arena)
{
    const char *name = connection_certificate(connection);
    return name ? arena_copy(arena, slice_text(name)) : (struct slice){0};
}

/* Sets who sends the request. With access control on, it also keeps what the log reports if it is rejected.
 */
static void identify(struct loop *loop, h2o_req_t *req, const struct request_head *head, struct slice path,
                     struct call *call)
{
    struct connection *connection = connection_of(req);
    call->caller = caller_of(head, certificate_of(connection, &call->arena), loop->api->admin, &call->arena);
    if (!loop_view(loop)->access_on) return;
    if (!connection->address_text[0]) {
        struct slice address = client_of(connection, &call->arena);
        if (address.size)
            snprintf(connection->address_text, sizeof connection->address_text, "%.*s", SLICE_ARGS(address));
    }
    call->address = arena_copy(&call->arena, slice_text(connection->address_text));
    call->path = arena_copy(&call->arena, path);
}

/* Everything between the route and the node. False: refused. */
static bool make_call(struct loop *loop, h2o_req_t *req, const struct request_head *head,
                      const struct route_match *match, struct slice query, enum reply_form form,
                      struct call *call, struct problem *problem)
{
    if (form == REPLY_NOT_ACCEPTABLE) {
        problem->outcome = OUTCOME_NOT_ACCEPTABLE;
        problem->detail = match->route->operation->kind == OPERATION_STREAM
                              ? SLICE("this operation answers with text/event-stream or application/x-ndjson")
                              : SLICE("this operation answers with application/json");
        return false;
    }
    call->operation = match->route->operation;
    if (!read_arguments(req, head, match, query, call, problem)) return false;
    call->arrived_ms = loop_now_ms(loop);
    if (call->operation->flags & OPERATION_WAITS)
        call->wait_ms = operation_wait_ms(call->operation, call->args);
    call->home = &loop->inbox;
    if (operation_has_audited(call->operation, call->args))
        call->caller =
            caller_noted(call->caller, head, client_of(connection_of(req), &call->arena), &call->arena);
    if (match->route->secret) make_secret(match->route, call);
    if (call->operation->kind == OPERATION_COMMAND && req->entity.len > 64 * 1024 && !call->wait_ms)
        call->large = req->entity.len;
    bool waits = call->wait_ms || call->operation->kind == OPERATION_STREAM;
    return has_room(loop, call, problem) && (!waits || client_may_wait(loop, req, problem)) &&
           file_admits(loop, req, call, problem);
}

/* A stream has a head, and a body without end that HEAD does not ask for. */
static void send_stream_head(struct loop *loop, h2o_req_t *req, enum stream_form form)
{
    struct reply reply = stream_reply(form);
    send_reply(loop, req, &reply, (struct slice){0});
}

static void submit_stream(struct loop *loop, h2o_req_t *req, const struct route *route, enum reply_form form,
                          struct call *call)
{
    call->form = form == REPLY_NDJSON ? STREAM_NDJSON : STREAM_SSE;
    if (h2o_memis(req->input.method.base, req->input.method.len, H2O_STRLIT("HEAD"))) {
        send_stream_head(loop, req, call->form);
        call_free(call);
        return;
    }
    struct slice warning = call->warning;
    if (warning.size)
        warning = slice_of_iovec(h2o_strdup(&req->pool, (const char *)warning.data, warning.size));
    call->event_source = is_event_source(req);
    call->stream = stream_new(loop, call->number, call->form, warning);
    hold_request(loop, req, route, form, call);
}

/* --- the road of a request --- */

/* What is served when there is no room for anything else: who has something keeps it, and operators can act.
 */
static bool is_vital(const struct operation *operation)
{
    return operation->kind == OPERATION_RENEWAL || operation->kind == OPERATION_CLUSTER;
}

static void serve_operation(struct loop *loop, h2o_req_t *req, const struct request_head *head,
                            struct slice path, struct slice query)
{
    struct call *call = call_new();
    struct route_match match = route_find(loop->api->routes, head->method, path, &call->arena);
    struct problem problem = {.outcome = match.outcome};
    size_t row = metrics_row_of_none(loop->metrics);
    struct connection *connection = connection_of(req);
    identify(loop, req, head, path, call);
    bool vital = match.outcome == OUTCOME_OK && is_vital(match.route->operation);
    if (!vital && !connection_has_room(connection)) {
        refuse_for_room(loop, req, connection->why);
        call_free(call);
        return;
    }
    if (!vital && !client_admits(loop, req, call->caller, &problem)) {
        if (match.outcome == OUTCOME_OK) row = match.route->number;
    } else if (match.outcome == OUTCOME_OK) {
        if (match.route->array && body_is_array(slice_of_iovec(req->entity)))
            match.route = match.route->array;
        row = match.route->number;
        enum reply_form form = reply_form(head->accept, match.route->operation);
        if (make_call(loop, req, head, &match, query, form, call, &problem)) {
            if (match.route->operation->kind == OPERATION_STREAM)
                submit_stream(loop, req, match.route, form, call);
            else
                hold_request(loop, req, match.route, form, call);
            return;
        }
    } else {
        if (match.detail) problem.detail = slice_text(match.detail);
        problem.allow = match.allow;
    }
    refuse(loop, req, row, &problem);
    call_free(call);
}

/* The node checks the right by a stale read, so that metrics remain available without a quorum. */
static void serve_protected_page(struct loop *loop, h2o_req_t *req, const struct request_head *head,
                                 const struct page *page)
{
    if (loop->draining) {
        refuse(loop, req, metrics_row_of_pages(loop->metrics),
               &(struct problem){.outcome = OUTCOME_SHUTTING_DOWN});
        return;
    }
    struct call *call = call_new();
    struct route *route = h2o_mem_alloc_pool(&req->pool, sizeof *route);
    *route =
        (struct route){.operation = &operation_metrics_read, .number = metrics_row_of_pages(loop->metrics)};
    identify(loop, req, head, slice_text(page->path), call);
    call->operation = route->operation;
    call->args = arena_alloc(&call->arena, call->operation->args->size);
    call->page = page;
    call->stale = true;
    call->arrived_ms = loop_now_ms(loop);
    call->home = &loop->inbox;
    hold_request(loop, req, route, REPLY_JSON, call);
}

static bool is_under_v1(struct slice target)
{
    return slice_starts_with(target, SLICE("/v1/")) &&
           !slice_starts_with(target, SLICE("/v1/openapi.json")) &&
           !slice_starts_with(target, SLICE("/v1/stats"));
}

int on_request(h2o_handler_t *handler, h2o_req_t *req)
{
    (void)handler;
    struct connection *connection = connection_of(req);
    struct loop *loop = connection->loop;
    struct request_head head = read_head(req);
    const uint8_t *mark = head.target.size ? memchr(head.target.data, '?', head.target.size) : NULL;
    struct slice path =
        slice_of(head.target.data, mark ? (size_t)(mark - head.target.data) : head.target.size);
    struct slice query = mark ? slice_skip(head.target, path.size + 1) : (struct slice){0};
    const struct page *page = is_under_v1(head.target) ? NULL : page_find(path);
    size_t none = metrics_row_of_none(loop->metrics);
    struct problem problem = {0};
    note_body(loop, req, connection);
    if (connection->astray && !(page && page->open)) {
        metric_add(&loop->metrics->wrong_plain, 1);
        req->http1_is_persistent = 0;
        refuse(loop, req, none,
               &(struct problem){.outcome = OUTCOME_BAD_REQUEST,
                                 .detail = SLICE("this address speaks TLS: ask it with https://")});
    } else if (!origin_check_admits(loop->api->gate, &head, page && page->open, &problem)) {
        if (problem.outcome == OUTCOME_BAD_REQUEST) req->http1_is_persistent = 0; /* where does it end? */
        refuse(loop, req, none, &problem);
    } else if (req->entity.len > BODY_MAX) {
        refuse(loop, req, none, &(struct problem){.outcome = OUTCOME_BODY_TOO_LARGE, .limit = BODY_MAX});
    } else if (page && !page->vital && !connection_has_room(connection)) {
        refuse_for_room(loop, req, connection->why);
    } else if (page && !page->vital && !client_admits(loop, req, NULL, &problem)) {
        refuse(loop, req, metrics_row_of_pages(loop->metrics), &problem);
    } else if (page && page->metrics && loop_view(loop)->metrics_protected) {
        serve_protected_page(loop, req, &head, page);
    } else if (page) {
        serve_page(loop, req, page, head.method);
    } else if (loop->draining) {
        refuse(loop, req, none, &(struct problem){.outcome = OUTCOME_SHUTTING_DOWN});
    } else {
        serve_operation(loop, req, &head, path, query);
    }
    return 0;
}
