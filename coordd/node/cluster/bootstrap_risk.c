/* An empty node bootstraps only if all nodes of its --initial-cluster are empty too. A list with all voters therefore
 * starts no cluster while one of them has the data, and a node with --join never starts one. */
#include "coordd/node/cluster/bootstrap_risk.h"

#include "coord/primitive/diagnosis/symptom.h"
#include "coordd/node/context.h"

#define RISK "could start a second cluster after losing its disk, because its initial-cluster "

/* The flag's address takes precedence, because it may be a name that outlasts the advertised address. */
static const char *address_of(const struct node *node, const struct raft_member *member)
{
    const char *named = addresses_named(node, member->name);
    return named ? named : member->address;
}

void bootstrap_risk_report(struct node *node, struct symptom_report *report)
{
    const struct raft_config *config = raft_config_in_force(node->raft);
    const struct raft_member *self = node_member(node, node->identity.node), *other = NULL;
    if (node->settings.join || !self || self->membership == RAFT_LEARNER) return;
    struct buffer voters = {0};
    bool lacks_voter = false, lists_other = false;
    for (size_t i = 0; i < config->member_count; i++) {
        const struct raft_member *member = &config->members[i];
        bool votes = member->membership == RAFT_VOTER, is_listed = addresses_named(node, member->name);
        if (votes)
            buffer_printf(&voters, "%s%s=%s", voters.size ? "," : "", member->name, address_of(node, member));
        if (member == self || member->membership == RAFT_LEARNER) continue;
        if (!other || votes) other = member;
        lacks_voter |= votes && !is_listed;
        lists_other |= is_listed;
    }
    if (lacks_voter && self->membership == RAFT_VOTER)
        SYMPTOM(report, &node->turn, FINDING_BOOTSTRAP_RISK,
                RISK "does not list all voters. Set: initial-cluster = %.*s",
                SLICE_ARGS(buffer_slice(&voters)));
    else if (lacks_voter || (other && !lists_other))
        SYMPTOM(report, &node->turn, FINDING_BOOTSTRAP_RISK,
                RISK "lacks members that have the data. Replace that setting with: join = %s",
                address_of(node, other));
    buffer_free(&voters);
}
