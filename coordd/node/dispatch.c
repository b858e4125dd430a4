/* See dispatch.h. A sender that belongs to no cluster yet may only ask for the configuration, request to join
 * and report its version. */
#include "coordd/node/dispatch.h"

#include "coordd/process/log.h"
#include "coordd/node/cluster/addresses.h"
#include "coordd/node/cluster/cluster_request.h"
#include "coordd/node/cluster/incarnation.h"
#include "coordd/node/cluster/members.h"
#include "coordd/node/cluster/peer_info.h"
#include "coordd/node/cluster/reports.h"
#include "coordd/node/context.h"
#include "coordd/node/digests.h"
#include "coordd/node/disk/snapshot_receiver.h"
#include "coordd/node/disk/snapshot_sender.h"
#include "coordd/node/leader/contacts.h"
#include "coordd/node/leader/leadership.h"
#include "coordd/node/leader/lease_handoff.h"
#include "coordd/node/request/batching.h"
#include "coordd/node/request/follower_streams.h"
#include "coordd/node/request/presence.h"
#include "coordd/node/request/proposals.h"
#include "coordd/node/request/read_index.h"
#include "coordd/node/time/wall_clocks.h"
#include "coordd/node/wire.h"
#include "raft/message.h"

static void dispatch_raft(struct node *node, const struct peer_frame *frame, struct slice body)
{
    struct raft_message message;
    if (!raft_message_decode(body, &node->turn, &message) || message.from != frame->from) return;
    if (node->apply.overfull) message.entry_count = 0; /* The leader will notice the gap. */
    if (message.kind == RAFT_PRE_VOTE) members_notify_if_removed(node, frame->from);
    contacts_receive_message(node, &message);
    bool full = node->disk.ledger.level == SPACE_FULL;
    /* A node without free space must not accept a leadership transfer. */
    if (message.kind != RAFT_TIMEOUT_NOW || !full) raft_receive(node->raft, &message, node->now_ms);
}

static void dispatch_call(struct node *node, uint64_t from, const struct wire_call *wire)
{
    const struct operation *operation = operation_by_code(wire->code);
    if (operation && (operation->flags & OPERATION_AT_LEADER))
        question_remote_query(node, from, operation, wire);
    else
        cluster_request_receive(node, from, wire);
}

/* Handles the frames that carry the requests of clients between a follower and the leader. */
static void dispatch_request(struct node *node, uint64_t from, unsigned kind, const void *data)
{
    switch (kind) {
    case WIRE_PROPOSE:
        batching_receive(node, from, data);
        break;
    case WIRE_PRESENCE_REQUEST:
        presence_receive_request(node, from, data);
        break;
    case WIRE_PRESENCE:
        presence_receive(node, from, data);
        break;
    case WIRE_RECEIPT:
        receipts_receive(node, from, data);
        break;
    case WIRE_EXPECT:
        proposals_expected(node, data);
        break;
    case WIRE_REFUSE:
        proposals_refused(node, data);
        break;
    case WIRE_SESSION:
        follower_streams_open_session(node, from, data);
        break;
    case WIRE_READ_INDEX:
        question_remote_leases(node, from, data);
        break;
    case WIRE_READ_INDEX_REPLY:
    case WIRE_RENEWAL_REPLY:
        questions_receive_reply(node, data);
        break;
    case WIRE_RENEW:
        question_remote_renewal(node, from, data);
        break;
    case WIRE_RENEWED:
        question_renewal_receive(node, data);
        break;
    case WIRE_TTLS_WANTED:
        known_ttls_receive_wanted(node, from, data);
        break;
    case WIRE_TTLS:
        known_ttls_receive(node, data);
        break;
    case WIRE_CALL:
    case WIRE_CHANGE:
        dispatch_call(node, from, data);
        break;
    case WIRE_ANSWER:
        if (!question_read_receive(node, data)) cluster_request_receive_response(node, data);
        break;
    default:
        break;
    }
}

/* Handles the frames in which a peer describes itself. */
static void dispatch_report(struct node *node, uint64_t from, enum wire_kind kind, const void *data)
{
    if (kind == WIRE_FREE_SPACE) peer_info_update_free_space(node, from, data);
    if (kind == WIRE_SYMPTOMS) symptoms_receive(node, from, data);
    if (kind == WIRE_HEALTH) peer_info_update_health(node, from, data);
    if (kind == WIRE_ETCD_URL) peer_info_update_etcd_url(node, from, data);
    if (kind == WIRE_IDLE) idle_follower_receive(node, from, data);
    if (kind == WIRE_LINKS) peer_info_update_links(node, from, data);
}

static void dispatch_lease_times(struct node *node, uint64_t from, unsigned kind, const void *data)
{
    switch (kind) {
    case WIRE_REMAINING_TTLS:
        lease_handoff_receive(node, data);
        break;
    case WIRE_RENEWALS:
        contacts_receive_renewals(node, data);
        break;
    case WIRE_CONTACTS_REQUEST:
        contacts_receive_request(node, from, data);
        break;
    case WIRE_CONTACTS:
        contacts_receive_copy(node, from, data);
        break;
    default:
        break;
    }
}

static void dispatch_record(struct node *node, uint64_t from, enum wire_kind kind, const void *data)
{
    switch (kind) {
    case WIRE_PROPOSE:
    case WIRE_PRESENCE_REQUEST:
    case WIRE_PRESENCE:
    case WIRE_RECEIPT:
    case WIRE_EXPECT:
    case WIRE_REFUSE:
    case WIRE_SESSION:
    case WIRE_READ_INDEX:
    case WIRE_READ_INDEX_REPLY:
    case WIRE_RENEWAL_REPLY:
    case WIRE_CALL:
    case WIRE_CHANGE:
    case WIRE_ANSWER:
    case WIRE_RENEW:
    case WIRE_RENEWED:
    case WIRE_TTLS_WANTED:
    case WIRE_TTLS:
        dispatch_request(node, from, kind, data);
        break;
    case WIRE_CHUNK:
        snapshot_receiver_chunk(node, from, data);
        break;
    case WIRE_CHUNK_TAKEN:
        snapshot_sender_acknowledged(node, from, data);
        break;
    case WIRE_REMOVED:
        members_receive_removed(node, data);
        break;
    case WIRE_DIGEST:
        digests_receive(node, from, data);
        break;
    case WIRE_ADDRESSES:
        addresses_receive(node, data);
        break;
    case WIRE_CLOCK:
        wall_clocks_receive(node, from, data);
        break;
    case WIRE_REMAINING_TTLS:
    case WIRE_RENEWALS:
    case WIRE_CONTACTS_REQUEST:
    case WIRE_CONTACTS:
        dispatch_lease_times(node, from, kind, data);
        break;
    case WIRE_RELAYED_INCARNATION:
        incarnation_receive_relayed(node, from, data);
        break;
    case WIRE_FREE_SPACE:
    case WIRE_SYMPTOMS:
    case WIRE_HEALTH:
    case WIRE_ETCD_URL:
    case WIRE_LINKS:
    case WIRE_IDLE:
        dispatch_report(node, from, kind, data);
        break;
    case WIRE_ABOUT:
    case WIRE_INCARNATION:
    case WIRE_RAFT:
    case WIRE_JOIN:
    case WIRE_JOIN_OBSERVER:
    case WIRE_FOUNDED:
    case WIRE_FOUNDING:
    case WIRE_RESTORED:
        break;
    }
}

static void dispatch_frame(struct node *node, const struct peer_frame *frame)
{
    struct slice body = frame->body;
    enum wire_kind kind = wire_take_kind(&body);
    if (kind == WIRE_RAFT) {
        if (frame->cluster) dispatch_raft(node, frame, body);
        return;
    }
    const struct record *record = kind ? wire_record(kind) : NULL;
    if (!record) return;
    void *data = arena_alloc(&node->turn, record->size);
    if (!record_decode(record, data, body, &node->turn)) {
        LOG(WARN, "dropped a peer message that cannot be decoded",
            {"from", node_member_name(node, frame->from)});
    } else if (kind == WIRE_JOIN || kind == WIRE_JOIN_OBSERVER) {
        if (members_accept_join(node, frame->from, data))
            cluster_request_join(node, frame->from, data, kind == WIRE_JOIN_OBSERVER);
    } else if (kind == WIRE_FOUNDING) {
        members_send_configuration(node, frame->from);
    } else if (kind == WIRE_ABOUT) { /* A node that wants to join sends this too. */
        reports_receive(node, frame->from, data);
        /* A removed learner or observer requests no votes, but it repeats this frame. */
        if (frame->cluster && node->leader.term) members_notify_if_removed(node, frame->from);
    } else if (frame->cluster && kind == WIRE_INCARNATION) {
        incarnation_receive(node, frame, data);
    } else if (frame->cluster) {
        dispatch_record(node, frame->from, kind, data);
    }
}

static void dispatch_greeting(struct node *node, const struct peer_frame *frame)
{
    if (frame->cluster) incarnation_greeted(node, frame);
    reads_forget_responses(node, frame->from);
    reports_greeted(node, frame->from);
    members_greeted(node, frame);
}

void dispatch_frames(struct node *node, const struct peer_frame *frames)
{
    for (const struct peer_frame *frame = frames; frame; frame = frame->link.next) {
        if (frame->gone)
            leadership_peer_exited(node, frame->from);
        else if (frame->arriving)
            raft_arriving(node->raft, frame->from, node->now_ms);
        else if (frame->greeting)
            dispatch_greeting(node, frame);
        else
            dispatch_frame(node, frame);
        leadership_refresh(node);
    }
}

void dispatch_greetings(struct node *node, const struct peer_frame *frames)
{
    for (const struct peer_frame *frame = frames; frame; frame = frame->link.next)
        if (frame->greeting)
            dispatch_greeting(node, frame);
        else if (frame->body.size && (frame->body.data[0] == WIRE_HEALTH ||
                                      frame->body.data[0] == WIRE_LINKS || frame->body.data[0] == WIRE_ABOUT))
            /* The diagnosis and the ledger must stay current. */
            dispatch_frame(node, frame);
}
