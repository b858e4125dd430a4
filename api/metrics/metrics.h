/* What /metrics shows, in Prometheus' text format. Each api thread counts in its own structure, without
 * locks; any thread may read. */
#ifndef COORDD_API_METRICS_H
#define COORDD_API_METRICS_H

#include "api/call/mailbox.h"
#include "api/http/route.h"

#include <stdatomic.h>

enum { METRICS_BUCKETS = 12, METRICS_SLOTS = 120, METRICS_WINDOWS = 2 };

/* What there was no room for. */
enum metrics_refusal {
    REFUSED_NOT,
    REFUSED_CONNECTION,         /* the node has as many connections as it may */
    REFUSED_ADDRESS,            /* the client's address has */
    REFUSED_BYTES,              /* large requests and answers: too much is in flight */
    REFUSED_CLIENT_CONNECTIONS, /* api/call/quota.h, as the next three */
    REFUSED_CLIENT_WAITING,
    REFUSED_CLIENT_REQUESTS,
    REFUSED_CLIENT_BYTES,
    REFUSED_REFUSALS, /* its address gets too many refusals: this one came late */
    METRICS_REFUSALS
};

typedef _Atomic uint64_t metric;

/* Requests of one operation. */
struct operation_metrics {
    metric *by_outcome;                  /* by problem_outcome_position */
    metric by_duration[METRICS_BUCKETS]; /* how many took at most the bucket's bound; not cumulative */
    metric duration_us;                  /* sum */
    metric by_slot[METRICS_SLOTS];       /* finer, for percentiles: see metrics_slot_us */
    metric most_us[METRICS_WINDOWS];     /* since stats.c took it last */
};

struct metrics {
    size_t operation_count;
    struct operation_metrics
        *operations; /* by route number; then one for pages, one for what met no operation */
    metric connections, connections_max, under_way, waiting, streams; /* gauges */
    metric bytes_in_flight, bytes_in_flight_max;                      /* gauges */
    metric accepted, body_bytes_in, body_bytes_out, gone, undelivered;
    metric refused[METRICS_REFUSALS];
    metric handshakes, handshakes_failed; /* of TLS */
    metric wrong_tls, wrong_plain; /* clients that speak TLS to a plain address, and the other way round */
    metric certificate_ends;       /* seconds since 1970; 0: there is none */
};

/* The limit, as /metrics and the log call it. */
const char *metrics_limit(enum metrics_refusal refusal);

struct metrics *metrics_new(const struct routes *routes);
void metrics_free(struct metrics *metrics);

size_t metrics_row_of_pages(const struct metrics *metrics);
size_t metrics_row_of_none(const struct metrics *metrics);

/* The owner thread only. */
static inline void metric_add(metric *counter, uint64_t value)
{
    uint64_t old = atomic_load_explicit(counter, memory_order_relaxed);
    atomic_store_explicit(counter, old + value, memory_order_relaxed);
}

static inline void metric_set(metric *gauge, uint64_t value)
{
    atomic_store_explicit(gauge, value, memory_order_relaxed);
}

void metrics_request(struct metrics *metrics, size_t row, enum outcome outcome, uint64_t duration_ns);

/* The longest time in us that counts there: slots are at most a quarter wide. */
uint64_t metrics_slot_us(size_t slot);

/* All threads' counts as one text, with the view of the node and what the kernel says of the process. */
void metrics_text(struct metrics *const *all, size_t count, const struct routes *routes,
                  const struct node_view *view, const char *node, struct buffer *out);

#endif
