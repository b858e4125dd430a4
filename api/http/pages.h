/* The pages that an API thread serves without the state machine: health, version, metrics, the OpenAPI
 * specification, the manual and the web console. They support only GET and HEAD. */
#ifndef COORDD_API_HTTP_PAGES_H
#define COORDD_API_HTTP_PAGES_H

#include "api/http/reply.h"

/* The data from which the pages are generated. */
struct pages {
    const struct api *api;
    struct buffer openapi; /* generated once at startup */
    bool console;          /* whether the web console is served */
};

struct page_request {
    const struct pages *pages;
    const struct node_view *view;
    uint64_t now_ms;
    struct slice path; /* without the query string */
    struct slice query;
    struct slice if_none_match, accept;
    enum outcome outcome;                /* OUTCOME_OK, unless `write` changes it */
    const struct traffic_viewer *viewer; /* for a `traffic` page; NULL if access control is off */
};

struct page {
    const char *path;
    bool prefix;  /* It serves every path that starts with `path`. */
    bool open;    /* a health endpoint, which probes may request with any Host */
    bool vital;   /* It is served even when the limits reject other requests. */
    bool metrics; /* It needs `read` on /metrics (coord/access/metrics_access.h). */
    bool traffic; /* What it shows depends on the caller (struct traffic_viewer). */
    /* A part of the web console. Other sites may link to it, and it does not count against request quotas,
     * because a browser loads dozens of these files at once. */
    bool console;
    bool manual; /* A part of the manual. Other sites may link to it. */
    struct reply (*write)(struct page_request *request, struct buffer *body);
};

/* Returns NULL if there is no page at this path. */
const struct page *page_find(const struct pages *pages, struct slice path);

/* These return NULL if the node is healthy. Otherwise they set the outcome and return the reason. */
const char *page_check_live(struct page_request *request);
const char *page_check_ready(struct page_request *request);

#endif
