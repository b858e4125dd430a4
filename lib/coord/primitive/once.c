/* Run-once work: many clients could do a piece of work, and only one of them does. The operation codes are
 * 240 to 259.
 *
 * The state is stored in the row KEY_ONCE name, and KEY_ONCE_KEPT orders the rows for eviction (object.h).
 * Running work is attached to the lease of its worker. Work that may be repeated after a window has a
 * timer that reopens it. The name is the tag of both the attachment and the timer.
 *
 * With `period`, wall-clock time is divided into fixed periods. A request belongs to the period in which it
 * arrived, however long it waits or works, and finished work reopens at the end of that period. */
#include "coord/primitive/once.h"

#include "base/check.h"
#include "base/min_max.h"
#include "coord/access/access.h"
#include "coord/grant/blocked_request.h"
#include "coord/grant/former.h"
#include "coord/grant/grant.h"
#include "coord/lease/lease.h"
#include "coord/level.h"
#include "coord/object/simple_object.h"
#include "coord/txn/fence.h"
#include "coord/wall_time.h"
#include "coord/object/storage_quota.h"
#include "coord/background/due.h"

enum {
    ONCE_CODE = 23,
    ONCE_FAIL_CODE = 242,
    ONCE_GET_CODE = 244,
    ONCE_RESULT_MAX = 4096,
    ONCE_KEPT_MAX = 10000,
    ONCE_EARLY_MS = 30 * 1000
};
enum once_event { ONCE_BEGUN = 1, ONCE_COMPLETED, ONCE_FAILED, ONCE_ABANDONED, ONCE_REOPENED };
enum once_state { ONCE_OPEN = 1, ONCE_RUNNING, ONCE_DONE, ONCE_LOST };
static const char *const state_choices[] = {"open", "running", "done", "lost", NULL};

struct once {
    struct simple_object object;
    uint64_t state, token, lease, expires_in_ms, since_ms, ended_ms, reopens_ms, window_ms;
    /* Both ends are wall-clock times. `period_timer_ms` equals `period_end_ms` while the timer is set. */
    uint64_t period_ms, period_end_ms, period_timer_ms;
    uint64_t former_wait; /* The `wait` of the latest run if that was taken away (grant/former.h), or 0. */
    struct slice owner, by, result;
    bool at_most_once;
};
static const struct field once_fields[] = {
    SIMPLE_NAME(1, "Name of the work."),
    FIELD(2, CHOICE, once, state, "state", .initial = ONCE_OPEN, .choices = state_choices,
          .about =
              "`open` if a client may begin the work, `running` while a client does it, and `done` after "
              "completion. `lost` means that the lease of `at_most_once` work ended before completion."),
    FIELD(3, UINT, once, token, "token", .flags = FIELD_NULL | FIELD_OF_HOLDER,
          .about = "Fencing token of the current or latest run; null in an error."),
    FIELD(4, LEASE, once, lease, "lease", .flags = FIELD_NULL | FIELD_OF_HOLDER,
          .about = "Lease that the worker must renew; null if the work is not running, and in an error."),
    FIELD(5, TEXT, once, owner, "owner", .about = "The `owner` of the current or latest run."),
    FIELD(6, TIME, once, since_ms, "since", .about = "Time at which the current or latest run began."),
    FIELD(7, TIME, once, ended_ms, "ended",
          .about =
              "Time at which the latest run ended; null while the work is running or if it has never run."),
    FIELD(8, TIME, once, reopens_ms, "reopens",
          .about = "Time from which finished work may run again; null if no such time is scheduled."),
    FIELD(9, JSON, once, result, "result",
          .about = "The `result` that the worker passed to `once.complete`."),
    FIELD(10, BOOL, once, at_most_once, "at_most_once",
          .about = "True if the latest run was begun with `at_most_once`."),
    FIELD(11, UINT, once, window_ms, "window_ms",
          .about = "The `window` of the latest run in milliseconds; 0 if it had none."),
    SIMPLE_REVISION(12),
    FIELD(13, TEXT, once, by, "by", .flags = FIELD_NULL,
          .about = "Identity that began the latest run; null if access control is off."),
    FIELD(14, REMAINING, once, expires_in_ms, "expires_in_ms", .flags = FIELD_NULL,
          .about = "Milliseconds until the lease expires. Count them from when you sent the request. "
                   "After a wait, renew once and count from that renewal."),
    FIELD(15, UINT, once, period_ms, "period_ms", .level = 5,
          .about = "The `period` of the latest run in milliseconds; 0 if it had none."),
    FIELD(16, UINT, once, period_end_ms, "period_end", .level = 5, .flags = FIELD_HIDDEN),
    FIELD(17, UINT, once, period_timer_ms, "period_timer", .level = 5, .flags = FIELD_HIDDEN),
    NEXT_GRANT_FIELD(18, once, former_wait),
};
enum { EVENT_FIELDS = 13 /* Events omit `expires_in_ms` and the fields after it. */ };
static const struct record once_record = RECORD("once", once, once_fields),
                           event_record = {"once_event", sizeof(struct once), once_fields, EVENT_FIELDS};

static bool is_idle(const void *object)
{
    const struct once *once = object;
    return once->state == ONCE_OPEN && !once->former_wait;
}

/* Shows the end of the period as `reopens`, which is an entry time. The conversion changes when the wall
 * clock is set. If the clock was set so far ahead that the result is negative, the work is long overdue. */
static void refresh(const struct apply *apply, void *object)
{
    struct once *once = object;
    if (!once->period_timer_ms) return;
    int64_t reopens_ms = (int64_t)(once->period_timer_ms - wall_time_ahead_ms(apply->rows));
    once->reopens_ms = reopens_ms > 0 ? (uint64_t)reopens_ms : 1;
}

static void preview(struct apply *apply, void *object)
{
    struct once *once = object;
    if (!due_has_passed(apply, once->reopens_ms)) return;
    once->state = ONCE_OPEN;
    once->reopens_ms = 0;
}

/* Positions in the table of operations, up to the last row that other code refers to. */
enum { OP_BEGIN };

SIMPLE_KEPT(KEY_ONCE, KEY_ONCE_KEPT, ONCE_KEPT_MAX, is_idle);
SIMPLE_KIND(once, "/once/", "once", once_record, KEY_ONCE, .kept = &kept, .refresh = refresh,
            .preview = preview);
static const struct operation operations[6];

uint64_t once_awaited_lease(struct apply *apply, struct slice name)
{
    struct once once;
    simple_load(apply, &kind, name, &once);
    return once.former_wait ? once.former_wait : once.lease;
}

/* Sets the timer that reopens finished work, or clears it if the work is open. */
static void update_timer(struct apply *apply, struct once *once)
{
    bool finished = once->state >= ONCE_DONE;
    struct slice name = once->object.name;
    if (once->period_ms) {
        timer_move_wall_time(apply, &once->period_timer_ms, finished ? once->period_end_ms : 0, ONCE_CODE,
                             name);
        once->reopens_ms = 0;
        refresh(apply, once);
    } else {
        uint64_t at_ms = finished && once->window_ms ? apply->time_ms + once->window_ms : 0;
        timer_move(apply, &once->reopens_ms, at_ms, ONCE_CODE, name);
    }
}

static void reopen(struct apply *apply, struct once *once)
{
    once->state = ONCE_OPEN;
    update_timer(apply, once);
    simple_save(apply, &kind, once, ONCE_REOPENED);
}

/* A request that has waited for a run still learns its result. */
static void load(struct apply *apply, struct slice name, struct once *once)
{
    simple_load(apply, &kind, name, once);
    if (!apply->blocked_request && due_has_passed(apply, once->reopens_ms)) reopen(apply, once);
}

/* --- begin --- */

struct begin_args {
    struct slice name, owner;
    uint64_t ttl_ms, lease, wait_ms, window_ms, period_ms;
    uint64_t arrived_ms; /* With `period`, the wall-clock time for which the request counts. */
    bool at_most_once;
};
static const struct field begin_fields[] = {
    SIMPLE_NAME_ARG(1, begin_args),
    FIELD(2, DURATION, begin_args, window_ms, "window", .min = 1, .max = SIMPLE_DURATION_MAX_MS,
          .about = "Allows the work to run again this long after it has finished. Without `window` or "
                   "`period`, finished work never runs again."),
    SIMPLE_TTL_ARG(3, begin_args),
    SIMPLE_LEASE_ARG(4, begin_args),
    FIELD(5, TEXT, begin_args, owner, "owner", .max = 255,
          .about = "A label for the worker, such as its host name, that other clients can see."),
    SIMPLE_WAIT_ARG(6, begin_args,
                    "How long to wait while another client is running the work. With 0, the request fails "
                    "immediately in that case."),
    FIELD(7, BOOL, begin_args, at_most_once, "at_most_once",
          .about = "If true and the lease ends before completion, the work becomes `lost` and no other "
                   "client repeats it. Otherwise another client may take over."),
    FIELD(
        8, DURATION, begin_args, period_ms, "period", .level = 5, .min = 1, .max = SIMPLE_DURATION_MAX_MS,
        .about =
            "Allows the work once in each period of this length. Periods are aligned to the Unix "
            "epoch, so a period of 1d starts at midnight UTC. A request in the last 30 seconds of a period, "
            "but at most in its last tenth, counts for the next one. Cannot be combined with `window`."),
    FIELD(9, UINT, begin_args, arrived_ms, "arrived", .level = 5, .flags = FIELD_HIDDEN),
};
static const struct record begin_record = RECORD("once_begin", begin_args, begin_fields);

static bool starts_lease(const void *arguments)
{
    const struct begin_args *args = arguments;
    return !args->lease;
}

static void grant(struct apply *apply, struct once *once, const struct begin_args *args)
{
    uint64_t lease = object_lease_for(apply, args->lease, args->ttl_ms, args->owner);
    uint64_t period_ms = args->period_ms;
    *once = (struct once){.object = once->object,
                          .state = ONCE_RUNNING,
                          .token = apply->index,
                          .lease = lease,
                          .expires_in_ms = lease,
                          .since_ms = apply->time_ms,
                          .window_ms = args->window_ms,
                          .period_ms = period_ms,
                          .period_end_ms = period_ms ? (args->arrived_ms / period_ms + 1) * period_ms : 0,
                          .owner = args->owner,
                          .by = lease_by(apply, lease),
                          .at_most_once = args->at_most_once};
    simple_attach(apply, &kind, args->name, slice_of(NULL, 0), lease);
    simple_save(apply, &kind, once, ONCE_BEGUN);
    simple_answer(apply, &kind, OUTCOME_CREATED, once);
}

/* Cron fires exactly when a period starts, so a host whose clock is slightly fast means the next period. */
static uint64_t arrival_ms(struct apply *apply, uint64_t period_ms)
{
    bool allows_skew = rule_holds(apply, RULE_EARLY_FOR_PERIOD);
    return wall_time_ms(apply) + (allows_skew ? lesser(ONCE_EARLY_MS, period_ms / 10) : 0);
}

/* The fencing token is the index of the log entry, so one entry can grant the same work only once. */
static void begin(struct apply *apply, const void *arguments)
{
    struct begin_args args = *(const struct begin_args *)arguments;
    struct once once;
    if (args.period_ms && args.window_ms) {
        apply_invalid(apply, SLICE("period and window cannot be combined; use period for fixed periods, or "
                                   "window for a pause after each run"));
        return;
    }
    if (!object_lease_admits(apply, args.lease, args.ttl_ms)) return;
    if (args.period_ms && !apply->blocked_request) args.arrived_ms = arrival_ms(apply, args.period_ms);
    load(apply, args.name, &once);
    /* A job that starts right at the beginning of a period can reach the log before the timer does. */
    if (once.period_timer_ms && args.arrived_ms >= once.period_timer_ms) reopen(apply, &once);
    if (once.state >= ONCE_DONE)
        simple_answer(apply, &kind, OUTCOME_ALREADY_DONE, &once);
    else if (once.state == ONCE_RUNNING || once.former_wait || once.token == apply->index)
        simple_wait_or_reject(apply, &kind, &operations[OP_BEGIN], &args, OUTCOME_ONCE_HELD, &once);
    else
        grant(apply, &once, &args);
}

/* --- complete, fail --- */

static void end(struct apply *apply, struct once *once, enum once_state state, enum once_event event)
{
    uint64_t lease = once->lease;
    once->state = state;
    once->lease = once->expires_in_ms = 0;
    once->ended_ms = apply->time_ms;
    update_timer(apply, once);
    simple_save(apply, &kind, once, event);
    simple_detach(apply, &kind, once->object.name, slice_of(NULL, 0), lease);
    blocked_request_retry(apply, &operations[OP_BEGIN], once->object.name);
}

struct end_args {
    struct slice name, result;
    uint64_t token;
};
static const struct field end_fields[] = {
    SIMPLE_NAME_ARG(1, end_args),
    FIELD(2, UINT, end_args, token, "token", .flags = FIELD_REQUIRED, .min = 1,
          .about = "Fencing token that `once.begin` returned."),
    FIELD(3, JSON, end_args, result, "result", .max = ONCE_RESULT_MAX,
          .about = "A JSON value to store as the result of the work, for other clients to read."),
};
static const struct record complete_record = RECORD("once_complete", end_args, end_fields);
static const struct record fail_record = {"once_fail", sizeof(struct end_args), end_fields, 2};

static struct former_object formers_of(struct slice name)
{
    return (struct former_object){.primitive = ONCE_CODE, .name = name};
}

static void former_gone(struct apply *apply, struct once *once)
{
    once->former_wait = 0;
    simple_save(apply, &kind, once, once->state == ONCE_OPEN ? ONCE_REOPENED : 0);
    blocked_request_retry(apply, &operations[OP_BEGIN], once->object.name);
}

static void former_ended(struct apply *apply, const struct former *former, enum end_reason reason)
{
    struct once once;
    (void)reason;
    CHECK(simple_load(apply, &kind, former->object.name, &once));
    former_gone(apply, &once);
}

/* Repeating the request is not an error, because the client may have lost the first response. */
static void end_work(struct apply *apply, const struct end_args *args, enum once_state state,
                     enum once_event event)
{
    struct once once;
    load(apply, args->name, &once);
    bool current = once.token == args->token;
    if (current && !access_is_own(apply, once.by, once.token)) return;
    struct former former;
    if (once.former_wait && former_reports_stop(apply, formers_of(args->name), args->token, &former))
        former_gone(apply, &once);
    if (current && (once.state == ONCE_RUNNING || (once.state == ONCE_LOST && state == ONCE_DONE))) {
        once.result = args->result;
        if (state == ONCE_DONE) storage_quota_note_finished_work(apply);
        end(apply, &once, state, event);
    }
    simple_answer(apply, &kind, current && once.state == state ? OUTCOME_OK : OUTCOME_STALE_TOKEN, &once);
}

static void complete(struct apply *apply, const void *args)
{
    end_work(apply, args, ONCE_DONE, ONCE_COMPLETED);
}

static void fail(struct apply *apply, const void *args)
{
    end_work(apply, args, ONCE_OPEN, ONCE_FAILED);
}

static void lease_ended(struct apply *apply, uint64_t lease, struct slice tag, enum end_reason reason)
{
    struct once once;
    CHECK(simple_load(apply, &kind, tag, &once) && once.lease == lease);
    struct former former = {
        .object = formers_of(tag), .token = once.token, .lease = lease, .owner = once.owner};
    if (reason != END_EXPIRED && former_add(apply, &former, tag)) once.former_wait = former.wait;
    end(apply, &once, once.at_most_once ? ONCE_LOST : ONCE_OPEN, ONCE_ABANDONED);
}

/* --- the run as a grant --- */

static bool run_is_current(struct apply *apply, const void *result, bool for_retry)
{
    const struct once *run = result;
    struct simple_name_args name = {run->object.name};
    (void)for_retry;
    struct operation_result got = grant_run(apply, ONCE_GET_CODE, &name);
    const struct once *now = got.data;
    return got.shape && now->token == run->token && now->lease == run->lease;
}

static void undo_run(void *args, const void *result, uint64_t request)
{
    const struct once *run = result;
    (void)request;
    *(struct end_args *)args = (struct end_args){.name = run->object.name, .token = run->token};
}

/* When its lease expires, at-most-once work is permanently lost instead of becoming available again. */
static uint64_t unclaimed_ms(const struct apply *apply, const void *arguments)
{
    const struct begin_args *args = arguments;
    if (args->lease || (args->at_most_once && rule_holds(apply, RULE_OFFER_IF_DELAYED))) return 0;
    return args->ttl_ms ? args->ttl_ms : LEASE_TTL_DEFAULT_MS;
}

static const struct grant_kind run_grant = {
    .token = GRANT_AT(once, token),
    .lease = GRANT_AT(once, lease),
    .expires_in_ms = GRANT_AT(once, expires_in_ms),
    .is_current = run_is_current,
    .undo = ONCE_FAIL_CODE,
    .undo_args = undo_run,
    .unclaimed_ms = unclaimed_ms,
};

static bool is_running(struct apply *apply, struct slice name, struct slice part, uint64_t token)
{
    struct once once;
    struct lease_row lease;
    (void)part;
    return simple_load(apply, &kind, name, &once) && once.token == token &&
           lease_get(apply, once.lease, &lease);
}

static const struct fence_kind fences[] = {
    {.prefix = "once/", .rule = RULE_ALL_FENCES, .parent = "/once/", .is_current = is_running},
    {.prefix = NULL},
};

/* --- reopening --- */

static void timer(struct apply *apply, uint64_t at_ms, struct slice tag)
{
    struct once once;
    CHECK(simple_load(apply, &kind, tag, &once) && once.state >= ONCE_DONE);
    CHECK(at_ms == (once.period_ms ? once.period_timer_ms : once.reopens_ms));
    reopen(apply, &once);
}

struct forget_args {
    struct slice name;
    uint64_t if_match;
};
static const struct field forget_fields[] = {
    SIMPLE_NAME_ARG(1, forget_args),
    FIELD(2, UINT, forget_args, if_match, "if_match", .level = 5, .min = 1,
          .about = "Reopen the work only if this is still its `revision`."),
};
static const struct record forget_record = RECORD("once_forget", forget_args, forget_fields);

static void forget(struct apply *apply, const void *arguments)
{
    const struct forget_args *args = arguments;
    struct once once;
    load(apply, args->name, &once);
    if (args->if_match && args->if_match != once.object.revision) {
        simple_answer(apply, &kind, OUTCOME_PRECONDITION_FAILED, &once);
        return;
    }
    if (once.state >= ONCE_DONE) reopen(apply, &once);
    simple_answer(apply, &kind, once.state == ONCE_OPEN ? OUTCOME_OK : OUTCOME_ONCE_HELD, &once);
}

SIMPLE_FUNCTIONS

static const struct operation operations[6] = {
    [OP_BEGIN] = SIMPLE_COMMAND(
        240, "once.begin", MAY_USE, "POST", "/once/{name}", "/begin", once_record,
        .flags = OPERATION_GROWS | OPERATION_WAITS, .effect = EFFECT_STARTS, .args = &begin_record,
        .apply = begin, .starts_lease = starts_lease, .grant = &run_grant,
        .about = "Claims a piece of work, unless it is running or already done.",
        .description = "After a 201 response, renew the lease while you work, and then call `once.complete` "
                       "or `once.fail`. With `wait`, a request for running work waits until the work is done "
                       "or the caller can take it over.",
        .outcomes =
            "created already_done once_held senseless lease_not_found lease_over lease_full session_over"),
    SIMPLE_COMMAND(
        241, "once.complete", MAY_USE, "POST", "/once/{name}", "/complete", once_record,
        .effect = EFFECT_ENDS, .args = &complete_record, .apply = complete,
        .about = "Marks running work as done, and stores its result.",
        .description =
            "The work does not run again until its `window` or `period` has ended, or it is deleted. "
            "Repeating the request is safe. Work that is `lost` can still be completed with its token.",
        .outcomes = "ok stale_token"),
    SIMPLE_COMMAND(ONCE_FAIL_CODE, "once.fail", MAY_USE, "POST", "/once/{name}", "/fail", once_record,
                   .effect = EFFECT_ENDS, .args = &fail_record, .apply = fail,
                   .about = "Gives up running work, so that another client can begin it.",
                   .description = "This also reopens work that was begun with `at_most_once`. Repeating the "
                                  "request is safe until another client begins the work.",
                   .outcomes = "ok stale_token"),
    SIMPLE_COMMAND(243, "once.forget", MAY_MANAGE, "DELETE", "/once/{name}", "", once_record,
                   .effect = EFFECT_NEUTRAL, .args = &forget_record, .apply = forget,
                   .about = "Reopens work that is done or lost, so that it can run again.",
                   .description = "The request fails while the work is running.",
                   .outcomes = "ok once_held precondition_failed"),
    SIMPLE_GET(ONCE_GET_CODE, "once.get", "/once/{name}", once_record, .args = &simple_name_record,
               .apply = get, .plain = "state owner",
               .about = "Returns the state, owner and result of a piece of work.",
               .description = "Work that has never been begun is `open`.", .outcomes = "ok"),
    SIMPLE_LIST(245, "once.list", "/once", list_record, .plain = "once: name state owner", .page = "once",
                .about = "Lists run-once work in name order, optionally by name prefix.", .outcomes = "ok"),
};

static const struct event_kind events[] = {
    {.code = ONCE_BEGUN, .name = "begun", .kept = &event_record},
    {.code = ONCE_COMPLETED, .name = "completed", .kept = &event_record},
    {.code = ONCE_FAILED, .name = "failed", .kept = &event_record},
    {.code = ONCE_ABANDONED, .name = "abandoned", .kept = &event_record},
    {.code = ONCE_REOPENED, .name = "reopened", .kept = &event_record},
};

static bool is_done(struct apply *apply, const struct condition *condition)
{
    struct once once;
    simple_view(apply, &kind, condition->name, &once);
    return once.state == ONCE_DONE;
}

static const struct condition_kind conditions[] = {
    {"once", "done", CONDITION_PLAIN, 3, "once.get", is_done},
    {.type = NULL},
};

const struct operation *const operation_once_begin = &operations[OP_BEGIN];

const struct primitive once_primitive =
    SIMPLE_PRIMITIVE("once", ONCE_CODE, .lease_ended = lease_ended, .former_ended = former_ended,
                     .fences = fences, .timer = timer, .conditions = conditions);
