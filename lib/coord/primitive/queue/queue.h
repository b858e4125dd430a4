/* The rows, invariants and functions that the queue files share. README.md explains the design.
 *
 * Rows:
 *
 *     KEY_QUEUE         queue                   -> queue_row
 *     KEY_QUEUE_KEPT    (object.h)
 *     KEY_QUEUE_MINUTE  queue 0 minute          -> queue_minute; the last 16 minutes are kept
 *     KEY_TASK_ID       (no key)                -> the highest task ID of all queues
 *     KEY_TASK          id                      -> task: the fields that change
 *     KEY_TASK_BODY     id                      -> task_body: the fields that normally do not; see `is_plain`
 *     KEY_TASK_RESULT   id                      -> the JSON result as given, if there is one
 *     KEY_TASK_ERROR    (queue_error.h)
 *     KEY_TASK_STATE    queue 0 state order id  -> see queue_index.h; order is the index of a log entry
 *     KEY_READY         queue 0 rank id         -> the same; the tasks to dispatch, in dispatch order
 *     KEY_LANE          queue 0 kind name       -> lane
 *     KEY_LANE_TASK     queue 0 kind name 0 id  -> empty; a task that waits in the lane, lowest ID first
 *     KEY_GROUP_TURN    (queue_turns.h)
 *     KEY_TASK_KEY      queue 0 key             -> the ID of the live task that owns the key
 *     KEY_TASK_AFTER    parent child            -> empty while it counts in the child's `needs`, then 1 byte
 *     KEY_QUEUE_WAITER  queue 0 place           -> queue_waiter; place is the index of its entry
 *     KEY_CLAIM_ANY     (queue_claim_any.h)
 *     KEY_WORKER        queue 0 worker          -> worker_row
 *     KEY_WORKER_KEPT   (object.h)
 *
 * Numbers in keys take 8 bytes, and a state or a lane's kind takes one. The tag that attaches a claimed
 * task to its lease is the task's 8-byte ID. The tag of a waiting claim is ('c' queue 0 place). For the
 * tags of timers and deferred work, see enum queue_work.
 *
 * Invariants:
 *
 * 1. A task has exactly one KEY_TASK_STATE entry, for its current state. The queue's counts match these
 *    entries.
 * 2. A ready task is in exactly one of its group's lane, its key's lane and KEY_READY. Other tasks are in
 *    none of them.
 * 3. A claimed task has a token, which is the index of the entry that dispatched it, and is attached to
 *    its lease. No other task has a lease. A task's token only increases.
 * 4. A lane's `held` counts the tasks that have one of its slots (holds_group, holds_key). It exceeds the
 *    lane's concurrency only if that limit was lowered later.
 * 5. A blocked task has `needs` > 0, and exactly that many of its KEY_TASK_AFTER rows are empty.
 * 6. A task has at most one timer by entry time, at timer_ms.
 * 7. While claims wait in a queue, no task can be dispatched, unless deferred work or a timer will do so. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_H
#define COORDD_COORD_PRIMITIVE_QUEUE_H

#include "coord/wall_time.h"
#include "coord/event.h"
#include "coord/lease/lease.h"
#include "coord/object/object.h"
#include "coord/primitive/queue/queue_index.h"
#include "coord/primitive/queue/task_options.h"
#include "coord/object/storage_quota.h"

enum {
    QUEUE_CODE = 9,
    QUEUE_KEPT_MAX = 10000,    /* The most queues kept that have neither tasks nor settings. */
    QUEUE_WORKERS_MAX = 10000, /* The most idle workers whose statistics are kept, in all queues. */
    QUEUE_MANY_MAX = 1000,     /* The most tasks in one enqueue, purge or redrive. */
    QUEUE_CLAIM_MAX = 256,     /* The most tasks in one queue.claim or queue.next. */
    QUEUE_ANY_MAX = 100,       /* The most queues in one claim. */
    QUEUE_WAITERS_MAX = 10000,
    QUEUE_PRIORITY_MAX = 255,
    QUEUE_PRIORITY_AGING_MAX = 15, /* Higher numbers need level 7, and ignore the setting `aging`. */
    QUEUE_PRIORITY_DEFAULT = 8,
    QUEUE_KEY_MAX = 128, /* The most bytes in a key or a group name. */
    QUEUE_AFTER_MAX = 1000,
    QUEUE_PAYLOAD_MAX = 1024 * 1024,
    QUEUE_HEADERS_MAX = 16 * 1024, /* W3C baggage alone may have 8 KiB. */
    QUEUE_PLAIN_PAYLOAD_MAX = 256, /* The largest payload in a task's row, which every change rewrites. */
    QUEUE_RESULT_MAX = 64 * 1024,
    QUEUE_GRACE_MS = 30 * 1000, /* The default time a worker gets to stop a cancelled task. */
    QUEUE_PROGRESS_MAX = 4096,
    QUEUE_ERROR_MAX = 16 * 1024,
    QUEUE_SHORT_ERROR_MAX = 1024, /* The longest error in a task's row, and the limit below level 7. */
    /* Without an explicit retain_max, a queue keeps this many done tasks while it is below this size. */
    QUEUE_RESULTS_KEPT = 200000,
    QUEUE_RESULTS_BYTES = 128 * 1024 * 1024,
    QUEUE_ATTEMPTS_KEPT = 8,
    QUEUE_DOUBTS_MAX = 50, /* A task dies after this many unexplained losses. */
    QUEUE_FEW = 3,         /* If at most this many tasks remain, all of them may be poison tasks. */
    /* The most bytes of payloads and inputs in one response to a claim. */
    QUEUE_RESPONSE_BYTES_MAX = 1024 * 1024,
};
#define QUEUE_DURATION_MAX_MS (366ull * 24 * 3600 * 1000)
#define QUEUE_ERROR_SIZE .max = QUEUE_ERROR_MAX, .max_first = QUEUE_SHORT_ERROR_MAX, .max_level = 7

enum task_state {
    TASK_SCHEDULED = 1,
    TASK_BLOCKED,
    TASK_READY,
    TASK_CLAIMED,
    TASK_DONE,
    TASK_DEAD,
    TASK_CANCELLED,
    TASK_EXPIRED,
    TASK_STATES = TASK_EXPIRED
};
extern const char *const task_state_choices[];
static inline bool task_is_terminal(uint64_t state)
{
    return state >= TASK_DONE;
}

enum dead_reason {
    DEAD_FAILURES = 1,
    DEAD_LOSSES,
    DEAD_PERMANENT,
    DEAD_DEADLINE,
    DEAD_DEPENDENCY,
    DEAD_OPERATOR
};
extern const char *const dead_reason_choices[];
enum dedup { DEDUP_LIVE = 1, DEDUP_WAITING, DEDUP_OFF };
extern const char *const dedup_choices[]; /* "live", "waiting", "off" */
enum duplicate { DUPLICATE_EXISTING = 1, DUPLICATE_REJECT, DUPLICATE_REPLACE };
extern const char *const duplicate_choices[];
enum dep_fail { DEP_FAIL_CANCEL = 1, DEP_FAIL_RUN, DEP_FAIL_HOLD };
extern const char *const dep_fail_choices[];
enum group_on_fail { GROUP_BLOCK = 1, GROUP_SKIP };
extern const char *const group_on_fail_choices[];
/* How an attempt ended. */
enum attempt_end {
    ATTEMPT_DONE = 1,
    ATTEMPT_FAILED,
    ATTEMPT_LOST,
    ATTEMPT_TIMEOUT,
    ATTEMPT_RELEASED,
    ATTEMPT_CANCELLED,
    ATTEMPT_DEADLINE
};
extern const char *const attempt_end_choices[];

/* --- a queue --- */

/* The settings of a queue, which are the fields of queue.put. A limit of 0 means no limit. A rate is a
 * number of tasks per rate_per_ms, in bursts of at most rate_burst. */
struct queue_config {
    uint64_t lease_ms; /* The TTL of a claim that gives neither ttl nor lease. */
    uint64_t max_attempts, max_losses;
    /* The factor is stored as in coord/codec/fraction.h, and the jitter is in percent. */
    uint64_t backoff_ms, backoff_max_ms, backoff_factor, backoff_jitter;
    struct slice dead_letter; /* The queue that gets a copy of each dead task, or empty. */
    /* retain_cancelled_ms also applies to expired tasks. */
    uint64_t retain_done_ms, retain_cancelled_ms, retain_dead_ms, retain_max;
    uint64_t concurrency, group_concurrency, key_concurrency;
    uint64_t rate, group_rate, key_rate, rate_per_ms, rate_burst;
    uint64_t group_on_fail;
    uint64_t group_order; /* 0 if it was not set; see turns_order. */
    uint64_t dedup;
    uint64_t max_len; /* The most scheduled, blocked and ready tasks together. */
    uint64_t aging_ms;
    uint64_t ttl_ms, timeout_ms; /* The defaults for tasks that set none. 0 means no limit. */
};
extern const struct record queue_config_record;
extern const struct queue_config queue_config_default;

/* The recent record of one worker or of all: when a task was last finished, and what was lost since. */
struct recent_outcomes {
    /* `lost` is 0 for nothing, a task's ID, (lease | LOST_TOGETHER) for several tasks of one lease, or
     * LOST_SEVERAL for unrelated losses. */
    uint64_t finished_ms, lost;
};
#define LOST_TOGETHER (1ull << 63)
#define LOST_SEVERAL UINT64_MAX

struct ready_place { /* A position in the KEY_READY index. */
    uint64_t rank, id;
};
static inline bool ready_before(struct ready_place one, struct ready_place other)
{
    return one.rank < other.rank || (one.rank == other.rank && one.id < other.id);
}

struct queue_row {
    const struct queue_config *config; /* NULL means the defaults. */
    bool deleting;                     /* A deletion is in progress (queue_deletion.c). */
    bool has_copies;                   /* The queue has received dead-letter copies. */
    bool paused, draining, deferred;   /* `deferred` means that a dispatch is deferred. */
    uint64_t counts[TASK_STATES + 1];  /* The number of tasks in each state. */
    uint64_t bytes;                    /* The size of its tasks (task_usage.h). */
    uint64_t evictable;                /* The part of `bytes` that is in finished tasks (task_usage.h). */
    uint64_t waiters;                  /* The claims that wait in this queue alone; see queue_waiting. */
    bool had_claim_any;                /* A claim on several queues has waited here. */
    bool default_retain_max;           /* The request that stored `config` left retain_max unset. */
    /* These retentions were set explicitly. Older rows learn that when they are saved (task_usage.c). */
    bool retains_done, retains_cancelled;
    bool oldest_by_default;        /* See turns_load. */
    uint64_t served_any;           /* The last entry that gave tasks to a claim on several queues. */
    uint64_t created_ms, revision; /* The revision is the index of the last change. */
    uint64_t set_revision;         /* The index of the last settings change, or 0 below level 3. */
    /* The theoretical arrival time (GCRA) of the next task, in microseconds since 1970. */
    uint64_t rate_us;
    uint64_t rate_timer_ms, sweep_timer_ms; /* When these timers fire, or 0 if they are not set. */
    uint64_t deduplicated, enqueued, claimed, done, failed, lost, released, dead; /* Lifetime totals. */
    struct recent_outcomes lately; /* The record of all workers together. */
    struct list turns;  /* uint64_t: for each priority, the time of the latest group's round-robin turn. */
    uint64_t last_turn; /* The highest turn in queue_turns.h. */
    uint64_t renews;    /* The entry whose new limits are still being applied to existing tasks, or 0. */
    /* All ready tasks before `passed` are suspects (task_is_suspect), except for some between `first` and
     * `last`, which are 0 if there is no exception. A claim that cannot take a suspect searches only that
     * range and the tasks from `passed` on. */
    struct ready_place passed, first, last;
    const struct caller *dead_letter_by; /* Dead tasks are copied with its rights; NULL if that needs none. */
};

/* The statistics of one minute. */
struct queue_minute {
    uint64_t minute; /* Minutes since 1970. */
    uint64_t enqueued, claimed, done, failed, lost, wait_ms, run_ms, wait_max_ms, run_max_ms;
};

/* The statistics of the last few minutes, as responses show them. wait_ms and run_ms are averages. */
struct queue_window {
    uint64_t enqueued, claimed, done, failed, lost, wait_ms, wait_max_ms, run_ms, run_max_ms;
};

/* The statistics of one worker in one queue. */
struct worker_row {
    uint64_t claimed, attempts, done, failed, lost, released, run_ms, last_ms;
    struct recent_outcomes lately;
    uint64_t empty_ms; /* When a claim last ended without tasks while the worker held none. */
    uint64_t idle_ms;  /* Since when it had been waiting by then, or 0 if it had disconnected. */
};

/* The worker whose row a loaded queue updated last, so that a batch of its tasks shares the row. */
struct recent_worker {
    struct slice name; /* Empty if there is none. */
    struct worker_row row;
    bool unsaved;
};

/* A queue that the current entry has loaded into memory. A queue must never be loaded twice at once. */
struct queue {
    struct apply *apply;
    struct slice name;
    struct queue_row row;
    struct queue_config config;  /* The row's settings, or the defaults. */
    struct queue_minute minute;  /* The current minute's statistics. Use queue_now. */
    struct recent_worker worker; /* Use queue_worker_get and queue_worker_put. */
    uint64_t saved_bytes;        /* `bytes` of the stored row. */
    uint64_t saved_evictable;    /* The same for `evictable`, if a quota may delete those tasks. */
    uint64_t saved_retained;     /* The same if it may not. */
    bool saved_settings;         /* The stored row has settings (task_usage.h). */
    struct storage_quota quota;  /* Valid if `quota_known` is set (task_usage.c). */
    bool quota_known;
    bool exists;   /* Clients can see the queue. */
    bool kept;     /* The queue has a row. A deleted queue keeps an empty row for a while. */
    bool changed;  /* The row must be saved. */
    bool renewing; /* queue_renew.c is applying new limits right now. */
    bool in_batch; /* The caller will delete the surplus of done tasks, with queue_forget_surplus. */
};

/* --- queue_row.c --- */
void queue_load(struct queue *queue, struct apply *apply, struct slice name);
/* Loads the queue. If it does not exist, responds with an error and returns false. */
static inline bool queue_require(struct queue *queue, struct apply *apply, struct slice name)
{
    queue_load(queue, apply, name);
    if (!queue->exists) apply_answer(apply, OUTCOME_QUEUE_NOT_FOUND, NULL, NULL);
    return queue->exists;
}
/* Saves the queue and the statistics of the current minute, if the queue has changed. */
void queue_save(struct queue *queue);
uint64_t queue_live(const struct queue_row *row);  /* Counts the tasks that are not in a terminal state. */
uint64_t queue_count(const struct queue_row *row); /* Counts all tasks. */
void queue_remove(struct queue *queue);            /* The queue must have no tasks and no `waiters`. */
uint64_t queue_waiting(const struct queue *queue); /* Counts all claims that wait for its tasks. */
/* Returns the current minute's statistics for the caller to update. queue_save stores them. */
struct queue_minute *queue_now(struct queue *queue);
/* Deletes the statistics of old minutes. Returns when the next minute will be too old, or 0 if none is
 * left. */
uint64_t queue_minutes_forget(struct queue *queue);
void queue_check_kept(struct rows *rows, uint64_t count);
bool queue_minute_get(struct apply *apply, struct slice queue, uint64_t minute, struct queue_minute *figures);

/* --- queue_deletion.c --- */
/* Responds with an error and returns true if the queue is being deleted. */
bool queue_rejects_while_deleting(const struct queue *queue);
void queue_deletion_deferred(struct apply *apply, struct slice rest); /* Handles WORK_DELETE. */

/* --- queue_worker.c --- */
void worker_load(struct apply *apply, struct slice queue, struct slice worker, struct worker_row *row);
void worker_save(struct apply *apply, struct slice queue, struct slice worker, const struct worker_row *row);
/* Code that changes a loaded queue uses these instead. They may postpone a write until queue_save, which
 * calls queue_worker_flush. */
void queue_worker_get(struct queue *queue, struct slice worker, struct worker_row *row);
void queue_worker_put(struct queue *queue, struct slice worker, const struct worker_row *row);
void queue_worker_flush(struct queue *queue);

/* --- a task --- */

struct attempt {
    uint64_t attempt, token, since_ms, ended_ms, end;
    struct slice worker, error;
    uint64_t long_error; /* The number of the error that `error` begins (queue_error.h), or 0. */
};

struct task {
    uint64_t id, bytes;
    struct slice queue, key, group;
    uint64_t state, order; /* `order` is part of the task's KEY_TASK_STATE key. */
    /* `rank` is part of the KEY_READY key, and is set when the task becomes ready. */
    uint64_t priority, rank;
    uint64_t stage;                 /* The enum task_stage of a ready task. */
    bool holds_group, holds_key;    /* The task has a slot in that lane. */
    bool owns_key;                  /* The task has a KEY_TASK_KEY row. */
    uint64_t enqueued_ms, since_ms; /* since_ms is when it entered this state. */
    uint64_t not_before_ms;         /* When a scheduled task becomes ready. */
    bool by_wall_time;              /* not_before_ms is a wall-clock time (wall_time.h). */
    uint64_t ttl_ms, expires_ms;    /* expires_ms is ttl_ms after the task first became ready. */
    uint64_t deadline_ms, timeout_ms;
    uint64_t timer_ms;     /* When the task's timer fires, or 0. */
    uint64_t day_timer_ms; /* The same for its wall-clock timer. */
    /* These describe the current claim. After the claim, `token` remains as the highest so far. */
    uint64_t token, lease, claimed_ms;
    uint64_t cancel_ms; /* When a requested cancellation ends the claim, or 0. */
    uint64_t attempts, failures, losses, releases;
    uint64_t doubts;  /* The number of `releases` that were losses which the task may not have caused. */
    uint64_t lost_ms; /* The time of the last loss that was not counted in `doubts`. */
    uint64_t max_attempts, max_losses; /* 0 means the queue's setting. */
    /* `dependants` counts the KEY_TASK_AFTER rows in which this task is the parent. */
    uint64_t needs, on_dep_fail, dependants;
    uint64_t parents; /* The number of KEY_TASK_AFTER rows in which this task is the child. */
    uint64_t dead_reason;
    struct slice worker, progress, error; /* These describe the current or last attempt. */
    /* See queue_error.h: the number of the error that `error` begins or 0, the highest number so far, and the
     * size of the stored long errors. */
    uint64_t long_error, long_errors, error_bytes;
    struct slice cancel_reason;
    uint64_t cancel_asked_ms;
    uint64_t dedup;             /* enum dedup */
    uint64_t attempt_waited_ms; /* How long the task was ready before its current or last claim. */
    /* The entry of the claim request, whose grant may still be provisional (offer.h). */
    uint64_t request;
    struct list history; /* struct attempt: the last 8, newest first. */
    /* The IDs that link a dead task and its dead-letter copy (queue_redrive.h), or 0. */
    uint64_t copy, original;
    bool copy_completed;
    bool evictable;  /* It counts in its queue's `evictable`. */
    bool letter_due; /* Deferred work will create the dead-letter copy. */
    /* From level 5, a task whose body is only a small payload has no KEY_TASK_BODY row. Use task_body. */
    bool is_plain;
    struct slice plain_payload;
};
enum task_stage { STAGE_NONE, STAGE_GROUP, STAGE_KEY, STAGE_READY };

struct task_body {
    struct task_content content;
    struct list after;   /* uint64_t: the IDs of the parent tasks. */
    struct slice origin; /* "mail/17" for a dead letter, "@nightly" for a schedule's task. */
    bool is_letter;      /* The task is a dead letter, that is, a copy of a dead task. */
};
extern const struct record task_body_record;

/* --- queue_row.c --- */
bool task_get(struct apply *apply, uint64_t id, struct task *task);
void task_put(struct apply *apply, const struct task *task);
void task_body(struct apply *apply, const struct task *task, struct task_body *body);
/* Returns the result in the arena, or an empty slice if there is none. */
struct slice task_result(struct apply *apply, uint64_t id);
uint64_t task_new_id(struct apply *apply);
/* A batch numbers its tasks itself, and so reads and writes the counter only once. */
uint64_t task_last_id(struct apply *apply);
void task_set_last_id(struct apply *apply, uint64_t id);
/* In a new cluster, skips the IDs that the old one could have issued in the `gap` entries that were lost. */
void task_skip_ids(struct apply *apply, uint64_t gap);
void task_delete(struct apply *apply, const struct task *task); /* Deletes the task's own rows. */
struct slice task_tag(struct apply *apply, uint64_t id);        /* Returns 8 bytes in the arena. */
struct slice task_id_text(struct apply *apply, uint64_t id);
uint64_t task_id_of(struct slice text); /* Returns 0 if the string is not a task ID. */
struct slice task_path(struct apply *apply, const struct task *task);
/* These build a key in *key and return its bytes, which avoids copying the large struct. */
struct slice task_state_key(struct key *key, const struct task *task);
struct slice task_ready_key(struct key *key, const struct task *task);
/* Iterates like rows_next, and returns in *id the number at the end of each key. */
bool queue_next_id(struct apply *apply, struct key *from, size_t head, uint64_t *id);

/* --- queue_body.c --- */
/* Like task_body, but does not copy the content, which is valid only until the next put or delete. */
void task_body_peek(struct apply *apply, const struct task *task, struct task_body *body);
/* Deletes the body, the result and the long errors of a task that is being deleted, or defers that. */
void task_delete_contents(struct apply *apply, const struct task *task);
void task_contents_deferred(struct apply *apply, struct slice rest); /* Handles WORK_CONTENTS. */
/* Counts the rows of this kind that WORK_CONTENTS will delete. */
uint64_t task_contents_left(struct rows *rows, enum key_kind kind);

/* --- queue_state.c ---
 *
 * Every change of a task's state goes through these functions. They maintain the indexes, counts, slots
 * and timer, store the task and emit the event. They also count enqueued, claimed, done and dead tasks,
 * with wait and run times. The caller counts anything else and saves the queue.
 *
 * Before a task enters TASK_SCHEDULED, the caller sets not_before_ms. Before TASK_CLAIMED, it sets token,
 * lease, worker, claimed_ms and attempts. Other changes need no preparation. A task that leaves
 * TASK_CLAIMED is detached from its lease. task_begin needs a task that has its ID. */
void task_begin(struct queue *queue, struct task *task, const struct task_body *body, enum task_state state);
/* Moves an existing task to another state. */
void task_enter(struct queue *queue, struct task *task, enum task_state state);
/* Returns a claimed task to its old position among the ready tasks. It keeps its rank, slots and age. */
void task_return(struct queue *queue, struct task *task);
/* Updates the row and the timer of a task that has changed within its state. */
void task_store(struct queue *queue, struct task *task);
/* Overwrites the body. The caller stores the task. */
void task_put_body(struct apply *apply, struct task *task, const struct task_body *body);
/* Does nothing if the result is empty. */
void task_put_result(struct apply *apply, uint64_t id, struct slice result);
/* Finds the live task that owns this deduplication key. */
bool task_key_owner(struct queue *queue, struct slice name, struct task *owner);
/* Returns whether the task's worker has been asked to stop. The task will end soon and is not retried. */
static inline bool task_is_stopping(const struct task *task)
{
    return task->state == TASK_CLAIMED && task->cancel_ms;
}
/* Returns whether the owner is about to end, and so gives up its key to a new task that requests the key. */
bool task_gives_key_up(struct apply *apply, const struct task *owner);
/* Makes the task the owner of its key, in place of any current owner. */
void task_take_key(struct queue *queue, struct task *task);
/* Deletes a terminal task with all its rows. */
void task_forget(struct queue *queue, struct task *task);
/* Returns whether the row must stay, because tasks depend on it, it has not yet released its parents, or it has yet to be copied. */
static inline bool task_is_needed(const struct task *task)
{
    return task->dependants || task->parents || task->letter_due;
}
/* Calls task_forget for this ID. If the task is still needed, restarts its retention period instead. */
void task_forget_or_keep(struct queue *queue, uint64_t id);
/* Deletes the oldest tasks of a terminal state above its limit, after `added` tasks have entered it. */
void queue_forget_surplus(struct queue *queue, enum task_state state, uint64_t added);
/* Returns the rank that the task would have if it became ready at at_ms. */
uint64_t task_rank(const struct queue *queue, const struct task *task, uint64_t at_ms);
/* Puts the task into KEY_READY by its rank. If its limits change, remove it and put it again. */
void task_put_ready(struct queue *queue, const struct task *task);
/* Returns false if the task was not in KEY_READY. */
bool task_remove_ready(struct queue *queue, const struct task *task);
/* Recomputes the rank of a ready task from its current priority and the queue's current settings. */
void task_rank_again(struct queue *queue, struct task *task);
uint64_t task_backoff_ms(const struct queue *queue, const struct task *task);

/* The events of tasks and queues. */
enum queue_event {
    QUEUE_TASK_SCHEDULED = 1,
    QUEUE_TASK_BLOCKED,
    QUEUE_TASK_READY,
    QUEUE_TASK_CLAIMED,
    QUEUE_TASK_DONE,
    QUEUE_TASK_DEAD,
    QUEUE_TASK_CANCELLED,
    QUEUE_TASK_EXPIRED, /* The values up to here equal those of enum task_state. */
    QUEUE_TASK_PROGRESS,
    QUEUE_TASK_CANCEL_REQUESTED,
    QUEUE_TASK_FORGOTTEN,
    QUEUE_SET,
    QUEUE_REMOVED,       /* QUEUE_SET and QUEUE_REMOVED concern the queue itself. */
    QUEUE_TASK_REPLACED, /* A task was replaced without changing state (from level 4). */
    QUEUE_EVENTS = QUEUE_TASK_REPLACED
};
extern const struct event_kind queue_events[QUEUE_EVENTS];
void task_emit(struct queue *queue, const struct task *task, enum queue_event event);
void queue_emit(struct queue *queue, enum queue_event event); /* `event` is QUEUE_SET or QUEUE_REMOVED. */

/* --- lanes: queue_lane.c --- */

struct lane {
    /* `unclaimed` counts the `held` slots whose tasks are not dispatched yet. */
    uint64_t held, unclaimed, waiting;
    uint64_t rate_us, timer_ms;
    bool deferred; /* Deferred work will check the lane again. */
};
enum lane_kind { LANE_GROUP = 'g', LANE_KEY = 'k' };
/* Puts a ready task into a lane or into KEY_READY, and sets its stage and slots. The caller stores the
 * task. */
void lane_enter(struct queue *queue, struct task *task);
/* Charges a dispatched task to the rates of its lanes, which may then admit another task. */
void lane_claimed(struct queue *queue, struct task *task);
/* Removes a task from its lane or from KEY_READY when it leaves the ready state. */
void lane_leave(struct queue *queue, struct task *task);
/* Releases the task's slots, so that other tasks can proceed. With keep_group, a failing task at the head
 * of its group keeps the group's slot and so continues to block the group. */
void lane_give_back(struct queue *queue, struct task *task, bool keep_group);
/* Returns how long the lane's rate delays a task that has kept its slot and is about to become ready
 * again. */
uint64_t lane_rate_wait_ms(struct queue *queue, const struct task *task, enum lane_kind kind);
/* Gives an existing task the slots that new settings require, or releases those that it no longer needs.
 * The task is stored, and the caller's copy is stale afterwards. */
void lane_renew(struct queue *queue, struct task *task);
/* Returns whether a failing task at the head of an ordered group blocks that group. */
bool queue_blocks_group(const struct queue *queue);
/* Lets a returning task keep its slots, as far as the current limits allow. */
void lane_keep(struct queue *queue, struct task *task);
/* Does the same for all lanes after `after`, a limited number per entry. */
void queue_look_at_lanes(struct queue *queue, struct slice after);
void lanes_deferred(struct apply *apply, struct slice rest); /* Handles WORK_LANES. */
/* Handles WORK_LANE, either as deferred work or as a timer. */
void lane_work(struct apply *apply, struct slice rest, bool deferred);
extern const struct record lane_record;

/* Returns whether the rate (GCRA) allows one more task now. If it does not, *at_ms is when it will. */
bool rate_allows(uint64_t rate, const struct queue_config *config, uint64_t rate_us, uint64_t now_ms,
                 uint64_t *at_ms);
uint64_t rate_taken(uint64_t rate, const struct queue_config *config, uint64_t rate_us, uint64_t now_ms);

/* --- creating tasks: queue_enqueue.c --- */

/* A task as a request, a schedule or a dead letter specifies it. */
struct task_spec {
    struct task_options options;
    uint64_t id; /* The ID that a batch has chosen, or 0 for task_new_id. */
    struct slice origin;
    bool is_letter;              /* The task is a dead letter, and `origin` names its source. */
    bool is_firing;              /* The timer of a schedule creates the task. */
    const struct task *original; /* The dead task from which a dead letter inherits its error, or NULL. */
    struct slice moved_from;     /* The queue that deletes its copy of the task in the same entry, if any. */
};
struct enqueued {
    struct slice id, queue;
    uint64_t state;
    bool deduplicated;
};
/* Creates the task in a loaded queue. Returns OUTCOME_CREATED, OUTCOME_OK for a duplicate, or an error
 * that *detail explains. The caller then dispatches and saves the queue. */
enum outcome queue_add(struct queue *queue, const struct task_spec *spec, struct enqueued *made,
                       struct slice *detail);
/* Loads the named queue, calls queue_add, dispatches and saves. Schedules and dead letters use this. */
enum outcome queue_enqueue(struct apply *apply, struct slice name, const struct task_spec *spec,
                           struct enqueued *made, struct slice *detail);
/* --- queue_dependencies.c --- */
static inline bool task_has_failed(uint64_t state)
{
    return task_is_terminal(state) && state != TASK_DONE;
}
/* Makes the child depend on an existing parent, whose state is returned in *state. Call it once per
 * parent, when the child has its ID but is not stored yet. A parent that has already failed counts in
 * `needs`, unless the child is set to run regardless. */
void after_add(struct apply *apply, struct task *child, uint64_t parent, uint64_t *state);
/* Lists the child's parents that still exist. Returns false if the failure of one cancels the child. */
bool after_known(struct apply *apply, const struct task *child, struct list *parents);
/* Returns what happens to the child when a parent has failed with this state. */
enum dep_fail after_failed(const struct apply *apply, const struct task *child, uint64_t state);
/* Returns the cancellation reason for a child whose parent is in this state. */
struct slice after_reason(struct apply *apply, uint64_t parent, uint64_t state);
/* Defers notifying the tasks that depend on a task which has reached a terminal state. */
void dependants_emit(struct queue *queue, const struct task *task);
void dependants_deferred(struct apply *apply, struct slice rest); /* Handles WORK_DEPENDANTS. */
/* Releases the parents of a terminal task, so that they can be deleted. If there are few, this happens
 * immediately and stores the task. Otherwise it is deferred. */
void parents_let_go(struct apply *apply, struct task *task);
/* Releases all parents immediately, and stores the task. The caller must end the task if it is not terminal. */
void parents_let_all_go(struct apply *apply, struct task *task);
void parents_deferred(struct apply *apply, struct slice rest); /* Handles WORK_PARENTS. */

/* --- claims: queue_claim.c --- */

struct claim_ask {
    struct slice queue, worker; /* Only queue.claim sets `queue`. */
    uint64_t max, wait_ms, ttl_ms, lease;
    struct list queues; /* struct slice: the queues of a claim on several. */
    uint64_t order;     /* enum claim_order */
};
enum claim_order { CLAIM_FAIR = 1, CLAIM_STRICT };

/* Dispatches the available tasks to the waiting claims. Call it just before queue_save whenever a task may
 * have become ready. */
void queue_hand_out(struct queue *queue);
/* Ends the claims that wait in this queue alone with this outcome. */
void queue_waiters_end(struct queue *queue, enum outcome outcome);
/* Ends a claim that waited on this lease or session. queue_lease_ended calls it for QUEUE_TAG_WAITER. */
void queue_waiter_lease_ended(struct apply *apply, uint64_t lease, struct slice tag);

/* --- the end of claims: queue_finish.c --- */

struct finished { /* What became of one task that queue.next was asked to finish. */
    struct slice id;
    struct slice code; /* The outcome's code, such as "done" or "claim_lost". */
    uint64_t state;
};
extern const struct record finished_record;
/* Finds the task with this ID in the queue, if it is claimed with this token. Otherwise returns false and
 * sets *refused to OUTCOME_TASK_NOT_FOUND, OUTCOME_CLAIM_LOST, OUTCOME_FORBIDDEN (the lease is not the
 * caller's) or OUTCOME_OK (the task was already completed with this token). */
bool claim_of(struct queue *queue, struct slice id, uint64_t token, struct task *task, enum outcome *refused);
void task_complete(struct queue *queue, struct task *task, struct slice result);
struct failing {
    struct slice error;
    bool permanent;
    uint64_t retry_after_ms; /* 0 selects the queue's backoff. */
};
void task_fail(struct queue *queue, struct task *task, const struct failing *failing);
/* `how` is ATTEMPT_LOST or ATTEMPT_TIMEOUT. */
void task_lose(struct queue *queue, struct task *task, enum attempt_end how);
/* Returns whether one more loss could make the task dead. Such a suspected poison task is dispatched
 * alone, so that a worker's crash is not attributed to the wrong task. */
bool task_is_suspect(const struct queue *queue, const struct task *task);
void task_release(struct queue *queue, struct task *task, uint64_t delay_ms);
/* Rolls back a claim whose response was never delivered. Only the task's history records the attempt. */
void task_put_back(struct queue *queue, struct task *task);
void task_cancel(struct queue *queue, struct task *task, struct slice reason);
void task_die(struct queue *queue, struct task *task, enum dead_reason reason);
/* Asks the task's worker to stop within grace_ms. If the task is not claimed or grace_ms is 0, cancels the
 * task and its attempt immediately. */
void task_ask_to_cancel(struct queue *queue, struct task *task, struct slice reason, uint64_t grace_ms);
/* Schedules use these two functions. The first returns a task's state, or 0 if the task does not exist.
 * The second cancels a task that is not terminal, with the default grace period if it is claimed. */
enum task_state queue_task_state(struct apply *apply, uint64_t id);
void queue_cancel_task(struct apply *apply, uint64_t id, struct slice reason);

/* --- hooks of the primitive --- */
void queue_lease_ended(struct apply *apply, uint64_t lease, struct slice tag, enum end_reason reason);
bool queue_is_orphan(struct apply *apply, uint64_t lease, struct slice tag);
void queue_wait_ended(struct apply *apply, uint64_t index, struct slice tag, enum end_reason reason);
void queue_wait_moved(struct apply *apply, struct slice tag, uint64_t wait_ms);
struct slice queue_tag_path(struct apply *apply, struct slice tag);
const struct yield_request *queue_yield(struct apply *apply, struct slice tag);
void queue_deferred(struct apply *apply, struct slice tag);
void queue_timer(struct apply *apply, uint64_t at_ms, struct slice tag);
void queue_event_read(struct rows *rows, struct arena *arena, struct event *event);
void queue_check(struct rows *rows, struct arena *arena);

/* The first byte of the tag of a waiting claim. The letter is stored. */
enum { QUEUE_TAG_WAITER = 'c' };

/* The first byte of the tag of a timer or of deferred work (queue_timers.c). The rest of each tag is shown
 * in parentheses. */
enum queue_work {
    WORK_TASK = 't',       /* Timer (id). */
    WORK_WALL_TIME = 'T',  /* Wall-clock timer (id). */
    WORK_SWEEP = 's',      /* Timer (queue): deletes tasks whose retention has expired. */
    WORK_RATE = 'r',       /* Timer (queue): the queue's rate allows another task. */
    WORK_LANE = 'l',       /* Timer or deferred work (queue 0 kind name). */
    WORK_LANES = 'L',      /* Deferred (queue 0 [kind name]): checks all lanes after this one. */
    WORK_HAND_OUT = 'h',   /* Deferred work that dispatches the tasks of a queue (queue). */
    WORK_RENEW = 'n',      /* Deferred: see queue_renew.c. */
    WORK_DEPENDANTS = 'd', /* Deferred: see struct pass in queue_dependencies.c. */
    WORK_DELETE = 'x',     /* Deferred (queue 0, the progress of a deletion). */
    WORK_LETTER = 'c',     /* Deferred (id): creates the dead-letter copy. */
    WORK_CONTENTS = 'b',   /* Deferred (id): deletes the body and the result of a deleted task. */
    WORK_PARENTS = 'p'     /* Deferred (child, position of the next parent). */
};
struct slice queue_work_tag(struct apply *apply, enum queue_work work, struct slice rest);
/* Replaces the queue's timer for WORK_SWEEP or WORK_RATE. An at_ms of 0 clears it. */
void queue_set_timer(struct queue *queue, enum queue_work work, uint64_t at_ms);
void queue_want_sweep(struct queue *queue); /* Schedules a sweep after a task has become terminal. */
/* Replaces the task's timers with ones for the next time that concerns it. */
void task_set_timer(struct queue *queue, struct task *task);
/* Returns whether the task's not_before_ms is still in the future. */
bool task_is_to_come(const struct apply *apply, const struct task *task);
/* Returns the wall-clock start time of a scheduled task, or 0 for any other task. */
uint64_t task_shown_start_ms(const struct apply *apply, const struct task *task);

/* Applies new settings to the existing tasks (queue_renew.c). */
void queue_apply_limits(struct queue *queue, const struct queue_config *before);
void queue_apply_limits_deferred(struct apply *apply, struct slice rest); /* Handles WORK_RENEW. */

/* Iterates over a queue's tasks by state, and then by when they entered that state. The caller may change
 * tasks during the scan. */
struct task_scan {
    struct apply *apply;
    struct key from;
    size_t head; /* The length of the prefix of `from` that all keys share. */
    uint64_t looked;
};
/* A state of 0 scans all states. A cursor resumes after a task. Returns false if the cursor is invalid. */
bool task_scan_begin(struct task_scan *scan, struct apply *apply, struct slice queue, uint64_t state,
                     struct slice cursor);
bool task_scan_next(struct task_scan *scan, struct task *task);
struct slice task_cursor(struct apply *apply, const struct task *task);

extern const struct operation *const operation_queue_claim, *const operation_queue_next;
extern const struct operation *const operation_queue_claim_any;
extern const struct primitive queue_primitive;

#endif
