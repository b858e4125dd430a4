/* Hold streams, which keep a grant for as long as they are open (lock.hold). Until the grant arrives, the
 * stream's call is treated as the command that acquires it. Then the watches feed the stream (watch.h),
 * and the command is undone if the stream ends before the grant does (watches_ended). */
#ifndef COORDD_HELD_H
#define COORDD_HELD_H

#include "api/call/mailbox.h"
#include "base/heap.h"
#include "coord/event.h"
#include "coord/grant/grant.h"
#include "coord/watch/watch.h"

/* If the call opens a hold stream, this turns it into a call of the acquiring command and returns true. */
bool held_prepare(struct call *call);
/* Turns the call back into the stream's call after the command's response. Returns true if the command
 * succeeded, so that the stream can begin. */
bool held_granted(struct call *call);

struct held {
    struct held *next;
    struct arena arena; /* owns everything that the fields below point to */
    struct watch_request request;
    const struct grant_kind *kind;
    const struct operation *undo;
    const void *undo_args;
    uint64_t token;
    uint64_t arrived_ms;        /* when the node received the request */
    uint64_t max_hold_until_ms; /* the earliest time at which max_hold may end the grant, or UINT64_MAX */
    uint64_t reported_until_ms; /* the end of the session that the last keepalive was based on */
    uint64_t promised_ms;       /* the latest time in any event */
    struct timer release;       /* in watches->lingering */
    bool dismissed;             /* The holder has been sent `end`, and gets no further keepalive. */
};

/* The call must have been granted. */
struct held *held_new(struct call *call);
/* Returns a copy whose command takes the grant away, so that its holder no longer passes a fence. */
struct held *held_dropped(const struct held *held);
void held_free(struct held *held);
/* Returns true if this event ends the grant. */
bool held_ends(const struct held *held, const struct event *event);
/* Returns false for an event that ends another holder's grant on the same object. */
bool held_concerns(const struct held *held, const struct event *event);

#endif
