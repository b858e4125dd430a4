/* A turn stops applying after about 10 ms and continues in the next turn, so that a backlog of expensive
 * entries does not delay heartbeats, votes and the requests of other nodes. Reads, renewals and expiries wait
 * only for the entries that were committed before them. Admission control keeps that backlog short
 * (request/writes/admission.h). */
#include "coordd/node/applying.h"

#include "api/call/answers.h"
#include "api/metrics/figures.h"
#include "base/check.h"
#include "base/resource.h"
#include "coord/activity.h"
#include "coord/coord.h"
#include "coord/level.h"
#include "coord/primitive/group/transitions/heartbeats_follow.h"
#include "coord/lease/lease_clock.h"
#include "coord/store/stored.h"
#include "coord/txn/txn.h"
#include "coordd/process/clock.h"
#include "coordd/node/cluster/cluster_request.h"
#include "coordd/node/context.h"
#include "coordd/node/disk/committing.h"
#include "coordd/node/digests.h"
#include "coordd/node/disk/oversized.h"
#include "coordd/node/leader/contacts.h"
#include "coordd/node/leader/deferred_work.h"
#include "coordd/node/request/access/audit.h"
#include "coordd/node/request/access/authorize.h"
#include "coordd/node/request/access/journal_writer.h"
#include "coordd/node/request/access/jwt_callers.h"
#include "coordd/node/request/pending.h"
#include "coordd/node/request/writes/proposals.h"
#include "coordd/node/request/session.h"
#include "coordd/node/time/entry_time.h"
#include "coordd/watch/watch.h"

#ifndef APPLY_ENTRIES          /* The simulator defines a limit, because its turns take no time. */
#define APPLY_ENTRIES SIZE_MAX /* The most entries that one turn applies. */
#endif

enum {
    APPLY_MS = 10,
    ENTRY_BYTES = 1024, /* Added to the payload size of each entry in the backlog. */
    /* A small entry can rewrite a large value, and the write buffer's limit is enforced only between turns. One
     * call therefore stops after adding this many pages (8 MiB) to the buffer, however large the backlog is. */
    APPLY_PAGES = 2048,
};

static void handle_node_commands(struct node *node, const struct apply *apply, const struct command *command)
{
    if (command->operation == operation_lease_session) {
        const struct lease_session_args *args = command->args;
        CHECK(apply->answers.first);
        const struct lease_session_result *result = apply->answers.first->data;
        if (args->node == node->identity.node) session_opened(node, args->nonce, result->lease);
    } else if (command->operation == operation_wait_cancel) {
        pending_cancelled(node->pending, command->args);
    } else if (command->operation == operation_deferred) {
        deferred_work_applied(node);
    } else if (command->operation == operation_digest) {
        digests_compare(node, command->args);
    }
    for (const struct lease_change *change = apply->lease_changes.first; change; change = change->link.next)
        if (change->ttl_ms == 0 && change->lease == node->request.session.id) session_end(node);
}

static void notify_modules(struct node *node, const struct apply *apply, const struct command *command)
{
    proposals_applied(node, command->origin, command->request);
    pending_reached(node->pending, command->origin, command->request, apply->index);
    contacts_apply(node, apply->lease_changes.first);
    dormancy_applied(node, apply, command);
    jwt_callers_applied(node, apply);
    authorize_explain(node, apply);
    if (node->leader.term) {
        receipts_note_offers(node, apply);
        lease_clock_set_backlog(node->leases, node->apply.behind_since_ms);
        lease_clock_follow(node->leases, apply->lease_changes.first, node->now_ms);
        heartbeats_follow(node->heartbeats, node->rows, &node->arena, apply->events.first,
                          apply->lease_changes.first, node->now_ms);
        known_ttls_push(node, apply, command->origin);
    }
    for (const struct answer *each = apply->answers.first; each; each = each->link.next)
        pending_answer(node->pending, each, apply->index, apply->lease_changes.first);
    if (apply->unfinished) pending_continues(node->pending, apply->unfinished);
    pending_applied(node->pending, apply->index);
    places_applied(node, apply, command);
    handle_node_commands(node, apply, command);
}

static void apply_unbounded(const struct node *node, struct apply *apply, const struct command *command)
{
    struct oversized_note note = {node->settings.data_dir, apply->index, apply->term};
    oversized_note_if_needed(apply->rows, &note);
    coord_apply(apply, command);
    rows_limit_buffer(apply->rows, SIZE_MAX, NULL, NULL);
}

static uint64_t allowance_of(const struct command *command)
{
    struct operation_item item = {command->operation, (void *)command->args};
    if (item.operation == operation_guarded) item = *operation_part(item.operation, item.args, 0);
    return item.operation == operation_txn ? ((const struct txn_args *)item.args)->allowance : 0;
}

/* Admission reserves memory for an estimate of the result, which can be far too low, for example for a read at an
 * old revision. Applying cannot wait for memory, so a large result that finds none is dropped. */
static void drop_excess_result(struct apply *apply, const struct command *command)
{
    enum { LARGE_BYTES = 1024 * 1024 };
    size_t backlog = response_backlog_bytes(), share = resource_maximum(RESOURCE_BYTES_IN_FLIGHT);
    if (apply->unawaited || backlog <= share || arena_size(apply->arena) < LARGE_BYTES) return;
    uint64_t allowance = allowance_of(command);
    if (!allowance || backlog <= share + allowance) return;
    for (struct answer *answer = apply->answers.first; answer; answer = answer->link.next) {
        if (answer->to_index != apply->index || answer->outcome != OUTCOME_OK) continue;
        answer->outcome = OUTCOME_OUTCOME_UNKNOWN;
        answer->shape = NULL;
    }
}

static void report_applied(const struct node *node, uint64_t index)
{
    if (node->settings.on_applied) node->settings.on_applied(node->identity.node, index);
}

struct node_position node_position(const struct node *node)
{
    return (struct node_position){node->identity.node, node->apply.index, node->status.last_index};
}

void applying_entry(struct node *node, struct state *state, const struct raft_entry *entry, bool notify)
{
    uint64_t time_ms = state_mark(state).time_ms;
    if (entry->kind == RAFT_COMMAND) {
        struct command command;
        struct apply apply;
        if (!command_decode(entry->payload, &node->arena, &command))
            fatal("log entry %llu has a command that this version does not support; install the version that "
                  "the cluster runs",
                  (unsigned long long)entry->index);
        time_ms = command.time_ms;
        apply_begin(&apply, state_rows(state), &node->arena, entry->index, entry->term, time_ms);
        const struct call *call =
            notify ? pending_awaits(node->pending, command.origin, command.request) : NULL;
        struct activity activity = {
            .kind = ACTIVITY_ENTRY, .apply = &apply, .operation = command.operation, .args = command.args};
        if (call) {
            activity.caller = call->work.caller;
            activity.address = call->request.address;
        }
        apply.unawaited = !call;
        activity_begin(&activity);
        uint64_t began_us = notify ? steady_us() : 0;
        if (notify && !rule_holds(&apply, RULE_ENTRY_BYTES))
            apply_unbounded(node, &apply, &command);
        else
            coord_apply(&apply, &command);
        if (notify) {
            uint64_t ended_us = steady_us();
            report_applied(node, entry->index);
            if (command.operation == operation_deferred)
                deferred_work_took(node, ended_us / 1000 - began_us / 1000);
            proposals_measured(node, command.origin, command.request, ended_us - began_us);
            drop_excess_result(&apply, &command);
            open_ports_applied(node, &apply);
            notify_modules(node, &apply, &command);
            watches_expire(node->watches, time_ms);
            watches_applied(node->watches, &node->arena, entry->index, apply.events.first,
                            apply.lease_changes.first);
            audit_on_expire(&command, apply.events.first, &node->arena);
            if (apply.rights_changed) authorize_refresh(node);
            if (node->settings.figures) figures_count(node->settings.figures, apply.events.first);
            entry_time_follow(node, time_ms);
        }
        activity_end();
    } else if (notify) {
        report_applied(node, entry->index);
    }
    node->apply.bytes += entry->payload.size;
    state_set_mark(state, entry->index, entry->term, time_ms);
    arena_reset(&node->arena);
}

/* --- limiting the work of one turn --- */

static void measure_backlog(struct node *node, uint64_t committed)
{
    size_t bytes = 0, bytes_max = resource_limit(RESOURCE_RAFT_ENTRIES) / 2;
    for (uint64_t index = node->apply.index + 1; index <= committed && bytes <= bytes_max; index++)
        bytes += ENTRY_BYTES + raft_entry_at(node->raft, index)->payload.size;
    node->apply.overfull = bytes > bytes_max;
    resource_set_used(RESOURCE_RAFT_ENTRIES, bytes + node->apply.kept_bytes);
}

/* The budget grows with the time that the node has been behind, so that an overloaded node does not stay
 * behind permanently. */
static uint64_t budget_ms(const struct node *node)
{
    uint64_t behind_ms = node->apply.behind_since_ms ? node->now_ms - node->apply.behind_since_ms : 0;
    uint64_t wanted_ms = APPLY_MS + behind_ms / 4, cap_ms = node->settings.election_ms / 2;
    return wanted_ms < cap_ms ? wanted_ms : cap_ms;
}

/* The limit on the count is for the simulator. It does not apply to a node that was already behind before
 * this turn, so that the node catches up. */
static bool budget_is_spent(const struct node *node, uint64_t spent_ms, size_t count)
{
    bool was_behind = node->apply.behind_since_ms && node->apply.behind_since_ms != node->now_ms;
    return spent_ms >= budget_ms(node) || (count >= APPLY_ENTRIES && !was_behind);
}

/* Adds the newest applied entry to those that stay in memory, and drops older ones that no longer fit. */
static void keep_entry(struct node *node, const struct raft_entry *entry)
{
    struct applying *apply = &node->apply;
    size_t bytes_max = resource_limit(RESOURCE_RAFT_ENTRIES) / 4;
    while (apply->kept_count == KEPT_ENTRIES ||
           (apply->kept_count && apply->kept_bytes + entry->payload.size > bytes_max))
        apply->kept_bytes -= apply->kept_sizes[(entry->index - apply->kept_count--) % KEPT_ENTRIES];
    apply->kept_sizes[entry->index % KEPT_ENTRIES] = entry->payload.size;
    apply->kept_bytes += entry->payload.size;
    apply->kept_count++;
}

void applying_committed(struct node *node)
{
    uint64_t committed = raft_committed(node->raft), began_ms = boottime_ms(),
             spent_ms = node->apply.spent_ms;
    size_t pages_max = state_pages(node->contents.state) + APPLY_PAGES;
    for (size_t count = 0; node->apply.index < committed; count++) {
        if (state_pages(node->contents.state) >= pages_max || committing_pauses_applying(node)) break;
        if (budget_is_spent(node, spent_ms, count)) break;
        const struct raft_entry *entry = raft_entry_at(node->raft, node->apply.index + 1);
        CHECK(entry);
        if (entry->term > node->apply.term) proposals_term_applied(node, entry->term);
        applying_entry(node, node->contents.state, entry, true);
        node->apply.index = entry->index;
        node->apply.term = entry->term;
        keep_entry(node, entry);
        digests_take(node, entry->index);
        cluster_request_applied(node, entry);
        journal_writer_members(node, entry);
        spent_ms = node->apply.spent_ms + boottime_ms() - began_ms;
    }
    node->apply.spent_ms = spent_ms;
    measure_backlog(node, committed);
    if (node->apply.index == committed)
        node->apply.behind_since_ms = 0;
    else if (!node->apply.behind_since_ms)
        node->apply.behind_since_ms = node->now_ms;
}

/* A follower learns the leader's commit index before it has persisted and applied those entries. With a
 * slow disk it never reaches the newest commit index, so it remembers an earlier one and the time at which
 * that was current. The second iteration covers a node that has also reached the newest one. */
void applying_note_current(struct node *node)
{
    const struct raft_status *status = &node->status;
    for (int i = 0; i < 2 && node->apply.index >= node->apply.next_index; i++) {
        if (node->apply.next_current_ms > node->apply.current_ms)
            node->apply.current_ms = node->apply.next_current_ms;
        node->apply.next_index = status->commit_heard;
        node->apply.next_current_ms = status->heard_ms;
    }
}

void applying_open(struct node *node)
{
    node->apply.current_ms = node->opened_ms;
}

void applying_start_at(struct node *node, uint64_t index, uint64_t term)
{
    report_applied(node, index);
    node->apply.index = index;
    node->apply.kept_count = node->apply.kept_bytes = 0;
    node->apply.term = term;
}

void applying_begin_turn(struct node *node)
{
    node->apply.spent_ms = 0;
}
