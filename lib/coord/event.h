/* The event history records what happened to each object, in log order. Watches read it.
 * history/README.md describes how it is stored and trimmed.
 *
 * Invariants:
 * 1. `total` increases from row to row, and `before` never decreases. Only the oldest rows are trimmed, the
 *    newest row is always kept, and an entry never trims its own events.
 * 2. An object's path contains its name or key without escaping, as in "/locks/deploy", or "/kv/" followed
 *    by the bytes of the key. */
#ifndef COORDD_COORD_EVENT_H
#define COORDD_COORD_EVENT_H

#include "coord/apply.h"

#ifndef EVENT_BYTES_KEPT
/* This much of the history is kept regardless of its age. Some tests set a lower limit. */
#define EVENT_BYTES_KEPT (64u * 1024 * 1024)
#endif

enum { EVENT_PATH_MAX = 4116 }; /* The longest KV key fits after the path of any primitive. */

struct event_kind {
    uint8_t code;
    const char *name;          /* For example "acquired". */
    const struct record *kept; /* The record that is stored in the history. */
    const struct record
        /* The record that clients see, which the primitive's event_read builds. NULL means that it equals
         * `kept`. */
        *shape;
};

struct event {
    CHAIN_LINK(event) link; /* The events of the same entry. */
    uint64_t revision;      /* The index of the entry. */
    uint64_t time_ms;
    const struct primitive *primitive;
    const struct event_kind *kind;
    struct slice path;
    const struct record *shape; /* The record type of `data`. */
    const void *data;
    /* Bytes kept elsewhere for this event, such as a value. They count toward the size of the history. */
    uint64_t extra_bytes;
    /* If the event was read on its own (event_cursor.h), this leads to the later events in place of `next`. */
    const struct event_cursor *cursor;
};

/* Emits an event in this entry. `data` is a struct of the kind's `kept` record and must live as long as
 * the arena. The path is copied. `extra_bytes` is the size of data that is kept elsewhere for as long as
 * the event exists. */
void event_add(struct apply *apply, const struct primitive *primitive, uint8_t kind, struct slice path,
               const void *data, uint64_t extra_bytes);

/* Stores the entry's events and trims the history. coord_apply calls this once per entry. */
void events_keep(struct apply *apply);
/* Continues trimming when there was too much to trim in one entry. */
void events_deferred(struct apply *apply, struct slice tag);

/* The `timer` hook that continues trimming when the grace period of a very large entry ends (event_grace.c). */
void events_grace_ended(struct apply *apply, uint64_t at_ms, struct slice tag);

/* Returns the events of the first entry after `after` that has any, or NULL if there is no such entry. The
 * list is allocated in the arena, and event_read has completed its events. */
struct event *events_next(struct rows *rows, struct arena *arena, uint64_t after);
/* Completes events that an entry has just emitted, so that they look like those from events_next. */
void events_complete(struct rows *rows, struct arena *arena, struct event *events);
/* Returns the revision after which the history is complete. A watcher that has seen this revision or a
 * later one can resume without a gap. */
uint64_t events_floor(struct rows *rows);
/* Empties the history and sets its floor to apply->index, because a new cluster starts from the rows of an
 * old one. A watcher with an earlier revision may have seen changes that these rows lack. `last` is the
 * newest entry that the rows reflect. The caller must keep nothing else in the arena. */
void events_reset(struct apply *apply, uint64_t last);
/* Records that this cluster continues at apply->index from a state that ended at `last`. events_reset includes this. */
void events_mark_lost(struct apply *apply, uint64_t last);
/* Returns true if only an earlier cluster can have issued the revision, after the state that this cluster
 * started from was saved. */
bool events_lost(struct rows *rows, uint64_t revision);
/* Returns the `last` argument of the events_mark_lost call at that index, or 0 if there was no such call. */
uint64_t events_last_before(struct rows *rows, uint64_t index);
void events_check(struct rows *rows, struct arena *arena);

#endif
