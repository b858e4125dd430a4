/* The unfinished tasks of each schedule, which are its *runs*. They share one slot across all queues, unless the
 * schedule allows overlaps. A run that waits for the slot is blocked, and the one with the lowest ID is next.
 *
 *     KEY_QUEUE_PASS 'S' schedule            -> slot_row; it exists while the schedule does
 *     KEY_QUEUE_PASS 's' schedule 0 place id -> empty; see enum slot_place
 *     KEY_QUEUE_PASS 'r' id                  -> the schedule of a run that is at SLOT_STOPPING
 *
 * The runs of a deleted schedule still share the slot. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_ROWS_SCHEDULE_SLOT_H
#define COORDD_COORD_PRIMITIVE_QUEUE_ROWS_SCHEDULE_SLOT_H

#include "coord/primitive/queue/queue.h"

struct slot_row {
    bool allows_overlap;
    uint64_t ended, ended_state; /* The run that ended last. This outlives the task. */
    uint64_t failures;           /* The runs that have died or expired since one was done. */
};

struct slot_row slot_get(struct apply *apply, struct slice schedule);
/* Creates or updates the schedule's row. */
void slot_configure(struct apply *apply, struct slice schedule, bool allows_overlap);
void slot_remove(struct apply *apply, struct slice schedule);

/* Returns the lowest ID above `after` at this place, or 0. */
uint64_t slot_next(struct apply *apply, struct slice schedule, enum slot_place place, uint64_t after);
/* Returns the waiting run that may take the slot now, or 0. */
uint64_t slot_successor(struct apply *apply, struct slice schedule);

/* The caller stores the task after each of these. They defer WORK_SLOT if another run may start. */
void slot_move(struct apply *apply, struct task *task, enum slot_place place);
/* Returns false if the run must wait. */
bool slot_take(struct apply *apply, struct task *task);
/* Call this when a run has entered a state. */
void slot_note_state(struct apply *apply, struct task *task);

/* Call this when any task no longer waits for a former worker. The task need not exist. */
void slot_note_stop(struct apply *apply, uint64_t id);

/* Returns whether the task has a row, and aborts if it should have one but has not. */
bool slot_check_task(struct apply *apply, const struct task *task);
void slot_check(struct rows *rows, uint64_t runs);

#endif
