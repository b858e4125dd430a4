/* Making tasks, one or many, and what their keys are unique for. */
#include "base/check.h"
#include "coord/access/access.h"
#include "coord/budget.h"
#include "coord/legacy/details.h"
#include "coord/level.h"
#include "coord/primitive/queue/queue_backlog.h"
#include "coord/primitive/queue/queue_error.h"
#include "coord/primitive/queue/queue_operations.h"
#include "coord/primitive/queue/task_usage.h"

enum { AFTER_TOGETHER_MAX = 10000 };

/* --- what is answered --- */

static const struct field enqueued_fields[] = {
    FIELD(1, TEXT, enqueued, id, "id", .about = "ID of the task."),
    FIELD(2, TEXT, enqueued, queue, "queue", .about = "Name of the queue."),
    FIELD(3, CHOICE, enqueued, state, "state", .choices = task_state_choices,
          .about = "State of the task after the request."),
    FIELD(4, BOOL, enqueued, deduplicated, "deduplicated",
          .about = "Whether an unfinished task with the same deduplication `key` already existed. If so, "
                   "`id` is the ID of that task. A retry with the same `Idempotency-Key` returns the "
                   "original value; the header `Idempotency-Replayed: true` marks such a replay."),
};
const struct record queue_enqueued_record = RECORD("task_enqueued", enqueued, enqueued_fields);

struct enqueued_many {
    struct list tasks; /* struct enqueued */
};
static const struct field enqueued_many_fields[] = {
    FIELD(1, LIST, enqueued_many, tasks, "tasks", .record = &queue_enqueued_record,
          .about = "The enqueued tasks, in the order of the request."),
};
const struct record queue_enqueued_many_record =
    RECORD("tasks_enqueued", enqueued_many, enqueued_many_fields);

struct queue_refusal {
    struct slice queue, id;
    bool paused, draining;
    uint64_t len, max_len, state;
};
static const struct field refused_fields[] = {
    FIELD(1, TEXT, queue_refusal, queue, "queue", .about = "Name of the queue."),
    FIELD(2, BOOL, queue_refusal, paused, "paused",
          .about = "Whether the queue is paused, so that it dispatches no tasks."),
    FIELD(3, BOOL, queue_refusal, draining, "draining",
          .about = "Whether the queue is draining, so that it rejects new tasks."),
    FIELD(4, UINT, queue_refusal, len, "len",
          .about = "Number of scheduled, blocked and ready tasks in the queue."),
    FIELD(5, UINT, queue_refusal, max_len, "max_len", .flags = FIELD_NULL,
          .about = "Maximum number of scheduled, blocked and ready tasks in the queue."),
    FIELD(6, TEXT, queue_refusal, id, "id", .flags = FIELD_NULL,
          .about = "ID of the unfinished task that has the same key, if there is one."),
    FIELD(7, CHOICE, queue_refusal, state, "state", .choices = task_state_choices,
          .about = "State of the task that has the same key."),
};
const struct record queue_refused_record = RECORD("queue_refused", queue_refusal, refused_fields);

static uint64_t length(const struct queue_row *row)
{
    return row->counts[TASK_SCHEDULED] + row->counts[TASK_BLOCKED] + row->counts[TASK_READY];
}

/* `other`: of a duplicate, the task that has the key. */
static void refuse(struct queue *queue, enum outcome outcome, const struct enqueued *other,
                   struct slice detail)
{
    struct queue_refusal *refusal = arena_alloc(queue->apply->arena, sizeof *refusal);
    *refusal = (struct queue_refusal){.queue = queue->name,
                                      .id = other->id,
                                      .paused = queue->row.paused,
                                      .draining = queue->row.draining,
                                      .len = length(&queue->row),
                                      .max_len = queue->config.max_len,
                                      .state = other->state};
    apply_answer_detail(queue->apply, outcome, &queue_refused_record, refusal, detail);
}

/* --- keys --- */

static uint64_t dedup_of(const struct queue *queue, const struct task_options *options)
{
    if (!options->key.size) return DEDUP_OFF;
    return options->dedup ? options->dedup : queue->config.dedup;
}

/* --- times and limits --- */

static uint64_t starts_ms(const struct queue *queue, const struct task_options *options)
{
    return options->delay_ms ? queue->apply->time_ms + options->delay_ms : options->not_before_ms;
}

static void set_start(const struct queue *queue, const struct task_options *options, struct task *task)
{
    task->not_before_ms = starts_ms(queue, options);
    task->by_wall_time =
        !options->delay_ms && options->not_before_ms && rule_holds(queue->apply, RULE_WALL_TIME);
}

static void set_limits(const struct queue *queue, const struct task_options *options, struct task *task)
{
    task->priority = options->priority;
    task->ttl_ms = options->ttl_ms ? options->ttl_ms : queue->config.ttl_ms;
    task->timeout_ms = options->timeout_ms ? options->timeout_ms : queue->config.timeout_ms;
    task->deadline_ms = options->deadline_ms ? queue->apply->time_ms + options->deadline_ms : 0;
    task->max_attempts = options->max_attempts;
    task->max_losses = options->max_losses;
}

/* --- duplicates --- */

/* Where the request says nothing of the time, it stays. Below level 3 one that was ready stayed so. */
static void replace_start(struct queue *queue, const struct task_options *options, struct task *task)
{
    if (task->attempts || !starts_ms(queue, options)) return;
    if (task->state != TASK_READY || rule_holds(queue->apply, RULE_REPLACED_TASKS))
        set_start(queue, options, task);
}

/* The time that it waits for stays, and comes after the new deadline. */
static bool would_be_late(struct queue *queue, const struct task_options *options, const struct task *task)
{
    uint64_t deadline_ms = queue->apply->time_ms + options->deadline_ms;
    return options->deadline_ms && !starts_ms(queue, options) && task->state == TASK_SCHEDULED &&
           !task->attempts &&
           task->not_before_ms - (task->by_wall_time ? wall_time_ahead_ms(queue->apply->rows) : 0) >=
               deadline_ms &&
           rule_holds(queue->apply, RULE_REPLACED_DEADLINE);
}

static void store_replaced(struct queue *queue, struct task *task)
{
    task_store(queue, task);
    if (rule_holds(queue->apply, RULE_REPLACED_TOLD)) task_emit(queue, task, QUEUE_TASK_REPLACED);
}

/* A ready one may have to wait again, or to go before others. */
static void replace_place(struct queue *queue, const struct task_options *options, struct task *task,
                          uint64_t priority_before)
{
    if (!task->attempts && starts_ms(queue, options) && task_is_to_come(queue->apply, task)) {
        task->expires_ms = 0;
        task_enter(queue, task, TASK_SCHEDULED);
        return;
    }
    if (task->priority != priority_before)
        task_rank_again(queue, task);
    else if (task->stage == STAGE_READY && task_remove_ready(queue, task))
        task_put_ready(queue, task);
    store_replaced(queue, task);
}

/* Starts a scheduled task. One that was already due keeps its position among the due timers. */
static void start_replaced(struct queue *queue, struct task *task, const struct task *before)
{
    if (task_start_in_order(queue, task) == TASK_READY) {
        task_enter(queue, task, TASK_READY);
        return;
    }
    if (!task_is_to_come(queue->apply, before)) {
        task->not_before_ms = before->not_before_ms;
        task->by_wall_time = before->by_wall_time;
    }
    store_replaced(queue, task);
}

/* It keeps its id, what it needs and, among those of its priority, its place. One that was tried keeps its
 * time. */
static void replace(struct queue *queue, const struct task_spec *spec, struct task *task)
{
    struct apply *apply = queue->apply;
    const struct task before = *task;
    struct task_body body;
    task_body_peek(apply, task, &body);
    budget_move(apply, task_content_size(&body.content));
    body.content = spec->options.content;
    body.origin = spec->origin;
    task_put_body(apply, task, &body);
    task_usage_set_body(queue, task, &body);
    set_limits(queue, &spec->options, task);
    if (rule_holds(apply, RULE_REPLACED_DEDUP)) task->dedup = dedup_of(queue, &spec->options);
    if (task->state == TASK_READY || task->expires_ms)
        task->expires_ms = task->ttl_ms ? apply->time_ms + task->ttl_ms : 0;
    replace_start(queue, &spec->options, task);
    if (task->state == TASK_SCHEDULED && !task_is_to_come(apply, task))
        start_replaced(queue, task, &before);
    else if (task->state == TASK_READY && rule_holds(apply, RULE_REPLACED_TASKS))
        replace_place(queue, &spec->options, task, before.priority);
    else
        store_replaced(queue, task);
}

static enum outcome answer_duplicate(struct queue *queue, const struct task_spec *spec, struct task *owner,
                                     struct enqueued *made, struct slice *detail)
{
    made->id = task_id_text(queue->apply, owner->id);
    made->state = owner->state;
    if (spec->options.duplicate == DUPLICATE_REJECT) return OUTCOME_TASK_DUPLICATE;
    if (spec->options.duplicate == DUPLICATE_REPLACE && would_be_late(queue, &spec->options, owner)) {
        *detail = SLICE("deadline would pass before the existing task with this key can be claimed; use a "
                        "longer deadline, or also set delay or not_before");
        return OUTCOME_SENSELESS;
    }
    if (spec->options.duplicate == DUPLICATE_REPLACE && owner->state != TASK_CLAIMED) {
        if (!task_usage_admits(queue, spec, owner, detail)) return OUTCOME_STORAGE_QUOTA;
        replace(queue, spec, owner);
    }
    queue->row.deduplicated++;
    queue->changed = true;
    made->state = owner->state;
    made->deduplicated = true;
    return OUTCOME_OK;
}

/* --- one task --- */

static bool stands_before(const uint64_t *parents, size_t count, uint64_t id)
{
    for (size_t i = 0; i < count; i++)
        if (parents[i] == id) return true;
    return false;
}

/* Whoever claims a task is told the results of those that it needs. */
static bool may_need(const struct apply *apply, const struct task *task)
{
    if (!apply->restricted) return true;
    struct slice path = arena_printf(apply->arena, "/queues/%.*s/tasks/%llu", SLICE_ARGS(task->queue),
                                     (unsigned long long)task->id);
    return identity_may(apply->identity, MAY_READ, path, false) ||
           identity_may(apply->identity, MAY_USE, path, false);
}

/* The ids of those it needs, each once. False: one is not known, or not for who asks. */
static bool read_parents(struct apply *apply, struct list after, struct list *parents, struct slice *detail)
{
    const struct slice *texts = after.items;
    uint64_t *ids = after.count ? arena_alloc(apply->arena, after.count * sizeof *ids) : NULL;
    *parents = (struct list){ids, 0};
    for (size_t i = 0; i < after.count; i++) {
        uint64_t id = task_id_of(texts[i]);
        struct task task;
        if (!task_get(apply, id, &task) || !may_need(apply, &task)) {
            *detail = arena_printf(
                apply->arena,
                DETAIL(
                    apply, OLD_NO_DEPENDENCY,
                    "after: there is no task \"%.*s\"; it may have been deleted after its retention period"),
                SLICE_ARGS(texts[i]));
            return false;
        }
        if (!stands_before(ids, parents->count, id)) ids[parents->count++] = id;
    }
    return true;
}

/* Why it is over at once, if one that it needs has failed already; empty: it is not. */
static struct slice add_parents(struct apply *apply, struct task *task, struct list parents)
{
    const uint64_t *ids = parents.items;
    struct slice reason = {0};
    for (size_t i = 0; i < parents.count; i++) {
        uint64_t state;
        after_add(apply, task, ids[i], &state);
        if (task_has_failed(state) && after_failed(apply, task, state) == DEP_FAIL_CANCEL && !reason.size)
            reason = after_reason(apply, ids[i], state);
    }
    return reason;
}

/* A task with that key is there, and is what is asked for. One that is to be over before the new one begins
 * is not: its key goes on to the new one. */
static bool is_there(struct queue *queue, const struct task_options *options, struct list parents,
                     struct task *owner)
{
    struct apply *apply = queue->apply;
    if (dedup_of(queue, options) == DEDUP_OFF || !task_key_owner(queue, options->key, owner)) return false;
    return !task_gives_key_up(apply, owner) && !(rule_holds(apply, RULE_KEY_PASSES_TO_CHILD) &&
                                                 stands_before(parents.items, parents.count, owner->id));
}

static void inherit_failure(struct queue *queue, struct task *copy, const struct task *original)
{
    copy->original = original->id;
    task_copy_errors(queue->apply, copy, original);
    copy->dead_reason = original->dead_reason;
    copy->history = original->history;
    queue->row.has_copies = true;
}

static void make(struct queue *queue, const struct task_spec *spec, struct list parents,
                 struct enqueued *made)
{
    struct apply *apply = queue->apply;
    uint64_t dedup = dedup_of(queue, &spec->options);
    struct task task = {.id = spec->id ? spec->id : task_new_id(apply),
                        .queue = queue->name,
                        .key = spec->options.key,
                        .group = spec->options.group,
                        .owns_key = dedup != DEDUP_OFF,
                        .dedup = spec->options.key.size ? dedup : 0,
                        .on_dep_fail =
                            spec->options.on_dep_fail ? spec->options.on_dep_fail : DEP_FAIL_CANCEL};
    struct task_body body = {spec->options.content, parents, spec->origin, spec->is_letter};
    if (spec->original) inherit_failure(queue, &task, spec->original);
    set_start(queue, &spec->options, &task);
    set_limits(queue, &spec->options, &task);
    struct slice over = add_parents(apply, &task, parents);
    enum task_state state = task.needs                      ? TASK_BLOCKED
                            : task_is_to_come(apply, &task) ? TASK_SCHEDULED
                                                            : TASK_READY;
    if (task.owns_key) task_take_key(queue, &task);
    task_begin(queue, &task, &body, state);
    if (over.size) task_cancel(queue, &task, over);
    made->id = task_id_text(apply, task.id);
    made->state = task.state;
}

enum outcome queue_add(struct queue *queue, const struct task_spec *spec, struct enqueued *made,
                       struct slice *detail)
{
    struct list parents;
    struct task owner;
    *made = (struct enqueued){.queue = queue->name};
    *detail = slice_of(NULL, 0);
    bool letter =
        spec->is_letter && rule_holds(queue->apply, RULE_DEAD_LETTERS_IN_DRAIN); /* nobody sends it again */
    if (queue->row.deleting)
        *detail = SLICE("the queue is being deleted; retry when the deletion has finished");
    if (queue->row.deleting || (queue->row.draining && !letter)) return OUTCOME_QUEUE_DRAINING;
    if (!read_parents(queue->apply, spec->options.after, &parents, detail)) return OUTCOME_TASK_NOT_FOUND;
    if (is_there(queue, &spec->options, parents, &owner))
        return answer_duplicate(queue, spec, &owner, made, detail);
    if (queue->config.max_len && length(&queue->row) >= queue->config.max_len) return OUTCOME_QUEUE_FULL;
    if (!task_usage_admits(queue, spec, NULL, detail)) return OUTCOME_STORAGE_QUOTA;
    make(queue, spec, parents, made);
    return OUTCOME_CREATED;
}

static bool is_made(enum outcome outcome)
{
    return outcome == OUTCOME_CREATED || outcome == OUTCOME_OK;
}

enum outcome queue_enqueue(struct apply *apply, struct slice name, const struct task_spec *spec,
                           struct enqueued *made, struct slice *detail)
{
    struct queue queue;
    queue_load(&queue, apply, name);
    enum outcome outcome = queue_add(&queue, spec, made, detail);
    if (!is_made(outcome)) return outcome;
    queue_hand_out(&queue);
    queue_save(&queue);
    return outcome;
}

/* --- the operations --- */

static const struct field one_fields[] = {
    FIELD(1, NAME, enqueue_args, queue, "queue", .flags = FIELD_REQUIRED, .max = 255,
          .about = "Name of the queue, which is created on first use."),
    FIELD(2, JSON, enqueue_args, options.content.payload, "payload", .max = QUEUE_PAYLOAD_MAX,
          .about = "Any JSON value that describes the work. The worker receives it unchanged."),
    FIELD(3, UINT, enqueue_args, options.priority, "priority", .max = QUEUE_PRIORITY_MAX,
          .max_first = QUEUE_PRIORITY_AGING_MAX, .max_level = 7, .initial = QUEUE_PRIORITY_DEFAULT,
          .about = "Priority of the task; 0 is the most urgent. A waiting task gains priority according to "
                   "the queue's `aging`, unless the number is above 15."),
    FIELD(4, DURATION, enqueue_args, options.delay_ms, "delay", .max = QUEUE_DURATION_MAX_MS,
          .about = "Delay before the task can be claimed. It cannot be combined with `not_before`."),
    FIELD(5, TIME, enqueue_args, options.not_before_ms, "not_before", .flags = FIELD_WALL_TIME,
          .about = "Earliest time at which the task can be claimed. It cannot be combined with `delay`."),
    FIELD(6, TEXT, enqueue_args, options.key, "key", .max = QUEUE_KEY_MAX,
          .about = "Deduplication key. While a task holds the key, enqueuing another task with that key "
                   "creates no new task. The exceptions are a new task that depends on the holder, and a "
                   "holder that is being cancelled."),
    FIELD(7, TEXT, enqueue_args, options.group, "group", .max = QUEUE_KEY_MAX,
          .about = "Task group. By default, the tasks of a group run one at a time, in FIFO order."),
    FIELD(8, TEXTS, enqueue_args, options.after, "after", .max = QUEUE_AFTER_MAX,
          .about = "IDs of tasks, in any queue, that must be done before this task can run. In a batch, `#1` "
                   "refers to the first task of the batch, which must come before this one."),
    FIELD(9, CHOICE, enqueue_args, options.on_dep_fail, "on_dep_fail", .choices = dep_fail_choices,
          .about = "What happens if a dependency is dead, cancelled or expired: `cancel` this task (the "
                   "default), `run` it anyway, or `hold` it until the dead dependency is redriven and done."),
    FIELD(10, DURATION, enqueue_args, options.ttl_ms, "ttl", .max = QUEUE_DURATION_MAX_MS,
          .about = "How long the task may wait for its first claim after it becomes ready, before it "
                   "expires. 0 selects the queue's setting."),
    FIELD(11, DURATION, enqueue_args, options.timeout_ms, "timeout", .max = QUEUE_DURATION_MAX_MS,
          .about = "Maximum duration of one attempt, even if the worker renews its lease. 0 selects the "
                   "queue's setting."),
    FIELD(12, DURATION, enqueue_args, options.deadline_ms, "deadline", .max = QUEUE_DURATION_MAX_MS,
          .about = "Duration from now after which the task becomes dead if it has not finished. 0 means no "
                   "deadline."),
    FIELD(
        13, UINT, enqueue_args, options.max_attempts, "max_attempts", .max = 1000000,
        .about =
            "Number of failed or lost attempts after which the task is dead. 0 selects the queue's setting."),
    FIELD(14, UINT, enqueue_args, options.max_losses, "max_losses", .max = 1000000,
          .about = "Number of lost attempts after which the task is dead. 0 selects the queue's setting."),
    FIELD(15, CHOICE, enqueue_args, options.dedup, "dedup", .choices = dedup_choices,
          .about = "How long the task holds its key: until it finishes (`live`), until it is claimed "
                   "(`waiting`), or not at all (`off`). The default is the queue's setting."),
    FIELD(16, CHOICE, enqueue_args, options.duplicate, "duplicate", .choices = duplicate_choices,
          .about = "What happens if another task holds the key: return that task (`existing`, the default), "
                   "fail (`reject`), or overwrite its payload and options unless it is claimed (`replace`). "
                   "A replaced task keeps its ID, group, dependencies and position, and its start time "
                   "unless the request sets one."),
    FIELD(17, JSON, enqueue_args, options.content.headers, "headers", .flags = FIELD_STRING_MAP,
          .max = QUEUE_HEADERS_MAX, .level = 6,
          .about = "Metadata that each claim returns, such as a trace context. It is a JSON object of "
                   "strings, also in a query string."),
    TASK_CONTENT_FIELDS(enqueue_args, options.content) /* 50 to 59 */
};
const struct record queue_enqueue_record = RECORD("queue_enqueue", enqueue_args, one_fields);
/* One of many: without the queue. */
static const struct record item_record = {"task_new", sizeof(struct enqueue_args), one_fields + 1,
                                          sizeof one_fields / sizeof *one_fields - 1};

struct enqueue_many_args {
    struct slice queue;
    struct list tasks; /* struct enqueue_args */
    bool separable;    /* See txn/retry_items.h. */
};
static const struct field many_fields[] = {
    FIELD(1, NAME, enqueue_many_args, queue, "queue", .flags = FIELD_REQUIRED, .max = 255,
          .about = "Name of the queue, which is created on first use."),
    FIELD(2, LIST, enqueue_many_args, tasks, "tasks", .flags = FIELD_REQUIRED, .max = QUEUE_MANY_MAX,
          .record = &item_record, .about = "The tasks to enqueue. Either all of them are enqueued, or none."),
    FIELD(3, BOOL, enqueue_many_args, separable, "separable", .level = 7,
          .about = "Allows task N (from 0) of a request with the idempotency key K to be retried alone, as "
                   "`queue.enqueue` with the key `K/N`. A retry's tasks are not compared with the original "
                   "ones. It is not allowed in a transaction."),
};
const struct record queue_enqueue_many_record = RECORD("queue_enqueue_many", enqueue_many_args, many_fields);

static const char *senseless(const struct apply *apply, const struct task_options *options)
{
    uint64_t wait_ms = options->delay_ms;
    if (options->not_before_ms > wall_time_ms(apply)) wait_ms = options->not_before_ms - wall_time_ms(apply);
    if (options->delay_ms && options->not_before_ms)
        return DETAIL(apply, OLD_TWO_STARTS,
                      "delay and not_before cannot be combined; specify only one of them");
    if (wait_ms > QUEUE_DURATION_MAX_MS)
        return DETAIL(apply, OLD_LATE_START, "not_before must be at most 366 days in the future");
    if (options->deadline_ms && wait_ms >= options->deadline_ms)
        return DETAIL(
            apply, OLD_EARLY_DEADLINE,
            "deadline would pass before the task can be claimed; use a longer deadline or an earlier start");
    if (!options->key.size && (options->dedup || options->duplicate))
        return DETAIL(apply, OLD_DEDUP_KEY, "dedup and duplicate require a key; set key, or omit them");
    if (options->dedup == DEDUP_OFF && options->duplicate)
        return DETAIL(apply, OLD_DEDUP_OFF, "duplicate has no effect with dedup=off; omit one of them");
    return NULL;
}

void queue_enqueue_one(struct apply *apply, const void *arguments)
{
    const struct enqueue_args *args = arguments;
    const char *why = senseless(apply, &args->options);
    struct task_spec spec = {.options = args->options};
    struct enqueued *made = arena_alloc(apply->arena, sizeof *made);
    struct slice detail;
    struct queue queue;
    if (why) {
        apply_invalid(apply, slice_text(why));
        return;
    }
    timer_line_catch_up(apply, args->queue, 1);
    queue_load(&queue, apply, args->queue);
    enum outcome outcome = queue_add(&queue, &spec, made, &detail);
    if (!is_made(outcome)) {
        refuse(&queue, outcome, made, detail);
        return;
    }
    apply_answer(apply, outcome, &queue_enqueued_record, made);
    queue_hand_out(&queue);
    queue_save(&queue);
}

/* "#3" in `after`, of the tasks before it: that one's id. What names no such task stays, and is not found. */
static void name_earlier(struct apply *apply, struct task_options *options, const struct enqueued *made,
                         size_t count)
{
    const struct slice *texts = options->after.items;
    struct slice *named = arena_alloc(apply->arena, options->after.count * sizeof *named);
    for (size_t i = 0; i < options->after.count; i++) {
        bool earlier = texts[i].size && texts[i].data[0] == '#';
        uint64_t position = earlier ? task_id_of(slice_skip(texts[i], 1)) : 0;
        named[i] = position && position <= count ? made[position - 1].id : texts[i];
    }
    options->after.items = named;
}

/* False: one is refused, and *which says it; what was written before it is still there. */
static bool add_all(struct queue *queue, const struct enqueue_many_args *args, struct enqueued *made,
                    enum outcome *outcome, struct slice *detail, size_t *which)
{
    const struct enqueue_args *items = args->tasks.items;
    uint64_t last_id = task_last_id(queue->apply), created = 0;
    for (size_t i = 0; i < args->tasks.count; i++) {
        struct task_spec spec = {.options = items[i].options, .id = last_id + created + 1};
        if (spec.options.after.count) name_earlier(queue->apply, &spec.options, made, i);
        *which = i;
        *outcome = queue_add(queue, &spec, &made[i], detail);
        if (is_made(*outcome) && i && budget_moved_over(queue->apply, MOVED_REJECT))
            *outcome = OUTCOME_BUDGET_EXCEEDED;
        if (!is_made(*outcome)) return false;
        created += *outcome == OUTCOME_CREATED;
    }
    task_set_last_id(queue->apply, last_id + created);
    *outcome = created ? OUTCOME_CREATED : OUTCOME_OK;
    return true;
}

static struct slice naming(struct apply *apply, size_t which, struct slice detail)
{
    return arena_printf(apply->arena, DETAIL(apply, OLD_BATCH_TASK, "task #%zu of the batch: %.*s"),
                        which + 1, SLICE_ARGS(detail));
}

static const char *rejection_text(const struct apply *apply, enum outcome outcome)
{
    if (outcome == OUTCOME_QUEUE_FULL) return "the queue is full; retry later, or raise its max_len";
    if (outcome == OUTCOME_BUDGET_EXCEEDED)
        return "the tasks that the batch replaces or depends on are too large in total, so nothing was "
               "enqueued; split the batch";
    if (outcome == OUTCOME_QUEUE_DRAINING)
        return DETAIL(apply, OLD_DRAINING,
                      "the queue is draining and accepts no new tasks until it is resumed");
    return DETAIL(apply, OLD_TASK_KEY, "an unfinished task already has this key");
}

static void refuse_all(struct apply *apply, const struct enqueue_many_args *args, enum outcome outcome,
                       const struct enqueued *other, struct slice detail)
{
    struct queue queue;
    struct task task;
    bool known = task_get(apply, task_id_of(other->id), &task); /* not, if it was one of them */
    queue_load(&queue, apply, args->queue);
    refuse(&queue, outcome, known ? other : &(struct enqueued){.state = 0}, detail);
}

static bool makes_sense(struct apply *apply, const struct enqueue_many_args *args)
{
    const struct enqueue_args *items = args->tasks.items;
    size_t needed = 0;
    if (args->separable && apply->in_txn)
        return apply_invalid(apply, SLICE("separable is not allowed in a transaction; omit it"));
    if (!args->tasks.count)
        apply_invalid(apply,
                      slice_text(DETAIL(apply, OLD_NO_TASKS, "tasks is empty; specify at least one task")));
    for (size_t i = 0; i < args->tasks.count; i++) {
        const char *why = senseless(apply, &items[i].options);
        needed += items[i].options.after.count;
        if (needed > AFTER_TOGETHER_MAX)
            why = DETAIL(apply, OLD_AFTER_SIZE,
                         "the after lists of the batch have more than 10,000 IDs in total; split the batch");
        if (!why) continue;
        return apply_invalid(apply, naming(apply, i, slice_text(why)));
    }
    return args->tasks.count;
}

/* Back to how the entry stood before. Within a transaction a refusal takes back all that was done anyway. */
static void take_back(struct apply *apply, const struct apply *before)
{
    if (!apply->in_txn) apply_roll_back(apply, before);
}

void queue_enqueue_many(struct apply *apply, const void *arguments)
{
    const struct enqueue_many_args *args = arguments;
    struct enqueued_many *result = arena_alloc(apply->arena, sizeof *result);
    struct enqueued *made = arena_alloc(apply->arena, args->tasks.count * sizeof *made);
    struct slice detail;
    struct queue queue;
    enum outcome outcome;
    size_t which;
    if (!makes_sense(apply, args)) return;
    timer_line_catch_up(apply, args->queue, args->tasks.count);
    struct apply before = *apply;
    if (!apply->in_txn) rows_savepoint(apply->rows);
    queue_load(&queue, apply, args->queue);
    if (!add_all(&queue, args, made, &outcome, &detail, &which)) {
        take_back(apply, &before);
        if (!detail.size) detail = slice_text(rejection_text(apply, outcome));
        refuse_all(apply, args, outcome, &made[which], naming(apply, which, detail));
        return;
    }
    if (!apply->in_txn) rows_savepoint_end(apply->rows, true);
    *result = (struct enqueued_many){{made, args->tasks.count}};
    apply_answer(apply, outcome, &queue_enqueued_many_record, result);
    queue_hand_out(&queue);
    queue_save(&queue);
}
