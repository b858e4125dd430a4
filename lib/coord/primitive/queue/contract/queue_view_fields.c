#include "coord/primitive/queue/contract/queue_view_fields.h"

#include "coord/access/configuration_rights.h"
#include "coord/object/page.h"
#include "coord/primitive/queue/contract/queue_settings.h"

static const char *const code_choices[] = {
    "paused",       "concurrency", "rate",         "group_or_key_limit", "no_workers",
    "workers_busy", "failing",     "dependencies", "group_paused",       NULL};
static const struct field cause_fields[] = {
    FIELD(1, CHOICE, queue_cause, code, "code", .choices = code_choices, .about = "Kind of the cause."),
    FIELD(2, TEXT, queue_cause, detail, "detail", .about = "Explanation of the cause for a person."),
};
const struct record queue_cause_record = RECORD("queue_cause", queue_cause, cause_fields);

enum { WINDOW_FIELDS = 9 };
static const struct field window_fields[] = {
    FIELD(1, UINT, queue_window, enqueued, "enqueued", .about = "Number of tasks that were enqueued."),
    FIELD(2, UINT, queue_window, claimed, "claimed",
          .about = "Number of times a task was dispatched to a worker."),
    FIELD(3, UINT, queue_window, done, "done", .about = "Number of tasks that were completed."),
    FIELD(4, UINT, queue_window, failed, "failed", .about = "Number of attempts that failed."),
    FIELD(5, UINT, queue_window, lost, "lost",
          .about = "Number of attempts that ended because the lease expired or the task timed out."),
    FIELD(6, UINT, queue_window, wait_ms, "wait_ms",
          .about = "Average time in milliseconds from becoming ready to being claimed."),
    FIELD(7, UINT, queue_window, wait_max_ms, "wait_max_ms",
          .about = "Longest time in milliseconds from becoming ready to being claimed."),
    FIELD(8, UINT, queue_window, run_ms, "run_ms",
          .about = "Average time in milliseconds from being claimed to being completed."),
    FIELD(9, UINT, queue_window, run_max_ms, "run_max_ms",
          .about = "Longest time in milliseconds from being claimed to being completed."),
    FIELD(10, TIME, queue_minute_view, start_ms, "start", .about = "Time at which the minute starts."),
};
static const struct record window_record = {"queue_window", sizeof(struct queue_window), window_fields,
                                            WINDOW_FIELDS};
static const struct record minute_record = RECORD("queue_minute", queue_minute_view, window_fields);

static const struct field rate_fields[] = {
    FIELD(1, RECORD, queue_rates, one, "1m", .record = &window_record,
          .about = "Statistics for the last minute."),
    FIELD(2, RECORD, queue_rates, five, "5m", .record = &window_record,
          .about = "Statistics for the last 5 minutes."),
    FIELD(3, RECORD, queue_rates, fifteen, "15m", .record = &window_record,
          .about = "Statistics for the last 15 minutes."),
};
static const struct record rates_record = RECORD("queue_rates", queue_rates, rate_fields);

static const struct field total_fields[] = {
    FIELD(1, UINT, queue_row, enqueued, "enqueued", .about = "Number of tasks that were enqueued."),
    FIELD(2, UINT, queue_row, deduplicated, "deduplicated",
          .about = "Number of tasks that were not created because another task held their key."),
    FIELD(3, UINT, queue_row, claimed, "claimed",
          .about = "Number of times a task was dispatched to a worker."),
    FIELD(4, UINT, queue_row, done, "done", .about = "Number of tasks that were completed."),
    FIELD(5, UINT, queue_row, failed, "failed", .about = "Number of attempts that failed."),
    FIELD(6, UINT, queue_row, lost, "lost",
          .about = "Number of attempts that ended because the lease expired or the task timed out."),
    FIELD(7, UINT, queue_row, released, "released", .about = "Number of attempts that were released."),
    FIELD(8, UINT, queue_row, dead, "dead", .about = "Number of times a task became dead."),
};
static const struct record totals_record = RECORD("queue_totals", queue_row, total_fields);

#define COUNT(position, state, text, phrase)                                                                 \
    FIELD(position, UINT, queue_view, row.counts[state], text, .about = (phrase))
#define FIGURES                                                                                              \
    FIELD(1, NAME, queue_view, name, "queue", .about = "Name of the queue."),                                \
        COUNT(2, TASK_SCHEDULED, "scheduled",                                                                \
              "Number of tasks that are waiting for their start time or for a retry."),                      \
        COUNT(3, TASK_BLOCKED, "blocked", "Number of tasks that are waiting for their dependencies."),       \
        COUNT(4, TASK_READY, "ready",                                                                        \
              "Number of tasks that are waiting for a worker, or for a concurrency or rate limit."),         \
        COUNT(5, TASK_CLAIMED, "claimed", "Number of tasks that workers currently hold."),                   \
        COUNT(6, TASK_DONE, "done", "Number of done tasks that are still retained."),                        \
        COUNT(7, TASK_DEAD, "dead", "Number of dead tasks that are still retained."),                        \
        COUNT(8, TASK_CANCELLED, "cancelled", "Number of cancelled tasks that are still retained."),         \
        COUNT(9, TASK_EXPIRED, "expired", "Number of expired tasks that are still retained."),               \
        FIELD(10, UINT, queue_view, oldest_ready_ms, "oldest_ready_ms",                                      \
              .about = "How many milliseconds the oldest ready task has been ready."),                       \
        FIELD(11, UINT, queue_view, oldest_claimed_ms, "oldest_claimed_ms",                                  \
              .about = "Age of the oldest current claim in milliseconds."),                                  \
        FIELD(12, BOOL, queue_view, row.paused, "paused",                                                    \
              .about = "Whether the queue is paused, so that it dispatches no tasks."),                      \
        FIELD(13, BOOL, queue_view, row.draining, "draining",                                                \
              .about = "Whether the queue is draining, so that it rejects new tasks."),                      \
        FIELD(14, UINT, queue_view, waiting, "waiting_claims",                                               \
              .about = "Number of claim requests that are waiting for a task."),                             \
        FIELD(15, UINT, queue_view, length, "length",                                                        \
              .about = "Number of scheduled, blocked and ready tasks, which `max_len` limits.")

#define CREATED                                                                                              \
    FIELD(19, TIME, queue_view, row.created_ms, "created", .about = "Time at which the queue was created."), \
        FIELD(20, UINT, queue_view, row.revision, "revision",                                                \
              .about = "Revision of the last change to the queue.")
static const struct field view_fields[] = {
    FIGURES,
    FIELD(16, RECORD, queue_view, totals, "totals", .record = &totals_record,
          .about = "Totals since the queue was created."),
    FIELD(17, RECORD, queue_view, rates, "rates", .record = &rates_record,
          .about = "Statistics for the last 1, 5 and 15 minutes."),
    FIELD(18, RECORD, queue_view, shown_config, "config", .flags = FIELD_SETTINGS,
          .record = &queue_config_record, .about = "Settings of the queue."),
    CREATED,
    FIELD(
        21, LIST, queue_view, minutes, "minutes", .flags = FIELD_ON_REQUEST, .level = 5,
        .record = &minute_record,
        .about =
            "Statistics for each of the last 16 minutes, oldest first. The last minute is still in progress. "
            "Present only with `minutes=true`."),
    FIELD(22, LIST, queue_view, causes, "causes", .flags = FIELD_ON_REQUEST, .level = 6,
          .record = &queue_cause_record,
          .about = "Why tasks are waiting, most important first. Present only with `causes=true`, and only "
                   "if there is a cause."),
    FIELD(23, TEXTS, queue_view, overrides, "overrides", .flags = FIELD_ON_REQUEST | FIELD_OVERRIDES,
          .level = 8,
          .about =
              "Which of `retain_done`, `retain_cancelled`, `retain_dead`, `retain_max` and `group_order` "
              "were set explicitly. Present only with `overrides=true`, and only if there is one."),
    FIELD(24, LIST, queue_view, rights, "rights", .flags = FIELD_ON_REQUEST, .level = 9,
          .record = &configuration_rights_record,
          .about = "A list with one item: the permissions with which dead tasks are copied, if `dead_letter` "
                   "is set. Present only in the response to a `GET` while access control is on."),
};
const struct record queue_view_record = RECORD("queue", queue_view, view_fields);

static const struct field get_fields[] = {
    QUEUE_FIELD(queue_get_args),
    FIELD(2, BOOL, queue_get_args, minutes, "minutes", .level = 5,
          .about = "Whether to include the statistics of each of the last 16 minutes."),
    FIELD(3, BOOL, queue_get_args, causes, "causes", .level = 6,
          .about = "Whether to explain why tasks are waiting."),
    FIELD(4, BOOL, queue_get_args, overrides, "overrides", .flags = FIELD_OVERRIDES, .level = 8,
          .about = "Whether to list the explicit settings that behave differently when they are omitted."),
};
const struct record queue_get_record = RECORD("queue_get", queue_get_args, get_fields);

static const struct field list_args_fields[] = {
    PAGE_PREFIX(2),
    PAGE_LIMIT(3, "Maximum number of items to return."),
    PAGE_CURSOR(4, 255),
};
const struct record queue_list_args_record = RECORD("queue_list_args", page_args, list_args_fields);

static const struct field item_fields[] = {FIGURES, CREATED};
const struct record queue_item_record = RECORD("queue_item", queue_view, item_fields);
static const struct field list_fields[] = {
    PAGE_FIELDS("queues", queue_item_record, "The items, ordered by name.")};
const struct record queue_list_record = RECORD("queues", page, list_fields);
