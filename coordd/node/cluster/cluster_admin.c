/* The leader runs the operations on the cluster itself. Other nodes forward them to the leader and relay
 * its response. The response to a membership change is sent when its entry has been applied. */
#include "coordd/node/cluster/cluster_admin.h"

#include "base/memory.h"
#include "coord/level.h"
#include "coord/primitive/cluster.h"
#include "coordd/process/log.h"
#include "coordd/node/cluster/cluster_view.h"
#include "coordd/node/cluster/levels.h"
#include "coordd/node/cluster/members.h"
#include "coordd/node/cluster/peer_info.h"
#include "coordd/node/context.h"
#include "coordd/node/request/journal_writer.h"
#include "coordd/node/request/pending.h"
#include "coordd/peers/peers.h"

#include <stdlib.h>

/* --- responses --- */

static void respond(struct node *node, const struct cluster_request *call, enum outcome outcome,
                    const void *result, const char *detail)
{
    const struct record *shape = result ? call->operation->result : NULL;
    if (call->call) {
        struct answer response = {
            .outcome = outcome, .shape = shape, .data = result, .detail = slice_text(detail)};
        if (outcome == OUTCOME_OK) journal_writer_action(node, call->call);
        pending_reply(node->pending, call->call, &response, node->apply.index);
    } else if (call->from) {
        struct buffer data = {0};
        if (shape) record_encode_at(shape, result, peer_info_level(node, call->from), &data);
        struct wire_answer wire = {.number = call->remote_number,
                                   .outcome = outcome,
                                   .shape = shape ? WIRE_RESULT : WIRE_NOTHING,
                                   .revision = node->apply.index,
                                   .data = buffer_slice(&data),
                                   .detail = slice_text(detail)};
        node_send(node, call->from, WIRE_ANSWER, &wire);
        buffer_free(&data);
    } else if (outcome >= OUTCOME_BAD_REQUEST) {
        LOG(WARN, "rejected a join request", {"why", outcome_facts(outcome)->code}, {"detail", detail});
    }
}

static void keep_pending(struct node *node, struct cluster_request call)
{
    struct cluster_request *kept = memory_new(sizeof *kept);
    *kept = call;
    kept->since_ms = node->now_ms;
    kept->next = node->cluster.admin.first;
    node->cluster.admin.first = kept;
}

/* --- queries --- */

static void get_view(struct node *node, const struct cluster_request *call)
{
    struct cluster_member members[RAFT_MEMBERS_MAX];
    struct cluster_view result = cluster_view_build(node, members);
    if (call->call) health_diagnose(node, call->call->work.caller, &result);
    respond(node, call, OUTCOME_OK, &result, "");
}

static void can_stop(struct node *node, const struct cluster_request *call)
{
    const struct cluster_can_stop_args *args = call->args;
    struct cluster_can_stop result;
    if (cluster_view_can_stop(node, args->node, &result))
        respond(node, call, OUTCOME_OK, &result, "");
    else
        respond(node, call, OUTCOME_MEMBER_NOT_FOUND, NULL, "");
}

/* --- membership changes and leadership transfers --- */

static void reject(struct node *node, const struct cluster_request *call, enum raft_refusal why)
{
    switch (why) {
    case RAFT_CHANGE_PENDING:
        respond(node, call, OUTCOME_CHANGE_PENDING, NULL, "");
        break;
    case RAFT_BEHIND:
        respond(node, call, OUTCOME_LEARNER_BEHIND, NULL, "");
        break;
    case RAFT_NO_QUORUM:
        respond(node, call, OUTCOME_QUORUM_AT_RISK, NULL, members_missing(node));
        break;
    case RAFT_INVALID_CHANGE:
        respond(node, call, OUTCOME_CHANGE_REFUSED, NULL,
                "a cluster has at most 7 voters and 9 members, and its last voter cannot be removed");
        break;
    case RAFT_ACCEPTED:
    case RAFT_NOT_LEADER:
    case RAFT_NOT_READY:
    case RAFT_TRANSFERRING:
        respond(node, call, OUTCOME_NO_LEADER, NULL, "leadership is changing");
        break;
    }
}

static void reject_for_problem(struct node *node, const struct cluster_request *call, enum outcome outcome,
                               const struct raft_member *member)
{
    const char *problem = quorum_problem_text(quorum_problem_now(node, member->node));
    respond(node, call, outcome, NULL,
            (const char *)arena_printf(&node->turn, "%s %s", member->name, problem).data);
}

static struct cluster_changed change_result(struct node *node, const struct cluster_request *call)
{
    const struct raft_member *member = &call->member;
    return (struct cluster_changed){.name = arena_printf(&node->turn, "%s", member->name),
                                    .id = cluster_view_format_id(node, member->node),
                                    .role = slice_text(call->removes ? "removed" : cluster_view_role(member)),
                                    .peer = arena_printf(&node->turn, "%s", member->address),
                                    .change_index = call->index};
}

static void propose_change(struct node *node, struct cluster_request call, const struct raft_config *next)
{
    enum raft_refusal why;
    call.index = raft_change(node->raft, next, &why);
    call.term = node->status.term;
    if (!call.index) {
        reject(node, &call, why);
        return;
    }
    LOG(INFO, "changing the cluster membership", {"operation", call.operation->name},
        {"name", call.member.name}, {"node", log_hex(call.member.node)}, {"index", log_number(call.index)});
    if (call.removes && call.member.node == node->identity.node)
        journal_writer_self_removal(node, &call.member, call.call);
    node_refresh_status(node); /* Later requests in this turn must see the change. */
    keep_pending(node, call);
}

/* Whether the configuration in force is committed and applied on this node. */
static bool is_settled(const struct node *node)
{
    return node->status.change_index <= node->apply.index;
}

/* Responds to a request for a change that is already in effect. It reports success only if the
 * configuration is committed. */
static void respond_already_done(struct node *node, struct cluster_request call)
{
    if (!is_settled(node)) {
        reject(node, &call, RAFT_CHANGE_PENDING);
        return;
    }
    call.index = node->status.change_index;
    struct cluster_changed result = change_result(node, &call);
    respond(node, &call, OUTCOME_OK, &result, "");
}

static void copy_text(char *text, size_t capacity, struct slice from)
{
    memset(text, 0, capacity);
    if (from.size) memcpy(text, from.data, from.size < capacity ? from.size : capacity - 1);
}

/* Raft itself rejects the removal of the last voter, and any change while another is pending. */
static bool is_relied_on(const struct node *node, const struct raft_member *member)
{
    return member->membership == RAFT_VOTER && quorum_problem(node, member->node) <= PROBLEM_FULL &&
           node->status.change_index <= node->status.commit &&
           raft_config_quorum(raft_config_in_force(node->raft)) > 1;
}

static void remove_member(struct node *node, struct cluster_request call, struct raft_config next,
                          size_t slot)
{
    call.member = next.members[slot];
    call.removes = true;
    next.member_count--;
    memmove(&next.members[slot], &next.members[slot + 1],
            (next.member_count - slot) * sizeof next.members[0]);
    memset(&next.members[next.member_count], 0, sizeof next.members[0]);
    struct slice reason;
    if (is_relied_on(node, &call.member) && !quorum_remains(node, &next, call.member.node, &reason))
        respond(node, &call, OUTCOME_QUORUM_AT_RISK, NULL, (const char *)reason.data);
    else
        propose_change(node, call, &next);
}

/* Whether the request comes from an empty node that wants to join, and not from an operator. */
static bool is_join_request(const struct cluster_request *call)
{
    return !call->call && !call->from;
}

/* Whether the member has been disconnected for longer than a brief interruption. */
static bool is_unreachable(const struct node *node, uint64_t member)
{
    struct peer_link_state link = peers_state(node->peers, member);
    uint64_t since_ms = link.since_ms > node->opened_ms ? link.since_ms : node->opened_ms;
    return member != node->identity.node && !link.up && node->now_ms >= since_ms + node_hold_ms(node);
}

static bool parse_new_member(const struct cluster_add_args *args, struct raft_member *member)
{
    const char *colon = args->peer.size ? memrchr(args->peer.data, ':', args->peer.size) : NULL;
    *member = (struct raft_member){.membership = args->observer ? RAFT_OBSERVER : RAFT_LEARNER};
    if (!cluster_view_parse_id(args->id, &member->node) || !colon || !args->name.size ||
        args->name.size >= RAFT_NAME_SIZE || args->peer.size >= RAFT_ADDRESS_SIZE)
        return false;
    copy_text(member->name, sizeof member->name, args->name);
    copy_text(member->address, sizeof member->address, args->peer);
    return true;
}

/* Replaces a member that has lost its disk by the empty node that has come back under its name. A single
 * change removes the old ID permanently and adds the new one, as an observer if the old member was one. A
 * later leader therefore has no half-finished replacement to remember. */
static void replace_member(struct node *node, struct cluster_request call, struct raft_config next,
                           size_t slot)
{
    struct raft_member *member = &next.members[slot];
    const struct raft_member old = *member;
    if (!is_unreachable(node, old.node)) return;
    *member = call.member;
    if (old.membership == RAFT_OBSERVER) member->membership = call.member.membership = RAFT_OBSERVER;
    LOG(INFO, "replacing an unreachable member with a new node of the same name", {"name", old.name},
        {"old_id", log_hex(old.node)}, {"id", log_hex(member->node)});
    propose_change(node, call, &next);
}

static void add_member(struct node *node, struct cluster_request call)
{
    struct raft_config next = *raft_config_in_force(node->raft);
    const struct raft_member *member = &call.member;
    size_t slot = next.member_count;
    if (!parse_new_member(call.args, &call.member)) {
        respond(node, &call, OUTCOME_CHANGE_REFUSED, NULL,
                "id must be a nonzero number of up to 16 hex digits, and peer must be HOST:PORT");
        return;
    }
    bool joining = is_join_request(&call);
    for (size_t i = 0; i < next.member_count; i++) {
        const struct raft_member *each = &next.members[i];
        bool same_name = strcmp(each->name, member->name) == 0;
        bool same_address = strcmp(each->address, member->address) == 0;
        if (each->node == member->node && same_name) { /* The request is a retry. */
            call.member = *each;
            respond_already_done(node, call);
            return;
        }
        if (same_name && joining) slot = i;
        /* A joining node may take the name of an old member, and the address of one that is unreachable. */
        bool replaceable = joining && (same_name || is_unreachable(node, each->node));
        if (each->node == member->node || (!replaceable && (same_name || same_address))) {
            respond(node, &call, OUTCOME_MEMBER_EXISTS, NULL,
                    "remove the old member first (DELETE /v1/cluster/members/NAME)");
            return;
        }
    }
    if (slot == RAFT_MEMBERS_MAX || levels_rising(node)) {
        reject(node, &call, levels_rising(node) ? RAFT_CHANGE_PENDING : RAFT_INVALID_CHANGE);
    } else if (slot < next.member_count) {
        replace_member(node, call, next, slot);
    } else {
        next.members[next.member_count++] = *member;
        propose_change(node, call, &next);
    }
}

static void promote(struct node *node, struct cluster_request call, struct raft_config next, size_t slot)
{
    call.member = next.members[slot];
    if (call.member.membership == RAFT_VOTER) {
        respond_already_done(node, call);
        return;
    }
    next.members[slot].membership = call.member.membership = RAFT_VOTER;
    if (node->status.change_index > node->status.commit || quorum_may_promote(node, call.member.node))
        propose_change(node, call, &next);
    else
        reject_for_problem(node, &call, OUTCOME_LEARNER_BEHIND, &call.member);
}

/* Returns the member that a removal or a promotion names, unless the request is meant for another ID. */
static const struct raft_member *named_member(const struct node *node, const struct cluster_name_args *args)
{
    const struct raft_member *member = cluster_view_find_member(raft_config_in_force(node->raft), args->name);
    // NOLINTNEXTLINE(clang-analyzer-core.uninitialized.Branch): an addition never gets here
    return member && (!args->member || args->member == member->node) ? member : NULL;
}

/* A replaced member gets no retryable error, because a retry by name would change its successor. */
static void change_named(struct node *node, struct cluster_request call)
{
    const struct cluster_name_args *args = call.args;
    const struct raft_config *config = raft_config_in_force(node->raft);
    const struct raft_member *member = named_member(node, args);
    if (!member && cluster_view_find_member(config, args->name))
        respond(node, &call, OUTCOME_CHANGE_REFUSED, NULL,
                "a different member has taken this name; send the request again if it is meant for that one");
    else if (!member && !is_settled(node))
        reject(node, &call, RAFT_CHANGE_PENDING);
    else if (!member)
        respond(node, &call, OUTCOME_MEMBER_NOT_FOUND, NULL, "");
    else if (call.operation == operation_cluster_promote)
        promote(node, call, *config, (size_t)(member - config->members));
    else
        remove_member(node, call, *config, (size_t)(member - config->members));
}

static void transfer(struct node *node, struct cluster_request call)
{
    const struct cluster_transfer_args *args = call.args;
    const struct raft_member *to =
        args->to.size ? cluster_view_find_member(raft_config_in_force(node->raft), args->to) : NULL;
    if (args->to.size && !to) {
        respond(node, &call, OUTCOME_MEMBER_NOT_FOUND, NULL, "");
        return;
    }
    if (to && to->node == node->identity.node) {
        struct cluster_transferred result = {slice_text(to->name), node->status.term};
        respond(node, &call, OUTCOME_OK, &result, "");
        return;
    }
    /* An attempt to transfer to such a member would only pause all writes. */
    if (to && quorum_problem_now(node, to->node) > PROBLEM_BEHIND) {
        reject_for_problem(node, &call, OUTCOME_TRANSFER_FAILED, to);
        return;
    }
    enum raft_refusal why = raft_transfer(node->raft, to ? to->node : 0);
    if (why != RAFT_ACCEPTED) {
        respond(node, &call, OUTCOME_TRANSFER_FAILED, NULL,
                why == RAFT_TRANSFERRING ? "a leadership transfer is already in progress"
                                         : "the target is not a voter, or is unreachable");
        return;
    }
    call.transfer_term = node->status.term;
    keep_pending(node, call);
}

static void perform(struct node *node, struct cluster_request call)
{
    if (call.operation == operation_cluster_get)
        get_view(node, &call);
    else if (call.operation == operation_cluster_can_stop)
        can_stop(node, &call);
    else if (call.operation == operation_cluster_add)
        add_member(node, call);
    else if (call.operation == operation_cluster_transfer)
        transfer(node, call);
    else
        change_named(node, call);
}

/* --- forwarding --- */

static bool names_member(const struct operation *operation)
{
    return operation == operation_cluster_remove || operation == operation_cluster_promote;
}

static void forward(struct node *node, struct cluster_request *call)
{
    node->payload.size = 0;
    record_encode_at(call->operation->args, call->args, level_of(node->rows), &node->payload);
    struct slice args = arena_copy(&node->turn, buffer_slice(&node->payload));
    struct wire_call wire = {call->number, call->operation->code, args};
    call->forwarded_to = node->status.leader;
    if (call->operation == operation_cluster_remove) {
        const struct raft_member *member = named_member(node, call->args);
        if (member) call->member = *member;
        call->removes = member != NULL;
    }
    node_send(node, node->status.leader, WIRE_CALL, &wire);
}

/* A change that names no member is not forwarded, because a member may have the name when it arrives. */
static void route(struct node *node, struct cluster_request call)
{
    bool leader = node_open_term(node) != 0;
    if (node->leader.term || (names_member(call.operation) && !named_member(node, call.args))) {
        perform(node, call);
    } else if (call.operation == operation_cluster_get &&
               (!leader || node->disk.saving.blocked || (call.call && call.call->request.stale))) {
        get_view(node, &call); /* Report this node's own view. A blocked node receives no frames. */
    } else if (call.call) {
        call.number = ++node->cluster.admin.last_number;
        if (leader) forward(node, &call);
        keep_pending(node, call);
    } else if (leader && !call.from) {
        forward(node, &call);
    } else if (call.from) {
        respond(node, &call, OUTCOME_NO_LEADER, NULL, "");
    }
}

void cluster_admin_open(struct node *node, uint64_t last_number)
{
    node->cluster.admin.last_number = last_number;
}

bool cluster_admin_needs_read_index(const struct node *node, const struct call *call)
{
    return names_member(call->work.operation) && !node->leader.term && !call->work.admitted;
}

/* Adds the ID that the client has given, or else that of the member that has the name now, in case the request is
 * delayed on its way to the leader. */
static const void *with_member_id(const struct node *node, struct call *call)
{
    const struct cluster_name_args *given = call->work.args;
    struct cluster_name_args *args = arena_alloc(&call->arena, sizeof *args);
    *args = (struct cluster_name_args){given->name, call->request.member_id};
    const struct raft_member *member = named_member(node, args);
    if (member) args->member = member->node;
    return args;
}

void cluster_admin_take(struct node *node, struct call *call)
{
    struct cluster_request request = {
        .operation = call->work.operation, .call = call, .args = call->work.args};
    if (names_member(request.operation)) request.args = with_member_id(node, call);
    call->work.wait = CALL_AWAITS_CLUSTER;
    route(node, request);
}

void cluster_admin_add_joiner(struct node *node, uint64_t from, const struct wire_join *join, bool observer)
{
    struct cluster_add_args args = {.name = join->name,
                                    .id = cluster_view_format_id(node, from),
                                    .peer = join->address,
                                    .observer = observer};
    route(node, (struct cluster_request){.operation = operation_cluster_add, .args = &args});
}

void cluster_admin_receive(struct node *node, uint64_t from, const struct wire_call *wire)
{
    const struct operation *operation = operation_by_code(wire->code);
    if (!operation || operation->kind != OPERATION_CLUSTER) return;
    void *args = arena_alloc(&node->turn, operation->args->size);
    struct cluster_request call = {
        .operation = operation, .from = wire->number ? from : 0, .remote_number = wire->number, .args = args};
    if (!record_decode(operation->args, args, wire->args, &node->turn)) return;
    if (node->leader.term)
        perform(node, call);
    else
        respond(node, &call, OUTCOME_NO_LEADER, NULL, "");
}

/* --- completing requests --- */

static void drop(struct cluster_request **at)
{
    struct cluster_request *call = *at;
    *at = call->next;
    free(call);
}

void cluster_admin_receive_response(struct node *node, const struct wire_answer *wire)
{
    for (struct cluster_request **at = &node->cluster.admin.first; *at; at = &(*at)->next) {
        struct cluster_request *call = *at;
        if (!call->call || !call->number || call->number != wire->number) continue;
        const struct record *shape = wire->shape == WIRE_RESULT ? call->operation->result : NULL;
        void *result = shape ? arena_alloc(&call->call->arena, shape->size) : NULL;
        if (shape && !record_decode(shape, result, wire->data, &call->call->arena)) return;
        if (result && call->operation == operation_cluster_get) {
            if (!((struct cluster_view *)result)->level) cluster_view_add_peer_info(node, result);
            cluster_view_complete(node, result);
            health_diagnose(node, call->call->work.caller, result);
        }
        struct answer response = {
            .outcome = (enum outcome)wire->outcome, .shape = shape, .data = result, .detail = wire->detail};
        if (response.outcome == OUTCOME_OK) journal_writer_action(node, call->call);
        pending_reply(node->pending, call->call, &response, wire->revision);
        drop(at);
        return;
    }
}

void cluster_admin_applied(struct node *node, const struct raft_entry *entry)
{
    for (struct cluster_request **at = &node->cluster.admin.first; *at;) {
        struct cluster_request *call = *at;
        if (!call->index || call->index > entry->index) {
            at = &call->next;
            continue;
        }
        if (call->index < entry->index) { /* A snapshot has replaced the entry at that index. */
            respond(node, call, OUTCOME_OUTCOME_UNKNOWN, NULL,
                    "the leader changed; check GET /v1/cluster for the result");
        } else if (call->term == entry->term) {
            struct cluster_changed result = change_result(node, call);
            respond(node, call, OUTCOME_OK, &result, "");
        } else {
            respond(node, call, OUTCOME_NO_LEADER, NULL,
                    "the leader changed before the request was committed; send it again");
        }
        drop(at);
    }
}

/* Returns true when the transfer has ended and the response is sent. */
static bool tick_transfer(struct node *node, const struct cluster_request *call)
{
    uint64_t leader = node->status.leader;
    bool finished = node->status.term > call->transfer_term && leader && leader != node->identity.node;
    if (finished) {
        struct cluster_transferred result = {slice_text(node_member_name(node, leader)), node->status.term};
        respond(node, call, OUTCOME_OK, &result, "");
    } else if (node->leader.term && !raft_transferring(node->raft)) {
        respond(node, call, OUTCOME_TRANSFER_FAILED, NULL,
                "the target did not take over in time, so the leader has not changed");
        finished = true;
    }
    return finished;
}

/* A leader that removes itself may exit before it has sent the response, so the configuration is checked
 * for the result. */
static bool was_removed(struct node *node, struct cluster_request *call)
{
    if (!call->removes || !is_settled(node) || node_member(node, call->member.node)) return false;
    call->index = node->status.change_index;
    struct cluster_changed result = change_result(node, call);
    respond(node, call, OUTCOME_OK, &result, "");
    return true;
}

static bool tick_forwarded(struct node *node, struct cluster_request *call)
{
    if (was_removed(node, call)) return true;
    bool is_query = call->operation == operation_cluster_get || call->operation == operation_cluster_can_stop;
    bool unsent = call->forwarded_to == 0;
    bool overdue = node->now_ms >= call->since_ms + 2 * node_hold_ms(node);
    /* A change must not begin after its client has given up: a different member may have the name by then. */
    bool too_late = unsent && !is_query && (overdue || call->call->abandoned);
    if (node_open_term(node) && !too_late &&
        (unsent || (is_query && call->forwarded_to != node->status.leader))) {
        if (node->leader.term) {
            struct cluster_request retry = *call;
            retry.number = 0;
            perform(node, retry);
            return true;
        }
        forward(node, call);
    }
    bool removed_without_leader = node->leader.unknown_since_ms && members_removed(node);
    if (!overdue && !too_late && !removed_without_leader) return false;
    if (call->operation == operation_cluster_get && !node_open_term(node))
        get_view(node, call);
    else if (unsent || is_query)
        respond(node, call, OUTCOME_NO_LEADER, NULL, members_missing(node));
    else
        respond(node, call, OUTCOME_OUTCOME_UNKNOWN, NULL,
                "the leader did not respond; check GET /v1/cluster for the result");
    return true;
}

void cluster_admin_tick(struct node *node)
{
    struct cluster_request *calls = node->cluster.admin.first;
    node->cluster.admin.first = NULL;
    for (struct cluster_request *next; calls; calls = next) {
        next = calls->next;
        bool finished = calls->transfer_term ? tick_transfer(node, calls)
                        : calls->number      ? tick_forwarded(node, calls)
                                             : false;
        if (finished) {
            free(calls);
        } else {
            calls->next = node->cluster.admin.first;
            node->cluster.admin.first = calls;
        }
    }
}

void cluster_admin_end(struct node *node, enum outcome outcome)
{
    while (node->cluster.admin.first) {
        struct cluster_request *call = node->cluster.admin.first;
        bool begun = call->index || call->forwarded_to || call->transfer_term;
        respond(node, call, begun ? OUTCOME_OUTCOME_UNKNOWN : outcome, NULL, "");
        drop(&node->cluster.admin.first);
    }
}
