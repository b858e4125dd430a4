/* See anonymous_calls.h. */
#include "coordd/node/request/access/anonymous_calls.h"

#include "coord/gap/gap_denial.h"
#include "coord/lease/lease_expiry_actions.h"
#include "coord/primitive/backup.h"
#include "coord/primitive/gap/request_data.h"
#include "coordd/node/context.h"

/* Returns the kinds of data that the call concerns, or 0 if its caller has a verified credential. */
static unsigned data_of(struct node *node, const struct call *call)
{
    struct apply apply;
    if (!gap_of_caller(node->rows, call->work.caller)) return 0;
    apply_begin(&apply, node->rows, &node->arena, node->apply.index, 0, 0);
    apply.caller = call->work.caller;
    unsigned data = gap_data_of_request(&apply, call->work.operation, call->work.args);
    arena_reset(&node->arena);
    return data;
}

bool anonymous_calls_hold(struct node *node, struct call *call)
{
    if (!call->request.entrance.is_anonymous) return false;
    const struct access_gap *gap = &node->request.open_ports.gaps[call->request.entrance.port];
    if (!call->work.caller->gap) {
        struct caller *caller = arena_alloc(&call->arena, sizeof *caller);
        *caller = *call->work.caller;
        caller->gap = gap;
        call->work.caller = caller;
    }
    if (call->work.operation == operation_backup && gap->withheld && data_of(node, call))
        port_problems_backup_denied(node);
    bool streams = call->work.operation->kind == OPERATION_STREAM; /* Its prefix may span the znodes. */
    if (!gap->undecided || !(streams || gap->undecided & data_of(node, call))) return false;
    postponed_add(node, call);
    return true;
}

/* A follower may not have applied the entry that protects the data yet. etcd's authentication needs users first, and
 * the state machine rejects a command whose node has not heard of them, unless that command is audited. Every
 * change of a znode through the HTTP API is audited, except for the batches of an import. The leader checks a change of
 * the members without the gap. */
bool anonymous_calls_need_read_index(struct node *node, const struct call *call)
{
    const struct caller *caller = call->work.caller;
    if (!caller || !caller->gap || node->settings.ports.ports[caller->gap->port].gap_accepted) return false;
    const struct authorization *authorization = &node->request.authorization;
    const struct port_addresses *etcd = &node->settings.ports.ports[PORT_ETCD];
    bool has_users = authorization->needs_callers && !authorization->on;
    bool escapes_check = false;
    if (call->work.operation->kind == OPERATION_COMMAND)
        escapes_check = caller->request.size || has_users;
    else if (call->work.operation->kind == OPERATION_CLUSTER)
        escapes_check = has_users || (!authorization->on && (etcd->plain || etcd->tls));
    bool may_lag = escapes_check && !node->leader.term && !caller->via_etcd;
    unsigned doubtful = caller->gap->withheld | (may_lag ? DATA_KEYS | DATA_ZNODES : 0);
    return doubtful && (doubtful & data_of(node, call));
}

bool anonymous_calls_need_mark(const struct node *node, const struct call *call)
{
    const struct caller *caller = call->work.caller;
    return caller && caller->gap && caller->kind != CALLER_ADMIN &&
           !node->settings.ports.ports[caller->gap->port].gap_accepted &&
           lease_on_expire_is_requested(call->work.operation, call->work.args);
}
