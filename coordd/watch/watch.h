/* Feeds the event streams of this node's clients, and keeps their long polls until something changes. All
 * of it runs on the node thread and reads the local state. Events come from committed entries, so any node
 * can serve them. README.md describes the design.
 *
 * Invariants:
 * 1. A watcher gets each event once and in order, and no bookmark between two events of one revision.
 * 2. A stream is known here from the successful response to its call until the batch with `last`.
 * 3. A call that is kept here gets exactly one response. */
#ifndef COORDD_WATCH_H
#define COORDD_WATCH_H

#include "coord/apply.h"
#include "coord/operation_set.h"
#include "coord/event.h"
#include "coordd/watch/held.h"
#include "coordd/node/request/pending.h"

enum {
    WATCH_HEARTBEAT_MS = 5000,
    WATCH_WINDOW = 256 * 1024,       /* A watcher with this many unsent bytes is paused. */
    WATCH_NARROW_WINDOW = 16 * 1024, /* the window while all chunks together exceed their budget */
    WATCH_AHEAD_MS = 2000 /* how long a watch waits for a revision that this node has not reached */
};

struct watches;

struct watches *watches_new(struct pending *pending, const struct lease_clock *leases);
void watches_free(struct watches *watches);

/* The node's current state. Pass it to watches_see before any other function in an iteration, and again
 * whenever it changes. */
struct watches_view {
    struct rows *rows;
    uint64_t applied, term, time_ms; /* of the last applied entry */
    uint64_t idle_ms;                /* the time since that entry, which reads add to time_ms */
    uint64_t ahead_ms;               /* the offset from entry time to wall-clock time */
    uint64_t now_ms;
    uint64_t latest_ms; /* the latest clock reading of this iteration; after now_ms if a flush took long */
    uint64_t no_leader_since_ms; /* since when no leader has been known; 0 while one is known */
    bool awaits_quorum; /* This node is the leader, and its followers are late. Large revisions then wait. */
    bool awaits_renewals; /* A long turn has delayed renewals. Watchers that are not live then wait. */
    const struct operation_set *suspended; /* The queries that must not run, or NULL. */
};
void watches_see(struct watches *watches, const struct watches_view *view);

/* Opens the stream of a STREAM call. The response goes through `pending`, now or soon, and after a success
 * the stream is fed. */
void watches_open(struct watches *watches, struct call *call);
/* Sets the node's session (0: none), to which the grants of hold streams are attached, and the time until
 * which it is valid. Hold streams end as lost after that time, or immediately if the session has changed.
 * Returns true if this call has ended any. */
bool watches_session(struct watches *watches, uint64_t session, uint64_t until_ms);
/* Returns a list of the grants whose streams have ended, and on which no holder can rely any more: it has closed the
 * stream, or the times in its events have passed. The caller undoes and frees them. */
struct held *watches_ended(struct watches *watches);
/* Decides whether a QUERY that has just run in `apply` must wait. Returns true if nothing has changed
 * since the client's revision, or if its condition does not hold yet; the call is then kept until that
 * changes or its wait ends. It also keeps a call that continues a list after an empty page. Returns false
 * if the caller must respond with `answer`, which is the result in `apply` or UNCHANGED. */
bool watches_keep(struct watches *watches, struct call *call, struct apply *apply, struct answer *answer);
/* Call this for every applied entry, even one without events. The data of an event is filled in only if a
 * watcher needs it. Most leases end without an event, so `leases` reports those. */
void watches_applied(struct watches *watches, struct arena *arena, uint64_t index, struct event *events,
                     const struct lease_change *leases);
/* Call this when a snapshot has replaced the state, and before watches_see. */
void watches_switched(struct watches *watches);

/* Call this when permissions have changed. It ends the streams that may no longer be read, and runs the
 * long polls again. */
void watches_access(struct watches *watches);
/* The node now accepts these admin tokens. The streams and long polls of any other admin token end. */
void watches_admins(struct watches *watches, const struct admin_ids *admins);
/* Ends the streams whose JWTs have expired by that entry time. */
void watches_expire(struct watches *watches, uint64_t time_ms);

void watches_gone(struct watches *watches, uint64_t number);
/* Ends a hold stream that its client has not closed. */
void watches_drop_hold(struct watches *watches, uint64_t number);
bool watches_have_holders(const struct watches *watches);
void watches_credit(struct watches *watches, uint64_t number, uint64_t bytes);
/* Sends the stream a "progress" message with the applied revision, now or as soon as the stream is live. */
void watches_progress(struct watches *watches, uint64_t number);

/* Does a bounded amount of work: catching up from the history, sending large revisions and initial states,
 * running long polls and sending heartbeats. */
void watches_turn(struct watches *watches);
/* Returns a list of the calls that the node must run again like new ones. If a call's wait has ended,
 * `wait_expired` is set. */
struct call_chain watches_due(struct watches *watches);
/* Passes the new batches to the API threads. Call this after pending_deliver. */
void watches_post(struct watches *watches);
/* Returns when watches_turn must run next, or UINT64_MAX. */
uint64_t watches_next_ms(const struct watches *watches);
/* Ends every stream with a final event, and rejects every call that is kept. Hold streams stay open until a
 * second call, so that their clients can close them when they have stopped working. */
void watches_stop(struct watches *watches);
/* Does the same while the node cannot keep up with the cluster. Hold streams remain until their session ends, and with
 * `keeps_stale` so do the long polls that accept stale data. Patient streams remain too. */
void watches_withdraw(struct watches *watches, enum outcome outcome, const char *cause, bool keeps_stale);
/* Ends the streams that have exactly this patience, except for hold streams. */
void watches_end_streams(struct watches *watches, enum patience patience, const char *cause);

struct watches_counts {
    size_t streams, live, kept; /* current counts */
    uint64_t resets;            /* streams that ended because the history had been trimmed past them */
};
struct watches_counts watches_counts(const struct watches *watches);
void watches_check(const struct watches *watches);

#endif
