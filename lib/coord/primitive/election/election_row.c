/* The rows of elections. */
#include "base/check.h"
#include "coord/primitive/election/election.h"

const char *const election_reason_choices[] = {"resigned",    "expired",     "revoked",  "broken",
                                               "transferred", "client_gone", "max_hold", NULL};

static const struct field term_fields[] = {
    FIELD(1, UINT, term, token, "token"),
    FIELD(2, UINT, term, lease, "lease"),
    FIELD(3, UINT, term, since_ms, "since_ms"),
    FIELD(4, TEXT, term, candidate, "candidate"),
    FIELD(5, JSON, term, value, "value"),
    FIELD(6, UINT, term, request, "request", .level = 2),
    FIELD(7, BYTES, term, delivery.steps, "told", .level = 2),
    FIELD(8, UINT, term, delivery.before, "before", .level = 2),
    FIELD(9, UINT, term, delivery.heard, "heard", .level = 2),
    FIELD(10, UINT, term, delivery.last, "last", .level = 2),
    FIELD(11, UINT, term, priority, "priority", .level = 3),
    FIELD(12, TEXT, term, by, "by", .level = 3),
    FIELD(13, UINT, term, max_hold_ms, "max_hold_ms", .level = 5),
    FIELD(14, UINT, term, max_hold_timer, "max_hold_timer", .level = 5),
};
static const struct record term_record = RECORD("term_row", term, term_fields);

static const struct field past_fields[] = {
    FIELD(1, UINT, term_past, token, "token"),
    FIELD(2, UINT, term_past, since_ms, "since_ms"),
    FIELD(3, UINT, term_past, ended_ms, "ended_ms"),
    FIELD(4, CHOICE, term_past, reason, "reason", .choices = election_reason_choices),
    FIELD(5, TEXT, term_past, candidate, "candidate"),
    FIELD(6, TEXT, term_past, detail, "detail"),
};
static const struct record past_record = RECORD("term_past_row", term_past, past_fields);

static const struct field row_fields[] = {
    FIELD(1, RECORD, election_row, leader, "leader", .record = &term_record),
    FIELD(2, UINT, election_row, candidates, "candidates"),
    FIELD(3, UINT, election_row, token, "token"),
    FIELD(4, UINT, election_row, revision, "revision"),
    FIELD(5, BOOL, election_row, deferred, "deferred"),
    FIELD(6, LIST, election_row, history, "history", .record = &past_record),
    FIELD(7, UINT, election_row, yield.since_ms, "yield_ms", .level = 3),
    FIELD(8, TEXT, election_row, yield.owner, "yield_owner", .level = 3),
    FIELD(9, TEXT, election_row, yield.reason, "yield_reason", .level = 3),
    FIELD(10, LEASE, election_row, former_wait, "former_wait", .level = FORMER_LEVEL),
};
static const struct record row_record = RECORD("election_row", election_row, row_fields);

static const struct field candidacy_fields[] = {
    FIELD(1, TEXT, candidacy, candidate, "candidate"),
    FIELD(2, JSON, candidacy, value, "value"),
    FIELD(3, UINT, candidacy, priority, "priority"),
    FIELD(4, UINT, candidacy, lease, "lease"),
    FIELD(5, UINT, candidacy, ttl_ms, "ttl_ms"),
    FIELD(6, UINT, candidacy, since_ms, "since_ms"),
    FIELD(7, UINT, candidacy, arrived, "arrived"),
    FIELD(8, UINT, candidacy, answer_index, "answer_index"),
    FIELD(9, UINT, candidacy, origin, "origin"),
    FIELD(10, UINT, candidacy, until_ms, "until_ms", .level = 2),
    FIELD(11, BOOL, candidacy, on_session, "on_session", .level = 3),
    FIELD(12, UINT, candidacy, max_hold_ms, "max_hold_ms", .level = 5),
    FIELD(13, BOOL, candidacy, asks_to_yield, "asks_to_yield", .level = 5),
    FIELD(14, BOOL, candidacy, preempts, "preempts", .level = FORMER_LEVEL),
    FIELD(15, UINT, candidacy, preempted, "preempted", .level = FORMER_LEVEL),
};
const struct record election_candidacy_record = RECORD("candidate_row", candidacy, candidacy_fields);

/* --- the election itself --- */

static bool idle(const struct election_row *row)
{
    return !row->leader && !row->candidates && !row->deferred && !row->former_wait;
}

static bool is_idle(struct apply *apply, struct slice name)
{
    struct election election;
    election_load(&election, apply, name);
    CHECK(election.exists);
    return idle(&election.row);
}

static const struct object_kind kept = {KEY_ELECTION, KEY_ELECTION_KEPT, ELECTION_KEPT_MAX, is_idle};

void election_load(struct election *election, struct apply *apply, struct slice name)
{
    *election = (struct election){.apply = apply, .name = name};
    struct key key = key_with(KEY_ELECTION, name);
    election->exists = row_get(apply, key_slice(&key), &row_record, &election->row);
}

void election_save(struct election *election)
{
    if (!election->changed && !election->noted) return;
    struct key key = key_with(KEY_ELECTION, election->name);
    if (election->changed) election->row.revision = election->apply->index;
    row_put(election->apply, key_slice(&key), &row_record, &election->row);
    if (!election->exists)
        object_keep(election->apply, &kept, election->name);
    else if (idle(&election->row))
        object_forget_surplus(election->apply, &kept);
    election->exists = true;
    election->changed = election->noted = false;
}

/* --- candidates --- */

enum { PLACE_SIZE = 9 /* longer: one that is remembered, and no part of the queue */ };

struct slice election_place(struct apply *apply, const struct candidacy *candidacy)
{
    struct key place;
    place.size = 0;
    key_byte(&place, (uint8_t)(ELECTION_PRIORITY_MAX - candidacy->priority));
    key_number(&place, candidacy->arrived);
    return arena_copy(apply->arena, key_slice(&place));
}

static struct key candidate_key(struct slice name, struct slice place)
{
    struct key key = key_named(KEY_CANDIDATE, name);
    key_bytes(&key, place);
    return key;
}

/* Behind all places: no index begins with ff. */
struct key election_left_key(struct slice name, uint64_t lease)
{
    struct key key = candidate_key(name, SLICE("\xff\xff"));
    key_number(&key, lease);
    return key;
}

bool election_next(struct election *election, struct slice *place, struct candidacy *candidacy)
{
    struct key queue = candidate_key(election->name, slice_of(NULL, 0));
    return election->row.candidates &&
           waiters_next(election->apply, key_slice(&queue), place, &election_candidacy_record, candidacy) &&
           place->size == PLACE_SIZE;
}

bool election_at(struct election *election, struct slice place, struct candidacy *candidacy)
{
    struct key key = candidate_key(election->name, place);
    return row_get(election->apply, key_slice(&key), &election_candidacy_record, candidacy);
}

void election_put(struct election *election, const struct candidacy *candidacy)
{
    election->changed = true;
    struct key key = candidate_key(election->name, election_place(election->apply, candidacy));
    row_put(election->apply, key_slice(&key), &election_candidacy_record, candidacy);
}

void election_delete(struct election *election, const struct candidacy *candidacy)
{
    election->changed = true;
    struct key key = candidate_key(election->name, election_place(election->apply, candidacy));
    CHECK(row_delete(election->apply, key_slice(&key)));
}

bool election_awaited_by(struct election *election, uint64_t lease, struct candidacy *candidacy)
{
    struct slice place;
    if (!election->row.candidates || !object_attached(election->apply, lease, ELECTION_CODE, election->name,
                                                      ELECTION_TAG_CANDIDATE, &place))
        return false;
    CHECK(election_at(election, place, candidacy));
    return true;
}

/* --- invariants --- */

bool election_attached(struct apply *apply, uint64_t lease, struct slice tag)
{
    struct key key = key_tagged(KEY_ATTACHMENT, lease, ELECTION_CODE, tag);
    struct lease_row row;
    return lease_get_stored(apply, lease, &row) && rows_has(apply->rows, key_slice(&key));
}

static void check_leader(struct election *election)
{
    const struct term *leader = election->row.leader;
    const struct term_past *past = election->row.history.items;
    for (size_t i = 0; i < election->row.history.count; i++) {
        CHECK(past[i].token <= election->row.token && past[i].reason >= END_RELEASED);
        CHECK(i == 0 || past[i].token < past[i - 1].token);
    }
    CHECK(election->row.history.count <= ELECTION_HISTORY);
    struct former former;
    uint64_t priority;
    if (election_former(election, &former, &priority))
        CHECK(!leader && former.wait == election->row.former_wait);
    if (!leader) return;
    CHECK(leader->token == election->row.token && leader->candidate.size > 0);
    CHECK(election->row.history.count == 0 || past[0].token < leader->token);
    struct slice what = object_tag(election->apply, election->name, ELECTION_TAG_TERM, slice_of(NULL, 0));
    CHECK(election_attached(election->apply, leader->lease, what));
    what = object_tag(election->apply, election->name, ELECTION_TAG_MAX_HOLD, slice_of(NULL, 0));
    CHECK(election_attached(election->apply, leader->max_hold_timer, what) == (leader->max_hold_ms != 0));
}

static void check_candidates(struct election *election)
{
    struct candidacy candidacy, awaited;
    struct slice place = {0};
    uint64_t count = 0;
    for (; election_next(election, &place, &candidacy); count++) {
        uint64_t lease = candidacy.lease ? candidacy.lease : candidacy.origin;
        CHECK(slice_equal(place, election_place(election->apply, &candidacy)));
        CHECK(!lease ||
              election_attached(election->apply, lease,
                                object_tag(election->apply, election->name, ELECTION_TAG_CANDIDATE, place)));
        if (!candidacy.lease) continue;
        CHECK(election_awaited_by(election, candidacy.lease, &awaited) &&
              awaited.arrived == candidacy.arrived);
        CHECK(!election->row.leader || election->row.leader->lease != candidacy.lease);
    }
    CHECK(count == election->row.candidates && count <= ELECTION_CANDIDATES_MAX);
    CHECK(election->row.leader || !count || election->row.deferred || election->row.former_wait);
}

void election_check(struct rows *rows, struct arena *arena)
{
    struct apply apply;
    struct key from = key_of(KEY_ELECTION);
    struct slice name;
    uint64_t count = 0;
    apply_begin(&apply, rows, arena, UINT64_MAX, 0, 0);
    for (; object_next(&apply, &from, &name); count++) {
        struct election election;
        election_load(&election, &apply, name);
        CHECK(election.exists && (election.row.token || election.row.candidates));
        check_leader(&election);
        check_candidates(&election);
    }
    object_check_kept(rows, &kept, count);
    election_check_places(&apply);
}
