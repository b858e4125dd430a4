/* See symptoms.h. */
#include "coordd/node/cluster/symptoms.h"

#include "coordd/node/context.h"

#include <pthread.h>

enum { REPORT_VALID_MS = 5000 };

static pthread_mutex_t process_mutex = PTHREAD_MUTEX_INITIALIZER;

static void replace(struct buffer *buffer, struct slice bytes)
{
    buffer->size = 0;
    buffer_add_slice(buffer, bytes);
}

void node_set_symptoms(struct node *node, struct slice report)
{
    pthread_mutex_lock(&process_mutex);
    replace(&node->cluster.symptoms.of_process, report);
    pthread_mutex_unlock(&process_mutex);
}

bool node_shares_cluster_secret(const struct node *node)
{
    return node->cluster.symptoms.shares_cluster_secret;
}

struct symptom_report symptoms_begin(struct node *node)
{
    pthread_mutex_lock(&process_mutex);
    struct slice bytes = arena_copy(&node->turn, buffer_slice(&node->cluster.symptoms.of_process));
    pthread_mutex_unlock(&process_mutex);
    return symptom_report_decode(bytes, &node->turn);
}

void symptoms_receive(struct node *node, uint64_t from, const struct wire_symptoms *wire)
{
    struct member_symptoms *members = node->cluster.symptoms.members, *slot = members;
    if (!node_member(node, from)) return;
    for (size_t i = 1; i < RAFT_MEMBERS_MAX && slot->node != from; i++)
        if (members[i].node == from || members[i].received_ms < slot->received_ms) slot = &members[i];
    slot->node = from;
    slot->received_ms = node->now_ms;
    replace(&slot->report, wire->report);
    replace(&slot->counts, wire->counts);
}

static const struct member_symptoms *find_recent(const struct node *node, uint64_t id)
{
    const struct member_symptoms *members = node->cluster.symptoms.members;
    for (size_t i = 0; i < RAFT_MEMBERS_MAX; i++)
        if (members[i].node == id && node->now_ms < members[i].received_ms + REPORT_VALID_MS)
            return &members[i];
    return NULL;
}

struct slice symptoms_of(struct node *node, uint64_t id)
{
    const struct member_symptoms *member = find_recent(node, id);
    return member ? arena_copy(&node->turn, buffer_slice(&member->report)) : (struct slice){0};
}

bool symptoms_last_of(struct node *node, uint64_t id, struct slice *report)
{
    const struct member_symptoms *members = node->cluster.symptoms.members;
    *report = (struct slice){0};
    for (size_t i = 0; i < RAFT_MEMBERS_MAX; i++) {
        if (members[i].node != id) continue;
        *report = arena_copy(&node->turn, buffer_slice(&members[i].report));
        return true;
    }
    return false;
}

void symptoms_publish(struct node *node, const struct symptom_report *report)
{
    const struct raft_config *config = raft_config_in_force(node->raft);
    struct wire_symptoms wire = {.report = symptom_report_encode(report, &node->turn)};
    if (node->leader.term)
        wire.counts = slice_of(node->view.problems.counts, sizeof node->view.problems.counts);
    symptoms_receive(node, node->identity.node, &wire);
    node_broadcast(node, WIRE_SYMPTOMS, &wire);
    bool shared = config->member_count > 0;
    for (size_t i = 0; i < config->member_count; i++) {
        struct symptom_report other =
            symptom_report_decode(symptoms_of(node, config->members[i].node), &node->turn);
        shared &= fingerprints_overlap(report->cluster_secrets, other.cluster_secrets);
    }
    node->cluster.symptoms.shares_cluster_secret = shared;
}

void symptoms_adopt_counts(const struct node *node, uint64_t counts[FINDING_CODES])
{
    const struct member_symptoms *leader = find_recent(node, node->status.leader);
    if (leader && leader->node != node->identity.node &&
        leader->counts.size == FINDING_CODES * sizeof *counts &&
        strcmp(peer_info_of(node, leader->node).version, COORDD_VERSION) == 0)
        memcpy(counts, leader->counts.data, leader->counts.size);
}

void symptoms_free(struct node *node)
{
    struct symptoms *symptoms = &node->cluster.symptoms;
    buffer_free(&symptoms->of_process);
    for (size_t i = 0; i < RAFT_MEMBERS_MAX; i++) {
        buffer_free(&symptoms->members[i].report);
        buffer_free(&symptoms->members[i].counts);
    }
}
