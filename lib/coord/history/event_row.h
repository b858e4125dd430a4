/* The rows of the event history. An entry's events are stored in one of two forms.
 *
 * Form 1 has one row for each part of an entry. Its key is KEY_EVENT, entry index, part, and its value is:
 *
 *   varint total    the size of all events ever emitted, up to and including this row
 *   varint before   the entry index of the previous row; 0 for the first row
 *   varint time     milliseconds since 1970
 *   for each event: primitive code (1 byte), kind code (1 byte), varint size + path, varint size + record
 *
 * Such a row without events marks a reset of the history.
 *
 * Form 2 (RULE_HISTORY_BLOCKS) is a block of whole entries. Its key is that of its first entry in form 1,
 * followed by the byte 2. Its value has these varints: the total of its last entry, `before` of its first
 * entry, the time and the index of its last entry, and the total before its first entry. Each entry follows
 * with the differences of its index, total and time to the previous entry, and the size and bytes of its
 * events. The time of the first entry counts from 0. */
#ifndef COORDD_COORD_HISTORY_EVENT_ROW_H
#define COORDD_COORD_HISTORY_EVENT_ROW_H

#include "coord/event.h"

enum { EVENT_ROW_BYTES = 256 * 1024 }; /* A part ends at this size, which includes replaced values. */

/* One part of an entry, in either form. */
struct event_row {
    uint64_t index, part, total, before, time_ms;
    struct slice events; /* valid until the next put or delete */
    bool in_block;       /* It is the only part of its entry. */
};

/* Reads the part (index, part), or the first one after it. */
bool event_row_from(struct rows *rows, uint64_t index, uint64_t part, struct event_row *row);
/* Reads the last part of the entry `index`, or the last one before it. */
bool event_row_last(struct rows *rows, uint64_t index, struct event_row *row);

/* A stored row. One of form 1 is treated as a block with a single part. */
struct event_block {
    struct event_row
        last; /* its last part, but `before` is that of the first, and `events` has all entries */
    uint64_t first_index, total_before;
};

bool event_block_oldest(struct rows *rows, struct event_block *block);
bool event_block_newest(struct rows *rows, struct event_block *block);
/* Appends a whole entry to the block `newest`, unless that block is full or stands for `span_max` bytes of
 * the history. It then starts a new block, or a row of form 1 if the entry is large. */
void event_block_append(struct rows *rows, const struct event_block *newest, const struct event_row *row,
                        uint64_t span_max);
/* Stores a part in form 1. */
void event_row_put(struct rows *rows, const struct event_row *row);

struct dropped;
/* Deletes the oldest block, and the rows that were kept for its events. Adds its paths to `dropped`, unless
 * that is NULL. */
void event_block_drop(struct apply *apply, const struct event_block *block, struct dropped *dropped);

/* Consumes one event. Its revision and time are not set. */
struct event *event_decode(struct arena *arena, struct slice *from);
_Noreturn void event_row_damaged(void);

/* Returns true if the oldest row must not be trimmed yet. A timer then continues the trimming. */
bool event_grace_keeps(struct apply *apply, const struct event_row *oldest, const struct event_row *newest);

#endif
