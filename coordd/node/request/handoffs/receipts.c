/* See receipts.h. */
#include "coordd/node/request/handoffs/receipts.h"

#include "coord/lease/lease.h"
#include "coord/grant/offer.h"
#include "coord/grant/wait.h"
#include "coordd/node/context.h"
#include "coordd/node/propose.h"

enum { LONG_TRIP_MS = 50 }; /* More than a write load usually adds to the round trip of a nearby follower. */

/* The shortest round trip does not grow under a write load, so only the current one shows a longer route. */
static bool is_distant(const struct node *node)
{
    uint64_t leader = node->status.leader;
    return distance_to_peer_ms(node, leader) > PRESENCE_WAIT_MS ||
           distance_current_ms(node, node->identity.node, leader) > LONG_TRIP_MS;
}

/* A log that ends in the current term equals the leader's up to that entry. */
static void send_receipt(struct node *node)
{
    const struct raft_status *status = &node->status;
    if (status->last_index == node->request.receipts.sent_index) return;
    node->request.receipts.sent_index = status->last_index;
    if (status->last_term != status->term || !is_distant(node)) return;
    struct wire_receipt receipt = {presence_own_session(node), status->term, status->last_index};
    if (receipt.session) node_send(node, status->leader, WIRE_RECEIPT, &receipt);
}

/* Returns the slot of the session, or else the one that has been unused for longest. */
static struct receipt *slot_of(struct receipts *receipts, uint64_t session)
{
    struct receipt *oldest = receipts->sessions;
    for (struct receipt *each = oldest; each < receipts->sessions + RAFT_MEMBERS_MAX; each++) {
        if (each->newest.session == session) return each;
        if (each->arrived_ms < oldest->arrived_ms) oldest = each;
    }
    return oldest;
}

void receipts_receive(struct node *node, uint64_t from, const struct wire_receipt *wire)
{
    if (wire->term != node->leader.term || wire->session != lease_session_of(node->rows, from)) return;
    struct receipt *receipt = slot_of(&node->request.receipts, wire->session);
    if (receipt->newest.session != wire->session || receipt->newest.term != wire->term)
        receipt->offer_count = 0;
    receipt->newest = *wire;
    receipt->arrived_ms = node->now_ms;
}

void receipts_note_offers(struct node *node, const struct apply *apply)
{
    for (const struct answer *answer = apply->answers.first; answer; answer = answer->link.next) {
        uint64_t session = answer->offered ? offer_session(apply->rows, apply->arena, answer->to_index) : 0;
        if (!session) continue;
        struct receipt *receipt = slot_of(&node->request.receipts, session);
        if (receipt->newest.session != session || receipt->offer_count == RECEIPT_OFFERS_MAX) continue;
        receipt->offers[receipt->offer_count++] = (struct receipt_offer){answer->to_index, apply->index};
        node_run_again(node);
    }
}

static void accept_covered(struct node *node, struct receipt *receipt)
{
    if (receipt->newest.term != node->leader.term ||
        node->now_ms > receipt->arrived_ms + node->settings.heartbeat_ms)
        return;
    size_t kept = 0;
    for (size_t i = 0; i < receipt->offer_count; i++) {
        struct receipt_offer offer = receipt->offers[i];
        if (offer.entry > receipt->newest.index)
            receipt->offers[kept++] = offer;
        else if (offer_session(node->rows, &node->arena, offer.wait))
            node_propose(node, operation_wait_take, &(struct wait_take_args){offer.wait}, 0, 0);
        arena_reset(&node->arena);
    }
    receipt->offer_count = kept;
}

void receipts_turn(struct node *node)
{
    if (node->status.role == RAFT_FOLLOWER && node->status.leader) send_receipt(node);
    for (size_t i = 0; node->leader.term && i < RAFT_MEMBERS_MAX; i++)
        accept_covered(node, &node->request.receipts.sessions[i]);
}
