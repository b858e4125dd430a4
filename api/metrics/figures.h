/* Figures of primitives, for /metrics: what the events of applied entries tell, and how things stand in the
 * rows. The node thread counts and looks, the api threads read.
 *
 * A primitive that has some is one file, NAME_metrics.c, and one line of the list in figures.c. */
#ifndef COORDD_API_FIGURES_H
#define COORDD_API_FIGURES_H

#include "api/call/mailbox.h"
#include "api/metrics/busiest.h"
#include "coord/event.h"
#include "coord/store/key.h"

#include <pthread.h>

enum figure_unit {
    FIGURE_NUMBER,
    FIGURE_SECONDS,   /* of a number of ms */
    FIGURE_AGE,       /* in seconds, of a time in ms since 1970; 0: there is none */
    FIGURE_HISTOGRAM, /* of a struct figure_times */
    FIGURE_OF_NODE    /* the number lies in the struct node_view */
};

/* One metric. Its type follows from its name and unit. */
struct figure {
    const char *name, *help;
    size_t offset; /* of the uint64_t, or of the first of `count` */
    enum figure_unit unit;
    size_t count; /* 0: one, without the label */
    const char *label, *const *values;
    const struct event_kind *events; /* in place of `values` */
    bool sparse;                     /* zeros are left out */
};

enum { FIGURE_BUCKETS = 8 };
struct figure_times {
    uint64_t by_duration[FIGURE_BUCKETS]; /* not cumulative */
    uint64_t sum_ms;
};
void figure_add_time(struct figure_times *times, uint64_t ms);

/* The node thread alone changes them, under the mutex; so it reads them without. */
struct figures_kept {
    pthread_mutex_t mutex;
    struct busiest *names; /* the figures of single things; only those that exist are shown in full */
    void *all;             /* the figures of all together */
    struct key from;       /* the node thread's: where its next look goes on, as `look` likes */
};

struct figures_kind {
    uint8_t primitive;               /* whose events are counted */
    const char *label;               /* what its things are called */
    bool private_names;              /* With access control on, only protected metrics have the names. */
    size_t size, all_size;           /* of the structs in figures_kept; 0: there are none */
    size_t shown;                    /* so many of the busiest, at most FIGURES_SHOWN_MAX */
    const struct figure *each, *all; /* what is in those structs; behind the last is one without a name */
    void (*count)(struct figures_kept *kept, const struct event *event); /* under the mutex */
    /* Once a second at most. Takes the mutex itself, never while it reads rows: these may come from the disk,
     * and an api thread would wait for it. NULL: there is nothing to look at. */
    void (*look)(struct figures_kept *kept, struct rows *rows);
};
enum { FIGURES_SHOWN_MAX = 100, FIGURES_KNOWN_MAX = 1024 /* names of a primitive */ };
extern const struct figures_kind lock_figures, queue_figures, group_figures, schedule_figures;

struct figures;

struct figures *figures_new(void);
void figures_free(struct figures *figures);
void figures_count(struct figures *figures, const struct event *events); /* of one entry */
/* `now_ms`, of any clock, says when it is time for a look again. */
void figures_look(struct figures *figures, struct rows *rows, uint64_t now_ms);
/* In Prometheus' text format; `time_ms`: of entries. */
void figures_text(struct figures *figures, const struct node_view *view, uint64_t time_ms,
                  struct buffer *out);

void figure_head(struct buffer *out, const char *name, const char *type, const char *help);

#endif
