/* Changes the runs of a schedule (rows/schedule_slot.h). They can be in any queue, so no queue may be loaded. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_TASK_RUNS_H
#define COORDD_COORD_PRIMITIVE_QUEUE_TASK_RUNS_H

#include "coord/primitive/queue/queue.h"

/* Handles WORK_SLOT: starts the first waiting run if it may take the slot. */
void runs_start_next(struct apply *apply, struct slice schedule);
/* Ends the oldest runs if they are overdue, and sets them aside if they wait for a worker in another queue than the
 * schedule's current one. */
void runs_catch_up(struct apply *apply, struct slice schedule, struct slice queue);
/* Makes an unfinished task from before RULE_SCHEDULE_SLOT a run, if the schedule created it. */
void runs_adopt(struct apply *apply, struct slice schedule, uint64_t id);

#endif
