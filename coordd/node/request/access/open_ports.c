/* See open_ports.h. */
#include "coordd/node/request/access/open_ports.h"

#include "coord/gap/protected_since.h"
#include "coord/primitive/gap/request_data.h"
#include "coordd/node/context.h"
#include "coordd/node/request/access/member_ports.h"
#include "coordd/node/request/writes/proposals.h"
#include "coordd/watch/watch.h"

#include <stdio.h>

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
    ports->protected_kinds = access_gap_protected_data(ports->facts);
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
    bool complete = member_ports_collect(node, &ports->facts);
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

static bool records_protected_data(const struct node *node)
{
    return node->leader.term && node->request.session.id && level_of(node->rows) >= PROTECTED_DATA_LEVEL;
}

/* A leader that has only just started may not know every protection yet, so it removes none unless `is_complete`. */
static void record_protected_data(struct node *node, bool is_complete)
{
    if (!records_protected_data(node)) return;
    unsigned stored = protected_data_stored(node->rows);
    struct protected_data data = {node->request.open_ports.protected_kinds | (is_complete ? 0 : stored)};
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
    if (ports->protected_kinds & ~ports->recorded) {
        if (!records_protected_data(node)) return;
        record_protected_data(node, false);
    }
    ports->recorded = ports->protected_kinds;
}

void open_ports_tick(struct node *node, struct symptom_report *report, uint64_t last_backup_ms)
{
    struct open_ports *ports = prepared(node);
    member_ports_announce(node, report);
    if (!open_ports_are_settled(node)) return;
    bool is_complete = member_ports_collect(node, &ports->facts);
    access_survey_recheck(&ports->survey, node->rows, &ports->facts);
    derive_gaps(ports);
    record_protected_data(node, is_complete && !access_survey_is_undecided(&ports->facts));
    port_problems_report(node, report, last_backup_ms);
}

void open_ports_free(struct node *node)
{
    access_survey_free(&node->request.open_ports.survey);
}
