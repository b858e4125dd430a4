/* See cluster_forward.h. */
#include "coordd/node/cluster/cluster_forward.h"

#include "base/memory.h"
#include "coord/level.h"
#include "coord/primitive/cluster.h"
#include "coordd/node/cluster/cluster_view.h"
#include "coordd/node/cluster/members.h"
#include "coordd/node/context.h"
#include "coordd/node/request/journal_writer.h"
#include "coordd/node/request/pending.h"

#include <stdlib.h>

static void keep_pending(struct node *node, struct cluster_request call)
{
    struct cluster_request *kept = memory_new(sizeof *kept);
    *kept = call;
    kept->since_ms = node->now_ms;
    kept->next = node->cluster.forward.first;
    node->cluster.forward.first = kept;
}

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
        const struct raft_member *member = cluster_admin_named_member(node, call->args);
        if (member) call->member = *member;
        call->removes = member != NULL;
    }
    node_send(node, node->status.leader, WIRE_CALL, &wire);
}

/* A change that names no member is not forwarded, because a member may have the name when it arrives. */
static void route(struct node *node, struct cluster_request call)
{
    bool leader = node_open_term(node) != 0;
    if (node->leader.term || (names_member(call.operation) && !cluster_admin_named_member(node, call.args))) {
        cluster_admin_perform(node, call);
    } else if (call.operation == operation_cluster_get &&
               (!leader || node->disk.saving.blocked || (call.call && call.call->request.stale))) {
        cluster_admin_get_view(node,
                               &call); /* Report this node's own view. A blocked node receives no frames. */
    } else if (call.call) {
        call.number = ++node->cluster.forward.last_number;
        if (leader) forward(node, &call);
        keep_pending(node, call);
    } else if (leader && !call.from) {
        forward(node, &call);
    } else if (call.from) {
        cluster_admin_respond(node, &call, OUTCOME_NO_LEADER, NULL, "");
    }
}

void cluster_forward_open(struct node *node, uint64_t last_number)
{
    node->cluster.forward.last_number = last_number;
}

bool cluster_forward_needs_read_index(const struct node *node, const struct call *call)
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
    const struct raft_member *member = cluster_admin_named_member(node, args);
    if (member) args->member = member->node;
    return args;
}

void cluster_forward_take(struct node *node, struct call *call)
{
    struct cluster_request request = {
        .operation = call->work.operation, .call = call, .args = call->work.args};
    if (names_member(request.operation)) request.args = with_member_id(node, call);
    call->work.wait = CALL_AWAITS_CLUSTER;
    route(node, request);
}

void cluster_forward_add_joiner(struct node *node, uint64_t from, const struct wire_join *join, bool observer)
{
    struct cluster_add_args args = {.name = join->name,
                                    .id = cluster_view_format_id(node, from),
                                    .peer = join->address,
                                    .observer = observer};
    route(node, (struct cluster_request){.operation = operation_cluster_add, .args = &args});
}

/* --- completing requests --- */

void cluster_forward_receive_response(struct node *node, const struct wire_answer *wire)
{
    for (struct cluster_request **at = &node->cluster.forward.first; *at; at = &(*at)->next) {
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
        *at = call->next;
        free(call);
        return;
    }
}

/* A leader that removes itself may exit before it has sent the response, so the configuration is checked
 * for the result. */
static bool was_removed(struct node *node, struct cluster_request *call)
{
    if (!call->removes || !cluster_admin_is_settled(node) || node_member(node, call->member.node))
        return false;
    struct cluster_changed result = cluster_admin_change_result(node, call, node->status.change_index);
    cluster_admin_respond(node, call, OUTCOME_OK, &result, "");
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
            cluster_admin_perform(node, retry);
            return true;
        }
        forward(node, call);
    }
    bool removed_without_leader = node->leader.unknown_since_ms && members_removed(node);
    if (!overdue && !too_late && !removed_without_leader) return false;
    if (call->operation == operation_cluster_get && !node_open_term(node))
        cluster_admin_get_view(node, call);
    else if (unsent || is_query)
        cluster_admin_respond(node, call, OUTCOME_NO_LEADER, NULL, members_missing(node));
    else
        cluster_admin_respond(node, call, OUTCOME_OUTCOME_UNKNOWN, NULL,
                              "the leader did not respond; check GET /v1/cluster for the result");
    return true;
}

void cluster_forward_tick(struct node *node)
{
    for (struct cluster_request **at = &node->cluster.forward.first, *call; (call = *at);) {
        if (tick_forwarded(node, call)) {
            *at = call->next;
            free(call);
        } else {
            at = &call->next;
        }
    }
}

void cluster_forward_end(struct node *node, enum outcome outcome)
{
    for (struct cluster_request *call; (call = node->cluster.forward.first); free(call)) {
        node->cluster.forward.first = call->next;
        cluster_admin_respond(node, call, call->forwarded_to ? OUTCOME_OUTCOME_UNKNOWN : outcome, NULL, "");
    }
}
