/* What a client can specify about a task. Requests and schedules embed struct task_options. Stored tasks and
 * responses embed only its content, which the code copies as a whole. ../README.md explains how to add an option. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_TASK_OPTIONS_H
#define COORDD_COORD_PRIMITIVE_QUEUE_TASK_OPTIONS_H

#include "coord/codec/record.h"

/* The options that coordd stores and returns, but does not interpret. */
struct task_content {
    struct slice payload; /* JSON */
    struct slice headers; /* A JSON object of strings, or empty. */
};

/* Returns the size that counts toward quotas and toward the limits of responses. */
static inline size_t task_content_size(const struct task_content *content)
{
    return content->payload.size + content->headers.size;
}

/* The fields of struct task_content, other than the payload and the headers, for which each table has its own
 * released numbers. The list is therefore empty. Every field table with a struct task_content includes it, passes
 * the path to that struct as `content`, and reserves the numbers 50 to 59. Write a new field like this, with its
 * comma and the unreleased level:
 *
 *     FIELD(50, TEXT, structure, content.label, "label", .level = 10, .max = 255, .about = "Label of the task."),
 */
#define TASK_CONTENT_FIELDS(structure, content)

/* The field `nominal` of a claim or a view. */
#define TASK_NOMINAL_FIELD(number, structure)                                                                \
    FIELD(number, TIME, structure, nominal_ms, "nominal", .flags = FIELD_WALL_TIME, .level = 11,             \
          .about = "Time for which a schedule created the task, without jitter or delays. Retries and "      \
                   "dead-letter copies keep it. It is null for manual runs and for other tasks.")

/* Zero selects the default, except for the priority. */
struct task_options {
    struct task_content content;
    struct slice key, group;
    uint64_t priority;
    /* deadline_ms is a duration from now. */
    uint64_t delay_ms, not_before_ms, ttl_ms, deadline_ms, timeout_ms;
    uint64_t max_attempts, max_losses, dedup, duplicate, on_dep_fail;
    uint64_t max_delay_ms, debounce_ms; /* See transitions/task_debounce.h. */
    bool named;
    struct list after;   /* struct slice: the IDs of the parent tasks. */
    bool explicit_delay; /* The request set `delay`, possibly to 0. */
};

/* The arguments of queue.enqueue, and an item of queue.enqueue_many, which leaves `queue` empty. */
struct enqueue_args {
    struct slice queue;
    struct task_options options;
};

/* A task as a request, a schedule or a dead letter specifies it. */
struct task_spec {
    struct task_options options;
    uint64_t id; /* The ID that a batch has chosen, or 0 for task_new_id. */
    struct slice origin;
    uint64_t nominal_ms;
    struct slice schedule;       /* The schedule whose slot the task needs, if any. */
    bool follows_runs;           /* It is no duplicate of an earlier run of that schedule. */
    bool is_letter;              /* The task is a dead letter, and `origin` names its source. */
    bool is_firing;              /* The timer of a schedule creates the task. */
    const struct task *original; /* The dead task from which a dead letter inherits its error, or NULL. */
    bool had_parents;            /* That dead task has dependencies. */
    struct slice moved_from;     /* The queue that deletes its copy of the task in the same entry, if any. */
};

#endif
