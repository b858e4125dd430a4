#include "coord/grant/waiters.h"

#include "coord/access/access_later.h"
#include "coord/store/key.h"
#include "coord/level.h"
#include "coord/lease/lease.h"

static uint64_t session_of(const struct apply *apply, struct waiter waiter)
{
    bool attended = rule_holds(apply, RULE_WAITS_ATTENDED);
    return waiter.lease && !attended ? 0 : waiter.session;
}

/* A waiter that began at level 1 may have outlived its session. It is then not attached to the session,
 * and is removed when it reaches the front of the queue. */
void waiter_attach(struct apply *apply, struct waiter waiter, uint8_t primitive, struct slice tag)
{
    uint64_t session = session_of(apply, waiter);
    if (waiter.lease) lease_attach(apply, waiter.lease, primitive, tag);
    if (session && waiter_has_session(apply, waiter)) lease_attach(apply, session, primitive, tag);
    if (waiter.request) wait_register(apply, waiter.request, primitive, tag);
}

/* Detaching is harmless if the waiter is not attached. */
void waiter_detach(struct apply *apply, struct waiter waiter, uint8_t primitive, struct slice tag)
{
    if (waiter.lease) lease_detach(apply, waiter.lease, primitive, tag);
    if (waiter.session) lease_detach(apply, waiter.session, primitive, tag);
    if (waiter.request) wait_forget(apply, waiter.request);
}

void waiter_move(struct apply *apply, uint64_t *session, uint64_t *request, uint8_t primitive,
                 struct slice tag)
{
    waiter_detach(apply, (struct waiter){0, *session, *request}, primitive, tag);
    *session = apply->origin;
    if (*request) *request = apply->index;
    waiter_attach(apply, (struct waiter){0, *session, *request}, primitive, tag);
}

bool waiter_has_session(struct apply *apply, struct waiter waiter)
{
    uint64_t session = session_of(apply, waiter);
    struct lease_row row;
    return !session || lease_get(apply, session, &row);
}

enum outcome waiter_ended(struct apply *apply, struct waiter waiter)
{
    struct lease_row row;
    if (waiter.lease && !lease_get(apply, waiter.lease, &row)) return OUTCOME_LEASE_OVER;
    if (!waiter_has_session(apply, waiter)) return OUTCOME_SESSION_OVER;
    if (!rule_holds(apply, RULE_WAITS_ATTENDED)) return (enum outcome)0;
    if (!waiter.request) return OUTCOME_NOTHING;
    enum outcome refusal = access_wait_refusal(apply, waiter.request);
    if (refusal) return refusal;
    if (!access_is_known(apply, wait_by(apply, waiter.request))) return OUTCOME_UNAUTHENTICATED;
    return wait_is_fenced(apply, waiter.request) ? OUTCOME_FENCED : (enum outcome)0;
}

bool waiter_stays(struct apply *apply, struct waiter waiter, enum end_reason reason)
{
    return reason == END_CLIENT_GONE && waiter.lease && !rule_holds(apply, RULE_WAITS_ATTENDED);
}

bool waiters_next(struct apply *apply, struct slice queue, struct slice *place, const struct record *record,
                  void *row)
{
    struct key from = {.size = 0};
    struct slice key;
    key_bytes(&from, queue);
    key_bytes(&from, *place);
    if (place->size) key_byte(&from, 0);
    if (!row_next(apply, &from, queue.size, &key, record, row)) return false;
    *place = arena_copy(apply->arena, slice_skip(key, queue.size));
    return true;
}
