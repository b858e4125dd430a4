/* Every operation except `reserve` ends as a skip of time, perhaps of none, so its response waits until the node has
 * done everything that is due. */
#include "coordd/sandbox/control.h"

#include "api/metrics/node_view.h"
#include "base/min_max.h"
#include "coordd/process/clock.h"
#include "coordd/sandbox/backlog.h"

#include <stdio.h>

#define YEAR_1980_MS 315532800000ULL
#define YEAR_2200_MS 7258118400000ULL

enum {
    RESERVATION_MS = 30000,
    DRAIN_GAP_MS =
        500, /* After a longer pause between drain calls, the test may have stalled its own workers. */
    DRAIN_MEMORY_MS = 4000, /* How long a renewal proves to a drain that its client is alive. */
};

static void respond(struct control *control, struct call *call, enum outcome outcome, struct slice detail)
{
    struct call_chain calls = {0};
    if (call == control->queue.first) control->begun = false;
    CHAIN_REMOVE(&control->queue, call, link);
    call->response = (struct call_response){.outcome = outcome, .detail = detail};
    if (outcome == OUTCOME_OK) {
        struct sandbox_result *result = arena_alloc(&call->arena, sizeof *result);
        *result = control->result;
        result->time_ms = wallclock_ms();
        call->response.shape = call->request.operation->result;
        call->response.result = result;
    }
    CHAIN_APPEND(&calls, call, link);
    mailbox_deliver(calls);
}

/* --- reservations --- */

/* Returns why the call would disturb a different test run, or an empty slice. A run that has been displaced is rejected
 * even when the other run has ended, because its data is gone. */
static struct slice conflict_of(const struct control *control, struct call *call)
{
    const struct sandbox_args *args = call->request.args;
    if (slice_is(args->owner, control->owner)) return (struct slice){0};
    if (boottime_ms() < control->reserved_until_ms)
        return arena_printf(&call->arena, "the sandbox is reserved by %s", control->owner);
    if (!args->owner.size || sandbox_action_of(call->request.operation) == SANDBOX_RESET)
        return (struct slice){0};
    return arena_printf(&call->arena, "the last reset of the sandbox was not by %.*s, but by %s",
                        SLICE_ARGS(args->owner), *control->owner ? control->owner : "an unnamed client");
}

static bool admit(struct control *control, struct call *call)
{
    struct slice conflict = conflict_of(control, call);
    if (conflict.size) respond(control, call, OUTCOME_SANDBOX_IN_USE, conflict);
    return !conflict.size;
}

static void reserve_for(struct control *control, uint64_t duration_ms)
{
    control->reserved_until_ms = *control->owner ? boottime_ms() + duration_ms : 0;
}

/* A reservation does not queue, because it must be prolonged during a long advance. */
static void take_calls(struct control *control)
{
    struct call_chain calls = mailbox_take_for_sandbox(control->sandbox->mailbox);
    CHAIN_EACH (call, &calls, link) {
        const struct sandbox_args *args = call->request.args;
        CHAIN_APPEND(&control->queue, call, link);
        if (!admit(control, call) || sandbox_action_of(call->request.operation) != SANDBOX_RESERVE) continue;
        reserve_for(control, args->duration_ms);
        respond(control, call, OUTCOME_OK, (struct slice){0});
    }
}

/* --- time --- */

static void set_skipped(struct control *control, uint64_t skipped_ms)
{
    control->skipped_ms = skipped_ms;
    wallclock_set_skipped(control->start_offset_ms + skipped_ms);
}

static void restart_clock(struct control *control, uint64_t time_ms)
{
    wallclock_set_skipped(0);
    control->start_offset_ms = time_ms ? time_ms - wallclock_ms() : 0;
    set_skipped(control, 0);
}

static uint64_t outage_left_ms(const struct control *control)
{
    uint64_t now_ms = boottime_ms() + control->skipped_ms;
    return control->outage_end_ms > now_ms ? control->outage_end_ms - now_ms : 0;
}

/* Nothing happens during an outage, so its time passes in one jump. */
static void skip_outage(struct control *control)
{
    uint64_t jump_ms = lesser(control->skip.left_ms, outage_left_ms(control));
    control->skip.left_ms -= jump_ms;
    set_skipped(control, control->skipped_ms + jump_ms);
}

/* Returns false when the skip has ended. */
static bool skip_to_next_event(struct control *control, struct skip *skip)
{
    struct node *node = control->sandbox->node;
    uint64_t jump_ms;
    if (!node || !skipping_step(node, skip, &jump_ms)) return false;
    if (!jump_ms) return true;
    set_skipped(control, control->skipped_ms + jump_ms);
    skipping_follow_clock(node);
    return true;
}

static bool may_skip(struct control *control, struct call *call, uint64_t duration_ms)
{
    if (control->skipped_ms + duration_ms <= SANDBOX_SKIP_MAX_MS) return true;
    respond(control, call, OUTCOME_SENSELESS,
            SLICE("a sandbox can be at most 36500 days ahead; reset it, or advance by less"));
    return false;
}

/* --- draining --- */

static void begin_drain(struct control *control)
{
    uint64_t now_ms = control->skip.began_ms;
    if (now_ms > control->drained_ms + DRAIN_GAP_MS) control->drain = control->skip;
    if (now_ms > control->drain.began_ms + DRAIN_MEMORY_MS)
        control->drain.began_ms = now_ms - DRAIN_MEMORY_MS;
}

/* The caller may run its handlers between the calls, so a drain responds where an advance would wait for a client. */
static void continue_drain(struct control *control, struct call *call)
{
    const struct sandbox_args *args = call->request.args;
    struct node *node = control->sandbox->node;
    if (!node) {
        respond(control, call, OUTCOME_NO_LEADER, SLICE("the sandbox is imitating an outage"));
        return;
    }
    if (!skipping_settle(node)) return;
    uint64_t wait_ms = backlog_wait_ms(node, &control->drain, args->queues), before_ms = control->skipped_ms;
    control->result.empty = wait_ms == BACKLOG_EMPTY;
    control->drain.left_ms = control->result.empty ? 0 : wait_ms;
    if (!may_skip(control, call, control->drain.left_ms)) return;
    if (control->drain.left_ms)
        skip_to_next_event(control, &control->drain);
    else
        control->drain.settled_ms = 0;
    if (control->skipped_ms > before_ms) {
        control->result.advanced = true;
        return;
    }
    control->drained_ms = control->result.empty ? 0 : boottime_ms();
    respond(control, call, OUTCOME_OK, (struct slice){0});
}

/* --- the queue --- */

static void begin(struct control *control, struct call *call)
{
    const struct sandbox_args *args = call->request.args;
    enum sandbox_action action = sandbox_action_of(call->request.operation);
    if (action == SANDBOX_ADVANCE && !may_skip(control, call, args->duration_ms)) return;
    if (args->time_ms && (args->time_ms < YEAR_1980_MS || args->time_ms >= YEAR_2200_MS)) {
        respond(control, call, OUTCOME_BAD_FIELD, SLICE("time must be in the years 1980 to 2199"));
        return;
    }
    control->result = (struct sandbox_result){0};
    control->begun = true;
    control->skip = (struct skip){.left_ms = action == SANDBOX_ADVANCE ? args->duration_ms : 0,
                                  .began_ms = boottime_ms(),
                                  .serves_etcd = control->sandbox->config->etcd_listen != NULL};
    if (action == SANDBOX_RESET) {
        sandbox_node_discard(control->sandbox);
        restart_clock(control, args->time_ms);
        control->outage_end_ms = control->drained_ms = 0;
        snprintf(control->owner, sizeof control->owner, "%.*s", SLICE_ARGS(args->owner));
        reserve_for(control, RESERVATION_MS);
    } else if (action == SANDBOX_DRAIN) {
        begin_drain(control);
    } else if (action == SANDBOX_OUTAGE) {
        if (args->duration_ms) sandbox_node_stop(control->sandbox);
        control->outage_end_ms = boottime_ms() + control->skipped_ms + args->duration_ms;
    }
}

static void finish(struct control *control, struct call *call)
{
    const struct skip *skip = &control->skip;
    if (!skip->unknown_lease) {
        respond(control, call, OUTCOME_OK, (struct slice){0});
        return;
    }
    respond(control, call, OUTCOME_PRECONDITION_FAILED,
            arena_printf(&call->arena,
                         "the clock stopped %llu ms short, because the lease L%llx is renewed too rarely to "
                         "tell whether its "
                         "client is alive; end that lease, or give it a TTL of at most 60s",
                         (unsigned long long)skip->left_ms, (unsigned long long)skip->unknown_lease));
}

static void continue_call(struct control *control, struct call *call)
{
    bool skips = control->skip.left_ms > 0 || control->result.advanced;
    if (skips && (call->hung_up || call->abandoned))
        respond(control, call, OUTCOME_OUTCOME_UNKNOWN,
                SLICE("the client closed its side of the connection"));
    else if (sandbox_action_of(call->request.operation) == SANDBOX_DRAIN)
        continue_drain(control, call);
    else if (!skip_to_next_event(control, &control->skip))
        finish(control, call);
    if (control->begun && mailbox_view(control->sandbox->mailbox).storage_full)
        respond(control, call, OUTCOME_STORAGE_FULL, SLICE("the sandbox's temporary directory is full"));
}

bool control_step(struct control *control)
{
    struct sandbox_node *sandbox = control->sandbox;
    take_calls(control);
    CHAIN_EACH (call, &control->queue, link) call->progress_ms = boottime_ms();
    /* The owner may have changed while the call was queued. */
    if (control->queue.first && !control->begun && admit(control, control->queue.first))
        begin(control, control->queue.first);
    if (control->begun && !sandbox->node) skip_outage(control);
    if (!sandbox->node && !outage_left_ms(control) && !sandbox_node_start(sandbox)) return false;
    if (control->begun) continue_call(control, control->queue.first);
    return true;
}

void control_shut_down(struct control *control)
{
    take_calls(control);
    while (control->queue.first)
        respond(control, control->queue.first, OUTCOME_SHUTTING_DOWN, (struct slice){0});
}
