/* The methods of the Maintenance service that need neither a leader nor a permission: Status, Defragment and Alarm. */
#include "api/etcd/rpc.h"

#include "api/etcd/version.h"
#include "coord/access/auth.h"

/* --- Status --- */

static void send_status(struct rpc *rpc, const struct call *call, void *context)
{
    (void)context;
    const struct node_view *view = dispatcher_view(rpc_dispatcher(rpc));
    const struct auth_me *caller = call->response.outcome == OUTCOME_OK ? call->response.result : NULL;
    if (call->response.outcome == OUTCOME_UNAUTHENTICATED) {
        rpc_fail_call(rpc, call);
        return;
    }
    uint64_t applied = call->response.revision > view->applied ? call->response.revision : view->applied;
    struct slice errors[1 + VIEW_MEMBERS_MAX];
    struct etcd_status_response response = {
        .header = rpc_header(rpc, call->response.revision ? call->response.revision : rpc_revision(rpc)),
        .version = slice_text(etcd_version),
        .storage_version = etcd_series(rpc_arena(rpc)),
        .downgrade_info = &(struct etcd_empty){0},
        .leader = view->leader_id,
        .raft_index = view->commit > applied ? view->commit : applied,
        .raft_term = view->term,
        .raft_applied_index = applied,
        .errors = {.items = errors},
        .is_learner = view->role && (!strcmp(view->role, "learner") || !strcmp(view->role, "observer"))};
    if (!view->access_on || (caller && !slice_is(caller->identity, ACCESS_ANONYMOUS))) {
        response.db_size = (int64_t)view->disk.state_bytes;
        response.db_size_quota = (int64_t)(view->disk.state_bytes + view->disk.free_bytes);
        response.db_size_in_use = (int64_t)(view->disk.state_bytes - view->disk.state_free_bytes);
    }
    if (!view->leader_id) errors[response.errors.count++] = ETCD_NO_LEADER.message;
    for (size_t i = 0; i < VIEW_MEMBERS_MAX && view->full_members[i]; i++)
        errors[response.errors.count++] = arena_printf(rpc_arena(rpc), "memberID:%llu alarm:NOSPACE ",
                                                       (unsigned long long)view->full_members[i]);
    rpc_send(rpc, &response);
}

/* The published status can be older than a response that the client already has, so a local read supplies
 * the revision. A node that cannot serve that read still reports its status. */
static void status(struct rpc *rpc, const void *message)
{
    (void)message;
    rpc_identify(rpc, send_status);
}

/* --- Defragment ---
 *
 * A node shrinks its state file by itself whenever most of it is unused. This request only waits for that, so it
 * needs no permission. Its state is the number of checks so far. */

enum { DEFRAGMENT_CHECK_MS = 250, DEFRAGMENT_WAIT_MS = 120 * 1000 };

static void send_defragmented(struct rpc *rpc, const struct call *call, void *context)
{
    (void)context;
    const struct node_disk *disk = &dispatcher_view(rpc_dispatcher(rpc))->disk;
    unsigned *checks = rpc_state(rpc);
    if (call->response.outcome != OUTCOME_OK)
        rpc_fail_call(rpc, call);
    else if (!disk->compaction_due)
        rpc_send(rpc, &(struct etcd_header_response){rpc_header(rpc, call->response.revision)});
    else if (disk->compaction_lacks_space)
        rpc_fail(
            rpc, RPC_FAILED_PRECONDITION,
            "coordd: the state file cannot shrink, because the disk has no space for a copy of its data");
    else if (++*checks > DEFRAGMENT_WAIT_MS / DEFRAGMENT_CHECK_MS)
        rpc_fail(rpc, RPC_DEADLINE_EXCEEDED,
                 "coordd: the state file has not shrunk yet; search the node's log for \"compaction\"");
    else
        rpc_set_timer(rpc, DEFRAGMENT_CHECK_MS);
}

static void check_defragmented(struct rpc *rpc)
{
    rpc_identify(rpc, send_defragmented);
}

static void defragment(struct rpc *rpc, const void *message)
{
    (void)message;
    check_defragmented(rpc);
}

/* --- Alarm ---
 *
 * The only alarm is NOSPACE. A member has it exactly while its storage is full. */

static void send_alarms(struct rpc *rpc, const struct node_view *view, bool with_nospace)
{
    struct etcd_alarm_member alarms[VIEW_MEMBERS_MAX];
    size_t count = 0;
    for (; with_nospace && count < VIEW_MEMBERS_MAX && view->full_members[count]; count++)
        alarms[count] = (struct etcd_alarm_member){view->full_members[count], ETCD_ALARM_NOSPACE};
    rpc_send(rpc, &(struct etcd_alarm_response){.header = rpc_header(rpc, rpc_revision(rpc)),
                                                .alarms = {.items = alarms, .count = count}});
}

static bool is_full(const struct node_view *view, uint64_t member_id)
{
    for (size_t i = 0; i < VIEW_MEMBERS_MAX && view->full_members[i]; i++)
        if (view->full_members[i] == member_id) return true;
    return false;
}

static void handle_alarm(struct rpc *rpc, const void *message)
{
    const struct etcd_alarm_request *request = message;
    const struct node_view *view = dispatcher_view(rpc_dispatcher(rpc));
    bool nospace = request->alarm == ETCD_ALARM_NOSPACE;
    if (request->action == ETCD_ALARM_GET)
        send_alarms(rpc, view, nospace || request->alarm == ETCD_ALARM_NONE);
    else if (request->action == ETCD_ALARM_ACTIVATE)
        rpc_fail(
            rpc, RPC_UNIMPLEMENTED,
            "clients cannot raise alarms; coordd raises NOSPACE itself while a member's storage is full");
    else if (request->action != ETCD_ALARM_DEACTIVATE)
        rpc_fail(rpc, RPC_INVALID_ARGUMENT, "action must be GET, ACTIVATE or DEACTIVATE");
    else if (nospace && is_full(view, request->member_id))
        rpc_fail(rpc, RPC_FAILED_PRECONDITION,
                 "the member's storage is still full; free some space, and the alarm clears by itself");
    else
        send_alarms(rpc, view, false);
}

const struct rpc_method etcd_maintenance_methods[] = {
    {.path = "/etcdserverpb.Maintenance/Status",
     .request = &etcd_empty_type,
     .response = &etcd_status_response_type,
     .receive = status},
    {.path = "/etcdserverpb.Maintenance/Alarm",
     .request = &etcd_alarm_request_type,
     .response = &etcd_alarm_response_type,
     .receive = handle_alarm},
    {.path = "/etcdserverpb.Maintenance/Defragment",
     .request = &etcd_empty_type,
     .response = &etcd_header_response_type,
     .state_size = sizeof(unsigned),
     .receive = defragment,
     .timer = check_defragmented},
    {0},
};
