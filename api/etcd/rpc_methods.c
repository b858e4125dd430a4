/* The list of all methods, the advice for those that coordd does not implement, and their metrics. */
#include "api/etcd/rpc_internal.h"

#include "api/metrics/figures.h"
#include "base/check.h"

#include <pthread.h>

/* The position of a method is its row in the metrics. The row after the last one counts unknown methods. */
static struct {
    pthread_once_t once;
    size_t count;
    const struct rpc_method *methods[RPC_METHODS_MAX];
    struct slice paths[RPC_METHODS_MAX];
} known = {.once = PTHREAD_ONCE_INIT};

static void collect_methods(void)
{
    const struct rpc_method *const services[] = {
        etcd_kv_methods,          etcd_lease_methods, etcd_watch_methods,  etcd_cluster_methods,
        etcd_maintenance_methods, etcd_auth_methods,  etcd_lock_methods,   etcd_election_methods,
        etcd_snapshot_methods,    etcd_hash_methods,  etcd_health_methods, etcd_login_methods,
        etcd_user_methods};
    for (size_t i = 0; i < sizeof services / sizeof(const struct rpc_method *); i++)
        for (const struct rpc_method *method = services[i]; method->path; method++) {
            CHECK(known.count + 1 < RPC_METHODS_MAX);
            known.methods[known.count] = method;
            known.paths[known.count++] = slice_text(method->path);
        }
}

static size_t method_count(void)
{
    pthread_once(&known.once, collect_methods);
    return known.count;
}

#define NOT_IMPLEMENTED "coordd does not implement this method: "

/* The first matching prefix applies. */
static const struct {
    const char *prefix, *message;
} advice[] = {
    {"/etcdserverpb.Cluster/",
     NOT_IMPLEMENTED "start a new node with --join, and manage members under /v1/cluster"},
    {"/etcdserverpb.Maintenance/Hash", NOT_IMPLEMENTED "use HashKV"},
    {"/etcdserverpb.Maintenance/Downgrade", NOT_IMPLEMENTED "use --max-level to keep an upgrade reversible"},
    {"", NOT_IMPLEMENTED "this port serves etcd's KV, Watch, Lease, Lock and Election services"},
};

const struct rpc_method *rpc_method_find(struct slice path, struct rpc_status *status)
{
    size_t count = method_count(), row = 0;
    for (size_t i = 0; i < count; i++)
        if (slice_equal(path, known.paths[i])) return known.methods[i];
    while (!slice_starts_with(path, slice_text(advice[row].prefix))) row++;
    *status = (struct rpc_status){RPC_UNIMPLEMENTED, slice_text(advice[row].message)};
    return NULL;
}

const struct rpc_method *rpc_method_at(size_t row)
{
    return row < method_count() ? known.methods[row] : NULL;
}

static size_t row_of(const struct rpc_method *method)
{
    size_t count = method_count(), row = 0;
    while (row < count && known.methods[row] != method) row++;
    return row;
}

void rpc_count(struct rpc_host *host, const struct rpc_method *method, enum rpc_code code)
{
    metric_add(&host->counts->started[row_of(method)], 1);
    metric_add(&host->counts->finished[row_of(method)][code], 1);
}

void rpc_count_start(struct rpc *rpc)
{
    rpc->row = row_of(rpc->method);
    metric_add(&rpc->host->counts->started[rpc->row], 1);
}

/* Returns the code under which /v1/stats counts the RPC. */
static enum outcome outcome_of(const struct rpc *rpc, enum rpc_code code)
{
    if (code == RPC_OK || (code == RPC_CANCELLED && (rpc->method->flags & RPC_SERVER_STREAM)))
        return OUTCOME_OK;
    if (rpc->failure) return rpc->failure;
    bool interrupted = code == RPC_CANCELLED || code == RPC_DEADLINE_EXCEEDED || code == RPC_UNAVAILABLE;
    return interrupted ? OUTCOME_OUTCOME_UNKNOWN : OUTCOME_BAD_REQUEST;
}

void rpc_count_end(const struct rpc *rpc, enum rpc_code code)
{
    struct rpc_counts *counts = rpc->host->counts;
    uint64_t took_us = (dispatcher_now_ns(rpc->host->dispatcher) - rpc->opened_ns) / 1000;
    if (rpc->method->flags & RPC_PAGE) return;
    if (rpc->method->flags & RPC_CONTENDS) took_us = rpc->service_ns / 1000;
    metric_add(&counts->finished[rpc->row][code], 1);
    metric_add(&counts->by_duration[rpc->row][disk_bucket(took_us)], 1);
    metric_add(&counts->duration_us[rpc->row], took_us);
    /* A stream lasts as long as its client wants, so it has no latency. */
    metrics_count(
        metrics_of_method(rpc->host->dispatcher->metrics, rpc->row, strrchr(rpc->method->path, '.') + 1),
        outcome_of(rpc, code), rpc->method->flags & RPC_SERVER_STREAM ? 0 : rpc->service_ns);
}

void rpc_metrics_text(const struct rpc_counts *all, size_t count, struct buffer *out)
{
    figure_head(out, "etcd_requests_total", "counter",
                "Completed requests and streams of the etcd API, by method and gRPC status code.");
    for (size_t row = 0; row <= method_count(); row++)
        for (enum rpc_code code = RPC_OK; code < RPC_CODES; code++) {
            uint64_t sum = 0;
            for (size_t i = 0; i < count; i++)
                sum += atomic_load_explicit(&all[i].finished[row][code], memory_order_relaxed);
            if (!sum) continue;
            buffer_printf(out, "coordd_etcd_requests_total{method=\"%s\",code=\"%s\"} %llu\n",
                          known.methods[row] ? strrchr(known.methods[row]->path, '.') + 1 : "unknown",
                          rpc_code_name(code), (unsigned long long)sum);
        }
}
