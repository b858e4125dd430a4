/* The operations by which a candidate enters an election: election.campaign, election.hold and
 * election.take. */
#include "coord/access/access.h"
#include "coord/legacy/legacy.h"
#include "coord/level.h"
#include "coord/grant/offer.h"
#include "coord/legacy/details.h"
#include "coord/primitive/election/election.h"
#include "coord/watch/watch.h"

struct campaign_args {
    struct slice name, candidate, value;
    uint64_t ttl_ms, lease, wait_ms, priority, on_conflict, max_hold_ms, assume_dead;
    bool preempt, ask_to_yield, on_session /* Set by election.take. */;
};

#define CANDIDATE_FIELDS                                                                                     \
    FIELD(1, NAME, campaign_args, name, "name", .flags = FIELD_REQUIRED, .max = 255,                         \
          .about = "Name of the election."),                                                                 \
        FIELD(2, TEXT, campaign_args, candidate, "candidate", .flags = FIELD_REQUIRED, .min = 1, .max = 255, \
              .about = "Name of the candidate, such as its host name."),                                     \
        FIELD(3, JSON, campaign_args, value, "value", .max = ELECTION_VALUE_MAX,                             \
              .about = "Value to publish while this candidate leads: any JSON value, such as its address.")
#define QUEUEING_FIELDS                                                                                      \
    FIELD(6, UINT, campaign_args, priority, "priority", .max = ELECTION_PRIORITY_MAX,                        \
          .about = "Priority in the queue. Candidates with a higher number are elected first, but displace " \
                   "a leader only with `preempt`."),                                                         \
        FIELD(7, DURATION, campaign_args, wait_ms, "wait", .max = ELECTION_WAIT_MAX_MS,                      \
              .about = "How long to wait if another candidate leads. With 0, the request fails immediately " \
                       "instead."),                                                                          \
        FIELD(8, CHOICE, campaign_args, on_conflict, "on_conflict", .level = 3,                              \
              .choices = object_conflict_choices, .initial = OBJECT_REJECT,                                  \
              .about =                                                                                       \
                  "What to do if the leader has the same `candidate` name. `takeover` assumes that it has "  \
                  "crashed and replaces it immediately; `reject` treats it like any other leader."),         \
        FIELD(9, BOOL, campaign_args, preempt, "preempt", .level = 3,                                        \
              .about =                                                                                       \
                  "Whether to end the term of a leader of lower priority. This candidate is elected when "   \
                  "that leader resigns or its time has ended, so `wait` must exceed the leader's TTL by 1% " \
                  "and one second. It has no effect if a waiting candidate is ahead of this one."),          \
        FIELD(10, DURATION, campaign_args, max_hold_ms, MAX_HOLD_ARGUMENT),                                  \
        FIELD(11, BOOL, campaign_args, ask_to_yield, "ask_to_yield", .level = 5,                             \
              .about = "Whether to ask a leader of lower priority to resign, for as long as this candidate " \
                       "is first in the queue. Unlike `preempt`, it never ends the leader's term."),         \
        ASSUME_DEAD_FIELD_IF(                                                                                \
            "preempt", 12, campaign_args,                                                                    \
            "With `preempt`, whether the leader or former leader has stopped, so that this "                 \
            "candidate does not wait for it (default: false).")

static const struct field campaign_fields[] = {
    CANDIDATE_FIELDS,
    FIELD(4, DURATION, campaign_args, ttl_ms, "ttl", .min = LEASE_TTL_MIN_MS, .max = LEASE_TTL_MAX_MS,
          .about = "TTL of the implicit lease that is created for the term (default: 30s). It cannot be "
                   "combined with `lease`."),
    FIELD(5, LEASE, campaign_args, lease, "lease",
          .about = "Existing lease to attach the candidacy and the term to, instead of an implicit lease."),
    QUEUEING_FIELDS,
};
const struct record election_campaign_record = RECORD("election_campaign", campaign_args, campaign_fields);

static struct candidacy candidacy_of(const struct apply *apply, const struct campaign_args *args)
{
    return (struct candidacy){.candidate = args->candidate,
                              .value = args->value,
                              .priority = args->priority,
                              .max_hold_ms = args->max_hold_ms,
                              .lease = args->lease,
                              .ttl_ms = args->ttl_ms ? args->ttl_ms : LEASE_TTL_DEFAULT_MS,
                              .since_ms = apply->time_ms,
                              .arrived = apply->index,
                              .answer_index = apply->index,
                              .origin = apply->origin,
                              .until_ms = args->wait_ms ? apply->time_ms + args->wait_ms : 0,
                              .takes_over = args->on_conflict == OBJECT_TAKEOVER,
                              .preempts = args->preempt,
                              .preempts_now = args->preempt && !former_must_wait(apply, args->assume_dead),
                              .asks_to_yield = args->ask_to_yield,
                              .on_session = args->on_session};
}

/* Returns whether the candidate may join the queue. If it may not, responds with an error. */
static bool can_wait(struct election *election, const struct candidacy *candidacy)
{
    struct apply *apply = election->apply;
    if (apply->in_txn)
        election_senseless(
            apply,
            DETAIL(
                apply, OLD_CAMPAIGN_WAITS,
                "another candidate leads, and a transaction does not wait; campaign in a separate request"));
    else if (!waiter_has_session(apply, election_waiter(candidacy)))
        apply_answer(apply, OUTCOME_SESSION_OVER, NULL, NULL);
    else if (election->row.candidates >= ELECTION_CANDIDATES_MAX)
        election_refuse(election, OUTCOME_TOO_MANY_WAITERS, 0);
    else
        return true;
    return false;
}

/* Returns whether no other candidate is ahead of this one. An older place of the same lease does not
 * count. */
static bool is_first(struct election *election, const struct candidacy *candidacy)
{
    struct candidacy first;
    struct slice place = {0};
    while (election_next(election, &place, &first))
        if (!first.lease || first.lease != candidacy->lease)
            return slice_compare(election_place(election->apply, candidacy), place) < 0;
    return true;
}

/* Returns whether the candidate is the current leader, which has restarted and takes over from itself. */
static bool is_takeover(const struct election *election, const struct candidacy *candidacy)
{
    const struct term *leader = election->row.leader;
    return candidacy->takes_over && leader && slice_equal(leader->candidate, candidacy->candidate) &&
           access_owns(election->apply, election_by(election), leader->token);
}

/* Returns whether there is a leader that the candidate replaces, by takeover or by preemption. */
static bool displaces(struct election *election, const struct candidacy *candidacy)
{
    const struct term *leader = election->row.leader;
    if (is_takeover(election, candidacy)) return true;
    return candidacy->preempts_now && leader && candidacy->priority > leader->priority &&
           is_first(election, candidacy);
}

static struct slice preempted_by(const struct election *election, const struct candidacy *candidacy)
{
    return arena_printf(election->apply->arena, "preempted by %.*s, whose priority is %llu",
                        SLICE_ARGS(candidacy->candidate), (unsigned long long)candidacy->priority);
}

static void end_displaced_term(struct election *election, const struct candidacy *candidacy)
{
    election_end_term(election, END_TRANSFERRED,
                      is_takeover(election, candidacy) ? slice_of(NULL, 0)
                                                       : preempted_by(election, candidacy));
}

/* Whether the request declares the former leader dead, as it would if that one still led. */
static bool displaces_former(struct election *election, const struct candidacy *candidacy)
{
    struct former former;
    uint64_t priority;
    if (!election_former(election, &former, &priority)) return false;
    return (candidacy->preempts_now && candidacy->priority > priority) ||
           (candidacy->takes_over && slice_equal(former.owner, candidacy->candidate) &&
            former_is_own(election->apply, &former));
}

/* Call this when the request has its response or its place. A term is not ended for a candidate whose wait could time
 * out first. */
static void preempt_from_queue(struct election *election, const struct candidacy *candidacy, uint64_t wait_ms)
{
    const struct term *leader = election->row.leader;
    const struct answer *last = election->apply->answers.last;
    struct candidacy first;
    struct slice place = {0};
    if (last && last->to_index == election->apply->index && last->outcome == OUTCOME_ELECTION_HELD)
        election_explain_preemption(election, candidacy);
    if (!leader || candidacy->priority <= leader->priority || wait_ms < election_preemption_ms(election) ||
        !election_next(election, &place, &first) || first.answer_index != election->apply->index)
        return;
    first.preempted = leader->token;
    election_put(election, &first);
    election_take_away(election, END_TRANSFERRED, preempted_by(election, candidacy));
    election_advance(election);
}

static void campaign_as_new(struct election *election, struct candidacy *candidacy, bool wait)
{
    election_restore_place(election, candidacy);
    bool displaced = displaces(election, candidacy);
    bool next =
        displaced || (!election->row.leader && !election->row.former_wait && is_first(election, candidacy));
    if (next && election_has_elected(election)) {
        election_senseless(
            election->apply,
            DETAIL(election->apply, OLD_ELECTED_TWICE,
                   "a transaction can elect only one leader in each election; split it into two requests"));
    } else if (next) {
        if (displaced) end_displaced_term(election, candidacy);
        election_elect(election, candidacy);
    } else if (!wait) {
        election_refuse(election, OUTCOME_ELECTION_HELD, 0);
    } else if (can_wait(election, candidacy)) {
        election_enqueue(election, candidacy);
        apply_waits(election->apply);
    }
}

/* Records that another request of the leader's lease is notified of the term. If the term is still a
 * provisional grant, its original request is never notified. */
static void record_delivery(struct election *election, uint64_t priority)
{
    struct apply *apply = election->apply;
    struct term *term = arena_alloc(apply->arena, sizeof *term);
    if (!rule_holds(apply, RULE_REPEATED_CAMPAIGNS)) return;
    *term = *election->row.leader;
    if (!election_tracks_delivery(term)) /* The term began at level 1. */
        term->delivery = (struct grant_delivery){.before = 1, .heard = term->token, .last = term->token};
    if (term->request && offer_settle(apply, term->request))
        grant_delivery_revert(apply, &term->delivery, term->token);
    grant_delivery_add(apply, &term->delivery, DELIVERY_ACQUIRED);
    term->priority = priority;
    election->row.leader = term;
    election->noted = true;
}

/* Handles a campaign by the lease that already leads. The term continues with the new priority and value. */
static void campaign_of_leader(struct election *election, const struct candidacy *candidacy)
{
    if (!max_hold_agrees(election->apply, candidacy->max_hold_ms, election->row.leader->max_hold_ms)) return;
    record_delivery(election, candidacy->priority);
    if (candidacy->value.size) election_proclaim_value(election, candidacy->value);
    apply_answer(election->apply, OUTCOME_OK, &election_term_record, election_term(election, 0));
}

static uint64_t position_of(struct election *election, const struct candidacy *candidacy)
{
    struct candidacy other;
    struct slice place = {0};
    for (uint64_t position = 1; election_next(election, &place, &other); position++)
        if (other.arrived == candidacy->arrived) return position;
    return 0;
}

/* Handles a campaign by a lease that already waits and can now displace the leader. */
static void displace_from_queue(struct election *election, struct candidacy *candidacy,
                                const struct candidacy *before)
{
    campaign_as_new(election, candidacy, false);
    if (election->row.leader->lease != candidacy->lease) return; /* The campaign was rejected. */
    if (before->answer_index)
        apply_answer_to(election->apply, before->answer_index, OUTCOME_WAIT_BROKEN_OFF, NULL, NULL);
    election_dequeue(election, before);
}

/* Handles a campaign by a lease that already waits. The new request inherits the place, or gets a new
 * place if its priority differs. */
static void campaign_again(struct election *election, struct candidacy *candidacy,
                           const struct candidacy *before, bool wait)
{
    struct apply *apply = election->apply;
    if (!wait || apply->in_txn) {
        election_refuse(election, OUTCOME_ELECTION_HELD, position_of(election, before));
        return;
    }
    if (!waiter_has_session(apply, election_waiter(candidacy))) {
        apply_answer(apply, OUTCOME_SESSION_OVER, NULL, NULL);
        return;
    }
    if (before->answer_index)
        apply_answer_to(apply, before->answer_index, OUTCOME_WAIT_BROKEN_OFF, NULL, NULL);
    lease_pin_below_9(apply, candidacy->lease, ELECTION_CODE, election->name);
    election_dequeue(election, before);
    election_enqueue(election, candidacy);
    lease_unpin_below_9(apply, candidacy->lease, ELECTION_CODE, election->name);
    apply_waits(apply);
}

static void campaign_by_lease(struct election *election, struct candidacy *candidacy, bool wait)
{
    const struct term *leader = election->row.leader;
    struct candidacy before;
    bool leads = leader && leader->lease == candidacy->lease;
    bool waits = !leads && election_awaited_by(election, candidacy->lease, &before);
    if (waits && !candidacy->value.size) candidacy->value = before.value;
    if (waits && candidacy->priority == before.priority) {
        candidacy->arrived = before.arrived;
        candidacy->since_ms = before.since_ms;
    }
    if ((leads && !slice_equal(leader->candidate, candidacy->candidate)) ||
        (waits && !slice_equal(before.candidate, candidacy->candidate)))
        election_senseless(election->apply, DETAIL(election->apply, OLD_LEASE_CAMPAIGNS,
                                                   "lease already campaigns in this election under another "
                                                   "candidate name; use that name or a different lease"));
    else if (leads)
        campaign_of_leader(election, candidacy);
    else if (waits && displaces(election, candidacy))
        displace_from_queue(election, candidacy, &before);
    else if (waits)
        campaign_again(election, candidacy, &before, wait);
    else if (lease_has_capacity(election->apply, candidacy->lease))
        campaign_as_new(election, candidacy, wait);
    else
        election_refuse(election, OUTCOME_LEASE_FULL, 0);
}

void election_campaign(struct apply *apply, const void *arguments)
{
    const struct campaign_args *args = arguments;
    struct election election;
    struct candidacy candidacy = candidacy_of(apply, args);
    if (args->lease && args->ttl_ms) {
        election_senseless(apply, DETAIL(apply, OLD_CAMPAIGN_TTL,
                                         "lease and ttl cannot be combined, because the grant lasts as long "
                                         "as the lease; omit one of them"));
        return;
    }
    if (args->lease && !object_lease_usable(apply, args->lease)) return;
    if (args->lease) lease_touch(apply, args->lease);
    election_load(&election, apply, args->name);
    bool ends_wait = displaces_former(&election, &candidacy);
    if (ends_wait) election_former_remove(&election);
    if (args->lease)
        campaign_by_lease(&election, &candidacy, args->wait_ms > 0);
    else
        campaign_as_new(&election, &candidacy, args->wait_ms > 0);
    if (ends_wait) election_advance(&election);
    if (candidacy.preempts && !candidacy.preempts_now)
        preempt_from_queue(&election, &candidacy, args->wait_ms);
    election_save(&election);
}

/* --- election.hold: the term lasts as long as the connection --- */

static const struct field hold_fields[] = {CANDIDATE_FIELDS, QUEUEING_FIELDS};
const struct record election_hold_record = RECORD("election_hold", campaign_args, hold_fields);

/* Campaigns for a term that is attached to the session of the node that serves the connection. */
void election_take(struct apply *apply, const void *arguments)
{
    struct campaign_args args = *(const struct campaign_args *)arguments;
    struct lease_row session;
    args.on_session = true;
    if (lease_get(apply, apply->origin, &session))
        election_campaign(apply, &args);
    else
        apply_answer(apply, OUTCOME_SESSION_OVER, NULL, NULL);
}

void election_hold(struct arena *arena, const void *arguments, struct watch_request *request)
{
    const struct campaign_args *args = arguments;
    static const char *const ends[] = {"ended", NULL};
    watch_scope_add(request, arena, "/elections/", args->name, false);
    watch_holds(request, arena, "election.take", args, ends);
}

bool election_take_starts_lease(const void *arguments)
{
    const struct campaign_args *args = arguments;
    return args->max_hold_ms || (args->preempt && args->assume_dead != ASSUME_DEAD);
}

bool election_campaign_starts_lease(const void *arguments)
{
    const struct campaign_args *args = arguments;
    return !args->lease || election_take_starts_lease(args);
}
