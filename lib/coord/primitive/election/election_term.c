/* The operations on the current leadership term: resign, proclaim, renew, transfer and break. */
#include "coord/primitive/election/election.h"

#include "base/check.h"
#include "coord/access/access.h"
#include "coord/grant/grant.h"
#include "coord/grant/offer.h"
#include "coord/legacy/details.h"

/* Loads the election. If the token is not that of the current term, it rejects the request and returns false. */
static bool leads(struct election *election, struct apply *apply, struct slice name, uint64_t token)
{
    election_load(election, apply, name);
    const struct term *term = election->row.leader;
    if (term && term->token == token && !lease_is_ending(apply, term->lease))
        return access_is_own(apply, election_by(election), term->token);
    apply_answer(apply, OUTCOME_NOT_LEADER, &election_held_record, election_facts_of_token(election, token));
    return false;
}

/* --- resign --- */

struct resign_result {
    struct slice name;
    uint64_t token, candidates;
};
static const struct field resign_fields[] = {
    FIELD(1, NAME, resign_result, name, "name", .about = "Name of the election."),
    FIELD(2, UINT, resign_result, token, "token", .about = "Fencing token of the term that ended."),
    FIELD(3, UINT, resign_result, candidates, "candidates",
          .about = "Number of candidates that were waiting when the term ended."),
};
const struct record election_resigned_record = RECORD("election_resign", resign_result, resign_fields);

static void answer_resign(struct election *election, uint64_t token)
{
    struct resign_result *result = arena_alloc(election->apply->arena, sizeof *result);
    *result = (struct resign_result){election->name, token, election->row.candidates};
    apply_answer(election->apply, OUTCOME_OK, &election_resigned_record, result);
}

/* A resignation that is repeated after a lost response succeeds while the term is in the history. */
static bool has_resigned(const struct election *election, uint64_t token)
{
    const struct term_past *past = election->row.history.items;
    for (size_t i = 0; i < election->row.history.count; i++)
        if (past[i].token == token && past[i].reason == END_RELEASED) return true;
    return false;
}

struct resign_args {
    struct slice name;
    uint64_t token;
    uint64_t request; /* The entry whose undelivered grant is rolled back (undo_args), or 0. */
    uint64_t reason;  /* END_CLIENT_GONE if the client's node ends the term, or 0 if the leader resigns. */
    bool dropped;     /* The connection of a hold stream has closed, but its leader may still be working. */
};
static const struct field resign_args_fields[] = {
    FIELD(1, NAME, resign_args, name, "name", .flags = FIELD_REQUIRED, .max = 255,
          .about = "Name of the election."),
    FIELD(2, UINT, resign_args, token, "token", .flags = FIELD_REQUIRED, .min = 1,
          .about = "Fencing token of the leadership term."),
    FIELD(3, UINT, resign_args, request, "request", .flags = FIELD_HIDDEN, .level = 2),
    FIELD(4, CHOICE, resign_args, reason, "reason", .flags = FIELD_HIDDEN, .level = 3,
          .choices = end_reason_choices),
    FIELD(5, BOOL, resign_args, dropped, "dropped", .flags = FIELD_HIDDEN, .level = FORMER_LEVEL),
};
const struct record election_resign_record = RECORD("election_resign_args", resign_args, resign_args_fields);

uint64_t election_resign_successor(struct apply *apply, const void *arguments)
{
    const struct resign_args *args = arguments;
    struct election election;
    struct candidacy first;
    struct slice place = {0};
    election_load(&election, apply, args->name);
    if (!election_next(&election, &place, &first)) return 0;
    return offer_is_needed(first.lease ? 0 : first.ttl_ms) ? first.origin : 0;
}

/* Returns false if another request has also received the term, or if it is already rolled back. */
static bool take_back(struct election *election, uint64_t request)
{
    struct term *term = arena_alloc(election->apply->arena, sizeof *term);
    *term = *election->row.leader;
    if (!election_tracks_delivery(term)) return lease_was_made_for(election->apply, term->lease, request);
    if (!grant_delivery_revert(election->apply, &term->delivery,
                               term->token > request ? term->token : request))
        return false;
    if (!grant_delivery_count(&term->delivery)) return true;
    election->row.leader = term;
    election->noted = true;
    election_save(election);
    return false;
}

void election_resign(struct apply *apply, const void *arguments)
{
    const struct resign_args *args = arguments;
    struct election election;
    election_load(&election, apply, args->name);
    if (!args->request && !args->dropped && election_former_resigns(&election, args->token)) {
        election_advance(&election);
        election_save(&election);
    }
    if (has_resigned(&election, args->token)) {
        answer_resign(&election, args->token);
        return;
    }
    if (!leads(&election, apply, args->name, args->token)) return;
    answer_resign(&election, args->token);
    if (args->request && !take_back(&election, args->request)) return;
    bool gone = args->request || args->reason;
    if (args->dropped && former_must_wait(apply, 0))
        election_take_away(&election, END_CLIENT_GONE, slice_of(NULL, 0));
    else
        election_end_term(&election, gone ? END_CLIENT_GONE : END_RELEASED, slice_of(NULL, 0));
    election_advance(&election);
    election_save(&election);
}

/* --- the term as a grant --- */

static bool term_is_current(struct apply *apply, const void *result, bool for_retry)
{
    const struct term_view *leader = result;
    (void)for_retry;
    return grant_passes(apply, ELECTION_CHECK_CODE,
                        &(struct election_token_args){leader->name, leader->term.token});
}

static void undo_term(void *args, const void *result, uint64_t request)
{
    const struct term_view *leader = result;
    *(struct resign_args *)args = (struct resign_args){
        .name = leader->name, .token = leader->term.token, .request = request, .reason = END_CLIENT_GONE};
}

const struct grant_kind election_grant_kind = {
    .token = GRANT_AT(term_view, term.token),
    .lease = GRANT_AT(term_view, term.lease),
    .expires_in_ms = GRANT_AT(term_view, expires_in_ms),
    .max_hold_left_ms = GRANT_AT(term_view, term.max_hold_timer),
    .is_current = term_is_current,
    .undo = ELECTION_RESIGN_CODE,
    .undo_args = undo_term,
    .dropped = GRANT_AT(resign_args, dropped),
};

/* --- proclaim --- */

struct proclaim_args {
    struct slice name, value;
    uint64_t token;
};
static const struct field proclaim_fields[] = {
    FIELD(1, NAME, proclaim_args, name, "name", .flags = FIELD_REQUIRED, .max = 255,
          .about = "Name of the election."),
    FIELD(2, UINT, proclaim_args, token, "token", .flags = FIELD_REQUIRED, .min = 1,
          .about = "Fencing token of the leadership term."),
    FIELD(3, JSON, proclaim_args, value, "value", .flags = FIELD_REQUIRED, .max = ELECTION_VALUE_MAX,
          .about = "New value to publish: any JSON value, such as the leader's address."),
};
const struct record election_proclaim_record = RECORD("election_proclaim", proclaim_args, proclaim_fields);

void election_proclaim(struct apply *apply, const void *arguments)
{
    const struct proclaim_args *args = arguments;
    struct election election;
    if (!leads(&election, apply, args->name, args->token)) return;
    election_proclaim_value(&election, args->value);
    apply_answer(apply, OUTCOME_OK, &election_term_record, election_term(&election, 0));
    election_save(&election);
}

/* --- renew --- */

struct renew_result {
    struct slice name;
    uint64_t token, lease, expires_in_ms, candidates;
    const struct yield_request *yield;
    uint64_t max_hold_timer;
    struct slice outranked_by;
};
static const struct field renew_fields[] = {
    FIELD(1, NAME, renew_result, name, "name", .about = "Name of the election."),
    FIELD(2, UINT, renew_result, token, "token", .about = "Fencing token of the leadership term."),
    FIELD(3, LEASE, renew_result, lease, "lease", .about = "Lease that was renewed."),
    FIELD(4, UINT, renew_result, expires_in_ms, "expires_in_ms",
          .about = "Milliseconds for which the leader may rely on the term, counted from when the renewal "
                   "was sent."),
    FIELD(5, UINT, renew_result, candidates, "candidates", .about = "Number of waiting candidates."),
    FIELD(6, RECORD, renew_result, yield, "yield", .level = 3, .record = &lease_yield_record,
          .about = "Pending request to resign, or null."),
    MAX_HOLD_LEFT_FIELD(7, renew_result, max_hold_timer),
    FIELD(8, TEXT, renew_result, outranked_by, "outranked_by", .flags = FIELD_NULL, .level = 5,
          .about = "Name of the waiting candidate of higher priority that has set `ask_to_yield`, or null."),
};
const struct record election_renewed_record = RECORD("election_renew", renew_result, renew_fields);

void election_renews(struct apply *apply, const void *arguments)
{
    const struct election_token_args *args = arguments;
    struct election election;
    struct lease_row lease;
    if (!leads(&election, apply, args->name, args->token)) return;
    if (lease_get(apply, election.row.leader->lease, &lease) && lease.kind == LEASE_SESSION)
        election_senseless(
            apply,
            "token belongs to a hold stream, which needs no renewal; keep its connection open instead");
    else
        apply_renews(apply, election.row.leader->lease);
}

void election_renewed(struct apply *apply, const void *arguments, const struct renewal *renewals,
                      size_t count)
{
    const struct election_token_args *args = arguments;
    struct election election;
    struct lease_row lease;
    CHECK(count == 1);
    election_load(&election, apply, args->name);
    if (!renewals[0].renewed || !lease_get(apply, renewals[0].lease, &lease) || !election.row.leader) {
        election_refuse(&election, OUTCOME_LEASE_OVER, 0);
        return;
    }
    if (!leads(&election, apply, args->name, args->token)) return; /* The lease has outlived the term. */
    struct renew_result *result = arena_alloc(apply->arena, sizeof *result);
    *result = (struct renew_result){args->name,
                                    args->token,
                                    lease.id,
                                    lease.ttl_ms,
                                    election.row.candidates,
                                    election_yield_of(&election),
                                    election.row.leader->max_hold_timer,
                                    election_outranked_by(&election)};
    apply_answer(apply, OUTCOME_OK, &election_renewed_record, result);
}

/* --- transfer --- */

struct transfer_args {
    struct slice name, to;
    uint64_t token;
};
static const struct field transfer_fields[] = {
    FIELD(1, NAME, transfer_args, name, "name", .flags = FIELD_REQUIRED, .max = 255,
          .about = "Name of the election."),
    FIELD(2, UINT, transfer_args, token, "token", .flags = FIELD_REQUIRED, .min = 1,
          .about = "Fencing token of the leadership term."),
    FIELD(3, TEXT, transfer_args, to, "to", .flags = FIELD_REQUIRED, .min = 1, .max = 255,
          .about = "Next leader: the name or the lease ID of a waiting candidate. If several have that name, "
                   "the first in the queue is chosen."),
};
const struct record election_transfer_record = RECORD("election_transfer", transfer_args, transfer_fields);

/* A candidate whose client has disconnected or was fenced leaves when it reaches the head of the queue. */
static bool has_ended(struct election *election, const struct candidacy *candidacy)
{
    return waiter_ended(election->apply, election_waiter(candidacy));
}

static bool find_candidate(struct election *election, struct slice to, struct candidacy *candidacy)
{
    struct slice place = {0};
    uint64_t lease = lease_from_text(to);
    while (election_next(election, &place, candidacy))
        if (slice_equal(candidacy->candidate, to) && !has_ended(election, candidacy)) return true;
    return lease && election_awaited_by(election, lease, candidacy) && !has_ended(election, candidacy);
}

void election_transfer(struct apply *apply, const void *arguments)
{
    const struct transfer_args *args = arguments;
    struct election election;
    struct candidacy heir;
    if (!leads(&election, apply, args->name, args->token)) return;
    if (!find_candidate(&election, args->to, &heir)) {
        election_refuse(&election, OUTCOME_CANDIDATE_NOT_FOUND, 0);
    } else if (election_has_elected(&election)) {
        election_senseless(
            apply,
            DETAIL(apply, OLD_ELECTED_TWICE,
                   "a transaction can elect only one leader in each election; split it into two requests"));
    } else {
        election_end_term(&election, END_TRANSFERRED, slice_of(NULL, 0));
        election_elect(&election, &heir);
        election_dequeue(&election, &heir); /* Last, because it may be the only attachment of its lease. */
        apply_answer(apply, OUTCOME_OK, &election_term_record, election_term(&election, 0));
        election_save(&election);
    }
}

/* --- break --- */

struct break_args {
    struct slice name, reason;
    uint64_t assume_dead, if_token;
};
static const struct field break_fields[] = {
    FIELD(1, NAME, break_args, name, "name", .flags = FIELD_REQUIRED, .max = 255,
          .about = "Name of the election."),
    FIELD(2, TEXT, break_args, reason, "reason", .max = 255,
          .about = "Explanation to record in the election's history."),
    ASSUME_DEAD_FIELD(3, break_args,
                      "Whether the leader or former leader has stopped, so that the next candidate does not "
                      "wait for it (default: false)."),
    FIELD(4, UINT, break_args, if_token, "if_token", .level = FORMER_LEVEL, .min = 1,
          .about = "Break only if this is still the token of the latest term."),
};
const struct record election_break_record = RECORD("election_break", break_args, break_fields);

struct broken {
    struct slice name, candidate;
    uint64_t token, former_wait;
};
static const struct field broken_fields[] = {
    FIELD(1, NAME, broken, name, "name", .about = "Name of the election."),
    FIELD(2, TEXT, broken, candidate, "candidate", .about = "Name of the former leader."),
    FIELD(3, UINT, broken, token, "token", .about = "Fencing token of the term that ended."),
    NEXT_GRANT_FIELD(4, broken, former_wait),
};
const struct record election_broken_record = RECORD("election_broken", broken, broken_fields);

void election_break(struct apply *apply, const void *arguments)
{
    const struct break_args *args = arguments;
    struct election election;
    election_load(&election, apply, args->name);
    const struct term *leader = election.row.leader;
    if (!leader && !election.row.former_wait) {
        election_refuse(&election, OUTCOME_NOBODY_LEADS, 0);
        return;
    }
    if (args->if_token && args->if_token != election.row.token) {
        election_refuse(&election, OUTCOME_NOT_LEADER, 0);
        return;
    }
    bool waits = former_must_wait(apply, args->assume_dead);
    if (leader && waits) election_take_away(&election, END_BROKEN, args->reason);
    if (leader && !waits) election_end_term(&election, END_BROKEN, args->reason);
    if (!waits) election_former_remove(&election);
    const struct term_past *ended = election.row.history.items;
    struct broken *result = arena_alloc(apply->arena, sizeof *result);
    *result = (struct broken){args->name, ended->candidate, ended->token, election.row.former_wait};
    apply_answer(apply, OUTCOME_OK, &election_broken_record, result);
    election_advance(&election);
    election_save(&election);
}

bool election_break_starts_lease(const void *arguments)
{
    const struct break_args *args = arguments;
    return args->assume_dead != ASSUME_DEAD;
}
