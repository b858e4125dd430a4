#include "coordd/node/cluster/foreign_peers.h"

#include "coord/lineage.h"
#include "coord/primitive/backup.h"
#include "coord/primitive/diagnosis/symptom.h"
#include "coordd/process/log.h"
#include "coordd/node/cluster/addresses.h"
#include "coordd/node/cluster/former_members.h"
#include "coordd/node/cluster/small_file.h"
#include "coordd/node/context.h"
#include "coordd/node/request/pending.h"
#include "coordd/node/request/postponed.h"
#include "coordd/peers/peers.h"

enum { PROBE_MS = 1000 }; /* The timeout of a connection attempt. */

/* The bits of a standing. They travel between nodes, so they must never change. */
enum {
    STANDING_KNOWS = 1,  /* The receiver's name is that of a member or a former member. */
    STANDING_CLAIMS = 2, /* The sender has a quorum, and has found the receiver in place of that member. */
    STANDING_YIELDED = 4
};

#define PROBLEM "peers named by --initial-cluster or --join belong to another cluster"
#define CLAIMED_PROBLEM "another cluster has a quorum and claims this node as its member"

const char foreign_peers_claimed_detail[] = CLAIMED_PROBLEM "; the log of this node says what to do";

/* The number of other nodes that the flags name. */
static size_t named_peers(const struct node *node)
{
    size_t count = node->cluster.addresses.named.member_count + (node->settings.join != NULL);
    return count - (addresses_named(node, node->identity.name) != NULL);
}

bool foreign_peers_wanted(const struct node *node)
{
    return node_is_alone(node) && named_peers(node) && peers_port(node->peers);
}

static void yield(struct node *node, const char *claimant)
{
    node->cluster.foreign_peers.state = BELONGING_YIELD;
    LOG(ERROR, "not serving: " CLAIMED_PROBLEM, {"claimed_by", claimant},
        {"cluster", log_hex(node->identity.cluster)},
        {"do",
         "stop this node, run coordd recover --rejoin on its data directory, and start it again. To keep "
         "this cluster instead, stop the other one, delete the file '" CLAIMED_FILE "' and restart"});
}

void foreign_peers_begin(struct node *node)
{
    char claimant[RAFT_NAME_SIZE] = "";
    if (foreign_peers_wanted(node)) node->cluster.foreign_peers.state = BELONGING_PROBE;
    if (!node->raft || !small_file_exists(node->settings.data_dir, CLAIMED_FILE)) return;
    small_file_read(node->settings.data_dir, CLAIMED_FILE, claimant, sizeof claimant - 1);
    yield(node, claimant);
}

/* A node that resumes after a pause can still believe in its old leader, so the links must confirm the quorum. */
static bool has_quorum(const struct node *node)
{
    const struct raft_config *config = raft_config_in_force(node->raft);
    size_t reached = 0;
    for (size_t i = 0; i < config->member_count; i++) {
        uint64_t id = config->members[i].node;
        reached += config->members[i].membership == RAFT_VOTER &&
                   (id == node->identity.node || peers_state(node->peers, id).up);
    }
    return node_is_alone(node) || (node->status.leader && reached >= raft_config_quorum(config));
}

uint8_t foreign_peers_standing(void *context, const char *name, bool dials, uint64_t expected)
{
    const struct node *node = context;
    if (foreign_peers_have_claimed(node)) return STANDING_YIELDED;
    const struct raft_member *member = former_members_look_up(node, name);
    if (!member) return 0;
    bool is_missing = member->node != node->identity.node && !peers_state(node->peers, member->node).up;
    /* Unrelated clusters often use the same names, so the address must be that member's, or one from the flags. */
    bool is_in_its_place = dials && (!expected || expected == member->node);
    return STANDING_KNOWS | (is_missing && is_in_its_place && has_quorum(node) ? STANDING_CLAIMS : 0);
}

/* Both nodes evaluate this for both sides, so each knows what the other one does. */
static bool yields(uint8_t own, uint8_t others, bool has_same_lineage)
{
    struct other_cluster other = {.claims = others & STANDING_CLAIMS,
                                  .is_known = own & STANDING_KNOWS,
                                  .has_same_lineage = has_same_lineage};
    struct belonging_facts facts = {.state = own & STANDING_YIELDED ? BELONGING_YIELD : BELONGING_SERVE,
                                    .other = &other};
    return belonging_decide(&facts) == BELONGING_YIELD;
}

bool foreign_peers_meet(void *context, const struct peers_meeting *meeting)
{
    struct node *node = context;
    bool has_same_lineage = lineage_of(meeting->cluster) == lineage_of(node->identity.cluster);
    if (!foreign_peers_have_claimed(node) && yields(meeting->ours, meeting->theirs, has_same_lineage)) {
        yield(node, meeting->name);
        int error = small_file_write(node->settings.data_dir, CLAIMED_FILE, slice_text(meeting->name), true);
        if (error) LOG(WARN, "cannot store the claim, so a restart would end it", {"why", strerror(-error)});
    }
    return yields(meeting->theirs, meeting->ours, has_same_lineage);
}

void foreign_peers_tick(struct node *node)
{
    struct foreign_peers *foreign = &node->cluster.foreign_peers;
    if (!foreign->dialed_ms) foreign->dialed_ms = node->now_ms;
    struct belonging_facts facts = {.state = foreign->state,
                                    .listened = node->now_ms >= foreign->dialed_ms + PROBE_MS};
    if (foreign_peers_wanted(node)) {
        facts.named_peers = named_peers(node);
        facts.foreign_peers = peers_state(node->peers, 0).foreign;
    }
    foreign->state = belonging_decide(&facts);
    if (foreign->state == facts.state) return;
    if (foreign->state == BELONGING_REFUSE)
        LOG(ERROR, "not serving: " PROBLEM, {"cluster", log_hex(node->identity.cluster)},
            {"do", "choose the cluster to keep, stop all nodes of the others, run coordd recover --rejoin on "
                   "them and start them again. If this node is meant to be separate, start it without those "
                   "flags"});
    else if (facts.state == BELONGING_REFUSE)
        LOG_FACT(INFO, "serving again: another node has joined this cluster");
}

bool foreign_peers_allow_serving(const struct node *node)
{
    return node->cluster.foreign_peers.state == BELONGING_SERVE;
}

bool foreign_peers_have_claimed(const struct node *node)
{
    return node->cluster.foreign_peers.state == BELONGING_YIELD;
}

bool foreign_peers_ignore(const struct node *node, uint64_t member)
{
    return foreign_peers_have_claimed(node) && !addresses_named(node, node_member_name(node, member));
}

void foreign_peers_report(struct node *node, struct symptom_report *report)
{
    if (foreign_peers_have_claimed(node))
        SYMPTOM(report, &node->turn, FINDING_CLUSTER_SPLIT, "rejects requests, because " CLAIMED_PROBLEM ".");
    if (node->cluster.foreign_peers.state == BELONGING_REFUSE)
        SYMPTOM(report, &node->turn, FINDING_CLUSTER_SPLIT,
                "rejects requests, because the peers in its --initial-cluster or --join belong to another "
                "cluster.");
}

/* The operator needs these calls to compare the clusters and to back up the one that will be abandoned. */
static bool is_for_diagnosis(const struct call *call)
{
    const struct operation *operation = call->work.operation;
    return operation == operation_backup ||
           (operation->kind == OPERATION_CLUSTER && strcmp(operation->method, "GET") == 0);
}

bool foreign_peers_hold(struct node *node, struct call *call)
{
    if (foreign_peers_allow_serving(node) || is_for_diagnosis(call)) return false;
    if (node->cluster.foreign_peers.state == BELONGING_PROBE)
        postponed_add(node, call);
    else if (foreign_peers_have_claimed(node))
        pending_refuse(node->pending, call, OUTCOME_NO_LEADER, foreign_peers_claimed_detail);
    else
        pending_refuse(node->pending, call, OUTCOME_NO_LEADER,
                       PROBLEM "; the log of this node says what to do");
    return true;
}
