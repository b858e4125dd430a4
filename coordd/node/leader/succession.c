/* See succession.h. */
#include "coordd/node/leader/succession.h"

#include "base/min_max.h"
#include "coordd/process/log.h"
#include "coordd/node/cluster/peer_info.h"
#include "coordd/node/context.h"
#include "coordd/node/disk/disk_health.h"
#include "coordd/node/time/wall_clocks.h"

enum {
    CHECK_MS = 50,
    DRAIN_MS = 20000,
    TENURE_MS = 60000, /* How long a node that can lead keeps a leadership that it has received. */
    NEARER_MS = 10     /* A voter is much nearer if it saves this much, and half of the rest. */
};

static const struct {
    const char *reason, *message;
    uint64_t delay_ms, retry_ms;
} motives[MOTIVES] = {
    [MOTIVE_DELAYED] = {"distant", "transferring leadership to a node that is nearer to a quorum", 15000,
                        60000},
    [MOTIVE_DISTANT] = {"distant", "transferring leadership to a node that is nearer to a quorum", 10000,
                        60000},
    [MOTIVE_PRIORITY] = {"priority", "transferring leadership to a node with a higher priority", 5000, 60000},
    [MOTIVE_SLOW] = {"disk_slow", "the disk is slow: transferring leadership to a node with a faster disk", 0,
                     60000},
    [MOTIVE_UNFIT] = {"links_slow",
                      "writes are slow or stuck: transferring leadership to a node with better links", 0,
                      30000},
    /* The delay lets an operator who asked for this leader see it lead for a moment. */
    [MOTIVE_CLOCK] = {"clock_wrong",
                      "the clock is wrong: transferring leadership to a node with a correct clock", 3000,
                      10000},
    /* During the delay, the others report whether their disks are full too. Writes wait meanwhile. */
    [MOTIVE_FULL] = {"disk_full", "the disk is full: transferring leadership to another node", 1000, 2000},
};

struct candidate {
    uint64_t id, match;
    uint64_t flush_ms; /* 0 if it is unknown. */
    struct placement place;
    bool unstable;
    enum motive motive;
};

static bool is_slow(const struct candidate *candidate)
{
    return candidate->flush_ms > DISK_SLOW_MS;
}

static bool is_much_nearer(uint64_t one_ms, uint64_t other_ms)
{
    return one_ms && 2 * one_ms + NEARER_MS < other_ms;
}

static enum motive motive_for(const struct node *node, const struct placement *own,
                              const struct candidate *other)
{
    const struct disk_health *disk = &node->disk.health;
    if (peer_info_is_full(node, node->identity.node)) return MOTIVE_FULL;
    if (node->time.clock.wrong) return MOTIVE_CLOCK;
    if (fitness_prefers(node, other->id)) return MOTIVE_UNFIT;
    if (disk->slow && other->flush_ms && other->flush_ms <= disk->median_ms / 2) return MOTIVE_SLOW;
    if (is_slow(other) || other->place.unreached > own->unreached || other->place.priority < own->priority)
        return MOTIVE_NONE;
    if (other->unstable) return MOTIVE_NONE;
    if (other->place.priority > own->priority) return MOTIVE_PRIORITY;
    /* Under a write load, quorum_ms may date from before a change of the routes. */
    if (is_much_nearer(own->newest_ms, other->place.newest_ms)) return MOTIVE_NONE;
    if (is_much_nearer(other->place.quorum_ms, own->quorum_ms)) return MOTIVE_DISTANT;
    return is_much_nearer(other->place.newest_ms, own->newest_ms) ? MOTIVE_DELAYED : MOTIVE_NONE;
}

static bool is_better(const struct candidate *one, const struct candidate *other)
{
    if (one->motive != other->motive) return one->motive > other->motive;
    if (is_slow(one) != is_slow(other)) return is_slow(other);
    if (one->unstable != other->unstable) return other->unstable;
    if (one->place.priority != other->place.priority) return one->place.priority > other->place.priority;
    if (is_much_nearer(other->place.quorum_ms, one->place.quorum_ms)) return false;
    return is_much_nearer(one->place.quorum_ms, other->place.quorum_ms) || one->match > other->match;
}

static struct candidate best_candidate(const struct node *node)
{
    struct raft_peer_status peers[RAFT_MEMBERS_MAX];
    size_t count = raft_peers(node->raft, peers);
    struct placement own = distance_placement(node, node->identity.node);
    struct quorum_facts facts = quorum_facts_of(node, 0);
    struct candidate best = {0};
    bool sends_snapshot = false;
    /* A round trip includes the wait for this node's next turn. That load may follow the leadership. */
    uint64_t turn_ms = node->leader.succession.usual_turn_us / 1000;
    own.quorum_ms -= lesser(own.quorum_ms, turn_ms);
    own.newest_ms -= lesser(own.newest_ms, turn_ms);
    for (size_t i = 0; i < count; i++) {
        struct peer_info peer = peer_info_of(node, peers[i].node);
        enum member_problem problem = quorum_problem_now(node, peers[i].node);
        sends_snapshot |= problem == PROBLEM_NEEDS_SNAPSHOT;
        if (peers[i].membership != RAFT_VOTER || problem != PROBLEM_NONE || peer.clock.wrong) continue;
        const struct raft_member *member = raft_config_member(&facts.config, peers[i].node);
        if (member &&
            quorum_decide(&facts, QUORUM_TRANSFER, (size_t)(member - facts.config.members)) != QUORUM_SAFE)
            continue;
        struct candidate each = {peers[i].node,
                                 peers[i].match,
                                 peer.flush_ms,
                                 distance_placement(node, peers[i].node),
                                 fitness_is_unstable(node, peers[i].node),
                                 MOTIVE_NONE};
        each.motive = motive_for(node, &own, &each);
        if (!best.id || is_better(&each, &best)) best = each;
    }
    /* A better place is not worth starting the snapshot again. */
    if (sends_snapshot && best.motive < MOTIVE_SLOW) best.motive = MOTIVE_NONE;
    return best;
}

uint64_t succession_best(const struct node *node)
{
    return best_candidate(node).id;
}

/* A leader that has proved unfit counts as unstable, so leadership cannot bounce back to it within a tenure. */
static bool is_due(const struct succession *succession, const struct candidate *best, uint64_t now_ms)
{
    enum motive motive = succession->motive;
    bool in_tenure = succession->received_ms && now_ms < succession->received_ms + TENURE_MS;
    bool is_urgent = motive >= MOTIVE_CLOCK || (motive == MOTIVE_UNFIT && !best->unstable);
    if (motive == MOTIVE_NONE || (in_tenure && !is_urgent)) return false;
    return now_ms >= succession->since_ms + motives[motive].delay_ms &&
           now_ms >= succession->retry_ms[motive];
}

/* Under a write load, a long round trip is either a long route or a queue. A queue would follow the leadership,
 * unless the voter's links carry far more than the load. */
static bool carries_the_load(const struct node *node, uint64_t voter)
{
    const struct succession *succession = &node->leader.succession;
    uint64_t bytes = node->apply.bytes - succession->since_bytes;
    return fitness_exceeds(node, voter, bytes * 1000 / larger(node->now_ms - succession->since_ms, 1));
}

void succession_begin_turn(struct node *node, uint64_t busy_ms)
{
    node->leader.succession.turn_ms = busy_ms;
}

bool succession_is_draining(const struct node *node)
{
    struct raft_peer_status peers[RAFT_MEMBERS_MAX];
    size_t count = node->leader.succession.heir ? raft_peers(node->raft, peers) : 0;
    for (size_t i = 0; i < count; i++)
        if (peers[i].node == node->leader.succession.heir)
            return peers[i].match < raft_status(node->raft).last_index;
    return false;
}

/* An attempt lasts for one election timeout, in which a slow link may not deliver its queue. The next attempt follows in
 * the same turn, before any new entry is appended. */
static bool continue_transfer(struct node *node)
{
    struct succession *succession = &node->leader.succession;
    bool continues = succession->heir && node->now_ms < succession->unfit_ms + DRAIN_MS &&
                     raft_transfer(node->raft, succession->heir) == RAFT_ACCEPTED;
    if (continues) succession->reason = motives[MOTIVE_UNFIT].reason;
    if (!continues || !succession_is_draining(node)) succession->heir = 0;
    return continues;
}

void succession_check(struct node *node)
{
    struct succession *succession = &node->leader.succession;
    if (node->now_ms < succession->check_ms || raft_transferring(node->raft)) return;
    succession->check_ms = node->now_ms + CHECK_MS;
    if (continue_transfer(node)) return;
    succession->usual_turn_us = (7 * succession->usual_turn_us + 1000 * succession->turn_ms) / 8;
    struct candidate best = best_candidate(node);
    if (best.motive != succession->motive) {
        succession->since_ms = node->now_ms;
        succession->since_bytes = node->apply.bytes;
    }
    succession->motive = best.motive;
    bool due = is_due(succession, &best, node->now_ms);
    succession->wants_echoes = due && best.motive == MOTIVE_DELAYED;
    if (!due || (succession->wants_echoes && !carries_the_load(node, best.id))) return;
    succession->retry_ms[best.motive] = node->now_ms + motives[best.motive].retry_ms;
    dormancy_store_time(node);
    if (raft_transfer(node->raft, best.id) != RAFT_ACCEPTED) return;
    succession->reason = motives[best.motive].reason;
    if (best.motive == MOTIVE_UNFIT) {
        succession->unfit_ms = node->now_ms;
        succession->heir = best.id;
    }
    if (best.motive < MOTIVE_SLOW)
        LOG(INFO, motives[best.motive].message, {"to", node_member_name(node, best.id)});
    else
        LOG(WARN, motives[best.motive].message, {"to", node_member_name(node, best.id)},
            {"flush_ms", log_number(node->disk.health.median_ms)});
}

void succession_at_shutdown(struct node *node)
{
    node->leader.succession.tried_at_shutdown = true;
    if (raft_transfer(node->raft, succession_best(node)) == RAFT_ACCEPTED)
        node->leader.succession.reason = "stopping";
}

void succession_received(struct node *node)
{
    node->leader.succession.received_ms = node->now_ms;
}

void succession_stop_leading(struct node *node)
{
    node->leader.succession.reason = NULL;
    node->leader.succession.motive = MOTIVE_NONE;
    node->leader.succession.wants_echoes = false;
    node->leader.succession.heir = 0;
}

void succession_refresh(struct node *node)
{
    if (!raft_transferring(node->raft))
        node->leader.succession.reason = NULL;
    else if (!node->leader.succession.reason)
        node->leader.succession.reason = "asked";
}
