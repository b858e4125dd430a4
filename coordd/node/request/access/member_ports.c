/* See member_ports.h. */
#include "coordd/node/request/access/member_ports.h"

#include "coordd/node/context.h"

/* The fields of a report are fixed, so a member announces its
 * settings in a symptom whose code is no problem's. The detail has one digit for each port, an enum protection. */
#define PROTECTION_CODE "port_protection"

void member_ports_announce(struct node *node, struct symptom_report *report)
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

bool member_ports_collect(struct node *node, struct access_facts *facts)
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
