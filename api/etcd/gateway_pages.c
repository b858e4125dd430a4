/* The health endpoints, the metrics and the version, in etcd's formats. */
#include "api/etcd/gateway_transport.h"

#include "api/etcd/etcd_front_end.h"
#include "api/etcd/etcd_metrics.h"
#include "api/etcd/version.h"

static bool has_parameter(struct slice query, const char *parameter)
{
    while (query.size)
        if (slice_is(slice_take_until(&query, '&'), parameter)) return true;
    return false;
}

/* Liveness probes use serializable=true, so that a node without a quorum is not restarted. */
static struct reply write_etcd_health(struct page_request *request, struct buffer *body)
{
    const char *reason = has_parameter(request->query, "serializable=true") ? page_check_live(request)
                                                                            : page_check_ready(request);
    struct json json = {body, false};
    json_open(&json, '{');
    json_string_field(&json, "health", reason ? "false" : "true");
    json_string_field(&json, "reason", reason ? reason : "");
    json_close(&json, '}');
    return (struct reply){.status = reason ? 503 : 200, .type = "application/json"};
}

static struct reply etcd_probe_reply(const char *reason, struct buffer *body)
{
    buffer_printf(body, "%s\n", reason ? reason : "ok");
    return (struct reply){.status = reason ? 503 : 200, .type = "text/plain; charset=utf-8"};
}

static struct reply write_etcd_ready(struct page_request *request, struct buffer *body)
{
    return etcd_probe_reply(page_check_ready(request), body);
}

static struct reply write_etcd_live(struct page_request *request, struct buffer *body)
{
    return etcd_probe_reply(page_check_live(request), body);
}

static struct reply write_etcd_version(struct page_request *request, struct buffer *body)
{
    (void)request;
    struct arena arena = {0};
    struct slice series = etcd_series(&arena);
    buffer_printf(body, "{\"etcdserver\":\"%s\",\"etcdcluster\":\"%.*s\",\"storage\":\"%.*s\"}", etcd_version,
                  SLICE_ARGS(series), SLICE_ARGS(series));
    arena_free(&arena);
    return (struct reply){.status = 200, .type = "application/json"};
}

static struct reply write_etcd_metrics(struct page_request *request, struct buffer *body)
{
    const struct api *api = request->pages->api;
    etcd_metrics_text(etcd_counts(api), api->loop_count, request->view, body);
    return (struct reply){.status = 200, .type = "text/plain; version=0.0.4; charset=utf-8"};
}

static const struct page etcd_pages[] = {
    {"/health", .open = true, .vital = true, .write = write_etcd_health},
    {"/readyz", .open = true, .vital = true, .write = write_etcd_ready},
    {"/livez", .open = true, .vital = true, .write = write_etcd_live},
    {"/metrics", .vital = true, .metrics = true, .write = write_etcd_metrics},
    {"/version", .write = write_etcd_version},
};

const struct page *gateway_find_page(struct slice path)
{
    for (size_t i = 0; i < sizeof etcd_pages / sizeof *etcd_pages; i++)
        if (slice_is(path, etcd_pages[i].path)) return &etcd_pages[i];
    return NULL;
}
