/* See presence.h. */
#include "coordd/node/request/presence.h"

#include "coord/level.h"
#include "coord/primitive/lease/lease.h"
#include "coordd/node/context.h"
#include "coordd/node/request/pending.h"

/* The state of a healthy node is at most one heartbeat interval old. */
enum { STALE_HEARTBEATS = 2 };

static bool cluster_supports_presence(const struct node *node)
{
    return rule_holds(&(struct apply){.level = level_of(node->rows)}, RULE_OFFERS_CONFIRMED_EARLY);
}

/* Returns the position of `value` in `values`, or `count` if it is not there. */
static size_t find(const uint64_t *values, size_t count, uint64_t value)
{
    size_t position = 0;
    while (position < count && values[position] != value) position++;
    return position;
}

void presence_begin_turn(struct node *node, bool client_left)
{
    node->request.presence.client_left = client_left;
    node->request.presence.session_count = 0;
}

/* --- confirming --- */

/* Returns this node's session if the node has waiters and can confirm its presence, and otherwise 0. */
static uint64_t confirmed_session(const struct node *node)
{
    if (node->request.presence.client_left || !pending_waiters_are_connected(node->pending)) return 0;
    if (node->now_ms > node->apply.current_ms + STALE_HEARTBEATS * node->settings.heartbeat_ms) return 0;
    return cluster_supports_presence(node) ? node->request.session.id : 0;
}

void presence_announce(struct node *node)
{
    struct wire_presence confirmation = {.session = confirmed_session(node)};
    if (confirmation.session) node_send(node, node->status.leader, WIRE_PRESENCE, &confirmation);
}

/* A node that cannot confirm responds too, so that the leader stops waiting. */
void presence_receive_request(struct node *node, uint64_t from, const struct wire_presence *request)
{
    struct wire_presence confirmation = {confirmed_session(node), request->requested_ms};
    node_send(node, from, WIRE_PRESENCE, &confirmation);
}

/* --- the leader's side --- */

static void set_slow(struct presence *presence, uint64_t follower, bool slow)
{
    size_t position = find(presence->slow, presence->slow_count, follower);
    if (position < presence->slow_count) presence->slow[position] = presence->slow[--presence->slow_count];
    if (!slow) return;
    if (presence->slow_count == RAFT_MEMBERS_MAX) presence->slow_count = 0; /* It has former members. */
    presence->slow[presence->slow_count++] = follower;
}

static bool is_confirmed(const struct presence *presence, uint64_t session)
{
    return find(presence->sessions, presence->session_count, session) < presence->session_count;
}

void presence_receive(struct node *node, uint64_t from, const struct wire_presence *confirmation)
{
    struct presence *presence = &node->request.presence;
    uint64_t session = confirmation->session;
    if (!node->leader.term) return;
    bool in_time = from == presence->awaited || node->now_ms <= confirmation->requested_ms + PRESENCE_WAIT_MS;
    if (confirmation->requested_ms) set_slow(presence, from, !in_time);
    if (from == presence->awaited) presence->awaited = 0;
    if (!session || is_confirmed(presence, session) || presence->session_count == RAFT_MEMBERS_MAX) return;
    if (session == lease_session_of(node->rows, from))
        presence->sessions[presence->session_count++] = session;
}

struct list presence_sessions(struct node *node)
{
    const struct presence *presence = &node->request.presence;
    uint64_t own = confirmed_session(node);
    size_t count = presence->session_count;
    if (!own && (!count || !cluster_supports_presence(node))) return (struct list){0};
    uint64_t *sessions = arena_alloc(&node->turn, (count + 1) * sizeof *sessions);
    memcpy(sessions, presence->sessions, count * sizeof *sessions);
    if (own) sessions[count++] = own;
    return (struct list){sessions, count};
}

/* Returns the other member that has this session, or 0. */
static uint64_t follower_with(const struct node *node, uint64_t session)
{
    const struct raft_config *config = raft_config_in_force(node->raft);
    for (size_t i = 0; i < config->member_count; i++) {
        uint64_t member = config->members[i].node;
        if (member != node->identity.node && lease_session_of(node->rows, member) == session) return member;
    }
    return 0;
}

void presence_request(struct node *node, uint64_t session)
{
    struct presence *presence = &node->request.presence;
    if (presence->awaited || session == node->request.session.id || is_confirmed(presence, session)) return;
    uint64_t follower = cluster_supports_presence(node) ? follower_with(node, session) : 0;
    struct wire_presence request = {.requested_ms = node->now_ms};
    if (!follower || !node_send(node, follower, WIRE_PRESENCE_REQUEST, &request)) return;
    if (find(presence->slow, presence->slow_count, follower) < presence->slow_count) return;
    presence->awaited = follower;
    presence->requested_ms = node->now_ms;
}

uint64_t presence_awaited_until_ms(const struct node *node)
{
    const struct presence *presence = &node->request.presence;
    return presence->awaited ? presence->requested_ms + PRESENCE_WAIT_MS : 0;
}

void presence_stop_waiting(struct node *node)
{
    struct presence *presence = &node->request.presence;
    if (presence->awaited && node->now_ms >= presence_awaited_until_ms(node))
        set_slow(presence, presence->awaited, true);
    presence->awaited = 0;
}
