/* The metrics of primitives for /metrics, which the code calls figures. Counters come from the events of
 * applied entries, and gauges come from the records in the state store. The node thread updates them, and
 * the API threads read them.
 *
 * A primitive with metrics has one file, NAME_metrics.c, and one line in the list in figures.c. */
#ifndef COORDD_API_FIGURES_H
#define COORDD_API_FIGURES_H

#include "api/metrics/node_view.h"
#include "api/metrics/busiest.h"
#include "coord/event.h"
#include "coord/operation.h"
#include "coord/store/key.h"

#include <pthread.h>

enum figure_unit {
    FIGURE_NUMBER,
    FIGURE_SECONDS,   /* stored in ms, shown in seconds */
    FIGURE_AGE,       /* stored as ms since 1970 (0 for none), shown as an age in seconds */
    FIGURE_HISTOGRAM, /* stored as a struct figure_times */
    FIGURE_OF_NODE    /* a number that is stored in struct node_view */
};

/* Describes one metric. It is a histogram if its unit says so, a counter if its name ends in "_total", and
 * otherwise a gauge. */
struct figure {
    const char *name, *help;
    size_t offset; /* the offset of the uint64_t, or of the first of `count` values */
    enum figure_unit unit;
    bool sparse;  /* omit the samples that are zero */
    size_t count; /* the number of label values; 0 for a single value without `label` */
    const char *label, *const *values;
    const struct event_kind *events; /* if set, the event names replace `values` */
};

enum { FIGURE_BUCKETS = 8 };
struct figure_times {
    uint64_t by_duration[FIGURE_BUCKETS]; /* the count of each bucket, not cumulative */
    uint64_t sum_ms;
};
void figure_add_time(struct figure_times *times, uint64_t ms);

enum { FIGURES_STATES_MAX = 3 };

/* The metrics of one primitive. Only the node thread changes them, while holding the mutex, so that thread
 * can read them without locking. */
struct figures_kept {
    pthread_mutex_t mutex;
    /* Per-object metrics. An object that does not exist shows only its sparse metrics and histograms. */
    struct busiest *names;
    void *all;        /* the totals over all objects */
    uint64_t omitted; /* the live objects that were not shown when the last scan ended */
    /* Only the node thread uses the remaining fields. */
    struct key from; /* where the scan continues */
    /* The objects in each `state`, as counted by the last scan and by the current one. */
    uint64_t counted[FIGURES_STATES_MAX + 1], counting[FIGURES_STATES_MAX + 1];
    uint64_t refreshes;
};

struct figures_kind {
    uint8_t primitive;     /* the code of the primitive whose events are counted */
    const char *label;     /* the label that has the object's name */
    size_t size, all_size; /* the sizes of the per-object and totals structs; 0 if absent */
    size_t shown;          /* how many objects to show, at most FIGURES_SHOWN_MAX */
    enum key_kind rows;    /* the rows whose keys name the objects */
    size_t scan_step;      /* how many of them one refresh scans */
    /* The metrics in those two structs. Each table ends with an entry whose name is NULL. */
    const struct figure *each, *all;
    /* Counts one event. The caller holds the mutex. */
    void (*count)(struct figures_kept *kept, const struct event *event);
    /* Reads one object into a private copy of its per-object struct: the gauges, `exists`, `state`, `trouble`
     * and `extent`. An object that does not exist loses its metrics. */
    void (*read)(struct apply *apply, struct slice name, void *object);
    /* Refreshes the totals from the state store, at most once a second. May be NULL. It locks the mutex
     * itself, and must not hold it while reading records, because a disk read would then block an API
     * thread. */
    void (*look)(struct figures_kept *kept, struct rows *rows);
};
enum { FIGURES_SHOWN_MAX = 100, FIGURES_KNOWN_MAX = 1024 /* names tracked per primitive */ };
extern const struct figures_kind lock_figures, queue_figures, group_figures, schedule_figures,
    breaker_figures, znode_figures;

/* Refreshes the per-object metrics, and selects the objects to show (object_metrics.c). */
void object_metrics_refresh(const struct figures_kind *kind, struct figures_kept *kept, struct rows *rows,
                            uint64_t time_ms);

struct figures;

struct figures *figures_new(void);
void figures_free(struct figures *figures);
/* Counts the events of one applied entry. */
void figures_count(struct figures *figures, const struct event *events);
/* Refreshes the gauges if a second has passed since the last refresh. `now_ms` can come from any clock,
 * and `time_ms` is the entry time. */
void figures_look(struct figures *figures, struct rows *rows, uint64_t now_ms, uint64_t time_ms);
/* Replaces the metrics of this node's links, given as struct cluster_link items. */
void figures_set_links(struct figures *figures, struct list links);
/* Appends the metrics in the Prometheus text format. `time_ms` is the current time on the clock that
 * timestamps log entries. */
void figures_text(struct figures *figures, const struct node_view *view, uint64_t time_ms,
                  struct buffer *out);

void figure_head(struct buffer *out, const char *name, const char *type, const char *help);

#endif
