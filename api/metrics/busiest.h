/* A bounded table of metrics for named objects, such as locks. /metrics shows the troubled ones first,
 * and then the busiest. The table is not thread-safe.
 *
 * The table tracks at most `max` names. When it is full, a new name evicts one that is not shown and has
 * had little recent use, and its counters start at zero. */
#ifndef COORDD_API_BUSIEST_H
#define COORDD_API_BUSIEST_H

#include "base/buffer.h"

struct busiest;

/* The caller's struct of metrics must have this struct as its first member. */
struct busiest_name {
    uint32_t hash;
    uint8_t size;
    uint8_t name[255];
    uint64_t lately; /* the use count, halved each time that the eviction scan passes this entry */
    /* The caller sets the remaining fields. Entries rank by `trouble`, and then by `weight` plus `extent`. */
    uint64_t weight; /* the number of recent events */
    uint64_t extent; /* the size of the object */
    uint8_t trouble; /* how much the object needs attention, or 0 */
    uint8_t state;   /* the total that counts the object (figures.h), or 0 if it is not live */
    bool exists;     /* whether the object has gauges */
    bool shown;      /* protects the entry from eviction; some entries must remain without it */
    bool fresh;      /* whether the gauges are current; busiest_use clears it */
};

struct busiest *busiest_new(size_t figures_size, size_t max);
void busiest_free(struct busiest *busiest);

/* Returns the entry for `name` (at most 255 bytes), and creates it if necessary. Returns NULL if a
 * different name has the same hash, in which case `name` is not tracked. */
void *busiest_use(struct busiest *busiest, struct slice name);
/* Returns the entry for `name`, or NULL. It neither creates an entry nor counts as a use. */
void *busiest_find(const struct busiest *busiest, struct slice name);
void busiest_forget(struct busiest *busiest, struct busiest_name *entry);
/* Iterates over the entries, starting with a *position of 0. Returns NULL at the end. */
struct busiest_name *busiest_next(const struct busiest *busiest, size_t *position);
bool busiest_outranks(const struct busiest_name *one, const struct busiest_name *other);
/* Fills `figures` with pointers to at most `max` entries in order of descending rank, and returns their
 * number. Entries of equal rank keep their order in the table. */
size_t busiest_shown(const struct busiest *busiest, void **figures, size_t max);

/* Appends a Prometheus label value, quoted and escaped. */
void label_value(struct slice value, struct buffer *out);
/* Appends {LABEL="NAME" without the closing brace, so that the caller can add more labels. */
void busiest_label(const struct busiest_name *name, const char *label, struct buffer *out);

#endif
