/* See open_ports.h. */
#include "coordd/node/request/access/open_ports.h"

#include "coord/gap/gap_denial.h"
#include "coord/gap/protected_since.h"
#include "coord/primitive/backup.h"
#include "coord/primitive/gap/request_data.h"
#include "coordd/node/context.h"
#include "coordd/node/request/writes/proposals.h"
#include "coordd/process/log.h"
#include "coordd/watch/watch.h"

#include <stdio.h>

/* --- the other members --- */

/* A gap can also lie between the ports of two members. The fields of a report are fixed, so a member announces its
 * settings in a symptom whose code is no problem's. The detail has one digit for each port, an enum protection. */
#define PROTECTION_CODE "port_protection"

static void announce_protection(struct node *node, struct symptom_report *report)
{
    char *digits = arena_alloc(&node->turn, CLIENT_PORTS + 1);
    for (enum client_port port = PORT_HTTP; port < CLIENT_PORTS; port++)
        digits[port] = (char)('0' + access_gap_protection(&node->settings.ports, port));
    if (strspn(digits, "0") < CLIENT_PORTS)
        symptom_add(report, &node->turn, FINDING_PORT_CLOSED, slice_text(digits))->code =
            SLICE(PROTECTION_CODE);
}

static void add_protection(struct access_facts *facts, struct slice digits)
{
    for (size_t port = 0; port < CLIENT_PORTS && port < digits.size; port++) {
        unsigned protection = (unsigned)digits.data[port] - '0';
        if (protection >= PROTECTION_REQUIRED_AUTH && protection < PROTECTIONS &&
            protection > facts->elsewhere[port])
            facts->elsewhere[port] = protection;
    }
}

/* A member's protection still counts while that member is down. Returns true if every other member has reported. */
static bool collect_protection(struct node *node, struct access_facts *facts)
{
    const struct raft_config *config = raft_config_in_force(node->raft);
    bool complete = true;
    memset(facts->elsewhere, 0, sizeof facts->elsewhere);
    for (size_t i = 0; i < config->member_count; i++) {
        struct slice report;
        if (config->members[i].node == node->identity.node) continue;
        complete &= symptoms_last_of(node, config->members[i].node, &report);
        struct list list = symptom_report_decode(report, &node->turn).symptoms;
        const struct symptom *symptoms = list.items;
        for (size_t k = 0; k < list.count; k++)
            if (slice_is(symptoms[k].code, PROTECTION_CODE)) add_protection(facts, symptoms[k].detail);
    }
    return complete;
}

/* --- the gaps --- */

static struct open_ports *prepared(struct node *node)
{
    struct open_ports *ports = &node->request.open_ports;
    ports->facts.settings = node->settings.ports;
    ports->survey.assumes_access_control = node->settings.admin && !node->request.authorization.begun;
    return ports;
}

static void derive_gaps(struct open_ports *ports)
{
    for (enum client_port port = PORT_HTTP; port < CLIENT_PORTS; port++) {
        ports->gaps[port] = access_gap_find(&ports->facts, port);
        ports->gaps[port].data_of_request = gap_data_of_request;
        ports->was_open[port] |= !ports->gaps[port].closure;
        ports->gaps[port].closed_since_start = !ports->was_open[port];
    }
}

static void update(struct node *node, const struct apply *entry)
{
    struct open_ports *ports = prepared(node);
    access_survey_update(&ports->survey, node->rows, entry, &ports->facts);
    derive_gaps(ports);
}

void open_ports_begin(struct node *node)
{
    access_survey_forget(&node->request.open_ports.survey);
    update(node, NULL);
}

void open_ports_applied(struct node *node, const struct apply *entry)
{
    if (entry->rights_changed || entry->saved_acl) update(node, entry);
}

/* --- starting --- */

static bool could_bypass_members(struct access_facts facts)
{
    facts.elsewhere[PORT_HTTP] = PROTECTION_CERTIFICATE;
    for (enum client_port port = PORT_HTTP; port < CLIENT_PORTS; port++)
        if (access_gap_find(&facts, port).withheld) return true;
    return false;
}

/* A member that has applied nothing yet cannot know how its cluster is protected. */
bool open_ports_allow_start(struct node *node, char *error, size_t error_size)
{
    struct open_ports *ports = prepared(node);
    bool has_peers = node->cluster.addresses.has_peer_setting;
    if (node->rows && has_peers && level_of(node->rows) == LEVEL_OLDEST) return true;
    const struct raftlog_found *log = &node->contents.found;
    ports->survey.may_lag = node->rows && (has_peers || state_mark(node->contents.state).applied <
                                                            log->base_index + log->entry_count);
    const char *refusal = access_survey_refusal(&ports->survey, node->rows, &ports->facts, &node->turn);
    if (refusal) snprintf(error, error_size, "%s", refusal);
    ports->awaits_members = node->rows && has_peers && access_gap_was_open_at(level_of(node->rows)) &&
                            could_bypass_members(ports->facts);
    return !refusal;
}

/* An upgrade must also stop at a gap between two members, before this node looks ready to the operator. */
static void await_members(struct node *node, struct open_ports *ports)
{
    enum { REPORTS_MS = 2500 };
    bool complete = collect_protection(node, &ports->facts);
    const char *refusal = access_gap_refusal(&ports->facts, true, &node->turn);
    ports->refused = refusal != NULL;
    ports->awaits_members = !refusal && !complete && node->now_ms < node->readiness.began_ms + REPORTS_MS;
    if (refusal) node->settings.on_refusal(refusal);
}

bool open_ports_are_settled(const struct node *node)
{
    return !node->request.open_ports.awaits_members && !node->request.open_ports.refused;
}

const char *open_ports_unavailable(const struct node *node)
{
    for (enum client_port port = PORT_HTTP; port < CLIENT_PORTS; port++)
        if (node->request.open_ports.gaps[port].closed_since_start)
            return "a client port has no protection, so it rejects clients; this node's log names the "
                   "remedies";
    return NULL;
}

/* --- turns --- */

/* Until callers are recorded, an entry does not show that its client had a certificate. Such a client must not lose
 * its actions, so a node with a client CA records nothing. */
static unsigned data_to_record(const struct open_ports *ports)
{
    if (ports->facts.settings.client_ca) return 0;
    return access_gap_protected_data(&ports->gaps[PORT_HTTP]) & (DATA_KEYS | DATA_ZNODES);
}

static bool records_protected_data(const struct node *node)
{
    return node->leader.term && node->request.session.id && level_of(node->rows) >= PROTECTED_DATA_LEVEL;
}

/* A leader that has only just started may not know every protection yet, so it removes none unless `is_complete`.
 * Neither does one with a client CA or without an HTTP address, whose gap does not show how the data is protected. */
static void record_protected_data(struct node *node, bool is_complete)
{
    if (!records_protected_data(node)) return;
    const struct port_settings *settings = &node->settings.ports;
    const struct port_addresses *http = &settings->ports[PORT_HTTP];
    bool may_remove = is_complete && !settings->client_ca && (http->plain || http->tls);
    unsigned stored = protected_data_stored(node->rows);
    struct protected_data data = {data_to_record(&node->request.open_ports) | (may_remove ? 0 : stored)};
    if (data.kinds != stored) proposals_add_own(node, operation_by_code(PROTECTED_DATA_CODE), &data);
}

void open_ports_turn(struct node *node)
{
    struct open_ports *ports = &node->request.open_ports;
    bool changed = false;
    if (ports->awaits_members && node->readiness.began_ms) await_members(node, ports);
    if (access_survey_is_undecided(&ports->facts)) {
        update(node, NULL);
        node_run_again(node);
    }
    for (enum client_port port = PORT_HTTP; port < CLIENT_PORTS; port++) {
        changed |= ports->enforced[port] != ports->gaps[port].withheld;
        ports->enforced[port] = ports->gaps[port].withheld;
    }
    if (changed) watches_access(node->watches);
    unsigned kinds = data_to_record(ports);
    if (kinds & ~ports->recorded && !records_protected_data(node)) return;
    if (kinds & ~ports->recorded) record_protected_data(node, false);
    ports->recorded = kinds;
}

static void log_change(struct node *node, const struct access_gap *gap)
{
    unsigned *logged = &node->request.open_ports.logged[gap->port];
    if (gap->withheld & ~*logged)
        LOG(WARN, "denying requests without credentials",
            {"why", (const char *)access_gap_describe(gap, gap->withheld & ~*logged, &node->turn).data});
    *logged = gap->withheld;
}

/* A job that has taken backups without credentials fails from now on, so the problem does not wait for its next run. */
static void report_backups(struct node *node, struct symptom_report *report, uint64_t last_backup_ms)
{
    struct open_ports *ports = &node->request.open_ports;
    const struct access_gap *gap = &ports->gaps[ports->gaps[PORT_HTTP].withheld ? PORT_HTTP : PORT_ETCD];
    if (gap->withheld && ports->served_backups && last_backup_ms)
        ports->backups_denied_ms = node_read_time_ms(node);
    ports->served_backups = !gap->withheld && !gap->undecided && ports->facts.anonymous_backups;
    if (gap->withheld && ports->backups_denied_ms > last_backup_ms)
        SYMPTOM(report, &node->turn, FINDING_BACKUP_DENIED, "denies backups without credentials: %s.",
                (const char *)access_gap_describe(gap, DATA_ALL, &node->turn).data);
}

void open_ports_tick(struct node *node, struct symptom_report *report, uint64_t last_backup_ms)
{
    struct open_ports *ports = prepared(node);
    announce_protection(node, report);
    if (!open_ports_are_settled(node)) return;
    bool is_complete = collect_protection(node, &ports->facts);
    access_survey_recheck(&ports->survey, node->rows, &ports->facts);
    derive_gaps(ports);
    record_protected_data(node, is_complete && !access_survey_is_undecided(&ports->facts));
    if (!node->view.ready)
        return; /* A node that is catching up may not know yet that access control is on. */
    for (const struct access_gap *gap = ports->gaps; gap < ports->gaps + CLIENT_PORTS; gap++) {
        log_change(node, gap);
        if (gap->closure)
            SYMPTOM(report, &node->turn, FINDING_PORT_CLOSED, "rejects clients without credentials: %s.",
                    (const char *)access_gap_describe(gap, DATA_ALL, &node->turn).data);
    }
    report_backups(node, report, last_backup_ms);
}

/* --- calls --- */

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

bool open_ports_hold(struct node *node, struct call *call)
{
    struct open_ports *ports = &node->request.open_ports;
    if (!call->request.entrance.is_anonymous) return false;
    const struct access_gap *gap = &ports->gaps[call->request.entrance.port];
    if (!call->work.caller->gap) {
        struct caller *caller = arena_alloc(&call->arena, sizeof *caller);
        *caller = *call->work.caller;
        caller->gap = gap;
        call->work.caller = caller;
    }
    if (call->work.operation == operation_backup && gap->withheld && data_of(node, call))
        ports->backups_denied_ms = node_read_time_ms(node);
    bool streams = call->work.operation->kind == OPERATION_STREAM; /* Its prefix may span the znodes. */
    if (!gap->undecided || !(streams || gap->undecided & data_of(node, call))) return false;
    postponed_add(node, call);
    return true;
}

/* A follower may not have applied the entry that protects the data yet. etcd's authentication needs users first, and
 * the state machine rejects a command whose node has not heard of them, unless that command is audited. Every
 * change of a znode through the HTTP API is audited, except for the batches of an import. The leader checks a change of
 * the members without the gap. */
bool open_ports_need_read_index(struct node *node, const struct call *call)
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

void open_ports_free(struct node *node)
{
    access_survey_free(&node->request.open_ports.survey);
}
