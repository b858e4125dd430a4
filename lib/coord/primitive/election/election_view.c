/* What is said of elections: terms, refusals, views, lists, events. */
#include "base/check.h"
#include "base/json_read.h"
#include "coord/legacy/details.h"
#include "coord/primitive/election/election.h"
#include "coord/object/page.h"

static const struct field name_fields[] = {
    FIELD(1, NAME, election_name_args, name, "name", .flags = FIELD_REQUIRED, .max = 255,
          .about = "Name of the election."),
};
const struct record election_name_record = RECORD("election_name", election_name_args, name_fields);

static const struct field token_fields[] = {
    FIELD(1, NAME, election_token_args, name, "name", .flags = FIELD_REQUIRED, .max = 255,
          .about = "Name of the election."),
    FIELD(2, UINT, election_token_args, token, "token", .flags = FIELD_REQUIRED, .min = 1,
          .about = "Fencing token of the leadership term."),
};
const struct record election_token_record = RECORD("election_token", election_token_args, token_fields);

/* --- a term --- */

static const struct field term_fields[] = {
    FIELD(1, NAME, term_view, name, "name", .about = "Name of the election."),
    FIELD(2, UINT, term_view, term.token, "token",
          .about = "Fencing token of the leadership term. It is higher than that of every earlier term of "
                   "this election."),
    FIELD(3, LEASE, term_view, term.lease, "lease", .about = "Lease that the term is attached to."),
    FIELD(4, TEXT, term_view, term.candidate, "candidate", .about = "Name of the leader."),
    FIELD(5, JSON, term_view, term.value, "value", .about = "Value that the leader publishes, or null."),
    FIELD(6, REMAINING, term_view, expires_in_ms, "expires_in_ms",
          .about = "Milliseconds for which the leader may rely on the term without a renewal, counted from "
                   "when the request was sent. After a wait, renew once and count from that renewal."),
    FIELD(7, UINT, term_view, waited_ms, "waited_ms",
          .about = "Milliseconds that the request waited in the queue."),
    MAX_HOLD_LEFT_FIELD(8, term_view, term.max_hold_timer),
};
const struct record election_term_record = RECORD("election_term", term_view, term_fields);

static const struct field leader_fields[] = {
    FIELD(1, TEXT, term_view, term.candidate, "candidate", .about = "Name of the leader."),
    FIELD(2, JSON, term_view, term.value, "value", .about = "Value that the leader publishes, or null."),
    FIELD(3, UINT, term_view, term.token, "token", .about = "Fencing token of the leadership term."),
    FIELD(4, TIME, term_view, term.since_ms, "since", .about = "Time at which the term began."),
    FIELD(5, LEASE, term_view, term.lease, "lease", .about = "Lease that the term is attached to."),
    FIELD(6, REMAINING, term_view, expires_in_ms, "expires_in_ms",
          .about = "Milliseconds until the term ends if it is not renewed."),
    FIELD(7, TEXT, term_view, by, "by", .flags = FIELD_NULL, .level = 3,
          .about = "Identity of the access token that won the term; null if access control was off."),
    MAX_HOLD_LEFT_FIELD(8, term_view, term.max_hold_timer),
};
static const struct record leader_record = RECORD("election_leader", term_view, leader_fields);

static const struct field check_fields[] = {
    FIELD(1, NAME, term_view, name, "name", .about = "Name of the election."),
    FIELD(2, UINT, term_view, term.token, "token", .about = "Fencing token that was checked."),
    FIELD(3, BOOL, term_view, current, "current",
          .about = "Always true, because a stale token fails with `fenced`."),
    FIELD(4, TEXT, term_view, term.candidate, "candidate", .about = "Name of the leader."),
    FIELD(5, LEASE, term_view, term.lease, "lease", .about = "Lease that the term is attached to."),
    FIELD(6, REMAINING, term_view, expires_in_ms, "expires_in_ms",
          .about = "Milliseconds until the term ends if it is not renewed."),
    MAX_HOLD_LEFT_FIELD(7, term_view, term.max_hold_timer),
};
const struct record election_check_record = RECORD("election_check", term_view, check_fields);

/* Somebody leads. */
static struct term_view *leader_of(const struct election *election)
{
    const struct term *term = election->row.leader;
    struct term_view *leader = arena_alloc(election->apply->arena, sizeof *leader);
    *leader = (struct term_view){
        .name = election->name, .term = *term, .expires_in_ms = term->lease, .current = true};
    return leader;
}

const void *election_term(struct election *election, uint64_t waited_ms)
{
    struct term_view *leader = leader_of(election);
    leader->waited_ms = waited_ms;
    return leader;
}

void election_check_token(struct apply *apply, const void *arguments)
{
    const struct election_token_args *args = arguments;
    struct election election;
    election_load(&election, apply, args->name);
    const struct term *leader = election.row.leader;
    if (leader && leader->token == args->token && !lease_is_ending(apply, leader->lease))
        apply_answer(apply, OUTCOME_OK, &election_check_record, leader_of(&election));
    else
        apply_answer_detail(
            apply, OUTCOME_FENCED, &election_held_record, election_facts_of_token(&election, args->token),
            slice_text(
                DETAIL(apply, OLD_STALE_TERM,
                       "token does not belong to the election's current term; stop acting as the leader")));
}

/* --- the leader's value alone --- */

struct leader_value {
    struct slice value;
    uint64_t token;
};
static const struct field leader_value_fields[] = {
    FIELD(1, BYTES, leader_value, value, "value",
          .about = "The leader's value: the text of a string, or the JSON of any other value."),
    FIELD(2, UINT, leader_value, token, "token", .about = "Fencing token of the leadership term."),
};
const struct record election_leader_value_record =
    RECORD("election_leader_value", leader_value, leader_value_fields);

void election_leader_value(struct apply *apply, const void *arguments)
{
    const struct election_name_args *args = arguments;
    struct election election;
    election_load(&election, apply, args->name);
    const struct term *leader = election.row.leader;
    if (!leader) {
        apply_answer(apply, OUTCOME_LEADER_NOT_FOUND, NULL, NULL);
        return;
    }
    struct leader_value *result = arena_alloc(apply->arena, sizeof *result);
    *result = (struct leader_value){leader->value, leader->token};
    if (slice_starts_with(leader->value, SLICE("\"")))
        result->value = json_unquote(leader->value, apply->arena);
    apply_answer(apply, OUTCOME_OK, &election_leader_value_record, result);
}

/* --- an election --- */

struct view {
    struct slice name;
    struct election_row row;
    const struct term_view *leader;
    uint64_t position;
    const struct term_past *ended;
    const struct yield_request *yield;
    struct list candidates;
};

static const struct field past_fields[] = {
    FIELD(1, TEXT, term_past, candidate, "candidate", .about = "Name of the former leader."),
    FIELD(2, UINT, term_past, token, "token", .about = "Fencing token of the leadership term."),
    FIELD(3, TIME, term_past, since_ms, "since", .about = "Time at which the term began."),
    FIELD(4, TIME, term_past, ended_ms, "ended", .about = "Time at which the term ended."),
    FIELD(5, CHOICE, term_past, reason, "reason", .choices = election_reason_choices,
          .about = "Why the term ended."),
    FIELD(6, TEXT, term_past, detail, "detail", .flags = FIELD_NULL,
          .about = "Reason that an operator gave for breaking the term, or the candidate that preempted it; "
                   "otherwise null."),
};
static const struct record past_record = RECORD("election_past", term_past, past_fields);

static const struct field held_fields[] = {
    FIELD(1, NAME, view, name, "name", .about = "Name of the election."),
    FIELD(2, RECORD, view, leader, "leader", .record = &leader_record,
          .about = "Current leader, or null if there is none."),
    FIELD(3, UINT, view, row.token, "token", .flags = FIELD_NULL | FIELD_OF_HOLDER,
          .about = "Always null, because this request was granted nothing."),
    FIELD(4, UINT, view, row.candidates, "candidates", .about = "Number of waiting candidates."),
    FIELD(5, UINT, view, position, "position", .flags = FIELD_NULL,
          .about = "Position of the request's lease in the queue, starting at 1; null if it is not waiting."),
    FIELD(6, RECORD, view, ended, "ended", .level = 3, .record = &past_record,
          .about = "How the term with the given token ended, if it is among the election's last 16 terms."),
    NEXT_GRANT_FIELD(7, view, row.former_wait),
};
const struct record election_held_record = RECORD("election_held", view, held_fields);

static struct view view_of(const struct election *election)
{
    struct term_view *leader = election->row.leader ? leader_of(election) : NULL;
    if (leader) leader->by = election_by(election);
    return (struct view){.name = election->name, .row = election->row, .leader = leader};
}

const void *election_facts(struct election *election, uint64_t position)
{
    struct view *view = arena_alloc(election->apply->arena, sizeof *view);
    *view = view_of(election);
    view->position = position;
    return view;
}

const void *election_facts_of_token(struct election *election, uint64_t token)
{
    struct view *view = arena_alloc(election->apply->arena, sizeof *view);
    const struct term_past *past = election->row.history.items;
    *view = view_of(election);
    for (size_t i = 0; i < election->row.history.count; i++)
        if (past[i].token == token) view->ended = &past[i];
    return view;
}

struct candidate {
    struct candidacy row;
    uint64_t position, waited_ms;
};
static const struct field candidate_fields[] = {
    FIELD(1, TEXT, candidate, row.candidate, "candidate", .about = "Name of the candidate."),
    FIELD(2, UINT, candidate, position, "position", .about = "Position in the queue, starting at 1."),
    FIELD(3, UINT, candidate, waited_ms, "waited_ms",
          .about = "Milliseconds that the candidate has waited so far."),
    FIELD(4, UINT, candidate, row.priority, "priority",
          .about = "Priority in the queue. Candidates with a higher number are elected first."),
    FIELD(5, LEASE, candidate, row.lease, "lease", .about = "Lease that the campaign named, or null."),
    FIELD(6, JSON, candidate, row.value, "value", .level = 3,
          .about = "Value that the candidate will publish if it is elected, or null."),
};
static const struct record candidate_record = RECORD("election_candidate", candidate, candidate_fields);

static const struct field view_fields[] = {
    FIELD(1, NAME, view, name, "name", .about = "Name of the election."),
    FIELD(2, RECORD, view, leader, "leader", .record = &leader_record,
          .about = "Current leader, or null if there is none."),
    FIELD(3, UINT, view, row.token, "token", .flags = FIELD_NULL,
          .about = "Fencing token of the latest term, or null if there has been none."),
    FIELD(4, LIST, view, candidates, "candidates", .record = &candidate_record,
          .about = "Waiting candidates in queue order. At most 1,000 are listed."),
    FIELD(5, UINT, view, row.candidates, "candidate_count", .about = "Total number of waiting candidates."),
    FIELD(6, LIST, view, row.history, "history", .record = &past_record,
          .about = "The last 16 terms that have ended, newest first."),
    FIELD(7, UINT, view, row.revision, "revision", .about = "Revision at which the election last changed."),
    FIELD(8, RECORD, view, yield, "yield", .level = 3, .record = &lease_yield_record,
          .about = "Pending request that the leader resign, or null."),
    NEXT_GRANT_FIELD(9, view, row.former_wait),
};
const struct record election_view_record = RECORD("election", view, view_fields);

enum { SHOWN_MAX = 1000 };

static struct list view_candidates(struct election *election)
{
    uint64_t all = election->row.candidates, now_ms = election->apply->time_ms;
    size_t count = all < SHOWN_MAX ? (size_t)all : SHOWN_MAX;
    struct candidate *candidates = arena_alloc(election->apply->arena, count * sizeof *candidates);
    struct candidacy row;
    struct slice place = {0};
    for (size_t i = 0; i < count; i++) {
        CHECK(election_next(election, &place, &row));
        uint64_t waited_ms = now_ms > row.since_ms ? now_ms - row.since_ms : 0;
        candidates[i] = (struct candidate){row, i + 1, waited_ms};
    }
    return (struct list){candidates, count};
}

void election_get(struct apply *apply, const void *arguments)
{
    const struct election_name_args *args = arguments;
    struct election election;
    struct view *view = arena_alloc(apply->arena, sizeof *view);
    election_load(&election, apply, args->name);
    *view = view_of(&election);
    view->candidates = view_candidates(&election);
    view->yield = election_yield_of(&election);
    apply_answer(apply, OUTCOME_OK, &election_view_record, view);
}

/* --- lists --- */

const struct record election_list_args_record = PAGE_ARGS("election_list_args");

static const struct field item_fields[] = {
    FIELD(1, NAME, view, name, "name", .about = "Name of the election."),
    FIELD(2, RECORD, view, leader, "leader", .record = &leader_record,
          .about = "Current leader, or null if there is none."),
    FIELD(3, UINT, view, row.token, "token", .flags = FIELD_NULL,
          .about = "Fencing token of the latest term, or null if there has been none."),
    FIELD(4, UINT, view, row.candidates, "candidates", .about = "Number of waiting candidates."),
    FIELD(5, UINT, view, row.revision, "revision", .about = "Revision at which the election last changed."),
    NEXT_GRANT_FIELD(6, view, row.former_wait),
};
static const struct record item_record = RECORD("election_item", view, item_fields);
static const struct field list_fields[] = {PAGE_FIELDS("elections", item_record, "Elections in name order.")};
const struct record election_list_record = RECORD("elections", page, list_fields);

void election_list(struct apply *apply, const void *arguments)
{
    struct page *page = page_new(apply, arguments, key_of(KEY_ELECTION), sizeof(struct view));
    struct view *views = page->items.items;
    struct election election;
    struct slice name;
    while (page_next(page, &name)) {
        election_load(&election, apply, name);
        views[page->items.count++] = view_of(&election);
    }
    apply_answer(apply, OUTCOME_OK, &election_list_record, page);
}

/* --- what leases say of their terms --- */

struct slice election_path(struct apply *apply, struct slice tag)
{
    struct slice name, rest;
    char kind;
    CHECK(object_parse_tag(tag, &name, &kind, &rest));
    return arena_printf(apply->arena, "/elections/%.*s", SLICE_ARGS(name));
}

uint64_t election_waiters(struct apply *apply, struct slice tag)
{
    struct slice name, rest;
    struct election election;
    char kind;
    CHECK(object_parse_tag(tag, &name, &kind, &rest));
    election_load(&election, apply, name);
    return kind == ELECTION_TAG_TERM ? election.row.candidates : 0;
}

/* --- events; codes are for ever --- */

static const struct field elected_fields[] = {
    FIELD(1, TEXT, term, candidate, "candidate", .about = "Name of the new leader."),
    FIELD(2, JSON, term, value, "value", .about = "Value that the leader publishes, or null."),
    FIELD(3, UINT, term, token, "token", .about = "Fencing token of the leadership term."),
    FIELD(4, LEASE, term, lease, "lease", .about = "Lease that the term is attached to."),
};
static const struct record elected_record = RECORD("election_elected", term, elected_fields);
static const struct field proclaimed_fields[] = {
    FIELD(1, TEXT, term, candidate, "candidate", .about = "Name of the leader."),
    FIELD(2, JSON, term, value, "value", .about = "New value that the leader publishes."),
    FIELD(3, UINT, term, token, "token", .about = "Fencing token of the leadership term."),
};
static const struct record proclaimed_record = RECORD("election_proclaimed", term, proclaimed_fields);
static const struct record ended_record = RECORD("election_ended", term_past, past_fields);

const struct event_kind election_events[ELECTION_EVENTS] = {
    {.code = ELECTION_ELECTED, .name = "elected", .kept = &elected_record},
    {.code = ELECTION_PROCLAIMED, .name = "proclaimed", .kept = &proclaimed_record},
    {.code = ELECTION_ENDED, .name = "ended", .kept = &ended_record},
    {.code = ELECTION_YIELD, .name = "yield", .kept = &election_yield_event_record},
};

void election_emit(struct election *election, enum election_event event, const struct term_past *past)
{
    struct apply *apply = election->apply;
    struct slice what = object_tag(apply, election->name, ELECTION_TAG_TERM, slice_of(NULL, 0));
    const void *data = election->row.leader;
    if (past) data = arena_copy(apply->arena, slice_of(past, sizeof *past)).data;
    event_add(apply, &election_primitive, (uint8_t)event, election_path(apply, what), data, 0);
}
