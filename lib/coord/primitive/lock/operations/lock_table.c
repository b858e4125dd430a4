/* The operations and hooks that locks register with the engine. Operation codes 40 to 59. */
#include "coord/primitive/lock/lock.h"

#include "coord/primitive/lock/contract/lock_arguments.h"
#include "coord/primitive/lock/contract/lock_events.h"
#include "coord/primitive/lock/contract/lock_results.h"
#include "coord/primitive/lock/operations/lock_grants.h"
#include "coord/primitive/lock/rows/lock_row.h"
#include "coord/primitive/lock/operations/lock_acquire.h"
#include "coord/primitive/lock/operations/lock_acquire_many.h"
#include "coord/primitive/lock/operations/lock_check.h"
#include "coord/primitive/lock/operations/lock_hooks.h"
#include "coord/primitive/lock/operations/lock_operator.h"
#include "coord/primitive/lock/operations/lock_release.h"
#include "coord/primitive/lock/operations/lock_renew.h"
#include "coord/primitive/lock/operations/lock_view.h"
#include "coord/txn/fence.h"

/* While a lease ends, what is attached to it goes one by one. */
static bool lock_is_current(struct apply *apply, struct slice name, struct slice part, uint64_t token)
{
    (void)part;
    struct lock lock;
    struct holder_row holder;
    struct lease_row lease;
    lock_load(&lock, apply, name);
    return lock_holder(&lock, token, &holder) && lease_get(apply, holder.lease, &lease);
}

static const struct fence_kind fences[] = {
    {.prefix = "", .parent = "/locks/", .guards = true, .is_current = lock_is_current},
    {.prefix = NULL},
};

/* A lock delay and max_hold are leases too. */
static bool take_starts_lease(const void *arguments)
{
    const struct lock_acquire_args *args = arguments;
    return args->attributes.max_hold_ms || args->attributes.delay_ms;
}

static bool acquire_starts_lease(const void *arguments)
{
    const struct lock_acquire_args *args = arguments;
    return !args->lease || take_starts_lease(args);
}

static bool many_starts_lease(const void *arguments)
{
    const struct lock_many_args *args = arguments;
    return !args->lease || args->attributes.max_hold_ms;
}

static bool release_starts_lease(const void *arguments)
{
    const struct lock_release_args *args = arguments;
    return args->cooldown_ms;
}

static bool break_starts_lease(const void *arguments)
{
    const struct lock_break_args *args = arguments;
    return args->assume_dead != ASSUME_DEAD;
}

static const struct tool acquire_tool = {
    .arguments = "name ttl=5m owner wait mode",
    .description = "Takes a lock, so that no other agent works on the same thing. Call it before you start, "
                   "and start only if it succeeds. Set owner to a name that identifies you. The lock ends "
                   "after ttl unless you call lock_renew.",
    .with_grant = "Keep the token. Call lock_renew with it before then if you need longer, and lock_release "
                  "when you have finished. If the time passes, stop the work.",
};

static const struct tool acquire_many_tool = {
    .arguments = "names ttl=5m owner wait mode",
    .description =
        "Takes several locks, all or none. Use it instead of several lock_acquire calls, which can "
        "leave two agents waiting for each other.",
    .with_grant =
        "Keep the token and the lease. If you need longer, call lock_renew with any one of the names "
        "before then, which renews all of them. Call lock_release_many when you have finished. If "
        "the time passes, stop the work.",
};

static const struct tool release_many_tool = {
    .arguments = "lease token",
    .description = "Releases all locks that one lock_acquire_many call took.",
};

static const struct tool renew_tool = {
    .arguments = "name token",
    .description = "Gives a lock that you hold its full TTL again. Call it between the steps of long work. "
                   "If it fails with stale_token or lease_over, stop the work.",
    .with_grant = "Call lock_renew again before then, or lock_release when you have finished.",
};

static const struct tool release_tool = {
    .arguments = "name token",
    .description =
        "Releases a lock that you hold. Call it as soon as you have finished, also after a failure.",
};

static const struct tool get_tool = {
    .arguments = "name",
    .description = "Shows who holds a lock, for how much longer, and who is waiting. To get the lock, call "
                   "lock_acquire instead.",
};

static const struct tool list_tool = {
    .arguments = "prefix held owner limit cursor",
    .description = "Lists locks and their holders, to show what other agents are working on.",
};

static const struct operation operations[] = {
    {.code = LOCK_ACQUIRE_CODE,
     .name = "lock.acquire",
     .tool = &acquire_tool,
     .may = MAY_USE,
     .on = "/locks/{name}",
     .method = "POST",
     .path = "/v1/locks/{name}/acquire",
     .kind = OPERATION_COMMAND,
     .flags = OPERATION_GROWS | OPERATION_WAITS,
     .effect = EFFECT_STARTS,
     .args = &lock_acquire_record,
     .result = &lock_grant_record,
     .refusal = &lock_held_record,
     .apply = lock_acquire,
     .starts_lease = acquire_starts_lease,
     .queues = lock_acquire_queues,
     .grant = &lock_grant_kind,
     .about = "Acquires a lock, optionally waiting for it.",
     .description =
         "The hold lasts until it is released, its lease ends or its `max_hold` has passed. If the named "
         "lease already holds the lock, the response is 200 and describes the existing hold. A request "
         "for a stronger mode or more permits upgrades that hold and returns a new token. "
         "An upgrade goes ahead of all waiters, and the earlier tokens stay valid. A weaker mode or fewer "
         "permits downgrades the hold and keeps its token. A `meta` or `delay` in the request replaces the "
         "old value, but a reentrant request never downgrades or shortens `delay`. `max_hold` cannot be "
         "changed or restarted during a hold, and the next holder does not inherit it. A second waiting "
         "request of one lease can replace the first, which then fails with `wait_broken_off`.",
     .outcomes =
         "created ok lock_held deadlock mode_conflict limit_mismatch permits_exceed_limit "
         "too_many_waiters senseless wait_broken_off session_over lease_not_found lease_over lease_full"},
    {.code = LOCK_ACQUIRE_MANY_CODE,
     .name = "lock.acquire_many",
     .tool = &acquire_many_tool,
     .may = MAY_USE,
     .on = "/locks/{names}",
     .method = "POST",
     .path = "/v1/locks/acquire",
     .kind = OPERATION_COMMAND,
     .flags = OPERATION_GROWS | OPERATION_WAITS,
     .effect = EFFECT_STARTS,
     .args = &lock_many_record,
     .result = &lock_many_grant_record,
     .refusal = &lock_held_record,
     .apply = lock_acquire_many,
     .starts_lease = many_starts_lease,
     .grant = &lock_many_grant_kind,
     .about = "Acquires several locks atomically, or the first of them that is available.",
     .description = "The locks share one fencing token and one lease. The request holds none of them "
                    "while it waits. Release them together with `lock.release_many`.",
     .outcomes = "created ok lock_held partly_held deadlock mode_conflict too_many_waiters senseless "
                 "wait_broken_off session_over lease_not_found lease_over lease_full"},
    {.code = LOCK_RELEASE_MANY_CODE,
     .name = "lock.release_many",
     .tool = &release_many_tool,
     .may = MAY_OWN,
     .method = "POST",
     .path = "/v1/locks/release",
     .kind = OPERATION_COMMAND,
     .effect = EFFECT_ENDS,
     .args = &lock_release_many_args_record,
     .result = &lock_released_many_record,
     .apply = lock_release_many,
     .about = "Releases all locks that were granted together under one token.",
     .description = "The request also succeeds if none of the locks is still held; `names` is then empty.",
     .outcomes = "ok"},
    {.code = LOCK_RELEASE_CODE,
     .name = "lock.release",
     .tool = &release_tool,
     .may = MAY_USE,
     .on = "/locks/{name}",
     .method = "POST",
     .path = "/v1/locks/{name}/release",
     .kind = OPERATION_COMMAND,
     .effect = EFFECT_ENDS,
     .args = &lock_release_args_record,
     .result = &lock_release_record,
     .refusal = &lock_held_record,
     .apply = lock_release,
     .starts_lease = release_starts_lease,
     .successor = lock_release_successor,
     .about = "Releases a lock, which then goes to the next waiter.",
     .description = "A reentrant hold ends after as many releases as acquisitions. Repeating the final "
                    "release succeeds while the hold is in the lock's history.",
     .outcomes = "ok stale_token senseless"},
    {.code = 42,
     .name = "lock.renew",
     .tool = &renew_tool,
     .may = MAY_USE,
     .on = "/locks/{name}",
     .method = "POST",
     .path = "/v1/locks/{name}/renew",
     .kind = OPERATION_RENEWAL,
     .effect = EFFECT_KEEPS,
     .args = &lock_token_record,
     .result = &lock_renewed_record,
     .refusal = &lock_held_record,
     .renews = lock_renews,
     .renewed = lock_renewed,
     .about = "Renews the lease that a hold is attached to.",
     .description = "This also extends everything else that is attached to the lease. It does not extend "
                    "`max_hold`. A hold that belongs to a `lock.hold` stream cannot be renewed.",
     .outcomes = "ok stale_token lease_over senseless"},
    {.code = 53,
     .name = "lock.extend",
     .may = MAY_USE,
     .on = "/locks/{name}",
     .method = "POST",
     .path = "/v1/locks/{name}/extend",
     .kind = OPERATION_COMMAND,
     .level = 7,
     .effect = EFFECT_KEEPS,
     .args = &lock_extend_record,
     .result = &lock_grant_record,
     .refusal = &lock_held_record,
     .apply = lock_extend,
     .about = "Renews a hold with a longer TTL, and keeps its fencing token.",
     .description = "The hold must have an implicit lease. The TTL also applies to later renewals, and to "
                    "everything else that is attached to that lease. It does not extend `max_hold`.",
     .outcomes = "ok stale_token senseless"},
    {.code = 43,
     .name = "lock.transfer",
     .may = MAY_USE,
     .on = "/locks/{name}",
     .method = "POST",
     .path = "/v1/locks/{name}/transfer",
     .kind = OPERATION_COMMAND,
     .effect = EFFECT_ENDS,
     .args = &lock_transfer_record,
     .result = &lock_grant_record,
     .refusal = &lock_held_record,
     .apply = lock_transfer,
     .about = "Transfers a hold to a waiter or to another lease, with a new fencing token.",
     .description = "The recipient bypasses the queue, and the old token becomes stale. A waiter gets the "
                    "hold that it requested. A lease that was not waiting inherits the mode, permits and "
                    "`delay`, but not `max_hold`.",
     .outcomes = "ok stale_token waiter_not_found mode_conflict deadlock senseless lease_full"},
    {.code = 44,
     .name = "lock.break",
     .may = MAY_MANAGE,
     .on = "/locks/{name}",
     .method = "POST",
     .path = "/v1/locks/{name}/break",
     .kind = OPERATION_COMMAND,
     .effect = EFFECT_NEUTRAL,
     .args = &lock_break_record,
     .result = &lock_broken_record,
     .refusal = &lock_held_record,
     .apply = lock_break,
     .starts_lease = break_starts_lease,
     .about = "Ends all holds of a lock, without the consent of its holders.",
     .description = "The holders can no longer renew or pass a fence. The next grant waits until they "
                    "release the lock or "
                    "their time has ended, unless `assume_dead` is set. On a lock without holders, the "
                    "request ends a lock delay.",
     .outcomes = "ok lock_not_held stale_token"},
    {.code = 50,
     .name = "lock.yield",
     .may = MAY_USE,
     .on = "/locks/{name}",
     .method = "POST",
     .path = "/v1/locks/{name}/yield",
     .kind = OPERATION_COMMAND,
     .effect = EFFECT_NEUTRAL,
     .args = &lock_yield_record,
     .result = &lock_yielding_record,
     .refusal = &lock_held_record,
     .apply = lock_yield,
     .about = "Asks the holders of a lock to release it.",
     .description = "Holders see the request when they renew, or as an event on their hold stream, and may "
                    "ignore it. It stays pending until the lock has no holder.",
     .outcomes = "ok lock_not_held"},
    {.code = 51,
     .name = "lock.hold",
     .may = MAY_USE,
     .on = "/locks/{name}",
     .method = "POST",
     .path = "/v1/locks/{name}/hold",
     .kind = OPERATION_STREAM,
     .flags = OPERATION_GROWS | OPERATION_WAITS,
     .args = &lock_hold_record,
     .refusal = &lock_held_record,
     .watch = lock_hold,
     .about = "Acquires a lock and holds it while the response stream stays open.",
     .description =
         "The first event, `held`, contains the fencing token. An open stream does not prove that "
         "the lock is still held: the holder must stop when the `expires_in_ms` of the last "
         "`keepalive` event has passed. Release the lock with its token when you have stopped, "
         "because a closed stream frees it only at that time. "
         "A `keepalive` follows `held` immediately, and then arrives every 2.5 seconds. Its `expires_in_ms` "
         "is at most 9000, and counts from when the node wrote the event. The event may have been delayed, "
         "so estimate that moment on your monotonic clock. Just before you send the request, set `written = "
         "now` and `previous = 0`. At each keepalive, set `written = min(now, written + 1.001 * (elapsed_ms "
         "- previous))`, then `previous = elapsed_ms` and `deadline = written + expires_in_ms`. The factor "
         "allows for drift. If your network can delay every event by over half a second for 8 minutes, the "
         "estimate is unsafe, so send renewals instead. Ignore `expires_in_ms` in `held`, and start working "
         "only after the first keepalive, if its deadline is in the future. Stop at the deadline, with a "
         "timer that fires even while you are blocked reading, and do not resume after a late keepalive. "
         "Stop immediately if the stream closes, or at one of these events: `released`, `broken`, "
         "`transferred`, `expired`, `client_gone` and `max_hold` give the reason why the hold has ended; "
         "`lost` means that the node was partitioned or stalled, and the hold may have ended; and `end` "
         "means that the node is shutting down or you have lost access, so stop and then close the stream. "
         "`yield` asks you to release the lock. Ignore unknown event types. A library for Server-Sent Events "
         "needs a listener for the type `keepalive`.",
     .outcomes = "ok lock_held deadlock mode_conflict limit_mismatch permits_exceed_limit too_many_waiters "
                 "senseless session_over"},
    {.code = 52,
     .name = "lock.take",
     .may = MAY_USE,
     .on = "/locks/{name}",
     .kind = OPERATION_COMMAND,
     .flags = OPERATION_GROWS | OPERATION_WAITS,
     .effect = EFFECT_STARTS,
     .args = &lock_hold_record,
     .result = &lock_grant_record,
     .refusal = &lock_held_record,
     .apply = lock_take,
     .starts_lease = take_starts_lease,
     .grant = &lock_grant_kind,
     .about = "Acquires a lock for a hold stream, attached to the session of the stream's node.",
     .outcomes = "created lock_held deadlock mode_conflict limit_mismatch permits_exceed_limit "
                 "too_many_waiters senseless session_over"},
    {.code = LOCK_CHECK_CODE,
     .name = "lock.check",
     .may = MAY_READ,
     .on = "/locks/{name}",
     .method = "GET",
     .path = "/v1/locks/{name}/check",
     .kind = OPERATION_QUERY,
     .args = &lock_token_record,
     .result = &lock_check_record,
     .refusal = &lock_held_record,
     .apply = lock_check_token,
     .object = "/locks/{name}",
     .about = "Checks whether a fencing token belongs to a current hold of the lock.",
     .description = "The hold can end right after the response. To make a write in coordd depend on the "
                    "token atomically, send the header `Coord-Fence` with the write.",
     .outcomes = "ok fenced"},
    {.code = 46,
     .name = "lock.get",
     .tool = &get_tool,
     .may = MAY_READ,
     .on = "/locks/{name}",
     .method = "GET",
     .path = "/v1/locks/{name}",
     .kind = OPERATION_QUERY,
     .args = &lock_name_record,
     .result = &lock_view_record,
     .apply = lock_get,
     .object = "/locks/{name}",
     .about = "Returns the holders, waiters and recent history of a lock.",
     .description = "A lock that has never been used is reported as free.",
     .outcomes = "ok"},
    {.code = 47,
     .name = "lock.list",
     .tool = &list_tool,
     .may = MAY_LIST,
     .on = "/locks/{prefix}*",
     .method = "GET",
     .path = "/v1/locks",
     .kind = OPERATION_QUERY,
     .page = "locks",
     .args = &lock_list_args_record,
     .result = &lock_list_record,
     .apply = lock_list,
     .object = "/locks/{prefix}*",
     .plain = "locks: name holder.token holder.owner holder.expires_in_ms",
     .about = "Lists locks in name order.",
     .outcomes = "ok"},
};

static bool is_free(struct apply *apply, const struct condition *condition)
{
    struct lock lock;
    lock_load(&lock, apply, condition->name);
    return !lock.row.holders && !lock.row.formers;
}

static const struct condition_kind conditions[] = {
    {.type = "lock", .what = "free", .query = "lock.get", .holds = is_free},
    {.type = NULL},
};

static bool is_wait(struct slice tag)
{
    struct slice name, rest;
    char kind;
    return object_parse_tag(tag, &name, &kind, &rest) && (kind == LOCK_TAG_WAITER || kind == LOCK_TAG_PLACE);
}

static uint64_t grant_token(struct apply *apply, struct slice tag)
{
    (void)apply;
    struct slice name, rest;
    char kind;
    uint64_t token;
    bool is_hold = object_parse_tag(tag, &name, &kind, &rest) && kind == LOCK_TAG_HOLDER;
    return is_hold && take_u64be(&rest, &token) ? token : 0;
}

const struct primitive lock_primitive = {
    .name = "lock",
    .code = LOCK_CODE,
    .operations = operations,
    .operation_count = sizeof operations / sizeof *operations,
    .lease_ended = lock_lease_ended,
    .former_ended = lock_former_ended,
    .wait_ended = lock_wait_ended,
    .wait_moved = lock_wait_moved,
    .deferred = lock_deferred,
    .timer = lock_timer,
    .path = lock_path,
    .waiters = lock_waiters,
    .yield = lock_asked,
    .grant_token = grant_token,
    .is_wait = is_wait,
    .fences = fences,
    .events = lock_events,
    .event_count = LOCK_EVENTS,
    .conditions = conditions,
    .check = lock_check,
};
