/* The rows, invariants and functions that the election files share. README.md explains the design.
 *
 * Rows:
 *
 *     KEY_ELECTION name                -> election_row
 *     KEY_CANDIDATE name 0 place       -> candidacy: a waiting candidate
 *     KEY_CANDIDATE name 0 ff ff lease -> candidacy: the remembered place of a candidate that has left
 *     KEY_ELECTION_KEPT index name     -> empty (object.h)
 *
 * A place is the 9-byte sort key of a candidate. It consists of 255 minus the priority, and the index of
 * the entry that queued the candidate.
 *
 * Leases have these attachments: (name 0 't') for the term, (name 0 'c' place) for a candidate, (name 0 'p')
 * for a remembered place and (name 0 'm') for the timer of max_hold. The tag of a wait is (name 0 'c' place).
 *
 * Invariants:
 *
 * 1. An election has at most one leader. Its token is the index of the entry that elected it and is the
 *    election's highest, so an entry elects at most once.
 * 2. An election without a leader has no waiting candidates, unless electing the next one is deferred
 *    or waits for a former leader (grant/former.h).
 * 3. Only a transfer or a takeover elects a candidate out of queue order. A candidate that preempts the
 *    leader must also rank ahead of all waiting candidates.
 * 4. The leader's lease exists and has the attachment. The same is true of a candidate's lease and session
 *    (waiters.h).
 * 5. A lease has at most one candidate in an election, which either leads or waits. A node's session has
 *    one for each connection that campaigns through it (election.take). */
#ifndef COORDD_COORD_PRIMITIVE_ELECTION_H
#define COORDD_COORD_PRIMITIVE_ELECTION_H

#include "coord/event.h"
#include "coord/grant/former.h"
#include "coord/lease/max_hold.h"
#include "coord/object/object.h"
#include "coord/grant/waiters.h"
#include "coord/grant/grant_delivery.h"

enum {
    ELECTION_CODE = 5,
    ELECTION_RESIGN_CODE = 81,
    ELECTION_CHECK_CODE = 86,
    ELECTION_WAIT_MAX_MS = 600000,
    ELECTION_HISTORY = 16,
    ELECTION_CANDIDATES_MAX = 10000,
    ELECTION_KEPT_MAX = 10000,
    ELECTION_VALUE_MAX = 4096,
    ELECTION_PRIORITY_MAX = 255
};

/* The kinds of tags (object.h) that elections use in attachments, waits and timers. The letters are
 * stored. */
enum {
    ELECTION_TAG_TERM = 't',      /* the current leadership term */
    ELECTION_TAG_CANDIDATE = 'c', /* a candidate, followed by its place in the queue */
    ELECTION_TAG_PLACE = 'p',     /* the remembered place of a candidate that has left */
    ELECTION_TAG_MAX_HOLD = 'm',  /* the timer that limits the current term */
};

struct term {
    uint64_t token, lease, since_ms;
    struct slice candidate, value;
    uint64_t request; /* The entry of the request that waited for this term, or 0 if it did not wait. */
    /* The requests that were notified of the term. It is empty for a term from level 1. */
    struct grant_delivery delivery;
    uint64_t priority; /* It is also 0 for a term that began below level 3. */
    /* The leader's identity, if a connection holds the term. Otherwise the lease stores the identity. */
    struct slice by;
    uint64_t max_hold_ms, max_hold_timer; /* Both are 0 if the term has no limit (max_hold.h). */
};
static inline bool election_tracks_delivery(const struct term *term)
{
    return term->delivery.steps.size || term->delivery.before;
}

struct term_past {
    uint64_t token, since_ms, ended_ms, reason;
    struct slice candidate, detail;
};

struct election_row {
    const struct term *leader; /* NULL if there is no leader. */
    uint64_t candidates;       /* The number of waiting candidates. */
    uint64_t token;            /* The highest token ever granted. */
    uint64_t revision;         /* The index of the entry that last changed the election. */
    bool deferred;             /* Electing the next leader is deferred to a later entry. */
    struct list history;       /* struct term_past, newest first. */
    /* The request that the leader resign. Its since_ms is 0 if there is none. */
    struct yield_request yield;
    uint64_t former_wait; /* The `wait` of the former leader, or 0 if there is none. */
};

/* A request to become the leader. A candidate's row stores the same struct. */
struct candidacy {
    struct slice candidate, value;
    uint64_t priority, max_hold_ms;
    uint64_t lease, ttl_ms; /* If lease is 0, winning creates an implicit lease with this TTL. */
    uint64_t since_ms;      /* The time of the entry that brought the request. */
    uint64_t arrived;       /* The index of that entry, which is part of the candidate's place. */
    /* The entry whose request gets the response, or 0 if no client is listening. */
    uint64_t answer_index;
    uint64_t origin;    /* The session of the node that serves the client. */
    uint64_t until_ms;  /* The entry time at which the wait expires, or 0 if it began at level 1. */
    uint64_t preempted; /* The token of the term that this candidate has ended, or 0. */
    bool takes_over;    /* The request replaces a dead leader of the same name. Not stored. */
    bool preempts;      /* The request displaces a leader of lower priority. */
    bool preempts_now;  /* It does not wait for that leader to stop. Not stored. */
    bool asks_to_yield; /* While it is first in the queue, a leader of lower priority is asked to resign. */
    bool on_session;    /* The term is attached to `origin` instead of an implicit lease. */
};
static inline struct waiter election_waiter(const struct candidacy *candidacy)
{
    return (struct waiter){candidacy->lease, candidacy->origin, candidacy->answer_index};
}

/* An election that the current entry has loaded into memory. The entry changes it and then calls
 * election_save. */
struct election {
    struct apply *apply;
    struct slice name;
    struct election_row row;
    bool exists;  /* The election has a row. */
    bool changed; /* The row must be saved with a new revision. */
    bool noted;   /* The row must be saved, but clients cannot see the change, so the revision stays. */
};

/* --- election.c --- */
/* Responds with an error. `position` is the caller's position in the queue, or 0 if it has none. */
void election_refuse(struct election *election, enum outcome outcome, uint64_t position);
void election_senseless(struct apply *apply, const char *why);
void election_proclaim_value(struct election *election, struct slice value);

/* Returns the identity of the leader. */
struct slice election_by(const struct election *election);

/* --- election_campaign.c --- */
extern const struct record election_campaign_record, election_hold_record;
void election_campaign(struct apply *apply, const void *args);
void election_take(struct apply *apply, const void *args);
bool election_campaign_starts_lease(const void *arguments);
bool election_take_starts_lease(const void *arguments);
void election_hold(struct arena *arena, const void *args, struct watch_request *request);

/* --- election_term.c --- */
extern const struct record election_resign_record, election_resigned_record, election_proclaim_record,
    election_renewed_record, election_transfer_record, election_break_record, election_broken_record;
extern const struct grant_kind election_grant_kind;
void election_resign(struct apply *apply, const void *arguments);
uint64_t election_resign_successor(struct apply *apply, const void *arguments);
void election_proclaim(struct apply *apply, const void *arguments);
void election_renews(struct apply *apply, const void *arguments);
void election_renewed(struct apply *apply, const void *arguments, const struct renewal *renewals,
                      size_t count);
void election_transfer(struct apply *apply, const void *arguments);
void election_break(struct apply *apply, const void *arguments);
bool election_break_starts_lease(const void *arguments);

/* --- election_yield.c --- */
extern const struct record election_yield_record, election_yielding_record, election_yield_event_record;
void election_yield(struct apply *apply, const void *args);
/* Returns the name of the candidate that asks the leader to resign with `ask_to_yield`, or an empty slice. */
struct slice election_outranked_by(struct election *election);
/* Emits the event `yield` if this candidate, which has just joined the queue, is that candidate. */
void election_announce_challenger(struct election *election, const struct candidacy *candidacy);
/* Returns the pending request that the leader resign, or NULL. */
const struct yield_request *election_yield_of(struct election *election);
const struct yield_request *election_yield_of_tag(struct apply *apply, struct slice tag);

/* --- election_row.c --- */
void election_load(struct election *election, struct apply *apply, struct slice name);
/* Saves the election. If `changed` is set, its revision becomes the index of the entry. */
void election_save(struct election *election);
/* Iterates over the candidates in queue order. `place` is the cursor: it starts empty, and each call sets
 * it to the place of the candidate that was found. */
bool election_next(struct election *election, struct slice *place, struct candidacy *candidacy);
bool election_at(struct election *election, struct slice place, struct candidacy *candidacy);
void election_put(struct election *election, const struct candidacy *candidacy);
void election_delete(struct election *election, const struct candidacy *candidacy);
struct slice election_place(struct apply *apply, const struct candidacy *candidacy);
bool election_awaited_by(struct election *election, uint64_t lease, struct candidacy *candidacy);
struct key election_left_key(struct slice name, uint64_t lease);
bool election_attached(struct apply *apply, uint64_t lease, struct slice tag);
extern const struct record election_candidacy_record;
void election_check(struct rows *rows, struct arena *arena);

/* --- election_queue.c --- */
/* Returns whether the current entry has already elected a leader, and so cannot elect another. */
bool election_has_elected(const struct election *election);
/* Begins a term and responds to the candidate's request. */
void election_elect(struct election *election, const struct candidacy *candidacy);
void election_end_term(struct election *election, enum end_reason reason, struct slice detail);
void election_enqueue(struct election *election, const struct candidacy *candidacy);
void election_dequeue(struct election *election, const struct candidacy *candidacy);
/* If there is no leader, elects the first candidate that can still be elected. */
void election_advance(struct election *election);
void election_lease_ended(struct apply *apply, uint64_t lease, struct slice tag, enum end_reason reason);
/* Returns the shortest wait that outlasts the leader's time if its term is taken away now. */
uint64_t election_preemption_ms(const struct election *election);
/* Adds a detail to the error that the candidate has just received, if it could have preempted the leader. */
void election_explain_preemption(struct election *election, const struct candidacy *candidacy);
void election_wait_ended(struct apply *apply, uint64_t index, struct slice tag, enum end_reason reason);
void election_wait_moved(struct apply *apply, struct slice tag, uint64_t wait_ms);
void election_deferred(struct apply *apply, struct slice tag);

/* --- election_former.c --- */

/* Like election_end_term, but the leader becomes the former leader unless its lease has ended. */
void election_take_away(struct election *election, enum end_reason reason, struct slice detail);
/* Removes the former leader if it has this token. Returns whether it did. */
bool election_former_resigns(struct election *election, uint64_t token);
/* Loads the former leader and its priority. Returns false if there is none. */
bool election_former(struct election *election, struct former *former, uint64_t *priority);
/* Removes the former leader, if there is one, because a caller has declared it dead. */
void election_former_remove(struct election *election);
void election_former_ended(struct apply *apply, const struct former *former, enum end_reason reason);

/* --- election_place.c --- */
/* Remembers the place of a candidate that is leaving the queue because its client has disconnected or its
 * node has failed. Call it while the candidate is still attached to its lease. */
void election_remember_place(struct election *election, const struct candidacy *candidacy);
/* Gives the candidacy its lease's remembered place, if the candidate name and the priority are unchanged. */
void election_restore_place(struct election *election, struct candidacy *candidacy);
/* Deletes the lease's remembered place, if it has one. */
void election_forget_place(struct election *election, uint64_t lease);
void election_timer(struct apply *apply, uint64_t at_ms, struct slice tag);
void election_check_places(struct apply *apply);

/* --- election_view.c --- */
enum election_event {
    ELECTION_ELECTED = 1,
    ELECTION_PROCLAIMED,
    ELECTION_ENDED,
    ELECTION_YIELD,
    ELECTION_EVENTS = ELECTION_YIELD
};
extern const struct event_kind election_events[ELECTION_EVENTS];
/* The names that elections use for the values of enum end_reason. They lack the reasons that cannot end a
 * term, so END_MAX_HOLD is stored as ELECTION_END_MAX_HOLD. */
enum { ELECTION_END_MAX_HOLD = END_CLIENT_GONE + 1 };
extern const char *const election_reason_choices[];
/* A term, as responses show it. */
struct term_view {
    struct slice name;
    struct term term;
    uint64_t expires_in_ms, waited_ms;
    bool current;
    struct slice by;
};
struct election_name_args {
    struct slice name;
};
struct election_token_args {
    struct slice name;
    uint64_t token;
};
extern const struct record election_name_record, election_token_record, election_list_args_record;
extern const struct record election_held_record, election_term_record, election_view_record,
    election_list_record, election_check_record, election_leader_value_record;
/* Returns the details of an error response, as a struct of election_held_record. */
const void *election_facts(struct election *election, uint64_t position);
/* Returns the same details, and how the term with this token ended. */
const void *election_facts_of_token(struct election *election, uint64_t token);
/* Returns the current term, as a struct of election_term_record. */
const void *election_term(struct election *election, uint64_t waited_ms);
/* Emits an event about the leader's term. `past` describes the term if it has ended, and is NULL
 * otherwise. */
void election_emit(struct election *election, enum election_event event, const struct term_past *past);
void election_get(struct apply *apply, const void *args);
void election_leader_value(struct apply *apply, const void *args);
void election_list(struct apply *apply, const void *args);
void election_check_token(struct apply *apply, const void *args);
struct slice election_path(struct apply *apply, struct slice tag);
uint64_t election_waiters(struct apply *apply, struct slice tag);

extern const struct operation *const operation_election_campaign;
extern const struct primitive election_primitive;

#endif
