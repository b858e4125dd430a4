/* See presence.h. */
#include "coordd/node/request/handoffs/presence.h"

#include "coord/lease/lease.h"
#include "coordd/node/context.h"
#include "coordd/node/request/pending.h"

enum { RECENT_MS = 2 }; /* For how long a message from a peer shows that this node is still receiving. */

void presence_begin_turn(struct node *node, bool client_left)
{
    node->request.presence.client_left = client_left;
    node->request.presence.confirmation_count = 0;
}

/* --- confirming --- */

/* saved_ms includes the time that the turn has spent in a flush. */
static bool is_recent(const struct node *node, uint64_t time_ms)
{
    return node->saved_ms <= time_ms + RECENT_MS;
}

/* Returns true if the node has the entries up to `commit` or was up to date a moment ago. */
static bool has_caught_up(const struct node *node, uint64_t commit)
{
    return is_recent(node, node->apply.current_ms) ||
           (!node->apply.behind_since_ms && raft_committed(node->raft) >= commit);
}

/* Returns true if a follower has just heard from its leader, or a leader from a quorum. */
static bool is_in_contact(const struct node *node)
{
    return is_recent(node, node->status.heard_ms) && has_caught_up(node, node->status.commit_heard);
}

/* Returns this node's session if the node has waiters that it can confirm, and otherwise 0. */
static uint64_t connected_session(const struct node *node)
{
    if (node->request.presence.client_left || !pending_waiters_are_connected(node->pending)) return 0;
    if (node->request.places.by_index.count) return 0;
    return node->request.session.id;
}

uint64_t presence_own_session(const struct node *node)
{
    uint64_t session = connected_session(node);
    return session && is_in_contact(node) ? session : 0;
}

/* The leader may receive these commands in the same turn as the previous confirmation, which must not count
 * for them. */
void presence_announce(struct node *node)
{
    struct presence *presence = &node->request.presence;
    struct wire_presence confirmation = {.session = presence_own_session(node)};
    if (confirmation.session || presence->announced)
        node_send(node, node->status.leader, WIRE_PRESENCE, &confirmation);
    presence->announced = confirmation.session != 0;
}

/* The request shows that this node is receiving. A node that cannot confirm responds too, so that the leader
 * stops waiting. */
void presence_receive_request(struct node *node, uint64_t from, const struct wire_presence *request)
{
    struct wire_presence confirmation = {.requested_ms = request->requested_ms};
    if (has_caught_up(node, request->commit)) confirmation.session = connected_session(node);
    node_send(node, from, WIRE_PRESENCE, &confirmation);
}

/* --- the leader's side --- */

/* Returns the position of the member in `slow`, or slow_count if it is not there. */
static size_t find_slow(const struct presence *presence, uint64_t member)
{
    size_t position = 0;
    while (position < presence->slow_count && presence->slow[position] != member) position++;
    return position;
}

static void set_slow(struct presence *presence, uint64_t member, bool slow)
{
    size_t position = find_slow(presence, member);
    if (position < presence->slow_count) presence->slow[position] = presence->slow[--presence->slow_count];
    if (!slow) return;
    if (presence->slow_count == RAFT_MEMBERS_MAX) presence->slow_count = 0; /* It has former members. */
    presence->slow[presence->slow_count++] = member;
}

/* Records the reply to a request, and returns whether it came in time. If commands were still waiting for a
 * late reply, the leader itself was slow. */
static bool note_reply(struct node *node, uint64_t member, uint64_t requested_ms)
{
    struct presence *presence = &node->request.presence;
    bool in_time = node->now_ms <= requested_ms + PRESENCE_WAIT_MS;
    bool awaited = member == presence->awaited && requested_ms == presence->requested_ms;
    set_slow(presence, member, !in_time && !awaited);
    if (awaited) presence->awaited = 0;
    return in_time;
}

void presence_receive(struct node *node, uint64_t from, const struct wire_presence *wire)
{
    struct presence *presence = &node->request.presence;
    if (!node->leader.term) return;
    uint64_t session = lease_session_of(node->rows, from);
    bool requested = wire->requested_ms && note_reply(node, from, wire->requested_ms);
    if (!session || (wire->requested_ms && !requested)) return;
    size_t position = 0;
    while (position < presence->confirmation_count && presence->confirmations[position].session != session)
        position++;
    if (position == RAFT_MEMBERS_MAX) return;
    struct presence_confirmation *confirmation = &presence->confirmations[position];
    if (position == presence->confirmation_count) {
        *confirmation = (struct presence_confirmation){.session = session};
        presence->confirmation_count++;
    }
    if (requested)
        confirmation->for_all = wire->session == session;
    else
        confirmation->for_own = wire->session == session;
}

struct list presence_sessions(struct node *node, uint64_t origin)
{
    const struct presence *presence = &node->request.presence;
    uint64_t own = presence_own_session(node);
    size_t count = 0;
    if (!own && !presence->confirmation_count) return (struct list){0};
    if (!is_recent(node, node->now_ms)) return (struct list){0};
    uint64_t *sessions = arena_alloc(&node->turn, (presence->confirmation_count + 1) * sizeof *sessions);
    for (size_t i = 0; i < presence->confirmation_count; i++) {
        const struct presence_confirmation *confirmation = &presence->confirmations[i];
        if (confirmation->for_all || (confirmation->for_own && confirmation->session == origin))
            sessions[count++] = confirmation->session;
    }
    if (own) sessions[count++] = own;
    return (struct list){sessions, count};
}

static bool is_confirmed(struct node *node, uint64_t session, uint64_t origin)
{
    struct list confirmed = presence_sessions(node, origin);
    const uint64_t *sessions = confirmed.items;
    for (size_t i = 0; i < confirmed.count; i++)
        if (sessions[i] == session) return true;
    return false;
}

/* Sends a request to the follower that has this session. Returns that follower, or 0 if nothing was sent. */
static uint64_t ask_follower(struct node *node, uint64_t session)
{
    const struct raft_config *config = raft_config_in_force(node->raft);
    struct wire_presence request = {.requested_ms = node->now_ms, .commit = node->status.commit};
    for (size_t i = 0; i < config->member_count; i++) {
        uint64_t member = config->members[i].node;
        if (member != node->identity.node && lease_session_of(node->rows, member) == session)
            return node_send(node, member, WIRE_PRESENCE_REQUEST, &request) ? member : 0;
    }
    return 0;
}

/* A read round lets an idle leader hear from a quorum. Returns this node, or 0 if a round would not help. */
static uint64_t ask_quorum(struct node *node)
{
    struct presence *presence = &node->request.presence;
    if (!connected_session(node)) return 0;
    presence->round = raft_read(node->raft);
    presence->round_opened_ms = node->now_ms;
    return node->identity.node;
}

void presence_request(struct node *node, uint64_t session, uint64_t origin)
{
    struct presence *presence = &node->request.presence;
    if (presence->awaited || is_confirmed(node, session, origin)) return;
    uint64_t member = session == node->request.session.id ? ask_quorum(node) : ask_follower(node, session);
    if (!member || find_slow(presence, member) < presence->slow_count) return;
    presence->awaited = member;
    presence->requested_ms = node->now_ms;
}

void presence_check_round(struct node *node)
{
    struct presence *presence = &node->request.presence;
    if (!presence->round || raft_round_confirmed(node->raft) < presence->round) return;
    presence->round = 0;
    note_reply(node, node->identity.node, presence->round_opened_ms);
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
