/* What every node answers by itself: health, version, metrics and the OpenAPI document. GET and HEAD only. */
#ifndef COORDD_API_HTTP_PAGES_H
#define COORDD_API_HTTP_PAGES_H

#include "api/metrics/metrics.h"
#include "api/metrics/stats.h"
#include "api/http/reply.h"

/* What pages tell of. */
struct pages {
    const char *node;
    const struct routes *routes;
    struct slice openapi; /* made once */
    struct metrics *const *metrics;
    size_t metrics_count;
    struct stats *stats;
};

struct page {
    const char *path;
    bool open;    /* health: no Host needed, asked for by probes */
    bool vital;   /* served even when there is no room for requests */
    bool metrics; /* A policy can protect it (coord/metrics_access.h). */
    struct reply (*write)(const struct pages *pages, const struct node_view *view, uint64_t now_ms,
                          enum outcome *outcome, struct buffer *body);
};

/* NULL: no page lies there. */
const struct page *page_find(struct slice path);

#endif
