/* The node's session: the lease to which is attached what this process has clients for: waits, and what
 * streams hold. The others give that away as soon as the session is over, so nothing here may outlive it.
 *
 * 1. `session_until_ms` is what a leader surely keeps to: its time counts from the first asking for the
 *    session, then from the first sending of a renewal that was confirmed.
 * 2. Streams that hold something are told of its end before that time, by the node or else by the api threads
 *    (api/http/http_stream.c); and before another session is asked for, whose beginning ends the one before. A
 *    frozen or dead process can tell nothing, so keepalive events give clients that time in advance
 *    (watch_hold.c), and a session that still holds a grant outlives its successor's beginning until it
 *    expires (open_session in lease_operations.c).
 * 3. Each session follows a certain one, which the nonce names. So a question for one that comes late, twice,
 *    or to the next leader ends no session that was opened since (proposals_session). */
#include "coordd/node/request/session.h"

#include "base/mutant.h"
#include "coordd/clock.h"
#include "coordd/node/context.h"
#include "coordd/watch/watch.h"

enum {
    TELL_MS = 250, /* for the api threads to tell clients of an end */
    NODE_TELLS_MS = 2 * TELL_MS,
    CHANCE_BITS = 24 /* of a nonce: which asking it is; above them the entry that opened the session before */
};

static uint64_t nonce_after(uint64_t session)
{
    uint64_t chance = random_number() % ((uint64_t)1 << CHANCE_BITS);
    return session >> LEASE_ENTRY_BITS << CHANCE_BITS | chance | 1;
}

bool session_follows(uint64_t nonce, uint64_t session)
{
    return ((session >> LEASE_ENTRY_BITS << CHANCE_BITS) ^ nonce) >> CHANCE_BITS == 0;
}

/* Whenever the leader opens it, that is later than the first asking. */
bool session_begin_request(struct node *node)
{
    uint64_t last = lease_session_of(node->rows, node->identity.node);
    if (node->request.session.requested_ms &&
        node->now_ms < node->request.session.requested_ms + 5 * (uint64_t)node->settings.heartbeat_ms)
        return false;
    bool first = !node->request.session.nonce || !session_follows(node->request.session.nonce, last);
    if (first) node->request.session.nonce = nonce_after(last);
    if (first || MUTANT(142)) node->request.session.until_ms = node->now_ms + SESSION_TTL_MS;
    node->request.session.requested_ms = node->now_ms;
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
    if (node->request.session.id || !node->request.session.requested_ms) return false;
    uint64_t last = lease_session_of(node->rows, node->identity.node),
             since_ms = node->request.session.until_ms - SESSION_TTL_MS;
    return session_follows(node->request.session.nonce, last) &&
           node->now_ms >= since_ms + node_hold_ms(node);
}

void session_renewed(struct node *node, uint64_t session, uint64_t until_ms)
{
    if (session == node->request.session.id && until_ms > node->request.session.until_ms)
        node->request.session.until_ms = until_ms;
}

/* The node ends such streams first, the api threads a little later. */
void session_publish(struct node *node)
{
    uint64_t until_ms = node->request.session.id ? node->request.session.until_ms - NODE_TELLS_MS : 0;
    uint64_t held_until_ms = MUTANT(146) ? UINT64_MAX : until_ms ? until_ms + TELL_MS : 0;
    bool sure = node->saved_ms < until_ms; /* a save may have taken long */
    if (node->request.session.id != node->request.session.published)
        node->request.session.renewed_ms = 0; /* it may be open since long */
    node->request.session.published = node->request.session.id;
    if (watches_session(node->watches, sure ? node->request.session.id : 0, until_ms))
        node->request.session.requested_ms = node->saved_ms; /* the next one: they are told before */
    if (node->view.held_until_ms == held_until_ms) return;
    node->view.held_until_ms = held_until_ms;
    mailbox_show(node->settings.mailbox, &node->view);
}
