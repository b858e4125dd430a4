/* When a session ends, the cluster immediately gives its waits and grants to other clients. No client of
 * this process may therefore rely on them beyond the session.
 *
 * Invariants:
 * 1. Every leader keeps the session at least until `until_ms`. The TTL counts from the first request for
 *    the session, and later from the first sending of a renewal that was confirmed.
 * 2. Streams that hold a grant are notified of the session's end before that time, by the node or else by
 *    the API threads (api/call/stream_queue.c). They are also notified before the node requests another
 *    session, because opening one ends the previous one. A frozen or dead process cannot notify its
 *    clients, so keepalive events carry the deadline in advance (coordd/watch/watch_hold.c), and a session
 *    that still holds a grant lives until it expires even after its successor was opened (open_session in
 *    lease_operations.c).
 * 3. The nonce of a request names the session that the new one succeeds. A request that arrives late,
 *    twice or at the next leader therefore ends no session that was opened since (follower_streams_open_session). */
#include "coordd/node/request/session.h"

#include "coordd/process/clock.h"
#include "coordd/node/context.h"
#include "coordd/watch/watch.h"

enum {
    NOTIFY_MS = 250, /* The time that the API threads need to notify clients of the session's end. */
    NODE_NOTIFY_MS = 2 * NOTIFY_MS,
    /* The low bits of a nonce identify the request. The bits above them hold the index of the entry that
     * opened the previous session. */
    RANDOM_BITS = 24
};

static uint64_t nonce_after(uint64_t session)
{
    uint64_t random_bits = random_number() % ((uint64_t)1 << RANDOM_BITS);
    return session >> LEASE_ENTRY_BITS << RANDOM_BITS | random_bits | 1;
}

bool session_follows(uint64_t nonce, uint64_t session)
{
    return ((session >> LEASE_ENTRY_BITS << RANDOM_BITS) ^ nonce) >> RANDOM_BITS == 0;
}

/* The TTL counts from the first request, because the leader cannot open the session any earlier. */
bool session_begin_request(struct node *node)
{
    struct session *session = &node->request.session;
    uint64_t last = lease_session_of(node->rows, node->identity.node);
    if (session->requested_ms &&
        node->now_ms < session->requested_ms + 5 * (uint64_t)node->settings.heartbeat_ms)
        return false;
    bool first = !session->nonce || !session_follows(session->nonce, last);
    if (first) session->nonce = nonce_after(last);
    if (first) session->until_ms = node->now_ms + SESSION_TTL_MS;
    session->requested_ms = node->now_ms;
    return true;
}

bool session_begin_renewal(struct node *node)
{
    if (node->now_ms < node->request.session.renewed_ms + SESSION_TTL_MS / 4) return false;
    node->request.session.renewed_ms = node->now_ms;
    return true;
}

void session_opened(struct node *node, uint64_t nonce, uint64_t lease)
{
    struct session *session = &node->request.session;
    if (nonce != session->nonce) return;
    session->id = lease;
    session->renewed_ms = session->since_ms = node->now_ms;
}

void session_end(struct node *node)
{
    node->request.session.id = node->request.session.requested_ms = 0;
}

bool session_is_late(const struct node *node)
{
    const struct session *session = &node->request.session;
    if (session->id || !session->requested_ms) return false;
    uint64_t last = lease_session_of(node->rows, node->identity.node),
             since_ms = session->until_ms - SESSION_TTL_MS;
    return session_follows(session->nonce, last) && node->now_ms >= since_ms + node_hold_ms(node);
}

void session_renewed(struct node *node, uint64_t session, uint64_t until_ms)
{
    if (session == node->request.session.id && until_ms > node->request.session.until_ms)
        node->request.session.until_ms = until_ms;
}

/* The node ends the streams first. The API threads end them a little later if the node has not done so. */
void session_publish(struct node *node)
{
    struct session *session = &node->request.session;
    uint64_t until_ms = session->id ? session->until_ms - NODE_NOTIFY_MS : 0;
    uint64_t held_until_ms = until_ms ? until_ms + NOTIFY_MS : 0;
    /* The save may have taken long, so now_ms would be too early. */
    bool is_valid = node->saved_ms < until_ms;
    /* The session may have been opened long ago, so it is renewed immediately. */
    if (session->id != session->published) session->renewed_ms = 0;
    session->published = session->id;
    /* Delay the request for the next session, so that the clients of the ended streams are notified
     * first. */
    if (watches_session(node->watches, is_valid ? session->id : 0, until_ms))
        session->requested_ms = node->saved_ms;
    if (node->view.held_until_ms == held_until_ms) return;
    node->view.held_until_ms = held_until_ms;
    mailbox_show(node->settings.mailbox, &node->view);
}
