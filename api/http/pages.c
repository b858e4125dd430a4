#include "api/http/pages.h"

#include "api/http/console.h"
#include "api/http/manual.h"
#include "api/http/openapi_page.h"
#include "api/http/traffic_pages.h"
#include "api/metrics/capacity_view.h"
#include "api/server/server.h"
#include "base/json_field.h"

#include <stdio.h>

enum { TURN_FRESH_MS = 5000 }; /* a node shows itself once a second at least */

static const char *const phases[] = {"starting", "running", "stopping"};

static uint64_t turn_age_ms(const struct node_view *view, uint64_t now_ms)
{
    return now_ms > view->turn_ms ? now_ms - view->turn_ms : 0;
}

static void add_health(struct json *json, const struct node_view *view, uint64_t now_ms)
{
    json_string_field(json, "phase", phases[view->phase]);
    json_string_field(json, "role", view->role ? view->role : "follower");
    json_key(json, "leader");
    if (view->leader[0])
        json_text(json, slice_text(view->leader));
    else
        json_write_null(json);
    json_bool_field(json, "ready", view->ready);
    json_bool_field(json, "storage_full", view->storage_full);
    json_uint_field(json, "turn_age_ms", turn_age_ms(view, now_ms));
}

static struct reply healthy(const struct page_request *request, struct buffer *body)
{
    struct json json = {body, false};
    json_open(&json, '{');
    json_string_field(&json, "status", "ok");
    json_string_field(&json, "node", request->pages->api->node);
    add_health(&json, request->view, request->now_ms);
    json_close(&json, '}');
    buffer_add_byte(body, '\n');
    return (struct reply){.status = 200, .type = "application/json"};
}

static struct reply error_reply(const char *detail, enum outcome outcome, struct buffer *body)
{
    struct problem problem = {.outcome = outcome, .detail = slice_text(detail)};
    if (outcome == OUTCOME_OVERLOADED) problem = problem_overloaded(RESOURCE_RESPONSE_TIME, detail);
    return reply_to_problem(&problem, body);
}

static const char *unhealthy(struct page_request *request, enum outcome outcome, const char *reason)
{
    request->outcome = outcome;
    return reason;
}

const char *page_check_live(struct page_request *request)
{
    if (turn_age_ms(request->view, request->now_ms) < TURN_FRESH_MS) return NULL;
    return unhealthy(request, OUTCOME_OVERLOADED, "the node's main thread is unresponsive");
}

const char *page_check_ready(struct page_request *request)
{
    const struct node_view *view = request->view;
    if (view->phase == NODE_STOPPING)
        return unhealthy(request, OUTCOME_SHUTTING_DOWN, "the node is shutting down");
    if (view->phase == NODE_STARTING)
        return unhealthy(request, OUTCOME_STARTING,
                         view->unavailable ? view->unavailable : "the node is starting");
    const char *reason = page_check_live(request);
    if (reason || (view->ready && !view->unavailable)) return reason;
    if (view->unavailable) return unhealthy(request, OUTCOME_NODE_UNAVAILABLE, view->unavailable);
    return unhealthy(request, OUTCOME_NO_LEADER, "the node cannot serve linearizable requests");
}

static struct reply write_ready(struct page_request *request, struct buffer *body)
{
    const char *reason = page_check_ready(request);
    return reason ? error_reply(reason, request->outcome, body) : healthy(request, body);
}

static struct reply write_live(struct page_request *request, struct buffer *body)
{
    const char *reason = page_check_live(request);
    return reason ? error_reply(reason, request->outcome, body) : healthy(request, body);
}

static struct reply write_version(struct page_request *request, struct buffer *body)
{
    char cluster[17] = "";
    if (request->view->cluster)
        snprintf(cluster, sizeof cluster, "%016llx", (unsigned long long)request->view->cluster);
    struct json json = {body, false};
    json_open(&json, '{');
    json_string_field(&json, "name", "coordd");
    json_string_field(&json, "version", COORDD_VERSION);
    json_string_field(&json, "node", request->pages->api->node);
    json_key(&json, "cluster_id");
    if (request->view->cluster)
        json_text(&json, slice_text(cluster));
    else
        json_write_null(&json);
    json_close(&json, '}');
    buffer_add_byte(body, '\n');
    return (struct reply){.status = 200, .type = "application/json"};
}

static struct reply write_metrics(struct page_request *request, struct buffer *body)
{
    server_metrics_text(request->pages->api, request->view, body);
    return (struct reply){.status = 200, .type = "text/plain; version=0.0.4; charset=utf-8"};
}

static struct reply write_stats(struct page_request *request, struct buffer *body)
{
    stats_set_disk(request->pages->api->stats, &request->view->disk);
    stats_json(request->pages->api->stats, request->pages->api->node, request->now_ms, body);
    return (struct reply){.status = 200, .type = "application/json"};
}

static struct reply write_capacity(struct page_request *request, struct buffer *body)
{
    capacity_view_json(request->pages->api->node, body);
    return (struct reply){.status = 200, .type = "application/json"};
}

static struct reply write_console(struct page_request *request, struct buffer *body)
{
    struct reply reply = console_reply(request->path, request->if_none_match, body);
    if (reply.status == 304) request->outcome = OUTCOME_UNCHANGED;
    return reply;
}

static const struct page console = {CONSOLE_PATH, .console = true, .write = write_console};

static const struct page all[] = {
    {"/healthz", .open = true, .vital = true, .write = write_ready},
    {"/readyz", .open = true, .vital = true, .write = write_ready},
    {"/livez", .open = true, .vital = true, .write = write_live},
    {"/version", .write = write_version},
    {"/metrics", .vital = true, .metrics = true, .write = write_metrics},
    {"/v1/openapi.json", .write = page_write_openapi},
    {"/v1/stats", .metrics = true, .write = write_stats},
    {"/v1/capacity", .vital = true, .metrics = true, .write = write_capacity},
    {"/v1/clients", .traffic = true, .write = page_write_clients},
    {"/v1/slow-requests", .traffic = true, .write = page_write_slow_requests},
    {"/llms.txt", .manual = true, .write = manual_reply},
    {"/guide", .manual = true, .write = manual_reply},
    {MANUAL_PATH, .prefix = true, .manual = true, .write = manual_reply},
};

const struct page *page_find(const struct pages *pages, struct slice path)
{
    for (size_t i = 0; i < sizeof all / sizeof *all; i++)
        if (all[i].prefix ? slice_starts_with(path, slice_text(all[i].path)) : slice_is(path, all[i].path))
            return &all[i];
    return pages->console && console_has(path) ? &console : NULL;
}
