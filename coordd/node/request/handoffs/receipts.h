/* Saves a round trip when an object is handed to a waiter at a distant follower.
 *
 * Such a follower cannot confirm its presence in time for the entry that makes the offer (presence.h), and
 * its own wait.take would start only after it has learned of the commit. It therefore sends a *receipt*
 * whenever it has received entries while all of its waiters are connected. If a receipt covers the entry of
 * an offer, the leader proposes the wait.take itself. No command waits for a receipt.
 *
 * The follower gives its word under the conditions of presence.h, and after the offer's entry was appended.
 * The leader uses it for one heartbeat interval. The follower still sends its own wait.take, which then does
 * nothing, so a receipt or an offer that is forgotten here costs only time. */
#ifndef COORDD_NODE_REQUEST_HANDOFFS_RECEIPTS_H
#define COORDD_NODE_REQUEST_HANDOFFS_RECEIPTS_H

#include "coordd/node/wire.h"
#include "raft/raft.h"

struct apply;
struct node;

enum { RECEIPT_OFFERS_MAX = 64 };

struct receipts {
    uint64_t sent_index; /* The end of this follower's log when it last considered a receipt. */
    struct receipt {
        struct wire_receipt newest;
        uint64_t arrived_ms;
        struct receipt_offer {
            uint64_t wait, entry;
        } offers[RECEIPT_OFFERS_MAX]; /* The offers to this session that no receipt has covered yet. */
        size_t offer_count;
    } sessions[RAFT_MEMBERS_MAX];
};

void receipts_receive(struct node *node, uint64_t from, const struct wire_receipt *wire);
/* The leader calls this for each entry that it has applied. */
void receipts_note_offers(struct node *node, const struct apply *apply);
/* Call this in each turn after the frames and calls. It sends a receipt, or accepts the covered offers. */
void receipts_turn(struct node *node);

#endif
