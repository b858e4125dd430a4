/* The request and connection metrics, and the /metrics page in the Prometheus text format. Each API thread
 * updates its own struct metrics without locks, and any thread may read it. */
#ifndef COORDD_API_METRICS_H
#define COORDD_API_METRICS_H

#include "api/metrics/node_view.h"
#include "base/resource_ids.h"
#include "coord/access/metrics_access.h"
#include "coord/operation.h"
#include "coord/outcome_table.h"

#include <stdatomic.h>

enum { METRICS_BUCKETS = 12, METRICS_SLOTS = 120, METRICS_WINDOWS = 2, METRICS_METHODS = 52 };

typedef _Atomic uint64_t metric;

/* The metrics of the requests for one operation. */
struct operation_metrics {
    metric *by_outcome;                  /* indexed by outcome_position */
    metric by_duration[METRICS_BUCKETS]; /* the count of each bucket, not cumulative */
    metric duration_us;                  /* the sum of all durations */
    metric by_slot[METRICS_SLOTS];       /* finer buckets for percentiles; see metrics_slot_us */
    metric most_us[METRICS_WINDOWS];     /* the longest duration since stats.c last reset it */
    /* The shortest duration, with all bits inverted so that it is a maximum too and 0 means none. */
    metric least_us_inverted[METRICS_WINDOWS];
};

struct metrics {
    size_t operation_count;
    /* One row for each operation, then one for pages and one for all other requests. After these
     * `operation_count` rows come METRICS_METHODS rows, which only /v1/stats shows. */
    struct operation_metrics *operations;
    struct client_table *clients;
    metric connections, connections_max, under_way, waiting, streams; /* gauges */
    metric bytes_in_flight, bytes_in_flight_max;                      /* gauges */
    metric accepted, body_bytes_in, body_bytes_out, gone, undelivered;
    metric handshakes, handshakes_failed; /* TLS handshakes */
    metric wrong_tls, wrong_plain;        /* TLS clients on a plaintext port, and the reverse */
    metric certificate_ends;              /* the expiry in seconds since 1970; 0 without a certificate */
};

/* Returns the name of the limit, as it appears in /metrics and in the log. */
const char *metrics_limit(enum metrics_refusal refusal);
/* Returns the rejections of all resources that have this label. */
uint64_t metrics_refused(enum metrics_refusal refusal);

struct metrics *metrics_new(void);
void metrics_free(struct metrics *metrics);

/* This takes the place of the operation in a request that an API thread serves by itself, such as /metrics. */
#define METRICS_PAGES (&operation_metrics_read)

size_t metrics_operation_count(void);
const char *metrics_row_name(size_t row);
/* `operation` is NULL for a request that matched none. */
struct operation_metrics *metrics_of(struct metrics *metrics, const struct operation *operation);

/* Only the thread that owns the counter may call this, because the increment is not atomic. */
static inline void metric_add(metric *counter, uint64_t value)
{
    uint64_t old = atomic_load_explicit(counter, memory_order_relaxed);
    atomic_store_explicit(counter, old + value, memory_order_relaxed);
}

static inline void metric_set(metric *gauge, uint64_t value)
{
    atomic_store_explicit(gauge, value, memory_order_relaxed);
}

/* Returns the row of a front end's own method, whose requests consist of operations that are counted too.
 * `method` is below METRICS_METHODS, and `name` must be static. */
struct operation_metrics *metrics_of_method(struct metrics *metrics, size_t method, const char *name);
void metrics_count(struct operation_metrics *operation, enum outcome outcome, uint64_t duration_ns);
void metrics_request(struct metrics *metrics, const struct operation *requested, enum outcome outcome,
                     uint64_t duration_ns);

/* Returns the longest duration in microseconds that falls into `slot`. The width of a slot is at most a
 * quarter of its lower bound. */
uint64_t metrics_slot_us(size_t slot);

/* Appends the whole /metrics page: the sums over all API threads, the text of the front ends, the node's
 * metrics from `view`, and the kernel's statistics of the process. */
void metrics_text(struct metrics *const *all, size_t count, struct slice of_front_ends,
                  const struct node_view *view, const char *node, struct buffer *out);
/* Appends only the statistics of the process. */
void metrics_process_text(struct buffer *out);
uint64_t metrics_open_files(void);

#endif
