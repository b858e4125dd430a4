/* POST /mcp: carries the messages of api/mcp/ over HTTP. */
#include "api/http/http.h"

static const struct reply json_reply = {.status = 200, .type = "application/json"};

struct reply mcp_reply_to_problem(const struct request *request, const struct problem *problem,
                                  struct buffer *body)
{
    if (!mcp_is_tool_result(request->mcp, problem->outcome)) return reply_to_problem(problem, body);
    mcp_write_problem(request->mcp, problem, body);
    return json_reply;
}

struct reply mcp_reply_to_call(const struct request *request, const struct call *call, struct buffer *body)
{
    struct problem problem = {0};
    return mcp_write_response(request->mcp, call, &problem, body) ? json_reply
                                                                  : reply_to_problem(&problem, body);
}

static void send_own_response(struct loop *loop, h2o_req_t *req, int status)
{
    struct reply reply = {.status = status, .type = loop->scratch.size ? json_reply.type : NULL};
    metrics_request(loop->metrics, metrics_row_of_pages(loop->metrics),
                    status < 400 ? OUTCOME_OK : OUTCOME_BAD_REQUEST, 0);
    (status < 400 ? send_reply : send_refusal)(loop, req, &reply, buffer_slice(&loop->scratch));
}

/* A client that sends one of these headers relies on it, so a tool must not run without it. */
static enum mcp_step reject_conditions(const struct conditions *conditions, struct call *call,
                                       struct problem *problem)
{
    const char *header = conditions->fence.data           ? "Coord-Fence"
                         : conditions->retry_key.data     ? "Idempotency-Key"
                         : conditions->if_match.data      ? "If-Match"
                         : conditions->if_none_match.data ? "If-None-Match"
                                                          : NULL;
    if (!header) return MCP_SUBMIT;
    *problem = (struct problem){
        .outcome = OUTCOME_BAD_FIELD,
        .field = slice_text(header),
        .detail = arena_printf(
            &call->arena,
            "the header %s is not supported at /mcp; remove it, and use the tool's argument instead",
            header)};
    return MCP_REJECT;
}

/* The body is parsed before the quotas apply, because only the body shows whether the call is a renewal. */
void serve_mcp(struct request *request, const struct request_head *head, struct slice path)
{
    struct loop *loop = request->connection->loop;
    h2o_req_t *req = request->req;
    struct problem problem = {0};
    if (!slice_is(head->method, "POST")) {
        refuse(loop, req, metrics_row_of_pages(loop->metrics),
               &(struct problem){.outcome = OUTCOME_METHOD_NOT_ALLOWED, .allow = "POST"});
        return;
    }
    struct call *call = call_new();
    struct request_info info = request_info_of(request, head, path);
    int status;
    request->mcp = h2o_mem_alloc_pool(&req->pool, sizeof *request->mcp);
    call_identify(&request->exchange, call, &info);
    loop->scratch.size = 0;
    enum mcp_step step = mcp_read(request->mcp, &head->mcp, slice_of_iovec(req->entity), call, &problem,
                                  &status, &loop->scratch);
    if (step == MCP_SUBMIT && request->mcp->tool) step = reject_conditions(&head->conditions, call, &problem);
    const struct route *route = call->operation ? routes_for(loop->api->routes, call->operation) : NULL;
    bool vital = route && call_is_vital(route->operation);
    if (!vital && !connection_has_room(request->connection)) {
        refuse_over_limit(loop, req, request->connection->over_limit);
    } else if ((!vital && !request_admit(request, call->caller, &problem)) || step == MCP_REJECT ||
               (step == MCP_SUBMIT && !call_prepare(&request->exchange, call, &info, &problem))) {
        refuse(loop, req, route ? route->number : metrics_row_of_pages(loop->metrics), &problem);
    } else if (step == MCP_RESPOND) {
        send_own_response(loop, req, status);
    } else {
        request_submit(request, route, call);
        return;
    }
    call_free(call);
}
