/* Elections: the commands but for campaign, and the table. Operation codes 80 to 99. */
#include "coord/old_detail.h"
#include "coord/primitive/election/election.h"

#include "base/check.h"
#include "coord/access.h"
#include "coord/offer.h"
#include "coord/primitive/watch.h"

void election_refuse(struct election *election, enum outcome outcome, uint64_t position)
{
    apply_answer(election->apply, outcome, &election_held_record, election_facts(election, position));
}

void election_senseless(struct apply *apply, const char *why)
{
    apply_answer_detail(apply, OUTCOME_SENSELESS, NULL, NULL, slice_text(why));
}

void election_proclaim_value(struct election *election, struct slice value)
{
    struct term *term = arena_alloc(election->apply->arena, sizeof *term);
    *term = *election->row.leader;
    if (slice_equal(term->value, value)) return;
    term->value = value;
    election->row.leader = term;
    election->changed = true;
    election_emit(election, ELECTION_PROCLAIMED, NULL);
}

/* --- what only the leader may do --- */

/* Loads the election; false: the token is not of the present term, and the request is answered. */
static bool leads(struct election *election, struct apply *apply, struct slice name, uint64_t token)
{
    election_load(election, apply, name);
    const struct term *term = election->row.leader;
    if (term && term->token == token) return access_is_own(apply, election_by(election), term->token);
    apply_answer(apply, OUTCOME_NOT_LEADER, &election_held_record, election_facts_of_token(election, token));
    return false;
}

static bool election_is_current(struct apply *apply, struct slice name, uint64_t token)
{
    struct election election;
    struct lease_row lease;
    election_load(&election, apply, name);
    const struct term *leader = election.row.leader;
    return leader && leader->token == token && lease_get(apply, leader->lease, &lease);
}

struct slice election_by(const struct election *election)
{
    const struct term *term = election->row.leader;
    return term->by.size ? term->by : lease_by(election->apply, term->lease);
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
static const struct record resign_record = RECORD("election_resign", resign_result, resign_fields);

static void answer_resign(struct election *election, uint64_t token)
{
    struct resign_result *result = arena_alloc(election->apply->arena, sizeof *result);
    *result = (struct resign_result){election->name, token, election->row.candidates};
    apply_answer(election->apply, OUTCOME_OK, &resign_record, result);
}

/* A resignation that comes twice, because the first answer was lost, is not an error while the history
 * remembers it. */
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
    uint64_t request; /* the entry whose client was never told of it: it is taken back (undo_args) */
    uint64_t reason;  /* CLIENT_GONE: by the node that had the client; 0: resigned */
};
static const struct field resign_args_fields[] = {
    FIELD(1, NAME, resign_args, name, "name", .flags = FIELD_REQUIRED, .max = 255,
          .about = "Name of the election."),
    FIELD(2, UINT, resign_args, token, "token", .flags = FIELD_REQUIRED, .min = 1,
          .about = "Fencing token of the leadership term."),
    FIELD(3, UINT, resign_args, request, "request", .flags = FIELD_HIDDEN, .level = 2),
    FIELD(4, CHOICE, resign_args, reason, "reason", .flags = FIELD_HIDDEN, .level = 3,
          .choices = end_reason_choices),
};
static const struct record resign_args_record =
    RECORD("election_resign_args", resign_args, resign_args_fields);

static uint64_t resign_successor(struct apply *apply, const void *arguments)
{
    const struct resign_args *args = arguments;
    struct election election;
    struct candidacy first;
    struct slice place = {0};
    election_load(&election, apply, args->name);
    if (!election_next(&election, &place, &first)) return 0;
    return offer_is_needed(first.lease ? 0 : first.ttl_ms) ? first.origin : 0;
}

/* False: others were told of the term, or it has been taken back already. */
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

static void resign(struct apply *apply, const void *arguments)
{
    const struct resign_args *args = arguments;
    struct election election;
    election_load(&election, apply, args->name);
    if (has_resigned(&election, args->token)) {
        answer_resign(&election, args->token);
        return;
    }
    if (!leads(&election, apply, args->name, args->token)) return;
    answer_resign(&election, args->token);
    if (args->request && !take_back(&election, args->request)) return;
    bool gone = args->request || args->reason;
    election_end_term(&election, gone ? END_CLIENT_GONE : END_RELEASED, slice_of(NULL, 0));
    election_advance(&election);
    election_save(&election);
}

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
static const struct record proclaim_record = RECORD("election_proclaim", proclaim_args, proclaim_fields);

static void proclaim(struct apply *apply, const void *arguments)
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
static const struct record renew_record = RECORD("election_renew", renew_result, renew_fields);

static void renews(struct apply *apply, const void *arguments)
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

static void renewed(struct apply *apply, const void *arguments, const struct renewal *renewals, size_t count)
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
    struct renew_result *result = arena_alloc(apply->arena, sizeof *result);
    *result = (struct renew_result){args->name,
                                    args->token,
                                    lease.id,
                                    lease.ttl_ms,
                                    election.row.candidates,
                                    election_yield_of(&election),
                                    election.row.leader->max_hold_timer,
                                    election_outranked_by(&election)};
    apply_answer(apply, OUTCOME_OK, &renew_record, result);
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
static const struct record transfer_record = RECORD("election_transfer", transfer_args, transfer_fields);

/* Its client has gone, or was fenced off: it leaves when its turn comes. */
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

static void transfer(struct apply *apply, const void *arguments)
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
            DETAIL(apply,
                   "a transaction can elect only one leader in each election; split it into two requests",
                   "one transaction elects at most one leader of an election"));
    } else {
        election_end_term(&election, END_TRANSFERRED, slice_of(NULL, 0));
        election_elect(&election, &heir);
        election_dequeue(&election, &heir); /* after it: perhaps the last attachment of its lease */
        apply_answer(apply, OUTCOME_OK, &election_term_record, election_term(&election, 0));
        election_save(&election);
    }
}

/* --- break --- */

struct break_args {
    struct slice name, reason;
};
static const struct field break_fields[] = {
    FIELD(1, NAME, break_args, name, "name", .flags = FIELD_REQUIRED, .max = 255,
          .about = "Name of the election."),
    FIELD(2, TEXT, break_args, reason, "reason", .max = 255,
          .about = "Explanation to record in the election's history."),
};
static const struct record break_record = RECORD("election_break", break_args, break_fields);

struct broken {
    struct slice name, candidate;
    uint64_t token;
};
static const struct field broken_fields[] = {
    FIELD(1, NAME, broken, name, "name", .about = "Name of the election."),
    FIELD(2, TEXT, broken, candidate, "candidate", .about = "Name of the former leader."),
    FIELD(3, UINT, broken, token, "token", .about = "Fencing token of the term that ended."),
};
static const struct record broken_record = RECORD("election_broken", broken, broken_fields);

static void break_term(struct apply *apply, const void *arguments)
{
    const struct break_args *args = arguments;
    struct election election;
    election_load(&election, apply, args->name);
    const struct term *leader = election.row.leader;
    if (!leader) {
        election_refuse(&election, OUTCOME_NOBODY_LEADS, 0);
        return;
    }
    struct broken *result = arena_alloc(apply->arena, sizeof *result);
    *result = (struct broken){args->name, leader->candidate, leader->token};
    apply_answer(apply, OUTCOME_OK, &broken_record, result);
    election_end_term(&election, END_BROKEN, args->reason);
    election_advance(&election);
    election_save(&election);
}

/* --- observe --- */

static void observe(struct arena *arena, const void *arguments, struct watch_request *request)
{
    const struct election_name_args *args = arguments;
    static const char *const types[] = {"elected", "proclaimed", "ended", NULL};
    watch_scope_add(request, arena, "/elections/", args->name, false);
    watch_types_are(request, arena, types);
    request->initial = true;
}

/* --- table --- */

/* Positions in the table of operations, up to the last row that other code refers to. */
enum { OP_CAMPAIGN };

static const struct operation operations[] = {
    [OP_CAMPAIGN] = {.code = 80,
                     .name = "election.campaign",
                     .may = MAY_USE,
                     .on = "/elections/{name}",
                     .method = "POST",
                     .path = "/v1/elections/{name}/campaign",
                     .kind = OPERATION_COMMAND,
                     .flags = OPERATION_GROWS | OPERATION_WAITS,
                     .args = &election_campaign_record,
                     .result = &election_term_record,
                     .refusal = &election_held_record,
                     .apply = election_campaign,
                     .undo = "election.resign",
                     .about = "Campaigns for leadership, optionally waiting to be elected.",
                     .description = "The term lasts until the leader resigns, its lease ends or its "
                                    "`max_hold` has passed. If the named lease already leads, the response "
                                    "is 200, and the term continues with the new `priority` and `value`.",
                     .outcomes = "created ok election_held too_many_waiters senseless wait_broken_off "
                                 "session_over lease_not_found lease_over lease_full"},
    {.code = 81,
     .name = "election.resign",
     .may = MAY_USE,
     .on = "/elections/{name}",
     .method = "POST",
     .path = "/v1/elections/{name}/resign",
     .kind = OPERATION_COMMAND,
     .args = &resign_args_record,
     .result = &resign_record,
     .refusal = &election_held_record,
     .apply = resign,
     .successor = resign_successor,
     .about = "Ends the caller's leadership term, so that the next candidate is elected.",
     .description = "Repeating the request succeeds while the term is in the election's history.",
     .outcomes = "ok not_leader"},
    {.code = 82,
     .name = "election.proclaim",
     .may = MAY_USE,
     .on = "/elections/{name}",
     .method = "POST",
     .path = "/v1/elections/{name}/proclaim",
     .kind = OPERATION_COMMAND,
     .flags = OPERATION_GROWS,
     .args = &proclaim_record,
     .result = &election_term_record,
     .refusal = &election_held_record,
     .apply = proclaim,
     .about = "Changes the value that the leader publishes.",
     .description = "The term and its fencing token stay the same.",
     .outcomes = "ok not_leader"},
    {.code = 83,
     .name = "election.renew",
     .may = MAY_USE,
     .on = "/elections/{name}",
     .method = "POST",
     .path = "/v1/elections/{name}/renew",
     .kind = OPERATION_RENEWAL,
     .args = &election_token_record,
     .result = &renew_record,
     .refusal = &election_held_record,
     .renews = renews,
     .renewed = renewed,
     .about = "Renews the lease that a leadership term is attached to.",
     .description = "This also extends everything else that is attached to the lease. It does not extend "
                    "`max_hold`. A term that belongs to an `election.hold` stream cannot be renewed.",
     .outcomes = "ok not_leader lease_over senseless"},
    {.code = 84,
     .name = "election.transfer",
     .may = MAY_USE,
     .on = "/elections/{name}",
     .method = "POST",
     .path = "/v1/elections/{name}/transfer",
     .kind = OPERATION_COMMAND,
     .args = &transfer_record,
     .result = &election_term_record,
     .refusal = &election_held_record,
     .apply = transfer,
     .about = "Transfers leadership to a waiting candidate, with a new fencing token.",
     .outcomes = "ok not_leader candidate_not_found senseless"},
    {.code = 85,
     .name = "election.break",
     .may = MAY_MANAGE,
     .on = "/elections/{name}",
     .method = "POST",
     .path = "/v1/elections/{name}/break",
     .kind = OPERATION_COMMAND,
     .args = &break_record,
     .result = &broken_record,
     .refusal = &election_held_record,
     .apply = break_term,
     .about = "Ends the current leadership term, without the consent of the leader.",
     .description = "The next candidate is elected immediately. The former leader may keep working until its "
                    "next renewal fails, so only fencing tokens protect a resource in the meantime.",
     .outcomes = "ok nobody_leads"},
    {.code = 86,
     .name = "election.check",
     .may = MAY_READ,
     .on = "/elections/{name}",
     .method = "GET",
     .path = "/v1/elections/{name}/check",
     .kind = OPERATION_QUERY,
     .args = &election_token_record,
     .result = &election_check_record,
     .refusal = &election_held_record,
     .apply = election_check_token,
     .object = "/elections/{name}",
     .about = "Checks whether a fencing token belongs to the current leadership term.",
     .description = "The term can end right after the response. To make a write in coordd depend on the "
                    "token atomically, send the header `Coord-Fence` with the write.",
     .outcomes = "ok fenced"},
    {.code = 87,
     .name = "election.get",
     .may = MAY_READ,
     .on = "/elections/{name}",
     .method = "GET",
     .path = "/v1/elections/{name}",
     .kind = OPERATION_QUERY,
     .args = &election_name_record,
     .result = &election_view_record,
     .apply = election_get,
     .object = "/elections/{name}",
     .about = "Returns the leader, waiting candidates and recent history of an election.",
     .description = "An election that has never been used is reported without a leader.",
     .outcomes = "ok"},
    {.code = 88,
     .name = "election.list",
     .may = MAY_LIST,
     .on = "/elections/{prefix}*",
     .method = "GET",
     .path = "/v1/elections",
     .kind = OPERATION_QUERY,
     .args = &election_list_args_record,
     .result = &election_list_record,
     .apply = election_list,
     .object = "/elections/{prefix}*",
     .plain = "elections: name leader.token leader.candidate leader.expires_in_ms",
     .about = "Lists elections and their leaders in name order.",
     .outcomes = "ok"},
    {.code = 89,
     .name = "election.observe",
     .may = MAY_READ,
     .on = "/elections/{name}",
     .method = "GET",
     .path = "/v1/elections/{name}/observe",
     .kind = OPERATION_STREAM,
     .args = &election_name_record,
     .refusal = &watch_refused_record,
     .watch = observe,
     .about = "Streams the current leader of an election, and then every change.",
     .description = "The events are `elected`, `proclaimed` and `ended`. Fencing tokens never decrease "
                    "within the stream.",
     .outcomes = "ok"},
    {.code = 90,
     .name = "election.hold",
     .may = MAY_USE,
     .on = "/elections/{name}",
     .method = "POST",
     .path = "/v1/elections/{name}/hold",
     .kind = OPERATION_STREAM,
     .flags = OPERATION_GROWS | OPERATION_WAITS,
     .level = 3,
     .args = &election_hold_record,
     .refusal = &election_held_record,
     .watch = election_hold,
     .about = "Campaigns for leadership and leads while the response stream stays open.",
     .description =
         "The first event, `held`, contains the fencing token. An open stream does not prove that the term "
         "continues: the leader must stop when the `expires_in_ms` of the last `keepalive` event has passed.",
     .outcomes = "ok election_held too_many_waiters session_over"},
    {.code = 91,
     .name = "election.take",
     .may = MAY_USE,
     .on = "/elections/{name}",
     .kind = OPERATION_COMMAND,
     .flags = OPERATION_GROWS | OPERATION_WAITS,
     .level = 3,
     .args = &election_hold_record,
     .result = &election_term_record,
     .refusal = &election_held_record,
     .apply = election_take,
     .undo = "election.resign",
     .about = "Campaigns for a hold stream, attached to the session of the stream's node.",
     .outcomes = "created election_held too_many_waiters senseless session_over"},
    {.code = 92,
     .name = "election.yield",
     .may = MAY_USE,
     .on = "/elections/{name}",
     .method = "POST",
     .path = "/v1/elections/{name}/yield",
     .kind = OPERATION_COMMAND,
     .level = 3,
     .args = &election_yield_record,
     .result = &election_yielding_record,
     .refusal = &election_held_record,
     .apply = election_yield,
     .about = "Asks the leader to resign.",
     .description = "The leader sees the request when it renews, or as an event on its hold stream, and may "
                    "ignore it. It stays pending until the term ends.",
     .outcomes = "ok nobody_leads"},
    {.code = 93,
     .name = "election.leader",
     .may = MAY_READ,
     .on = "/elections/{name}",
     .method = "GET",
     .path = "/v1/elections/{name}/leader",
     .kind = OPERATION_QUERY,
     .flags = OPERATION_RAW,
     .level = 5,
     .args = &election_name_record,
     .result = &election_leader_value_record,
     .apply = election_leader_value,
     .object = "/elections/{name}",
     .type = "text/plain; charset=utf-8",
     .about = "Returns only the value of the current leader, as plain text.",
     .description =
         "A string is returned without quotes, and any other value as JSON. The body is empty if the leader "
         "has no value. The header `Coord-Token` contains the fencing token of the term.",
     .outcomes = "ok leader_not_found"},
};

const struct operation *const operation_election_campaign = &operations[OP_CAMPAIGN];

static bool has_leader(struct apply *apply, const struct condition *condition)
{
    struct election election;
    election_load(&election, apply, condition->name);
    return election.row.leader;
}

static const struct condition_kind conditions[] = {
    {.type = "election", .what = "leader", .query = "election.get", .holds = has_leader},
    {.type = NULL},
};

static bool is_wait(struct slice tag)
{
    struct slice name, rest;
    char kind;
    return object_parse_tag(tag, &name, &kind, &rest) &&
           (kind == ELECTION_TAG_CANDIDATE || kind == ELECTION_TAG_PLACE);
}

static uint64_t grant_token(struct apply *apply, struct slice tag)
{
    struct slice name, rest;
    struct election election;
    char kind;
    if (!object_parse_tag(tag, &name, &kind, &rest) || kind != ELECTION_TAG_TERM) return 0;
    election_load(&election, apply, name);
    return election.row.token;
}

const struct primitive election_primitive = {
    .name = "election",
    .code = ELECTION_CODE,
    .operations = operations,
    .operation_count = sizeof operations / sizeof *operations,
    .lease_ended = election_lease_ended,
    .wait_ended = election_wait_ended,
    .path = election_path,
    .waiters = election_waiters,
    .yield = election_yield_of_tag,
    .grant_token = grant_token,
    .is_wait = is_wait,
    .token_is_current = election_is_current,
    .fence_prefix = "election/",
    .fence_parent = "/elections/",
    .events = election_events,
    .event_count = ELECTION_EVENTS,
    .deferred = election_deferred,
    .timer = election_timer,
    .conditions = conditions,
    .check = election_check,
};
