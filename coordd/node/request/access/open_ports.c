/* See open_ports.h. */
#include "coordd/node/request/access/open_ports.h"

#include "coordd/node/context.h"
#include "coordd/process/log.h"

/* A gap can also lie between the ports of two members. The fields of a report are fixed, so a member announces its
 * settings in a symptom whose code is no problem's. The detail has one digit for each port, an enum protection. */
#define PROTECTION_CODE "port_protection"

static void announce_protection(struct node *node, struct symptom_report *report)
{
    char *digits = arena_alloc(&node->turn, CLIENT_PORTS + 1);
    for (enum client_port port = PORT_HTTP; port < CLIENT_PORTS; port++)
        digits[port] = (char)('0' + access_gap_protection(&node->settings.ports, port));
    if (strspn(digits, "0") < CLIENT_PORTS)
        symptom_add(report, &node->turn, FINDING_ACCESS_GAP, slice_text(digits))->code =
            SLICE(PROTECTION_CODE);
}

static void add_protection(struct access_facts *facts, struct slice digits)
{
    for (size_t port = 0; port < CLIENT_PORTS && port < digits.size; port++) {
        unsigned protection = (unsigned)digits.data[port] - '0';
        if (protection < PROTECTIONS && protection > facts->elsewhere[port])
            facts->elsewhere[port] = protection;
    }
}

static void collect_protection(struct node *node, struct access_facts *facts)
{
    const struct raft_config *config = raft_config_in_force(node->raft);
    for (size_t i = 0; i < config->member_count; i++) {
        struct list list =
            symptom_report_decode(symptoms_of(node, config->members[i].node), &node->turn).symptoms;
        const struct symptom *symptoms = list.items;
        for (size_t k = 0; k < list.count; k++)
            if (slice_is(symptoms[k].code, PROTECTION_CODE)) add_protection(facts, symptoms[k].detail);
    }
}

/* An optional certificate alone protects no data, so only the diagnosis reports it. */
static void log_change(struct node *node, const struct access_gap *gap)
{
    struct access_gap *logged = &node->cluster.open_ports.logged[gap->open_port];
    const char *port = client_port_names[gap->open_port];
    if (gap->protection > PROTECTION_CLIENT_CA &&
        (gap->protection != logged->protection || gap->setting != logged->setting))
        LOG(WARN, "access gap: a port serves protected data to clients without credentials",
            {"open_port", port}, {"protected_port", client_port_names[gap->protected_port]},
            {"close_with", gap->setting});
    else if (gap->is_exposed && !logged->is_exposed)
        LOG(WARN, "access control is off: any client that can reach this port has full access",
            {"port", port}, {"do", "set --admin-token-file to turn on access control"});
    *logged = *gap;
}

void open_ports_tick(struct node *node, struct symptom_report *report, struct access_gap gaps[CLIENT_PORTS])
{
    struct access_facts facts = {.settings = node->settings.ports};
    announce_protection(node, report);
    if (!authorize_is_ready(node)) facts.settings = (struct port_settings){0}; /* No port serves data yet. */
    collect_protection(node, &facts);
    access_survey_step(&node->cluster.open_ports.survey, node->rows, &facts);
    for (enum client_port port = PORT_HTTP; port < CLIENT_PORTS; port++) {
        gaps[port] = access_gap_find(&facts, port);
        if (gaps[port].protection)
            symptom_add(report, &node->turn, FINDING_ACCESS_GAP,
                        access_gap_describe(&gaps[port], &node->turn));
        /* A node that is catching up may not know yet that access control is on. */
        if (node->view.ready) log_change(node, &gaps[port]);
    }
}

void open_ports_free(struct node *node)
{
    access_survey_free(&node->cluster.open_ports.survey);
}
