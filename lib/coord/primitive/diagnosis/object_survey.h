/* Finds the objects that have a problem. A pass visits all of them in steps of bounded cost, and its result
 * stays available until the next pass has finished. */
#ifndef COORDD_COORD_PRIMITIVE_DIAGNOSIS_OBJECT_SURVEY_H
#define COORDD_COORD_PRIMITIVE_DIAGNOSIS_OBJECT_SURVEY_H

#include "base/buffer.h"
#include "coord/apply.h"
#include "coord/primitive/diagnosis/findings.h"

struct queue;

enum {
    SURVEY_STEP_OBJECTS = 500,
    SURVEY_KEPT_MAX = 5000 /* Further findings of the same code are only counted. */
};

struct survey_pass {
    struct buffer findings; /* struct finding */
    struct arena texts;
    uint64_t counts[FINDING_CODES];
    uint64_t
        oldest_ready_ms; /* The longest wait in a queue that is neither paused nor a dead-letter queue. */
    uint64_t dead_tasks, task_bytes, result_bytes;
    struct {
        struct slice name;
        uint64_t bytes, done, dead, live;
    } largest_queue;
};

/* A struct of zeroes is ready for use. */
struct object_survey {
    struct survey_pass finished, running;
    struct key next_queue, next_group, next_token, next_schedule, next_on_expire;
    struct slice next_znode, last_quota;
};

/* `task_room_bytes` is the disk space that is left for new tasks. */
void object_survey_step(struct object_survey *survey, struct apply *apply, uint64_t task_room_bytes);
/* Adds the findings about the objects that the caller of `apply` may read. They are valid until the next step. */
void object_survey_report(const struct object_survey *survey, const struct apply *apply,
                          struct findings *findings);
void object_survey_free(struct object_survey *survey);

/* Whether no worker serves a queue whose oldest ready task has waited for `waited_ms`. */
bool object_survey_is_stalled(struct queue *queue, uint64_t waited_ms);

#endif
