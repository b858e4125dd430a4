/* Requests that the leader resign. The leader learns of a request when it renews its term, or from the stream
 * that holds the term.
 *
 * A request by election.yield is stored in the election's row. A request by a campaign with `ask_to_yield` is
 * derived from the queue instead, so it ends when the candidate leaves, and it applies to any later leader. */
#include "base/check.h"
#include "coord/access/access_later.h"
#include "coord/level.h"
#include "coord/primitive/election/election.h"

static const char outranked_reason[] = "a candidate of higher priority is waiting";

/* The check gets a context of its own, because the caller of this request is not the candidate. */
static bool has_lost_rights(const struct apply *apply, const struct candidacy *candidacy)
{
    struct apply check;
    if (!rule_holds(apply, RULE_CHALLENGER_RIGHTS)) return false;
    apply_begin(&check, apply->rows, apply->arena, apply->index, apply->term, apply->time_ms);
    return access_wait_refusal(&check, candidacy->answer_index) != 0;
}

/* The challenger is the first candidate in the queue, if it outranks the leader and asks it to yield. */
static bool find_challenger(struct election *election, struct candidacy *challenger)
{
    const struct term *leader = election->row.leader;
    struct slice place = {0};
    return leader && election_next(election, &place, challenger) && challenger->asks_to_yield &&
           challenger->priority > leader->priority && !has_lost_rights(election->apply, challenger);
}

struct slice election_outranked_by(struct election *election)
{
    struct candidacy challenger;
    return find_challenger(election, &challenger) ? challenger.candidate : (struct slice){0};
}

const struct yield_request *election_yield_of(struct election *election)
{
    struct candidacy challenger;
    bool stored = election->row.yield.since_ms != 0;
    if (!stored && !find_challenger(election, &challenger)) return NULL;
    struct yield_request *request = arena_alloc(election->apply->arena, sizeof *request);
    *request = stored ? election->row.yield
                      : (struct yield_request){challenger.since_ms, challenger.candidate,
                                               slice_text(outranked_reason)};
    return request;
}

const struct yield_request *election_yield_of_tag(struct apply *apply, struct slice tag)
{
    struct slice name, rest;
    struct election election;
    char kind;
    CHECK(object_parse_tag(tag, &name, &kind, &rest));
    if (kind != ELECTION_TAG_TERM) return NULL;
    election_load(&election, apply, name);
    return election_yield_of(&election);
}

struct yield_args {
    struct slice name, owner, reason;
};
static const struct field args_fields[] = {
    FIELD(1, NAME, yield_args, name, "name", .flags = FIELD_REQUIRED, .max = 255,
          .about = "Name of the election."),
    FIELD(2, TEXT, yield_args, owner, "owner", .max = 255,
          .about = "Label of the client that asks the leader to resign."),
    FIELD(3, TEXT, yield_args, reason, "reason", .max = 255, .about = "Explanation to show to the leader."),
};
const struct record election_yield_record = RECORD("election_yield", yield_args, args_fields);

struct yielding {
    struct slice name, candidate;
    uint64_t token, candidates;
};
static const struct field yielding_fields[] = {
    FIELD(1, NAME, yielding, name, "name", .about = "Name of the election."),
    FIELD(2, TEXT, yielding, candidate, "candidate",
          .about = "Name of the leader, which sees the request at its next renewal."),
    FIELD(3, UINT, yielding, token, "token", .about = "Fencing token of the leadership term."),
    FIELD(4, UINT, yielding, candidates, "candidates", .about = "Number of waiting candidates."),
};
const struct record election_yielding_record = RECORD("election_yielding", yielding, yielding_fields);

struct yield_event {
    uint64_t token;
    struct slice owner, reason;
};
static const struct field event_fields[] = {
    FIELD(1, UINT, yield_event, token, "token", .about = "Fencing token of the leadership term."),
    FIELD(2, TEXT, yield_event, owner, "owner",
          .about = "Label of the client that asks the leader to resign."),
    FIELD(3, TEXT, yield_event, reason, "reason", .flags = FIELD_NULL,
          .about = "Reason that the requesting client gave, or null."),
};
const struct record election_yield_event_record = RECORD("election_yield_asked", yield_event, event_fields);

static void emit_request(struct election *election, struct slice owner, struct slice reason)
{
    struct apply *apply = election->apply;
    struct yield_event *event = arena_alloc(apply->arena, sizeof *event);
    *event = (struct yield_event){election->row.leader->token, owner, reason};
    event_add(apply, &election_primitive, ELECTION_YIELD,
              arena_printf(apply->arena, "/elections/%.*s", SLICE_ARGS(election->name)), event, 0);
}

void election_announce_challenger(struct election *election, const struct candidacy *candidacy)
{
    struct candidacy challenger;
    if (candidacy->asks_to_yield && find_challenger(election, &challenger) &&
        challenger.arrived == candidacy->arrived)
        emit_request(election, candidacy->candidate, slice_text(outranked_reason));
}

/* The request stays pending until the term ends. A later request replaces it. */
void election_yield(struct apply *apply, const void *arguments)
{
    const struct yield_args *args = arguments;
    struct election election;
    election_load(&election, apply, args->name);
    const struct term *leader = election.row.leader;
    if (!leader) {
        election_refuse(&election, OUTCOME_NOBODY_LEADS, 0);
        return;
    }
    struct yielding *result = arena_alloc(apply->arena, sizeof *result);
    *result = (struct yielding){args->name, leader->candidate, leader->token, election.row.candidates};
    election.row.yield =
        (struct yield_request){apply->time_ms ? apply->time_ms : 1, args->owner, args->reason};
    election.changed = true;
    emit_request(&election, args->owner, args->reason);
    election_save(&election);
    apply_answer(apply, OUTCOME_OK, &election_yielding_record, result);
}
