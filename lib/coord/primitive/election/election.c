/* Elections: the table of operations and the hooks of the primitive. Operation codes 80 to 99. */
#include "coord/primitive/election/election.h"

#include "coord/txn/fence.h"
#include "coord/watch/watch.h"

void election_refuse(struct election *election, enum outcome outcome, uint64_t position)
{
    apply_answer(election->apply, outcome, &election_held_record, election_facts(election, position));
}

void election_senseless(struct apply *apply, const char *why)
{
    apply_invalid(apply, slice_text(why));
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

static bool election_is_current(struct apply *apply, struct slice name, struct slice part, uint64_t token)
{
    (void)part;
    struct election election;
    struct lease_row lease;
    election_load(&election, apply, name);
    const struct term *leader = election.row.leader;
    return leader && leader->token == token && lease_get(apply, leader->lease, &lease);
}

static const struct fence_kind fences[] = {
    {.prefix = "election/",
     .rule = RULE_FENCED_BY_TERMS,
     .parent = "/elections/",
     .guards = true,
     .is_current = election_is_current},
    {.prefix = NULL},
};

struct slice election_by(const struct election *election)
{
    const struct term *term = election->row.leader;
    return term->by.size ? term->by : lease_by(election->apply, term->lease);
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
                     .effect = EFFECT_STARTS,
                     .args = &election_campaign_record,
                     .result = &election_term_record,
                     .refusal = &election_held_record,
                     .apply = election_campaign,
                     .starts_lease = election_campaign_starts_lease,
                     .grant = &election_grant_kind,
                     .about = "Campaigns for leadership, optionally waiting to be elected.",
                     .description = "The term lasts until the leader resigns, its lease ends or its "
                                    "`max_hold` has passed. If the named lease already leads, the response "
                                    "is 200, and the term continues with the new `priority` and `value`. "
                                    "It keeps its `value` if the request has none. A candidate is recognized "
                                    "by its lease, not by its name. A waiting candidate that campaigns again "
                                    "keeps its place, unless it changes its `priority`.",
                     .outcomes = "created ok election_held too_many_waiters senseless wait_broken_off "
                                 "session_over lease_not_found lease_over lease_full"},
    {.code = ELECTION_RESIGN_CODE,
     .name = "election.resign",
     .may = MAY_USE,
     .on = "/elections/{name}",
     .method = "POST",
     .path = "/v1/elections/{name}/resign",
     .kind = OPERATION_COMMAND,
     .effect = EFFECT_ENDS,
     .args = &election_resign_record,
     .result = &election_resigned_record,
     .refusal = &election_held_record,
     .apply = election_resign,
     .successor = election_resign_successor,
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
     .effect = EFFECT_NEUTRAL,
     .args = &election_proclaim_record,
     .result = &election_term_record,
     .refusal = &election_held_record,
     .apply = election_proclaim,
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
     .effect = EFFECT_KEEPS,
     .args = &election_token_record,
     .result = &election_renewed_record,
     .refusal = &election_held_record,
     .renews = election_renews,
     .renewed = election_renewed,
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
     .effect = EFFECT_ENDS,
     .args = &election_transfer_record,
     .result = &election_term_record,
     .refusal = &election_held_record,
     .apply = election_transfer,
     .about = "Transfers leadership to a waiting candidate, with a new fencing token.",
     .outcomes = "ok not_leader candidate_not_found senseless"},
    {.code = 85,
     .name = "election.break",
     .may = MAY_MANAGE,
     .on = "/elections/{name}",
     .method = "POST",
     .path = "/v1/elections/{name}/break",
     .kind = OPERATION_COMMAND,
     .effect = EFFECT_NEUTRAL,
     .args = &election_break_record,
     .result = &election_broken_record,
     .refusal = &election_held_record,
     .apply = election_break,
     .starts_lease = election_break_starts_lease,
     .about = "Ends the current leadership term, without the consent of the leader.",
     .description = "The leader can no longer renew or pass a fence. The next candidate is elected when the "
                    "leader resigns or its time has ended, unless `assume_dead` is set.",
     .outcomes = "ok nobody_leads not_leader"},
    {.code = ELECTION_CHECK_CODE,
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
     .page = "elections",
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
         "continues: the leader must stop when the `expires_in_ms` of the last `keepalive` event has passed. "
         "Resign with the token when you have stopped, because a closed stream frees the election only at "
         "that time. "
         "The events and the deadline are those of `lock.hold`, except that the end of the term is reported "
         "as `ended`. A candidate with `ask_to_yield` causes a `yield` event only if it is first in the "
         "queue when it campaigns.",
     .outcomes = "ok election_held too_many_waiters session_over"},
    {.code = 91,
     .name = "election.take",
     .may = MAY_USE,
     .on = "/elections/{name}",
     .kind = OPERATION_COMMAND,
     .flags = OPERATION_GROWS | OPERATION_WAITS,
     .level = 3,
     .effect = EFFECT_STARTS,
     .args = &election_hold_record,
     .result = &election_term_record,
     .refusal = &election_held_record,
     .apply = election_take,
     .starts_lease = election_take_starts_lease,
     .grant = &election_grant_kind,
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
     .effect = EFFECT_NEUTRAL,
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
    .former_ended = election_former_ended,
    .wait_ended = election_wait_ended,
    .wait_moved = election_wait_moved,
    .path = election_path,
    .waiters = election_waiters,
    .yield = election_yield_of_tag,
    .grant_token = grant_token,
    .is_wait = is_wait,
    .fences = fences,
    .events = election_events,
    .event_count = ELECTION_EVENTS,
    .deferred = election_deferred,
    .timer = election_timer,
    .conditions = conditions,
    .check = election_check,
};
