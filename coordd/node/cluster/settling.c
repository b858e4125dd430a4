/* See settling.h. */
#include "coordd/node/cluster/settling.h"

#include "base/min_max.h"
#include "coordd/node/context.h"
#include "coordd/peers/peers.h"

enum {
    MARGIN_MS = 15 * 1000,   /* Clients wait longer while their renewals are slow. */
    WAIT_MAX_MS = 40 * 1000, /* The preStop hook of a Kubernetes pod waits no longer. */
    PERIOD_MS = 60 * 1000,   /* Clients that are moving count at no node, so a crowd is remembered. */
};

void node_set_reconnect_ms(struct node *node, uint64_t ms)
{
    node->cluster.settling.own_reconnect_ms = ms;
}

static void note_crowd(struct settling *settling, uint64_t reconnect_ms, uint64_t now_ms)
{
    uint64_t period = now_ms / PERIOD_MS;
    if (period != settling->period) {
        settling->peaks_ms[1] = period == settling->period + 1 ? settling->peaks_ms[0] : 0;
        settling->peaks_ms[0] = 0;
        settling->period = period;
    }
    settling->peaks_ms[0] = larger(settling->peaks_ms[0], lesser(reconnect_ms, WAIT_MAX_MS - MARGIN_MS));
}

/* A flapping member counts only once, so that it cannot block restarts permanently. */
static void note_change(struct settling *settling, struct settling_member *member, uint64_t now_ms)
{
    uint64_t peak_ms = larger(settling->peaks_ms[0], settling->peaks_ms[1]);
    if (member->up) member->awaited = now_ms >= member->stable_ms;
    member->stable_ms = peak_ms ? now_ms + peak_ms + MARGIN_MS : 0;
    if (member->awaited) settling->until_ms = larger(settling->until_ms, member->stable_ms);
}

static void check_member(struct node *node, struct settling_member *member)
{
    bool up = node_member(node, member->node) && peers_state(node->peers, member->node).up;
    if (up != member->up) note_change(&node->cluster.settling, member, node->now_ms);
    member->up = up;
    if (!node_member(node, member->node)) *member = (struct settling_member){0};
}

static struct settling_member *find_member(struct settling *settling, uint64_t id)
{
    for (size_t i = 0; i < RAFT_MEMBERS_MAX; i++)
        if (settling->members[i].node == id) return &settling->members[i];
    return NULL;
}

/* The first connection to a member moves no clients. */
static void track_member(struct node *node, uint64_t id)
{
    struct settling_member *unused = find_member(&node->cluster.settling, 0);
    if (!unused || !node_member(node, id) || find_member(&node->cluster.settling, id)) return;
    if (peers_state(node->peers, id).up) *unused = (struct settling_member){.node = id, .up = true};
}

void settling_send(struct node *node, uint64_t to)
{
    struct settling *settling = &node->cluster.settling;
    struct wire_crowd crowd = {.reconnect_ms = settling->own_reconnect_ms};
    note_crowd(settling, crowd.reconnect_ms, node->now_ms);
    for (size_t i = 0; i < RAFT_MEMBERS_MAX; i++)
        if (settling->members[i].node) check_member(node, &settling->members[i]);
    track_member(node, to);
    crowd.settling_ms = larger(settling->until_ms, node->now_ms) - node->now_ms;
    if (crowd.reconnect_ms || crowd.settling_ms) node_send(node, to, WIRE_CROWD, &crowd);
}

void settling_receive(struct node *node, const struct wire_crowd *crowd)
{
    struct settling *settling = &node->cluster.settling;
    note_crowd(settling, crowd->reconnect_ms, node->now_ms);
    settling->reported_until_ms =
        larger(settling->reported_until_ms, node->now_ms + lesser(crowd->settling_ms, WAIT_MAX_MS));
}

uint64_t settling_remaining_ms(const struct node *node)
{
    const struct settling *settling = &node->cluster.settling;
    return larger(larger(settling->until_ms, settling->reported_until_ms), node->now_ms) - node->now_ms;
}
