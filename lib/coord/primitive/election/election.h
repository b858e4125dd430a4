/* Elections: what their files share. election.c: commands and table; election_campaign.c:
 * campaign; election_queue.c: terms of office and the queue of candidates; election_place.c: places of those
 * who left it; election_row.c: rows; election_view.c: queries, facts and events.
 *
 * One candidate leads; its term of office is a fencing token and ends by a resignation, a transfer, the end
 * of its lease, or an operator. The next in the queue follows in the same entry.
 *
 * Rows:
 *     KEY_ELECTION name            -> election_row
 *     KEY_CANDIDATE name 0 place   -> candidate_row: one that waits
 *     KEY_CANDIDATE name 0 ff ff lease -> candidate_row: one that left, its place is remembered
 *     KEY_ELECTION_KEPT index name -> nothing (object.h)
 *
 * A place is 9 bytes: 255 - priority, index of the entry that queued. Attached to leases are (name 0 't')
 * for the term, (name 0 'c' place) for a candidate, (name 0 'p') for a remembered place; waits are
 * (name 0 'c' place).
 *
 * Invariants:
 *
 * 1. At most one leads. Its token is the index of the entry that elected it, and the highest of the election;
 *    so one entry elects at most once.
 * 2. While nobody leads nobody waits, unless an election is deferred.
 * 3. Nobody is elected out of the queue's order but by a transfer. A candidate that preempts the leader
 *    comes before all that wait, too.
 * 4. The leader's lease exists and has the attachment; a candidate's lease and session likewise (waiters.h).
 * 5. A lease leads an election or waits for it, with one candidate; the session of a node for as many as it
 *    has connections that hold one (election.take). */
#ifndef COORDD_COORD_PRIMITIVE_ELECTION_H
#define COORDD_COORD_PRIMITIVE_ELECTION_H

#include "coord/event.h"
#include "coord/primitive/lease/lease.h"
#include "coord/primitive/object.h"
#include "coord/primitive/waiters.h"
#include "coord/grant_delivery.h"

enum {
    ELECTION_CODE = 5,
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
    ELECTION_TAG_PIN = 'g'        /* keeps a lease alive within one entry, while one wait replaces another */
};

struct term {
    uint64_t token, lease, since_ms;
    struct slice candidate, value;
    uint64_t request;           /* entry of the request that was elected after a wait; 0: at once */
    struct grant_delivery told; /* nobody: it began at level 1 */
    uint64_t priority;          /* 0, too: it began below level 3 */
    struct slice by;            /* identity of who leads by a connection; of others their lease knows it */
};
static inline bool election_knows_told(const struct term *term)
{
    return term->told.steps.size || term->told.before;
}

struct term_past {
    uint64_t token, since_ms, ended_ms, reason;
    struct slice candidate, detail;
};

struct election_row {
    const struct term *leader;  /* NULL: nobody leads */
    uint64_t candidates;        /* that wait */
    uint64_t token;             /* the highest ever */
    uint64_t revision;          /* index of the last change */
    bool deferred;              /* an election is */
    struct list history;        /* struct term_past, newest first */
    struct yield_request yield; /* of the leader; since_ms 0: it was not asked */
};

/* What a request asks for; also what a candidate row keeps. */
struct candidacy {
    struct slice candidate, value;
    uint64_t priority;
    uint64_t lease, ttl_ms; /* lease 0: its own, of that TTL, when it is elected */
    uint64_t since_ms;      /* entry time of its arrival */
    uint64_t arrived;       /* index of its arrival: its place */
    uint64_t answer_index;  /* the entry whose request is answered; 0: nobody listens */
    uint64_t origin;        /* session of the node that has the client */
    uint64_t until_ms;      /* the wait expires then, by the time of entries; 0: it began at level 1 */
    bool takes_over;        /* from a dead leader of the same name; of no waiter */
    bool preempts;          /* from a leader of lower priority; of no waiter */
    bool on_session;        /* the term is attached to `origin`, not to a lease of its own */
};
static inline struct waiter election_waiter(const struct candidacy *candidacy)
{
    return (struct waiter){candidacy->lease, candidacy->origin, candidacy->answer_index};
}

/* An election in the hands of one entry: loaded, changed, saved. */
struct election {
    struct apply *apply;
    struct slice name;
    struct election_row row;
    bool exists;  /* has a row */
    bool changed; /* and must be saved */
    bool noted;   /* something that others cannot see: the revision stays */
};

/* election.c */
void election_refuse(struct election *election, enum outcome outcome, uint64_t position); /* 0: it has none */
void election_senseless(struct apply *apply, const char *why);
void election_proclaim_value(struct election *election, struct slice value);

/* The identity of who leads. */
struct slice election_by(const struct election *election);

/* election_campaign.c */
extern const struct record election_campaign_record, election_hold_record;
void election_campaign(struct apply *apply, const void *args);
void election_take(struct apply *apply, const void *args);
void election_hold(struct arena *arena, const void *args, struct watch_request *request);

/* election_yield.c */
extern const struct record election_yield_record, election_yielding_record, election_yield_event_record;
void election_yield(struct apply *apply, const void *args);
const struct yield_request *election_yield_of(const struct election *election); /* NULL: none */
const struct yield_request *election_asked(struct apply *apply, struct slice tag);

/* election_row.c */
void election_load(struct election *election, struct apply *apply, struct slice name);
void election_save(struct election *election); /* when it changed: the revision becomes the entry's index */
/* In order of the queue; `place` is where to go on, empty at first, and becomes the found one's. */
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

/* election_queue.c */
bool election_has_elected(const struct election *election); /* in this entry: it cannot again */
/* Begins a term and answers the candidacy's request. */
void election_elect(struct election *election, const struct candidacy *candidacy);
void election_end_term(struct election *election, enum end_reason reason, struct slice detail);
void election_enqueue(struct election *election, const struct candidacy *candidacy);
void election_dequeue(struct election *election, const struct candidacy *candidacy);
void election_advance(struct election *election); /* nobody leads: the first in the queue does, if it can */
void election_lease_ended(struct apply *apply, uint64_t lease, struct slice tag, enum end_reason reason);
void election_wait_ended(struct apply *apply, uint64_t index, struct slice tag, enum end_reason reason);
void election_deferred(struct apply *apply, struct slice tag);

/* election_place.c */
/* Of one that leaves the queue because its client or node has gone, while it is attached to its lease. */
void election_remember_place(struct election *election, const struct candidacy *candidacy);
/* Where it stood, for a lease that comes back for the same. */
void election_come_back(struct election *election, struct candidacy *candidacy);
void election_forget_place(struct election *election, uint64_t lease); /* if there is one */
void election_timer(struct apply *apply, uint64_t at_ms, struct slice tag);
void election_check_places(struct apply *apply);

/* election_view.c */
enum election_event {
    ELECTION_ELECTED = 1,
    ELECTION_PROCLAIMED,
    ELECTION_ENDED,
    ELECTION_YIELD,
    ELECTION_EVENTS = ELECTION_YIELD
};
extern const struct event_kind election_events[ELECTION_EVENTS];
extern const char *const election_reason_choices[]; /* of enum end_reason, as elections call them */
struct election_name_args {
    struct slice name;
};
struct election_token_args {
    struct slice name;
    uint64_t token;
};
extern const struct record election_name_record, election_token_record, election_list_args_record;
extern const struct record election_held_record, election_term_record, election_view_record,
    election_list_record, election_check_record;
const void *election_facts(struct election *election, uint64_t position);       /* of election_held_record */
const void *election_facts_of_token(struct election *election, uint64_t token); /* with how that term ended */
const void *election_term(struct election *election, uint64_t waited_ms);       /* of election_term_record */
/* Tells of the leader's term: `past` when it has ended, else NULL. */
void election_emit(struct election *election, enum election_event event, const struct term_past *past);
void election_get(struct apply *apply, const void *args);
void election_list(struct apply *apply, const void *args);
void election_check_token(struct apply *apply, const void *args);
struct slice election_path(struct apply *apply, struct slice tag);
uint64_t election_waiters(struct apply *apply, struct slice tag);

extern const struct operation *const operation_election_campaign;
extern const struct primitive election_primitive;

#endif
