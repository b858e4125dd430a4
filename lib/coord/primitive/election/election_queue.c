/* Terms of office and the queue: how an election goes from one leader to the next. */
#include "base/check.h"
#include "coord/level.h"
#include "coord/grant/offer.h"
#include "coord/primitive/election/election.h"
#include "coord/thresholds.h"
#include "coord/background/work_turns.h"

static struct slice term_what(struct election *election)
{
    return object_tag(election->apply, election->name, ELECTION_TAG_TERM, slice_of(NULL, 0));
}

static struct slice max_hold_tag(struct election *election)
{
    return object_tag(election->apply, election->name, ELECTION_TAG_MAX_HOLD, slice_of(NULL, 0));
}

bool election_has_elected(const struct election *election)
{
    return election->row.token >= election->apply->index;
}

void election_elect(struct election *election, const struct candidacy *candidacy)
{
    struct apply *apply = election->apply;
    CHECK(!election->row.leader && !election_has_elected(election));
    struct term *term = arena_alloc(apply->arena, sizeof *term);
    *term = (struct term){.token = apply->index,
                          .lease = candidacy->lease,
                          .since_ms = apply->time_ms,
                          .candidate = candidacy->candidate,
                          .value = candidacy->value,
                          .priority = candidacy->priority,
                          .max_hold_ms = candidacy->max_hold_ms,
                          .request = candidacy->answer_index == apply->index ? 0 : candidacy->answer_index};
    grant_delivery_add(apply, &term->delivery, DELIVERY_ACQUIRED);
    if (candidacy->on_session) {
        term->lease = candidacy->origin;
        term->by = wait_by(apply, candidacy->answer_index);
    }
    if (!term->lease)
        term->lease =
            lease_start_for(apply, candidacy->answer_index, candidacy->ttl_ms, candidacy->candidate);
    lease_attach(apply, term->lease, ELECTION_CODE, term_what(election));
    bool implicit = !candidacy->lease && !candidacy->on_session;
    term->max_hold_timer = max_hold_start(apply, term->max_hold_ms, implicit ? term->lease : 0);
    if (term->max_hold_timer)
        lease_attach(apply, term->max_hold_timer, ELECTION_CODE, max_hold_tag(election));
    election->row.leader = term;
    election->row.token = term->token;
    election->changed = true;
    election_emit(election, ELECTION_ELECTED, NULL);
    election_forget_place(election, candidacy->lease);
    if (!candidacy->answer_index) return;
    offer_grant(apply, candidacy->answer_index, candidacy->origin, candidacy->lease ? 0 : candidacy->ttl_ms,
                operation_election_campaign, OUTCOME_CREATED,
                election_term(election, apply->time_ms - candidacy->since_ms));
}

static void remember(struct election *election, const struct term_past *ended)
{
    struct list *history = &election->row.history;
    struct term_past *past = arena_alloc(election->apply->arena, ELECTION_HISTORY * sizeof *past);
    size_t kept = history->count < ELECTION_HISTORY ? history->count : ELECTION_HISTORY - 1;
    if (kept) memcpy(past + 1, history->items, kept * sizeof *past);
    past[0] = *ended;
    *history = (struct list){past, kept + 1};
}

void election_end_term(struct election *election, enum end_reason reason, struct slice detail)
{
    const struct term *term = election->row.leader;
    struct term_past past = {.token = term->token,
                             .since_ms = term->since_ms,
                             .ended_ms = election->apply->time_ms,
                             .reason = reason == END_MAX_HOLD ? (uint64_t)ELECTION_END_MAX_HOLD : reason,
                             .candidate = term->candidate,
                             .detail = detail};
    election_emit(election, ELECTION_ENDED, &past);
    remember(election, &past);
    election->row.leader = NULL;
    election->row.yield = (struct yield_request){0};
    election->changed = true;
    lease_detach(election->apply, term->lease, ELECTION_CODE, term_what(election));
    if (term->max_hold_timer)
        lease_detach(election->apply, term->max_hold_timer, ELECTION_CODE, max_hold_tag(election));
}

static struct slice candidate_what(struct election *election, const struct candidacy *candidacy)
{
    struct apply *apply = election->apply;
    return object_tag(apply, election->name, ELECTION_TAG_CANDIDATE, election_place(apply, candidacy));
}

void election_enqueue(struct election *election, const struct candidacy *candidacy)
{
    struct slice what = candidate_what(election, candidacy);
    election->row.candidates++;
    election_put(election, candidacy);
    waiter_attach(election->apply, election_waiter(candidacy), ELECTION_CODE, what);
    election_forget_place(election, candidacy->lease);
    election_announce_challenger(election, candidacy);
}

void election_dequeue(struct election *election, const struct candidacy *candidacy)
{
    struct slice what = candidate_what(election, candidacy);
    election->row.candidates--;
    election_delete(election, candidacy);
    waiter_detach(election->apply, election_waiter(candidacy), ELECTION_CODE, what);
}

/* Without a grant. Unless the wait has ended for good, its lease may come back to its place. */
static void leave(struct election *election, const struct candidacy *candidacy, enum outcome outcome)
{
    if (outcome == OUTCOME_NOTHING || outcome == OUTCOME_SESSION_OVER)
        election_remember_place(election, candidacy);
    election_dequeue(election, candidacy);
    if (candidacy->answer_index && outcome != OUTCOME_NOTHING)
        apply_answer_to(election->apply, candidacy->answer_index, outcome, NULL, NULL);
}

static void defer_rest(struct election *election)
{
    if (election->row.deferred) return;
    election->row.deferred = election->changed = true;
    work_defer_grant(election->apply, ELECTION_CODE, election->name, WORK_SHARES_ENTRY);
}

/* Those who cannot be elected any more leave on the way; at level 1 the end of their lease is about to tell
 * them. */
static bool first_candidate(struct election *election, struct candidacy *first)
{
    struct slice place = {0};
    for (uint32_t left = 0; election_next(election, &place, first); left++) {
        enum outcome ended = waiter_ended(election->apply, election_waiter(first));
        if (!ended) return true;
        if (!rule_holds(election->apply, RULE_WAITS_ATTENDED)) return false;
        if (left == thresholds.election_leavers) {
            defer_rest(election);
            return false;
        }
        leave(election, first, ended);
    }
    return false;
}

void election_advance(struct election *election)
{
    struct candidacy first;
    if (election->row.leader || election->row.former_wait || !first_candidate(election, &first)) return;
    if (!election_has_elected(election) && election->apply->lease_count < thresholds.election_grants) {
        election_elect(election, &first);
        election_dequeue(election, &first); /* after it: perhaps the last attachment of its lease */
    } else {
        defer_rest(election);
    }
}

void election_deferred(struct apply *apply, struct slice tag)
{
    struct election election;
    election_load(&election, apply, tag);
    CHECK(election.row.deferred); /* it keeps the election from being forgotten */
    election.row.deferred = false;
    election.changed = true;
    election_advance(&election);
    election_save(&election);
}

void election_lease_ended(struct apply *apply, uint64_t lease, struct slice tag, enum end_reason reason)
{
    struct slice name, place;
    struct election election;
    struct candidacy candidacy;
    char kind;
    CHECK(object_parse_tag(tag, &name, &kind, &place));
    election_load(&election, apply, name);
    if (kind == ELECTION_TAG_PLACE) {
        election_forget_place(&election, lease);
        return;
    }
    if (kind == ELECTION_TAG_TERM) {
        CHECK(election.row.leader && election.row.leader->lease == lease);
        if (reason != END_EXPIRED && lease_is_taken(apply, lease))
            election_take_away(&election, reason, slice_of(NULL, 0));
        else
            election_end_term(&election, reason, slice_of(NULL, 0));
    } else if (kind == ELECTION_TAG_MAX_HOLD) {
        CHECK(election.row.leader && election.row.leader->max_hold_timer == lease);
        election_end_term(&election, END_MAX_HOLD, slice_of(NULL, 0));
    } else {
        CHECK(kind == ELECTION_TAG_CANDIDATE && election_at(&election, place, &candidacy));
        leave(&election, &candidacy, candidacy.lease == lease ? OUTCOME_LEASE_OVER : OUTCOME_SESSION_OVER);
    }
    election_advance(&election);
    election_save(&election);
}

static void load_candidate(struct apply *apply, struct slice tag, struct election *election,
                           struct candidacy *candidacy)
{
    struct slice name, place;
    char kind;
    CHECK(object_parse_tag(tag, &name, &kind, &place) && kind == ELECTION_TAG_CANDIDATE);
    election_load(election, apply, name);
    CHECK(election_at(election, place, candidacy));
}

/* The election's own row does not change. */
void election_wait_moved(struct apply *apply, struct slice tag, uint64_t wait_ms)
{
    struct election election;
    struct candidacy candidacy;
    load_candidate(apply, tag, &election, &candidacy);
    waiter_move(apply, &candidacy.origin, &candidacy.answer_index, ELECTION_CODE, tag);
    candidacy.until_ms = apply->time_ms + wait_ms;
    election_put(&election, &candidacy);
}

uint64_t election_preemption_ms(const struct election *election)
{
    enum { EXPIRY_MARGIN_MS = 1000 };
    struct lease_row lease;
    if (!lease_get(election->apply, election->row.leader->lease, &lease)) return 0;
    return lease.ttl_ms + lease.ttl_ms / 100 + EXPIRY_MARGIN_MS;
}

/* Finds the first waiting candidate that would be ahead if the campaign were repeated. */
static bool find_rival(struct election *election, const struct candidacy *candidacy, struct candidacy *rival)
{
    struct slice place = {0};
    while (election_next(election, &place, rival))
        if (!rival->lease || rival->lease != candidacy->lease) return rival->priority >= candidacy->priority;
    return false;
}

static struct slice preemption_obstacle(struct election *election, const struct candidacy *candidacy)
{
    struct apply *apply = election->apply;
    unsigned long long needed_ms = election_preemption_ms(election);
    struct candidacy rival;
    if (find_rival(election, candidacy, &rival))
        return arena_printf(apply->arena,
                            "a waiting candidate with priority %llu is ahead; use a higher priority, or "
                            "election.break to elect that candidate",
                            (unsigned long long)rival.priority);
    if (needed_ms > ELECTION_WAIT_MAX_MS)
        return SLICE("the leader's TTL exceeds the longest wait; use ask_to_yield or election.break, or set "
                     "assume_dead=true if the leader has stopped");
    return arena_printf(apply->arena,
                        "the leader needs time to stop; campaign%s with a wait of at least %llums, or set "
                        "assume_dead=true if the leader has stopped",
                        apply->in_txn ? " outside a transaction" : "", needed_ms);
}

void election_explain_preemption(struct election *election, const struct candidacy *candidacy)
{
    struct apply *apply = election->apply;
    const struct term *leader = election->row.leader;
    if (!candidacy->preempts || !leader || candidacy->priority <= leader->priority ||
        !rule_holds(apply, RULE_FORMER_HOLDERS))
        return;
    struct slice obstacle = preemption_obstacle(election, candidacy);
    apply->answers.last->detail =
        arena_printf(apply->arena, "preempt did not end the term, because %.*s", SLICE_ARGS(obstacle));
}

void election_wait_ended(struct apply *apply, uint64_t index, struct slice tag, enum end_reason reason)
{
    struct election election;
    struct candidacy candidacy;
    load_candidate(apply, tag, &election, &candidacy);
    CHECK(candidacy.answer_index == index);
    /* A change of the Raft leader can prolong the former leader's time. The node repeats the timeout. */
    if (reason == END_TIMEOUT && election.row.former_wait && candidacy.preempted == election.row.token) {
        wait_register(apply, index, ELECTION_CODE, tag);
        return;
    }
    candidacy.answer_index = 0;
    if (waiter_stays(apply, election_waiter(&candidacy), reason)) {
        election_put(&election, &candidacy);
        return;
    }
    leave(&election, &candidacy, reason == END_CLIENT_GONE ? OUTCOME_NOTHING : OUTCOME_ELECTION_HELD);
    if (reason == END_TIMEOUT) {
        apply_answer_to(apply, index, OUTCOME_ELECTION_HELD, &election_held_record,
                        election_facts(&election, 0));
        election_explain_preemption(&election, &candidacy);
    }
    election_save(&election);
}
