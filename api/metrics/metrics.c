#include "api/metrics/metrics.h"

#include "api/metrics/disk.h"
#include "api/metrics/clients.h"
#include "api/metrics/figures.h"
#include "base/memory.h"
#include "base/resource.h"

#include <dirent.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

/* Upper bounds in microseconds; the last bucket is everything above. */
static const uint64_t bounds_us[METRICS_BUCKETS - 1] = {100,   250,   500,    1000,    2500,   5000,
                                                        10000, 50000, 250000, 1000000, 5000000};

struct metrics *metrics_new(void)
{
    struct metrics *metrics = memory_new(sizeof *metrics);
    metrics->operation_count = metrics_operation_count() + 2;
    metrics->clients = clients_new();
    metrics->operations =
        memory_new((metrics->operation_count + METRICS_METHODS) * sizeof *metrics->operations);
    for (size_t i = 0; i < metrics->operation_count + METRICS_METHODS; i++)
        metrics->operations[i].by_outcome = memory_new(outcome_count * sizeof(metric));
    return metrics;
}

void metrics_free(struct metrics *metrics)
{
    for (size_t i = 0; i < metrics->operation_count + METRICS_METHODS; i++)
        free((void *)metrics->operations[i].by_outcome);
    free(metrics->operations);
    clients_free(metrics->clients);
    free(metrics);
}

/* Four between a power of two and the next. */
static size_t slot_of(uint64_t us)
{
    if (us < 4) return (size_t)us;
    unsigned power = 63 - (unsigned)__builtin_clzll(us);
    size_t slot = (size_t)(power - 1) * 4 + (us >> (power - 2) & 3);
    return slot < METRICS_SLOTS ? slot : METRICS_SLOTS - 1;
}

uint64_t metrics_slot_us(size_t slot)
{
    if (slot < 4) return slot;
    if (slot == METRICS_SLOTS - 1) return UINT64_MAX;
    return ((uint64_t)(slot % 4 + 5) << (slot / 4 - 1)) - 1;
}

void metrics_count(struct operation_metrics *operation, enum outcome outcome, uint64_t duration_ns)
{
    uint64_t duration_us = duration_ns / 1000;
    size_t bucket = 0;
    while (bucket < METRICS_BUCKETS - 1 && duration_us > bounds_us[bucket]) bucket++;
    metric_add(&operation->by_outcome[outcome_position(outcome)], 1);
    metric_add(&operation->by_duration[bucket], 1);
    metric_add(&operation->duration_us, duration_us);
    metric_add(&operation->by_slot[slot_of(duration_us)], 1);
    for (size_t w = 0; w < METRICS_WINDOWS; w++) {
        if (duration_us > atomic_load_explicit(&operation->most_us[w], memory_order_relaxed))
            metric_set(&operation->most_us[w], duration_us);
        if (~duration_us > atomic_load_explicit(&operation->least_us_inverted[w], memory_order_relaxed))
            metric_set(&operation->least_us_inverted[w], ~duration_us);
    }
}

/* --- the text --- */

struct exposition {
    struct metrics *const *all;
    size_t count;
    struct buffer *out;
};

static uint64_t value_of(const metric *counter)
{
    return atomic_load_explicit(counter, memory_order_relaxed);
}

static void one(struct buffer *out, const char *name, const char *type, const char *help, uint64_t value)
{
    figure_head(out, name, type, help);
    buffer_printf(out, "coordd_%s %llu\n", name, (unsigned long long)value);
}

static uint64_t outcome_sum(const struct exposition *exposition, size_t row, size_t position)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < exposition->count; i++)
        sum += value_of(&exposition->all[i]->operations[row].by_outcome[position]);
    return sum;
}

static void requests(const struct exposition *exposition)
{
    struct buffer *out = exposition->out;
    figure_head(out, "requests_total", "counter", "Completed requests, by operation and outcome code.");
    for (size_t row = 0; row < exposition->all[0]->operation_count; row++)
        for (size_t position = 0; position < outcome_count; position++) {
            uint64_t sum = outcome_sum(exposition, row, position);
            if (!sum) continue;
            buffer_printf(out, "coordd_requests_total{operation=\"%s\",code=\"%s\"} %llu\n",
                          metrics_row_name(row), outcome_table[position].code, (unsigned long long)sum);
        }
}

static void duration_of(const struct exposition *exposition, size_t row)
{
    uint64_t buckets[METRICS_BUCKETS] = {0}, total = 0, sum_us = 0;
    for (size_t i = 0; i < exposition->count; i++) {
        const struct operation_metrics *operation = &exposition->all[i]->operations[row];
        for (size_t b = 0; b < METRICS_BUCKETS; b++) buckets[b] += value_of(&operation->by_duration[b]);
        sum_us += value_of(&operation->duration_us);
    }
    for (size_t b = 0; b < METRICS_BUCKETS; b++) total += buckets[b];
    if (!total) return;
    const char *name = metrics_row_name(row), *metric_name = "coordd_request_duration_seconds";
    uint64_t below = 0;
    for (size_t b = 0; b < METRICS_BUCKETS - 1; b++) {
        below += buckets[b];
        buffer_printf(exposition->out, "%s_bucket{operation=\"%s\",le=\"%g\"} %llu\n", metric_name, name,
                      (double)bounds_us[b] / 1e6, (unsigned long long)below);
    }
    buffer_printf(exposition->out,
                  "%s_bucket{operation=\"%s\",le=\"+Inf\"} %llu\n%s_sum{operation=\"%s\"} %.6f\n"
                  "%s_count{operation=\"%s\"} %llu\n",
                  metric_name, name, (unsigned long long)total, metric_name, name, (double)sum_us / 1e6,
                  metric_name, name, (unsigned long long)total);
}

static void durations(const struct exposition *exposition)
{
    figure_head(exposition->out, "request_duration_seconds", "histogram",
                "Time from reading a request to its response, excluding any requested wait.");
    for (size_t row = 0; row < exposition->all[0]->operation_count; row++) duration_of(exposition, row);
}

#define SUM(member) offsetof(struct metrics, member)
static void edge(const struct exposition *exposition)
{
    static const struct {
        const char *name, *type, *help;
        size_t offset;
    } sums[] = {
        {"http_connections", "gauge", "Open client connections.", SUM(connections)},
        {"http_connections_max", "gauge", "Maximum number of open client connections.", SUM(connections_max)},
        {"http_connections_accepted_total", "counter", "Client connections accepted.", SUM(accepted)},
        {"http_bytes_in_flight", "gauge",
         "Bytes of large requests that are in progress and of large responses that clients have not read "
         "yet.",
         SUM(bytes_in_flight)},
        {"http_bytes_in_flight_max", "gauge",
         "Limit of coordd_http_bytes_in_flight, above which large requests are rejected.",
         SUM(bytes_in_flight_max)},
        {"http_requests_under_way", "gauge", "Requests in progress.", SUM(under_way)},
        {"http_requests_waiting", "gauge", "Requests in progress that specified a wait.", SUM(waiting)},
        {"http_streams", "gauge", "Open event streams.", SUM(streams)},
        {"http_request_body_bytes_total", "counter", "Bytes of request bodies.", SUM(body_bytes_in)},
        {"http_response_body_bytes_total", "counter", "Bytes of response bodies.", SUM(body_bytes_out)},
        {"http_tls_handshakes_total", "counter", "Successful TLS handshakes with clients.", SUM(handshakes)},
        {"http_tls_handshakes_failed_total", "counter", "TLS handshakes with clients that failed.",
         SUM(handshakes_failed)},
        {"http_clients_gone_total", "counter", "Clients that disconnected while their request was waiting.",
         SUM(gone)},
        {"http_answers_undelivered_total", "counter",
         "Grants that were released because they could not be delivered to the client.", SUM(undelivered)},
    };
    for (size_t s = 0; s < sizeof sums / sizeof *sums; s++) {
        uint64_t sum = 0;
        for (size_t i = 0; i < exposition->count; i++)
            sum += value_of((const void *)((const char *)exposition->all[i] + sums[s].offset));
        one(exposition->out, sums[s].name, sums[s].type, sums[s].help, sum);
    }
}

const char *metrics_limit(enum metrics_refusal refusal)
{
    static const char *const limits[METRICS_REFUSALS] = {
        [REFUSED_CONNECTION] = "connections_max",
        [REFUSED_ADDRESS] = "connections_per_address",
        [REFUSED_BYTES] = "bytes_in_flight",
        [REFUSED_CLIENT_CONNECTIONS] = "client_connections_max",
        [REFUSED_CLIENT_WAITING] = "client_waiting_max",
        [REFUSED_CLIENT_REQUESTS] = "client_requests_per_second",
        [REFUSED_CLIENT_BYTES] = "client_bytes_per_second",
        [REFUSED_REFUSALS] = "refusals_per_address",
        [REFUSED_BACKLOG] = "backlog",
    };
    return limits[refusal];
}

uint64_t metrics_refused(enum metrics_refusal refusal)
{
    uint64_t sum = 0;
    for (enum resource resource = RESOURCE_NONE + 1; resource < RESOURCES; resource++)
        if (resource_table[resource].metric == refusal) sum += resource_rejections(resource);
    return sum;
}

static void certificate(const struct exposition *exposition)
{
    uint64_t ends = value_of(&exposition->all[0]->certificate_ends);
    if (ends)
        one(exposition->out, "http_certificate_expiry_timestamp_seconds", "gauge",
            "Unix time of the earliest expiry in the certificate chain that this node presents to clients.",
            ends);
}

static void refusals(const struct exposition *exposition)
{
    figure_head(exposition->out, "http_refused_total", "counter",
                "Requests that were rejected because a limit was reached, by limit.");
    for (enum metrics_refusal reason = REFUSED_NOT + 1; reason < METRICS_REFUSALS; reason++) {
        buffer_printf(exposition->out, "coordd_http_refused_total{limit=\"%s\"} %llu\n",
                      metrics_limit(reason), (unsigned long long)metrics_refused(reason));
    }
    figure_head(exposition->out, "capacity_rejected_total", "counter",
                "Requests that were rejected because a resource was full, by resource.");
    for (enum resource resource = RESOURCE_NONE + 1; resource < RESOURCES; resource++)
        buffer_printf(exposition->out, "coordd_capacity_rejected_total{resource=\"%s\"} %llu\n",
                      resource_table[resource].name, (unsigned long long)resource_rejections(resource));
}

static void roles(struct buffer *out, const struct node_view *view)
{
    static const char *const all[] = {"leader", "follower", "candidate", "learner", "observer"};
    figure_head(out, "role", "gauge", "1 for the current Raft role of this node, and 0 for the other roles.");
    for (size_t i = 0; i < sizeof all / sizeof *all; i++)
        buffer_printf(out, "coordd_role{role=\"%s\"} %d\n", all[i],
                      view->role && strcmp(view->role, all[i]) == 0);
}

static void node_gauges(struct buffer *out, const struct node_view *view)
{
    one(out, "ready", "gauge", "1 if this node can serve linearizable requests; otherwise 0.", view->ready);
    one(out, "storage_full", "gauge", "1 if the disk or the memory map of the state is full; otherwise 0.",
        view->storage_full);
    roles(out, view);
    one(out, "cluster_voters", "gauge", "Voting members of the cluster.", view->voters);
    one(out, "cluster_voters_connected", "gauge",
        "Voting members that are connected to this node, including itself if it votes.",
        view->voters_connected);
    one(out, "cluster_level", "gauge", "Feature level of the cluster.", view->level);
    one(out, "raft_term", "gauge", "Current Raft term.", view->term);
    one(out, "raft_commit_index", "gauge", "Index of the newest committed log entry.", view->commit);
    one(out, "raft_applied_index", "gauge", "Index of the newest log entry that this node has applied.",
        view->applied);
    one(out, "raft_last_index", "gauge", "Index of the newest entry in this node's log.", view->last_index);
    one(out, "raft_first_index", "gauge", "Index of the oldest entry in this node's log.", view->first_index);
    one(out, "log_bytes", "gauge", "Size of the Raft log on disk in bytes.", view->log_bytes);
    one(out, "state_rows_dirty", "gauge", "Changed records that are not yet committed to the state file.",
        view->state_rows_dirty);
    one(out, "last_scrub_timestamp_seconds", "gauge",
        "Unix time at which this node last finished verifying its whole log and state.",
        view->scrubbed_ms / 1000);
    one(out, "leases", "gauge", "Active leases, as counted by the leader.", view->leases);
    if (view->certificate_ends_ms)
        one(out, "peer_certificate_expiry_timestamp_seconds", "gauge",
            "Unix time of the earliest expiry in the certificate chain that this node presents to other "
            "nodes.",
            view->certificate_ends_ms / 1000);
    figure_head(
        out, "clock_difference_seconds", "gauge",
        "How far this node's clock is ahead of the median of the voters' clocks. Negative if it is behind.");
    buffer_printf(out, "coordd_clock_difference_seconds %.3f\n", (double)view->clock_ahead_ms / 1e3);
    one(out, "waiters", "gauge",
        "Requests at this node that are waiting for a grant, such as a lock or a task.", view->waiters);
    one(out, "watches", "gauge", "Event streams that this node serves.", view->watches);
    one(out, "watches_behind", "gauge", "Event streams that are catching up from the history.",
        view->watches_behind);
    one(out, "requests_kept", "gauge", "Long polls and waits that are pending until something changes.",
        view->requests_kept);
}

static void by_reason(struct buffer *out, const char *name, const char *help,
                      const struct reason_count *counts)
{
    figure_head(out, name, "counter", help);
    for (size_t i = 0; i < REASONS_MAX && counts[i].reason; i++)
        buffer_printf(out, "coordd_%s{reason=\"%s\"} %llu\n", name, counts[i].reason,
                      (unsigned long long)counts[i].count);
}

static void node_counters(struct buffer *out, const struct node_view *view)
{
    one(out, "log_syncs_total", "counter", "Flushes of the Raft log. Each one persists a batch of entries.",
        view->syncs);
    one(out, "log_entries_saved_total", "counter", "Entries written to the Raft log.", view->entries_saved);
    one(out, "batches_total", "counter",
        "Batches of requests that the node thread has received from the API threads.", view->batches);
    one(out, "snapshots_total", "counter", "Snapshots written.", view->snapshots);
    one(out, "leases_expired_total", "counter", "Leases that expired because they were not renewed.",
        view->expired_leases);
    one(out, "renewals_total", "counter", "Lease renewals.", view->renewals);
    one(out, "watches_reset_total", "counter",
        "Event streams that ended because the events they needed were no longer in the history.",
        view->watches_reset);
    one(out, "leaderships_total", "counter", "Times that this node became leader.", view->leaderships);
    by_reason(out, "elections_total", "Raft elections that this node has started, by reason.",
              view->elections);
    by_reason(out, "leaderships_ended_total", "Times that this node stepped down as leader, by reason.",
              view->stepped_down);
}

static uint64_t resident_bytes(void)
{
    unsigned long long pages = 0;
    FILE *file = fopen("/proc/self/statm", "re");
    if (!file) return 0;
    if (fscanf(file, "%*u %llu", &pages) != 1) pages = 0;
    fclose(file);
    return pages * (uint64_t)sysconf(_SC_PAGESIZE);
}

uint64_t metrics_open_files(void)
{
    DIR *directory = opendir("/proc/self/fd");
    if (!directory) return 0;
    uint64_t count = 0;
    for (const struct dirent *entry; (entry = readdir(directory));) count += entry->d_name[0] != '.';
    closedir(directory);
    return count ? count - 1 : 0; /* less the one that looks */
}

void metrics_process_text(struct buffer *out)
{
    struct timespec cpu;
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &cpu);
    buffer_printf(out,
                  "# HELP process_cpu_seconds_total User and system CPU time.\n"
                  "# TYPE process_cpu_seconds_total counter\nprocess_cpu_seconds_total %lld.%06ld\n",
                  (long long)cpu.tv_sec, cpu.tv_nsec / 1000);
    buffer_printf(out,
                  "# HELP process_resident_memory_bytes Resident memory.\n"
                  "# TYPE process_resident_memory_bytes gauge\nprocess_resident_memory_bytes %llu\n",
                  (unsigned long long)resident_bytes());
    buffer_printf(out,
                  "# HELP process_open_fds Open file descriptors.\n"
                  "# TYPE process_open_fds gauge\nprocess_open_fds %llu\n",
                  (unsigned long long)metrics_open_files());
}

static uint64_t time_of_day_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

void metrics_text(struct metrics *const *all, size_t count, struct slice of_front_ends,
                  const struct node_view *view, const char *node, struct buffer *out)
{
    struct exposition exposition = {all, count, out};
    figure_head(out, "info", "gauge", "Always 1. The labels give the version and the name of this node.");
    buffer_printf(out, "coordd_info{version=\"%s\",node=", COORDD_VERSION);
    label_value(slice_text(node), out);
    buffer_add_text(out, "} 1\n");
    requests(&exposition);
    durations(&exposition);
    buffer_add_slice(out, of_front_ends);
    edge(&exposition);
    certificate(&exposition);
    refusals(&exposition);
    node_gauges(out, view);
    node_counters(out, view);
    disk_text(&view->disk, out);
    problems_text(&view->problems, out);
    if (view->figures) figures_text(view->figures, view, time_of_day_ms() - view->clock_off_entries_ms, out);
    metrics_process_text(out);
}
