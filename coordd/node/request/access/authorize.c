/* A command carries its caller into the log entry, and the state machine checks the permission when it
 * applies the entry. The node itself checks the calls that have no log entry. */
#include "coordd/node/request/access/authorize.h"

#include "api/call/problem.h"
#include "coord/access/configuration_rights.h"
#include "coord/access/auth.h"
#include "coord/codec/record_field.h"
#include "coord/primitive/backup.h"
#include "coord/txn/txn.h"
#include "coordd/process/log.h"
#include "coordd/node/cluster/foreign_peers.h"
#include "coordd/node/cluster/levels.h"
#include "coordd/node/cluster/members.h"
#include "coordd/node/context.h"
#include "coordd/node/request/access/anonymous_calls.h"
#include "coordd/node/request/access/denied_waits.h"
#include "coordd/node/request/pending.h"
#include "coordd/node/request/postponed.h"
#include "coordd/node/request/writes/proposals.h"
#include "coordd/watch/watch.h"

bool authorize_applies(const struct node *node, const struct caller *caller)
{
    const struct authorization *authorization = &node->request.authorization;
    if (caller && caller->gap && caller->gap->withheld) return true;
    return authorization->on || (authorization->on_for_etcd && caller && caller->via_etcd);
}

void authorize_identify(struct node *node, struct call *call)
{
    struct apply apply;
    bool wanted = call->request.wants_identity && !call->identified;
    if (!call->work.caller || !(wanted || call->work.caller->request.size)) return;
    apply_begin(&apply, node->rows, &node->arena, node->apply.index, 0, 0);
    apply.caller = call->work.caller;
    const struct identity *identity = access_identity(&apply);
    struct slice name = arena_copy(&call->arena, identity->name);
    if (call->work.caller->request.size) call->work.by = name;
    bool is_server = call->work.caller->kind == CALLER_ADMIN && !call->work.caller->key.size;
    if (wanted && !identity->unknown && !is_server) {
        call->identity = name;
        call->identified = true;
    }
    arena_reset(&node->arena);
}

/* A postponed call is prepared again, so it may already have the warning. */
static void warn_once(struct call *call, const char *warning)
{
    struct slice earlier = call->response.warning;
    if (warning && !(earlier.size && memmem(earlier.data, earlier.size, warning, strlen(warning))))
        call->response.warning = warning_join(&call->arena, earlier, slice_text(warning));
}

/* A JWT cannot be rotated, so a schedule or dead_letter that depends on it is certain to stop. Like any doubt, this
 * lets a client repeat what is already stored. */
static void doubt_targets(struct apply *apply, struct call *call, const struct operation *operation,
                          const void *args)
{
    const struct operation_item *part;
    for (size_t i = 0; (part = operation_part(operation, args, i)); i++)
        doubt_targets(apply, call, part->operation, part->args);
    const struct field *field = configuration_target(operation);
    struct slice queue = field ? slice_at(field, args) : (struct slice){0};
    if (!queue.size || !configuration_may_enqueue(apply, apply->caller, queue) ||
        !configuration_will_expire(apply, operation, args))
        return;
    struct doubt *doubt = arena_alloc(&call->arena, sizeof *doubt);
    *doubt = (struct doubt){.kind = DOUBT_VALUE,
                            .path = slice_text(field->name),
                            .detail = SLICE("this setting would stop working when your JWT expires; add "
                                            "lasting_configuration to its binding, or use an access token"),
                            .shown = operation->shown,
                            .record = operation->args,
                            .args = args,
                            .field = field};
    CHAIN_APPEND(&call->request.doubts, doubt, link);
}

static void check_expiry(struct node *node, struct call *call)
{
    struct apply apply;
    if (!node->request.authorization.on || !call->work.caller) return;
    apply_begin(&apply, node->rows, &node->arena, node->apply.index, 0, node_read_time_ms(node));
    apply.caller = call->work.caller;
    if (configuration_will_expire(&apply, call->work.operation, call->work.args)) {
        warn_once(call, CONFIGURATION_EXPIRY_WARNING);
        if (apply.caller->kind == CALLER_JWT && !call->work.admitted)
            doubt_targets(&apply, call, call->work.operation, call->work.args);
    }
    arena_reset(&node->arena);
}

void authorize_prepare(struct node *node, struct call *call)
{
    if (call->work.operation->kind != OPERATION_COMMAND) return;
    check_expiry(node, call);
}

void authorize_explain(struct node *node, const struct apply *apply)
{
    if (node->request.authorization.on) denied_waits_applied(node, apply);
}

/* Whether this node has an admin token and is about to turn access control on. It serves no client until
 * then. */
static bool is_activation_pending(const struct node *node)
{
    return node->settings.admin && !node->request.authorization.begun;
}

bool authorize_is_ready(const struct node *node)
{
    return !is_activation_pending(node) && foreign_peers_allow_serving(node);
}

/* Whether the call only inspects this node, and its caller may do that without the activation. The stored policies
 * decide as they did before the restart. If the state has none, only the admin is known. */
static bool may_inspect(struct node *node, const struct call *call)
{
    const struct operation *operation = call->work.operation;
    bool is_local = operation == operation_cluster_get || operation == operation_cluster_init ||
                    (operation->kind == OPERATION_QUERY && call->request.stale);
    if (!is_local || !call->work.caller) return false;
    bool may = call->work.caller->kind == CALLER_ADMIN ||
               (access_is_on(node->rows) && !authorize_denial(node, call));
    arena_reset(&node->arena);
    return may;
}

bool authorize_holds(struct node *node, struct call *call)
{
    if (call->request.page) return false; /* Metrics must not wait for a quorum. */
    if (foreign_peers_hold(node, call)) return true;
    if (!is_activation_pending(node)) return false;
    if (node->now_ms >= node->opened_ms + node_hold_ms(node) && may_inspect(node, call)) return false;
    if (members_removed(node))
        pending_refuse(node->pending, call, OUTCOME_NO_LEADER, MEMBERS_REMOVED);
    else if (node->now_ms < call->work.arrived_ms + node_hold_ms(node))
        postponed_add(node, call);
    else
        pending_refuse(
            node->pending, call, OUTCOME_STARTING,
            "this node has not reached a quorum since it started; the admin token can read its status");
    return true;
}

/* Local reads and renewals are checked when they are executed. A read at a time may cause a log entry before
 * that. */
static bool is_checked_later(const struct call *call)
{
    const struct operation *operation = call->work.operation;
    bool runs_on_leader = (operation->flags & OPERATION_AT_LEADER) && !call->request.stale;
    return operation->kind == OPERATION_RENEWAL || (operation->kind == OPERATION_QUERY && !runs_on_leader &&
                                                    operation != operation_backup && !time_barrier_ms(call));
}

/* Whether the call changes the cluster or downloads the whole state. No later log entry or read checks
 * such a call. */
static bool is_sensitive(const struct call *call)
{
    const struct operation *operation = call->work.operation;
    return operation == operation_backup
               ? !call->request.stale
               : operation->kind == OPERATION_CLUSTER && strcmp(operation->method, "GET") != 0;
}

static bool is_admitted(struct node *node, const struct call *call, struct apply *apply)
{
    apply_begin(apply, node->rows, &node->arena, node->apply.index, 0, node_read_time_ms(node));
    apply->caller = call->work.caller;
    return access_admits(apply, call->work.operation, call->work.args);
}

const struct answer *authorize_denial(struct node *node, const struct call *call)
{
    struct apply apply;
    return !call->work.caller || is_admitted(node, call, &apply) ? NULL : apply.answers.first;
}

bool authorize_reject(struct node *node, struct call *call)
{
    const struct answer *denial = authorize_denial(node, call);
    if (denial) pending_reply(node->pending, call, denial, node->apply.index);
    arena_reset(&node->arena);
    return denial != NULL;
}

bool authorize_needs_read_index(struct node *node, const struct call *call)
{
    struct apply apply;
    if (call->work.admitted || is_checked_later(call)) return false;
    if (anonymous_calls_need_read_index(node, call)) return true;
    /* A follower may not have learned yet that access control is on. cluster_request.c asks the leader. */
    if (!authorize_applies(node, call->work.caller))
        return call->work.caller && !node->leader.term && is_sensitive(call) &&
               call->work.operation->kind != OPERATION_CLUSTER;
    bool admits = is_admitted(node, call, &apply);
    arena_reset(&node->arena);
    return !admits || (apply.restricted && is_sensitive(call));
}

/* Turns access control on at most once per process, so that it stays off if an operator disables it
 * afterwards. */
static void activate(struct node *node)
{
    static const struct auth_begin_args args;
    struct authorization *authorization = &node->request.authorization;
    if (!node->settings.admin || authorization->begun || !node->request.session.id) return;
    authorization->begun = authorization->on;
    if (!authorization->proposed) proposals_add_own(node, operation_auth_begin, &args);
    authorization->proposed = true;
}

void authorize_set_admins(struct node *node, const struct admin_ids *admins)
{
    node->request.authorization.admins = *admins;
    node->request.authorization.compared_session = 0;
    watches_admins(node->watches, admins);
}

/* Keeps the state informed of this node's admin tokens (coord/access/access_admins.h). */
static void report_admins(struct node *node)
{
    struct authorization *authorization = &node->request.authorization;
    struct node_admins report = {node->identity.node,
                                 slice_of(authorization->admins.bytes, authorization->admins.size)};
    struct apply apply;
    bool loaded = !node->settings.admin || report.ids.size;
    if (!loaded || !node->request.session.id || node->request.session.id == authorization->compared_session)
        return;
    authorization->compared_session = node->request.session.id;
    apply_begin(&apply, node->rows, &node->arena, node->apply.index, 0, 0);
    bool reported = access_admins_reported(&apply, &report);
    arena_reset(&node->arena);
    if (!reported) proposals_add_own(node, operation_by_code(AUTH_ADMINS_CODE), &report);
}

void authorize_refresh(struct node *node)
{
    struct authorization *authorization = &node->request.authorization;
    uint64_t changed = access_revision(node->rows);
    if (changed == authorization->changed) return;
    bool on = access_is_on(node->rows);
    if (on != authorization->on)
        LOG(INFO, on ? "access control is on" : "access control is off: all clients have full access",
            {"revision", log_number(changed)});
    if (on && !authorization->on && !node->settings.admin)
        LOG(WARN, "access control is on, but this node has no admin token",
            {"hint", "start it with --admin-token-file"});
    authorization->on_for_etcd = access_is_on_for_etcd(node->rows);
    authorization->needs_callers = access_needs_callers(node->rows);
    authorization->on = on;
    authorization->changed = changed;
    authorization->compared_session = 0;
    denied_waits_rights_changed(node);
    watches_access(node->watches);
}

void authorize_tick(struct node *node)
{
    authorize_refresh(node);
    open_ports_turn(node);
    denied_waits_tick(node);
    report_admins(node);
    activate(node);
}
