#include "api/http/pages.h"

#include "api/http/console.h"
#include "api/http/manual.h"

#include <stdio.h>

enum { TURN_FRESH_MS = 5000 }; /* a node shows itself once a second at least */

static const char *const phases[] = {"starting", "running", "stopping"};

static uint64_t turn_age_ms(const struct node_view *view, uint64_t now_ms)
{
    return now_ms > view->turn_ms ? now_ms - view->turn_ms : 0;
}

static void add_health(struct json *json, const struct node_view *view, uint64_t now_ms)
{
    json_key(json, "phase");
    json_text(json, slice_text(phases[view->phase]));
    json_key(json, "role");
    json_text(json, slice_text(view->role ? view->role : "follower"));
    json_key(json, "leader");
    if (view->leader[0])
        json_text(json, slice_text(view->leader));
    else
        json_write_null(json);
    json_key(json, "ready");
    json_bool(json, view->ready);
    json_key(json, "storage_full");
    json_bool(json, view->storage_full);
    json_key(json, "turn_age_ms");
    json_uint(json, turn_age_ms(view, now_ms));
}

static struct reply healthy(const struct page_request *request, struct buffer *body)
{
    struct json json = {body, false};
    json_open(&json, '{');
    json_key(&json, "status");
    json_text(&json, SLICE("ok"));
    json_key(&json, "node");
    json_text(&json, slice_text(request->pages->node));
    add_health(&json, request->view, request->now_ms);
    json_close(&json, '}');
    buffer_add_byte(body, '\n');
    return (struct reply){.status = 200, .type = "application/json"};
}

static struct reply error_reply(const char *detail, enum outcome outcome, struct buffer *body)
{
    struct problem problem = {.outcome = outcome, .detail = slice_text(detail)};
    return reply_to_problem(&problem, body);
}

static struct reply write_ready(struct page_request *request, struct buffer *body)
{
    if (request->view->phase == NODE_STOPPING)
        return error_reply("the node is shutting down", request->outcome = OUTCOME_SHUTTING_DOWN, body);
    if (request->view->phase == NODE_STARTING)
        return error_reply("the node is starting", request->outcome = OUTCOME_STARTING, body);
    if (turn_age_ms(request->view, request->now_ms) >= TURN_FRESH_MS)
        return error_reply("the node's main thread is unresponsive", request->outcome = OUTCOME_OVERLOADED,
                           body);
    if (request->view->storage_full && !request->view->ready)
        return error_reply("the disk is full", request->outcome = OUTCOME_OVERLOADED, body);
    if (!request->view->ready)
        return error_reply("the node cannot serve linearizable requests",
                           request->outcome = OUTCOME_NO_LEADER, body);
    return healthy(request, body);
}

static struct reply write_live(struct page_request *request, struct buffer *body)
{
    if (turn_age_ms(request->view, request->now_ms) >= TURN_FRESH_MS)
        return error_reply("the node's main thread is unresponsive", request->outcome = OUTCOME_OVERLOADED,
                           body);
    return healthy(request, body);
}

static struct reply write_version(struct page_request *request, struct buffer *body)
{
    char cluster[17] = "";
    if (request->view->cluster)
        snprintf(cluster, sizeof cluster, "%016llx", (unsigned long long)request->view->cluster);
    struct json json = {body, false};
    json_open(&json, '{');
    json_key(&json, "name");
    json_text(&json, SLICE("coordd"));
    json_key(&json, "version");
    json_text(&json, SLICE(COORDD_VERSION));
    json_key(&json, "node");
    json_text(&json, slice_text(request->pages->node));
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
    metrics_text(request->pages->metrics, request->pages->metrics_count, request->pages->routes,
                 request->view, request->pages->node, body);
    return (struct reply){.status = 200, .type = "text/plain; version=0.0.4; charset=utf-8"};
}

static struct reply write_stats(struct page_request *request, struct buffer *body)
{
    stats_json(request->pages->stats, request->pages->node, request->now_ms, body);
    return (struct reply){.status = 200, .type = "application/json"};
}

static struct reply write_openapi(struct page_request *request, struct buffer *body)
{
    buffer_add_slice(body, request->pages->openapi);
    return (struct reply){.status = 200, .type = "application/json"};
}

static struct reply write_manual_index(struct page_request *request, struct buffer *body)
{
    (void)request;
    manual_index(manual_pages, body);
    return (struct reply){.status = 200, .type = MANUAL_TYPE};
}

static struct reply write_manual_page(struct page_request *request, struct buffer *body)
{
    const struct embedded_file *page = manual_find(manual_pages, request->path);
    if (!page)
        return error_reply("the manual has no page with this path; GET /llms.txt lists all pages",
                           request->outcome = OUTCOME_ROUTE_NOT_FOUND, body);
    buffer_add(body, page->bytes, page->size);
    return (struct reply){.status = 200, .type = MANUAL_TYPE};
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
    {"/v1/openapi.json", .write = write_openapi},
    {"/v1/stats", .metrics = true, .write = write_stats},
    {"/llms.txt", .write = write_manual_index},
    {"/guide", .write = write_manual_page},
    {MANUAL_PATH, .prefix = true, .write = write_manual_page},
};

const struct page *page_find(const struct pages *pages, struct slice path)
{
    for (size_t i = 0; i < sizeof all / sizeof *all; i++)
        if (all[i].prefix ? slice_starts_with(path, slice_text(all[i].path)) : slice_is(path, all[i].path))
            return &all[i];
    return pages->console && console_has(path) ? &console : NULL;
}
