#include "coordd/cli/http/probe.h"

#include "base/arena.h"
#include "base/failure.h"
#include "coordd/cli/http/client.h"
#include "coordd/cli/http/curl.h"

#include <strings.h>

enum { REDIRECTS_MAX = 10, BODY_KEPT = 1024, MASKED_MIN = 8 };

static const struct curl *curl;

struct transfer {
    CURL *easy;
    struct arena arena;
    long status; /* of the last request; 0: no response */
    struct buffer body;
    char detail[CURL_ERROR_SIZE];
};

/* All fields are "" if the URL is invalid. */
struct location {
    const char *url, *scheme, *host, *port;
};

/* The checked service under its three names. It may use any of them in a redirect. */
struct service {
    struct location given, requested, virtual_host;
    struct curl_slist *headers;
};

static size_t keep_start(const char *data, size_t item_size, size_t size, void *context)
{
    struct buffer *body = context;
    (void)item_size;
    buffer_add(body, data, lesser(size, BODY_KEPT - body->size));
    return size;
}

static bool open_transfer(struct transfer *transfer, char *error, size_t error_size)
{
    curl = curl_load(error, error_size);
    if (!curl) return false;
    CURL *easy = transfer->easy = curl->init();
    if (!easy) return FAILURE(error, error_size, "cannot initialize libcurl");
    curl->setopt(easy, CURLOPT_NOPROXY, "*");
    curl->setopt(easy, CURLOPT_USERAGENT, "coordd/" COORDD_VERSION);
    curl->setopt(easy, CURLOPT_WRITEFUNCTION, keep_start);
    curl->setopt(easy, CURLOPT_WRITEDATA, &transfer->body);
    curl->setopt(easy, CURLOPT_ERRORBUFFER, transfer->detail);
    curl_use_system_cas(easy);
    return true;
}

static void close_transfer(struct transfer *transfer)
{
    curl->cleanup(transfer->easy);
    arena_free(&transfer->arena);
    buffer_free(&transfer->body);
}

/* Returns false with the cause in transfer->detail. */
static bool perform(struct transfer *transfer, const char *url)
{
    transfer->body.size = 0;
    curl->setopt(transfer->easy, CURLOPT_URL, url);
    CURLcode code = curl->perform(transfer->easy);
    curl->getinfo(transfer->easy, CURLINFO_RESPONSE_CODE, &transfer->status);
    if (!*transfer->detail) snprintf(transfer->detail, sizeof transfer->detail, "%s", curl->strerror(code));
    return code == CURLE_OK;
}

/* --- names --- */

static const char *string_of(struct arena *arena, struct slice text)
{
    char *string = arena_alloc(arena, text.size + 1);
    snprintf(string, text.size + 1, "%.*s", SLICE_ARGS(text));
    return string;
}

static const char *part_of(struct arena *arena, CURLU *url, CURLUPart part)
{
    char *text = NULL;
    if (curl->url_get(url, part, &text, CURLU_DEFAULT_PORT) != CURLUE_OK) return "";
    const char *copy = string_of(arena, slice_text(text));
    curl->free(text);
    return copy;
}

/* `host` replaces the URL's host, unless it is NULL. */
static struct location locate(struct arena *arena, const char *text, const char *host)
{
    struct location location = {"", "", "", ""};
    CURLU *url = curl->url();
    if (!curl->url_set(url, CURLUPART_URL, text, 0) &&
        (!host || !curl->url_set(url, CURLUPART_HOST, host, 0)))
        location =
            (struct location){part_of(arena, url, CURLUPART_URL), part_of(arena, url, CURLUPART_SCHEME),
                              part_of(arena, url, CURLUPART_HOST), part_of(arena, url, CURLUPART_PORT)};
    curl->url_cleanup(url);
    return location;
}

static struct service service_of(struct arena *arena, const struct http_probe *probe)
{
    struct service service = {.given = locate(arena, probe->url, NULL),
                              .requested = locate(arena, probe->url, probe->tls_name)};
    service.virtual_host = service.requested;
    for (struct slice rest = slice_text(probe->headers ? probe->headers : ""); rest.size;) {
        const char *line = string_of(arena, slice_take_until(&rest, '\n'));
        service.headers = curl->slist_append(service.headers, line);
        if (strncasecmp(line, "Host:", 5) != 0) continue;
        struct slice url =
            arena_printf(arena, "%s://%s", service.given.scheme, line + 5 + strspn(line + 5, " \t"));
        service.virtual_host = locate(arena, string_of(arena, url), NULL);
    }
    return service;
}

static bool same_host(const struct location *a, const struct location *b)
{
    return strcasecmp(a->host, b->host) == 0;
}

static bool same_origin(const struct location *a, const struct location *b)
{
    return same_host(a, b) && strcmp(a->scheme, b->scheme) == 0 && strcmp(a->port, b->port) == 0;
}

static bool is_service(const struct service *service, const struct location *location,
                       bool (*same)(const struct location *, const struct location *))
{
    return same(location, &service->given) || same(location, &service->requested) ||
           same(location, &service->virtual_host);
}

/* --- requests --- */

/* Every connection goes to the given host. The headers may be credentials, so no other port receives them. */
static bool get(struct transfer *transfer, const struct service *service, const struct location *location)
{
    struct arena *arena = &transfer->arena;
    bool own = is_service(service, location, same_origin);
    struct slice route =
        arena_printf(arena, "::%s:%s", service->given.host, own ? service->given.port : location->port);
    bool direct = same_host(location, &service->given) && (!own || same_origin(location, &service->given));
    struct curl_slist *routes = direct ? NULL : curl->slist_append(NULL, string_of(arena, route));
    curl->setopt(transfer->easy, CURLOPT_CONNECT_TO, routes);
    curl->setopt(transfer->easy, CURLOPT_HTTPHEADER, own ? service->headers : NULL);
    bool received = perform(transfer, location->url);
    curl->slist_free_all(routes);
    return received;
}

static void follow_redirects(struct transfer *transfer, const struct service *service, uint64_t until_ms)
{
    for (int i = 0; i < REDIRECTS_MAX; i++) {
        char *url = NULL;
        uint64_t now = boot_ms();
        curl->getinfo(transfer->easy, CURLINFO_REDIRECT_URL, &url);
        if (!url || now >= until_ms) return;
        struct location next = locate(&transfer->arena, url, NULL);
        if (strncmp(next.scheme, "http", 4) != 0 || !is_service(service, &next, same_host)) return;
        if (same_host(&next, &service->given)) next = locate(&transfer->arena, url, service->requested.host);
        curl->setopt(transfer->easy, CURLOPT_TIMEOUT_MS, (long)lesser(until_ms - now, INT32_MAX));
        if (!get(transfer, service, &next)) return;
    }
}

/* Overwrites each long word of `sent` in `body`, even if only its beginning appears there. */
static void mask_words(struct buffer *body, const char *sent)
{
    static const char separators[] = " \t:?=&;,";
    for (size_t size = 0; *sent; sent += size + strspn(sent + size, separators)) {
        size = strcspn(sent, separators);
        for (size_t at = 0; at < body->size; at++) {
            size_t same = 0;
            while (same < lesser(size, body->size - at) && body->data[at + same] == (uint8_t)sent[same])
                same++;
            if (same >= MASKED_MIN) memset(body->data + at, '*', same);
        }
    }
}

/* An error page may repeat the request's credentials, and a member publishes the start of that page. */
static void mask_request(struct buffer *body, const struct service *service)
{
    mask_words(body, strchrnul(service->given.url, '?'));
    for (const struct curl_slist *header = service->headers; header; header = header->next)
        if (strncasecmp(header->data, "Host:", 5) != 0) mask_words(body, strchrnul(header->data, ':'));
}

bool probe_http(const struct http_probe *probe, char *error, size_t error_size)
{
    struct transfer transfer = {0};
    if (!open_transfer(&transfer, error, error_size)) return false;
    struct service service = service_of(&transfer.arena, probe);
    bool passed =
        get(&transfer, &service, &service.requested) || FAILURE(error, error_size, "%s", transfer.detail);
    bool redirected = passed && transfer.status / 100 == 3;
    if (redirected) follow_redirects(&transfer, &service, probe->follow_until_ms);
    if (passed && (redirected ? transfer.status / 100 == 5 : transfer.status / 100 != 2)) {
        mask_request(&transfer.body, &service);
        const char *body = probe->reports_body ? target_text(&transfer.body) : "";
        passed = FAILURE(error, error_size, "HTTP status %ld%s%s%s", transfer.status,
                         redirected ? " after a redirect" : "", *body ? ": " : "", body);
    }
    close_transfer(&transfer);
    curl->slist_free_all(service.headers);
    return passed;
}

bool probe_tcp(const char *address, char *error, size_t error_size)
{
    struct transfer transfer = {0};
    char url[512];
    if (!open_transfer(&transfer, error, error_size)) return false;
    snprintf(url, sizeof url, "http://%s", address);
    curl->setopt(transfer.easy, CURLOPT_CONNECT_ONLY, 1L);
    bool passed = perform(&transfer, url) || FAILURE(error, error_size, "%s", transfer.detail);
    close_transfer(&transfer);
    return passed;
}
