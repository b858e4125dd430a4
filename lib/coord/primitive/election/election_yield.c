/* election.yield asks the leader to resign. The leader learns of the request when it renews its term, or
 * from the stream that holds the term. */
#include "base/check.h"
#include "coord/primitive/election/election.h"

const struct yield_request *election_yield_of(const struct election *election)
{
    if (!election->row.yield.since_ms) return NULL;
    struct yield_request *request = arena_alloc(election->apply->arena, sizeof *request);
    *request = election->row.yield;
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
    struct yield_event *event = arena_alloc(apply->arena, sizeof *event);
    *result = (struct yielding){args->name, leader->candidate, leader->token, election.row.candidates};
    *event = (struct yield_event){leader->token, args->owner, args->reason};
    election.row.yield =
        (struct yield_request){apply->time_ms ? apply->time_ms : 1, args->owner, args->reason};
    election.changed = true;
    event_add(apply, &election_primitive, ELECTION_YIELD,
              arena_printf(apply->arena, "/elections/%.*s", SLICE_ARGS(args->name)), event, 0);
    election_save(&election);
    apply_answer(apply, OUTCOME_OK, &election_yielding_record, result);
}
