/* What the checker knows: the requests of the clients, and the states that events have reported. No option
 * and no setting is read back from the state machine. */
#ifndef COORDD_TESTS_SIM_TASKS_KNOWN_H
#define COORDD_TESTS_SIM_TASKS_KNOWN_H

#include "coord/primitive/queue/contract/queue_enqueue_fields.h"
#include "coord/primitive/queue/contract/queue_settings.h"
#include "tests/sim/tasks/machine.h"

#define DEAD_LETTERS "d" /* The only dead-letter queue. */

enum { AFTER_MAX = 4 };

struct known_queue {
    struct known_queue *next;
    struct slice name;
    struct queue_config config;
    bool paused;
    uint64_t set_index; /* The entry that last changed the settings. */
    bool is_changing;   /* Deferred work may still be applying them to existing tasks. */
};

/* The settings of a task group. A limit of -1 is that of the queue. */
struct known_group {
    struct known_group *next;
    const struct known_queue *queue;
    struct slice name;
    bool paused;
    int64_t concurrency, rate;
    uint64_t set_index; /* The entry that last changed them. */
};

struct known_schedule {
    struct known_schedule *next;
    struct slice name;
    struct known_queue *queue;
    struct task_options options;
    uint64_t overlap;
    /* Runs up to this entry may overlap, because the schedule allowed that or was deleted. */
    uint64_t free_index;
};

/* An accepted enqueue or a run of a schedule. */
struct known_request {
    struct known_request *next;
    uint64_t number; /* It increases with each request. */
    struct known_queue *queue;
    struct task_options
        options; /* `dedup` and `max_delay` have their effective values, and `after` is unused. */
    uint64_t at_ms, start_ms, deadline_ms;
    struct known_task *after[AFTER_MAX];
    size_t after_count;
    bool started, completed;
    bool forced; /* An operator has redriven it with `force`. */
};

struct known_task {
    struct known_task *next;
    uint64_t id, state, made_index, made_ms;
    struct known_queue *queue;
    struct known_request *request;
    struct known_request *replacement; /* The current entry has accepted it, but not reported it yet. */
    struct known_schedule *schedule;
    struct known_task *original, *copy; /* They link a dead task and its dead-letter copy. */
    bool deleted, has_failed, was_claimed;
    bool copy_succeeded;
    bool shares_key;       /* A later step or debounced change of its key arrived before it finished. */
    uint64_t cancel_index; /* The entry that accepted a cancellation. */
    uint64_t
        selected_index;   /* The last queue.cancel_many that covered it, although it may have been overdue. */
    bool needs_successor; /* Its schedule has cancelled it in the current entry. */
    uint64_t token;       /* Of the latest claim. */
    uint64_t ready_index; /* The entry that last made it ready. */
    struct slice progress;
    /* These count from the request, or from the latest redrive. */
    uint64_t claims, failures, losses;
};

/* A claim that its worker still believes in, even if the task was taken away. */
struct known_claim {
    struct known_claim *next;
    struct known_task *task;
    uint64_t token, lease;
};

/* Each list starts with its newest item. */
extern struct known {
    struct known_queue *queues;
    struct known_group *groups;
    struct known_schedule *schedules;
    struct known_request *requests;
    struct known_task *tasks;
    struct known_claim *claims;
} known;

/* These create the item on first use. */
struct known_queue *known_queue(struct slice name);
struct known_group *known_group(const struct known_queue *queue, struct slice name);
struct known_schedule *known_schedule(struct slice name);
struct known_task *known_task(uint64_t id, struct known_queue *queue);
struct known_request *known_add_request(struct known_queue *queue, const struct task_options *options);
uint64_t known_number(struct slice digits);

bool is_unfinished(const struct known_task *task);
bool is_past_deadline(const struct known_request *request);
/* Whether the task may have ended by now, although a backlog has delayed the event. */
bool may_be_overdue(const struct known_task *task);
/* Whether a worker has completed the task or its dead-letter copy. */
bool has_succeeded(const struct known_task *task);
/* Whether a worker may still run a task that was taken away from it. */
bool has_former_worker(void);
/* Whether both requests are versions of the same work. */
bool is_same_work(const struct known_request *one, const struct known_request *other);
bool is_superseded(const struct known_request *request);
/* Whether a request has debounced this work. */
bool was_debounced(const struct known_request *request);
bool in_same_group(const struct known_task *one, const struct known_task *other);
bool has_same_key(const struct known_task *one, const struct known_task *other);
/* Whether both are runs of a schedule that forbids overlaps. */
bool in_same_slot(const struct known_task *one, const struct known_task *other);

/* Ends the history unless the promise holds. */
#define PROMISE(name, holds, ...) ((holds) ? (void)0 : sim_fail(name ": " __VA_ARGS__))
#define ID(task) ((unsigned long long)(task)->id)

#endif
