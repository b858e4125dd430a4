/* Starts and stops the server, and changes its settings. */
#include "api/server/server_internal.h"

#include "api/call/boottime.h"
#include "api/server/connection_plan.h"
#include "base/check.h"
#include "base/memory.h"
#include "base/min_max.h"
#include "base/resource.h"
#include "coord/primitive/diagnosis/headroom.h"
#include "api/metrics/slow_requests.h"

#include <malloc.h>
#include <signal.h>
#include <sys/resource.h>

enum {
    IDLE_MS = 75 * 1000, /* the default time for the next request to begin */
};

static void free_api(struct api *api)
{
    slow_requests_free(api->shared.slow_requests);
    stats_free(api->stats);
    for (unsigned i = 0; i < api->loop_count; i++) metrics_free(api->metrics[i]);
    free(api->metrics);
    free(api->loops);
    admin_free(api->shared.admin);
    capacity_free(api->shared.capacity);
    pool_free(api->shared.pool);
    for (struct port *port = api->ports; port->front_end; port++) buffer_free(&port->listens);
    quota_free(api->shared.quota);
    SSL_CTX_free(api->tls);
    pthread_mutex_destroy(&api->tls_mutex);
    pthread_mutex_destroy(&api->optional_mutex);
    free(api->node);
    free(api);
}

/* Raises the open file limit as far as needed and permitted. */
static struct connection_plan plan_connections(size_t setting)
{
    size_t bytes = resource_maximum(RESOURCE_CONNECTION_MEMORY);
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit)) return connection_plan(setting, bytes, SIZE_MAX);
    struct connection_plan plan = connection_plan(setting, bytes, limit.rlim_max);
    if (plan.files <= limit.rlim_cur ||
        !setrlimit(RLIMIT_NOFILE, &(struct rlimit){plan.files, limit.rlim_max}))
        return plan;
    return connection_plan(setting, bytes, limit.rlim_cur);
}

static void notify_admins(struct api *api)
{
    struct notice *notice = memory_new(sizeof *notice);
    notice->kind = NOTICE_ADMIN;
    notice->admins = admin_ids(api->shared.admin);
    mailbox_notify(api->shared.mailbox, notice);
}

static struct api *make_api(const struct api_settings *settings)
{
    struct api *api = memory_new(sizeof *api);
    api->shared.mailbox = settings->mailbox;
    api->node = h2o_strdup(NULL, settings->node, SIZE_MAX).base;
    api->node_size = strlen(api->node);
    api->shared.admin = admin_new();
    admin_set(api->shared.admin, settings->admin);
    if (admin_ids(api->shared.admin).size) notify_admins(api);
    api->loop_count = settings->threads ? settings->threads : 1;
    api->shared.threads = api->loop_count;
    resource_open(RESOURCE_STREAMS, settings->streams_max);
    api->loops = memory_new(api->loop_count * sizeof *api->loops);
    api->metrics = memory_new(api->loop_count * sizeof(struct metrics *));
    struct connection_plan plan = plan_connections(settings->connections_max);
    resource_open(RESOURCE_SPARE_CONNECTIONS, plan.spares);
    resource_open(RESOURCE_HANDSHAKES, 0);
    api->connections_max = plan.regular;
    api->address_max = settings->address_max;
    api->idle_ms = settings->idle_ms ? settings->idle_ms : IDLE_MS;
    api->shared.capacity = capacity_new(&(struct capacity_limits){
        .connections = api->connections_max, .others = plan.margin, .address = api->address_max});
    api->shared.pool = pool_new(settings->bytes_max, 0);
    api->shared.slow_requests = slow_requests_new();
    api->shared.slow_request_ms = settings->slow_request_ms;
    api->shared.quota = quota_new(&settings->client);
    for (unsigned i = 0; i < api->loop_count; i++) {
        struct loop *loop = &api->loops[i];
        loop->api = api;
        loop->metrics = api->metrics[i] = metrics_new();
        loop->spares_max = larger(plan.spares / api->loop_count, 2);
    }
    metric_set(&api->metrics[0]->connections_max, api->connections_max);
    metric_set(&api->metrics[0]->bytes_in_flight_max, resource_maximum(RESOURCE_BYTES_IN_FLIGHT));
    CHECK(pthread_mutex_init(&api->tls_mutex, NULL) == 0);
    CHECK(pthread_mutex_init(&api->optional_mutex, NULL) == 0);
    api_secure(api, settings->tls);
    api->stats = stats_new(api->metrics, api->loop_count, boottime_ms());
    struct port *port = api->ports;
    for (const struct api_port *each = settings->ports.list; each->front_end; each++)
        *port++ = (struct port){each->front_end, each->listen, each->options, .api = api};
    return api;
}

struct api *api_start(const struct api_settings *settings, char *error, size_t error_size)
{
    struct api *api = make_api(settings);
    if (!listen_all(api, settings, error, error_size)) {
        free_api(api);
        return NULL;
    }
    for (struct port *port = api->ports; port->front_end; port++)
        if (port->front_end->start) port->front_end->start(port, settings);
    CHECK(pthread_barrier_init(&api->started, NULL, api->loop_count + 1) == 0);
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all,
                    &before); /* The threads inherit the mask and get no signals, not even SIGPIPE. */
    for (unsigned i = 0; i < api->loop_count; i++)
        CHECK(pthread_create(&api->loops[i].thread, NULL, loop_run, &api->loops[i]) == 0);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    pthread_barrier_wait(&api->started);
    return api;
}

const struct port *server_port(const struct api *api, const struct front_end *front_end)
{
    const struct port *port = api->ports;
    for (; port->front_end != front_end; port++) CHECK(port->front_end);
    return port;
}

const char *api_listens(const struct api *api, const struct front_end *front_end)
{
    return (const char *)server_port(api, front_end)->listens.data;
}

void server_metrics_text(const struct api *api, const struct node_view *view, struct buffer *out)
{
    struct buffer theirs = {0};
    for (const struct port *port = api->ports; port->front_end; port++)
        if (port->front_end->write_metrics) port->front_end->write_metrics(port, &theirs);
    metrics_text(api->metrics, api->loop_count, buffer_slice(&theirs), view, api->node, out);
    buffer_free(&theirs);
}

size_t api_connections_max(const struct api *api)
{
    return api->connections_max;
}

void api_limit(struct api *api, const struct quota_limits *client)
{
    quota_set(api->shared.quota, client);
}

const char *api_most_rejected_address(struct api *api, char text[CAPACITY_ADDRESS_TEXT])
{
    uint64_t client = quota_most_rejected(api->shared.quota);
    return client ? capacity_address_text(client, text) : "none";
}

void api_admin(struct api *api, const struct slice tokens[ADMIN_TOKENS_MAX])
{
    admin_set(api->shared.admin, tokens);
    notify_admins(api);
}

void api_set_metrics_tokens(struct api *api, const struct slice tokens[ADMIN_TOKENS_MAX])
{
    admin_set_metrics_tokens(api->shared.admin, tokens);
}

struct api_tls_trouble api_tls_trouble(struct api *api)
{
    struct api_tls_trouble trouble = {0};
    for (unsigned i = 0; i < api->loop_count; i++) {
        const struct metrics *metrics = api->metrics[i];
        trouble.failed += atomic_load(&metrics->handshakes_failed);
        trouble.wrong_tls += atomic_load(&metrics->wrong_tls);
        trouble.wrong_plain += atomic_load(&metrics->wrong_plain);
    }
    pthread_mutex_lock(&api->tls_mutex);
    memcpy(trouble.why, api->tls_failure, sizeof trouble.why);
    pthread_mutex_unlock(&api->tls_mutex);
    return trouble;
}

struct slow_requests *api_slow_requests(struct api *api)
{
    return api->shared.slow_requests;
}

void api_load(struct api *api, struct cluster_load *load)
{
    clients_load(api->metrics, api->loop_count, load);
}

void api_report_failing_clients(struct api *api, struct symptom_report *report, struct arena *arena)
{
    clients_report_failing(api->metrics, api->loop_count, boottime_ms(), report, arena);
}

void api_report_occupancy(struct api *api, struct symptom_report *report, struct arena *arena)
{
    enum { WAIT_BYTES = 6 * 1024 }; /* On a small node, the memory for waits runs out before their limit. */
    struct occupancy connections = {.limit = capacity_connections_max(api->shared.capacity)};
    struct occupancy waits = {
        resource_used(RESOURCE_WAITS),
        lesser(resource_limit(RESOURCE_WAITS), resource_limit(RESOURCE_REQUEST_MEMORY) / WAIT_BYTES)};
    for (unsigned i = 0; i < api->loop_count; i++) connections.used += api->metrics[i]->connections;
    headroom_report(report, arena, HEADROOM_CONNECTIONS, connections);
    headroom_report(report, arena, HEADROOM_WAITS, waits);
    headroom_report(report, arena, HEADROOM_STREAMS,
                    (struct occupancy){resource_used(RESOURCE_STREAMS), resource_limit(RESOURCE_STREAMS)});
    for (const struct port *port = api->ports; port->front_end; port++)
        if (port->front_end->report_symptoms) port->front_end->report_symptoms(port, report, arena);
}

void api_tick(struct api *api)
{
    struct node_view view = mailbox_view(api->shared.mailbox);
    stats_set_disk(api->stats, &view.disk);
    if (pool_should_trim(api->shared.pool)) malloc_trim(0);
}

void api_stop(struct api *api, uint64_t limit_ms)
{
    atomic_store(&api->stop_ms, boottime_ms() + limit_ms);
    for (unsigned i = 0; i < api->loop_count; i++) dispatcher_wake(&api->loops[i].dispatcher);
    size_t left = 0;
    for (unsigned i = 0; i < api->loop_count; i++) {
        pthread_join(api->loops[i].thread, NULL);
        dispatcher_close(&api->loops[i].dispatcher); /* This must follow the wake-up above. */
        left += api->loops[i].connection_count;
    }
    pthread_barrier_destroy(&api->started);
    listen_remove_files(api);
    if (left) return; /* h2o still has pointers into `api`. */
    for (struct port *port = api->ports; port->front_end; port++)
        if (port->front_end->stop) port->front_end->stop(port);
    free_api(api);
}
