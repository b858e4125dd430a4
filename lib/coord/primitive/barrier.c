/* Double barriers: all parties proceed when the last one has entered, and again when the last one has
 * left. The operation codes are 300 to 319.
 *
 * A barrier is stored in the row KEY_BARRIER name. Parties can gather for the next round while a round is
 * in progress, and the next round begins when no party is inside any more. A party that enters again
 * implicitly leaves its previous round.
 *
 * When a party dies, the barrier breaks. Parties that are waiting are notified immediately, and parties
 * that are inside are notified when they leave. */
#include "base/check.h"
#include "coord/access/access.h"
#include "coord/grant/blocked_request.h"
#include "coord/grant/grant.h"
#include "coord/object/simple_object.h"

enum { BARRIER_CODE = 24, PARTIES_MAX = 250, PRESENT_MAX = 500, BARRIER_KEPT_MAX = 10000 };
enum barrier_event { BARRIER_CHANGED = 1, BARRIER_OPENED, BARRIER_BROKE };

struct party {
    struct slice id, by;
    /* `request` is the log index of the party's enter request while that request waits. */
    uint64_t since_ms, request, lease;
    bool inside;
};
static const struct field party_fields[] = {
    FIELD(1, TEXT, party, id, "id", .about = "ID with which the party entered."),
    FIELD(2, BOOL, party, inside, "inside",
          .about = "True if the party has passed the barrier; false while it waits for the other parties."),
    FIELD(3, TIME, party, since_ms, "since", .about = "Time at which the party arrived."),
    FIELD(4, UINT, party, request, "request", .flags = FIELD_HIDDEN),
    FIELD(5, UINT, party, lease, "lease", .flags = FIELD_HIDDEN),
    FIELD(6, TEXT, party, by, "by", .flags = FIELD_NULL,
          .about = "Identity of the party's client; null if access control is off."),
};
static const struct record party_record = RECORD("barrier_person", party, party_fields);

struct barrier {
    struct simple_object object;
    uint64_t parties, token, ended, broken, lease, expires_in_ms;
    struct slice broken_by;
    struct list present; /* struct party; the parties that are inside come first */
};
static const struct field barrier_fields[] = {
    SIMPLE_NAME(1, "Name of the barrier."),
    FIELD(2, UINT, barrier, parties, "parties",
          .about = "Number of parties that must arrive before the barrier opens."),
    FIELD(3, UINT, barrier, token, "token", .flags = FIELD_NULL | FIELD_OF_HOLDER,
          .about = "Fencing token of the latest round; null before the first round, and in an error."),
    FIELD(4, UINT, barrier, ended, "ended", .flags = FIELD_NULL,
          .about = "Token of the latest round that all parties have left; null if there is none."),
    FIELD(5, UINT, barrier, broken, "broken", .flags = FIELD_NULL,
          .about =
              "Token of the latest round that broke because a party's lease ended; null if there is none."),
    FIELD(6, TEXT, barrier, broken_by, "broken_by", .flags = FIELD_NULL,
          .about = "ID of the party that most recently broke the barrier."),
    SIMPLE_REVISION(7),
    FIELD(8, LIST, barrier, present, "people", .record = &party_record,
          .about = "Parties that are inside the barrier or waiting to enter."),
    FIELD(9, LEASE, barrier, lease, "lease", .flags = FIELD_OF_HOLDER,
          .about = "Lease that the caller must renew while it is inside. It is set only in a successful "
                   "response to `barrier.enter`."),
    FIELD(10, REMAINING, barrier, expires_in_ms, "expires_in_ms",
          .about = "Milliseconds until `lease` expires; 0 if the response has no lease."),
};
static const struct record barrier_record = RECORD("barrier", barrier, barrier_fields),
                           state_record = {"barrier_state", sizeof(struct barrier), barrier_fields, 7};

static bool is_idle(const void *barrier)
{
    return !((const struct barrier *)barrier)->present.count;
}

/* Positions in the table of operations, up to the last row that other code refers to. */
enum { OP_ENTER, OP_LEAVE };

SIMPLE_KEPT(KEY_BARRIER, KEY_BARRIER_KEPT, BARRIER_KEPT_MAX, is_idle);
SIMPLE_KIND(barrier, "/barriers/", "barriers", state_record, KEY_BARRIER, .kept = &kept);
static const struct operation operations[4];

/* Returns whether the caller owns the party, and responds with an error if it does not. A party that is
 * inside has a lease, and a party that waits has a request. */
static bool is_own(struct apply *apply, const struct party *party)
{
    return access_is_own(apply, party->by,
                         party->request ? party->request : party->lease >> LEASE_ENTRY_BITS);
}

/* Finds the party that waits with `request`, or the party with that ID if `request` is 0. */
static struct party *find(const struct barrier *barrier, struct slice id, uint64_t request)
{
    struct party *present = barrier->present.items;
    for (size_t i = 0; i < barrier->present.count; i++)
        if (request ? present[i].request == request : slice_equal(present[i].id, id)) return &present[i];
    return NULL;
}

static bool is_gathering(const struct barrier *barrier)
{
    const struct party *present = barrier->present.items;
    return barrier->present.count && !present[barrier->present.count - 1].inside;
}

/* Removes the party `leaving` and adds the party `arriving`; either may be NULL. When no party is inside any
 * more, the round has ended and the next round may begin. A round's token is the index of the log entry,
 * so one entry can begin only one round. */
static void update_parties(struct apply *apply, struct barrier *barrier, const struct party *leaving,
                           const struct party *arriving)
{
    const struct party *before = barrier->present.items;
    struct party *present = arena_alloc(apply->arena, (barrier->present.count + 1) * sizeof *present);
    size_t count = 0;
    for (size_t i = 0; i < barrier->present.count; i++)
        if (&before[i] != leaving) present[count++] = before[i];
    if (arriving) present[count++] = *arriving;
    barrier->present = (struct list){present, count};
    if (count && present->inside) return;
    if (barrier->token != barrier->broken) barrier->ended = barrier->token;
    if (!count || count < barrier->parties || barrier->token == apply->index) return;
    for (size_t i = 0; i < barrier->parties; i++) present[i].inside = true;
    barrier->token = apply->index;
}

static void save(struct apply *apply, struct barrier *barrier, enum barrier_event event)
{
    simple_save(apply, &kind, barrier, barrier->token == apply->index ? BARRIER_OPENED : event);
    blocked_request_retry(apply, &operations[OP_LEAVE], barrier->object.name);
    blocked_request_retry(apply, &operations[OP_ENTER], barrier->object.name);
}

struct barrier_args {
    struct slice name, id;
    uint64_t parties, ttl_ms, lease, wait_ms, token;
};
static const struct field leave_fields[] = {
    SIMPLE_NAME_ARG(1, barrier_args),
    FIELD(2, TEXT, barrier_args, id, "id", .flags = FIELD_REQUIRED, .min = 1, .max = 200,
          .about = "ID with which this party entered."),
    FIELD(3, UINT, barrier_args, token, "token", .flags = FIELD_REQUIRED, .min = 1,
          .about = "Token of the round, which `barrier.enter` returned."),
    SIMPLE_WAIT_ARG(
        4, barrier_args,
        "How long to wait until all parties have left. With 0, the party leaves without waiting."),
};
static const struct record leave_record = RECORD("barrier_leave", barrier_args, leave_fields);

static void leave(struct apply *apply, const void *arguments)
{
    const struct barrier_args *args = arguments;
    struct barrier barrier;
    simple_load(apply, &kind, args->name, &barrier);
    const struct party *me = find(&barrier, args->id, 0);
    bool current = args->token == barrier.token, inside = current && me && me->inside;
    if (inside && !is_own(apply, me)) return;
    if (inside) update_parties(apply, &barrier, me, NULL);
    bool finished = args->token == barrier.ended,
         broken = !finished && (!current || args->token == barrier.broken);
    if (finished || broken || (!args->wait_ms && !apply->blocked_request))
        simple_answer(apply, &kind, broken ? OUTCOME_BARRIER_BROKEN : OUTCOME_OK, &barrier);
    else if (!simple_wait_or_reject(apply, &kind, &operations[OP_LEAVE], args, OUTCOME_BARRIER_CLOSED,
                                    &barrier))
        return;
    if (!inside) return;
    simple_detach(apply, &kind, args->name, me->id, me->lease);
    save(apply, &barrier, BARRIER_CHANGED);
}

static const struct field enter_fields[] = {
    SIMPLE_NAME_ARG(1, barrier_args),
    FIELD(2, TEXT, barrier_args, id, "id", .flags = FIELD_REQUIRED, .min = 1, .max = 200,
          .about = "ID of this party, which must be unique among the parties."),
    FIELD(3, UINT, barrier_args, parties, "parties", .flags = FIELD_REQUIRED, .min = 1, .max = PARTIES_MAX,
          .about = "Number of parties that must arrive. All parties of a round must pass the same number."),
    SIMPLE_TTL_ARG(4, barrier_args),
    SIMPLE_LEASE_ARG(5, barrier_args),
    SIMPLE_WAIT_ARG(6, barrier_args,
                    "How long to wait for the other parties. With 0, the request succeeds only if it is the "
                    "last to arrive."),
};
static const struct record enter_record = RECORD("barrier_enter", barrier_args, enter_fields);

static bool starts_lease(const void *arguments)
{
    const struct barrier_args *args = arguments;
    return !args->lease;
}

static const struct grant_kind party_grant = {.token = GRANT_AT(barrier, token),
                                              .lease = GRANT_AT(barrier, lease),
                                              .expires_in_ms = GRANT_AT(barrier, expires_in_ms)};

/* Adds the party of a new enter request. Returns true if the party is now inside. Otherwise the request is
 * waiting or has received a response. */
static bool arrive(struct apply *apply, const struct barrier_args *args)
{
    struct barrier barrier;
    if (!object_lease_admits(apply, args->lease, args->ttl_ms)) return false;
    simple_load(apply, &kind, args->name, &barrier);
    struct party *before = find(&barrier, args->id, 0);
    if (before && !is_own(apply, before)) return false;
    /* First report that its round broke. */
    if (before && before->inside && barrier.token == barrier.broken) {
        leave(apply, &(struct barrier_args){.name = args->name, .id = args->id, .token = barrier.token});
        return false;
    }
    struct party me = {args->id, wait_by(apply, apply->index), apply->time_ms, .request = apply->index};
    bool differs = is_gathering(&barrier) && barrier.parties != args->parties;
    if (differs || barrier.present.count >= PRESENT_MAX) {
        simple_answer(apply, &kind, differs ? OUTCOME_BARRIER_MISMATCH : OUTCOME_TOO_MANY_WAITERS, &barrier);
        return false;
    }
    barrier.parties = args->parties;
    update_parties(apply, &barrier, before, &me);
    bool inside =
        /* The barrier may have opened only for other parties, which were waiting for this party to leave. */
        find(&barrier, args->id, 0)->inside;
    if (!inside &&
        !simple_wait_or_reject(apply, &kind, &operations[OP_ENTER], args, OUTCOME_BARRIER_CLOSED, &barrier))
        return false;
    if (before) blocked_request_replace(apply, &operations[OP_ENTER], args->name, before->request);
    if (before && (!inside || before->lease != args->lease))
        simple_detach(apply, &kind, args->name, before->id, before->lease);
    save(apply, &barrier, BARRIER_CHANGED);
    return inside;
}

static void enter(struct apply *apply, const void *arguments)
{
    const struct barrier_args *args = arguments;
    struct barrier barrier;
    if (!apply->blocked_request && !arrive(apply, args)) return;
    simple_load(apply, &kind, args->name, &barrier);
    struct party *me =
        find(&barrier, args->id, apply->blocked_request ? apply->blocked_request->arrived : apply->index);
    if (!me) {
        simple_answer(apply, &kind, OUTCOME_BARRIER_BROKEN, &barrier);
    } else if (me->inside) {
        me->request = 0;
        me->lease = object_lease_for(apply, args->lease, args->ttl_ms, args->id);
        simple_attach(apply, &kind, args->name, args->id, me->lease);
        simple_save(apply, &kind, &barrier, 0);
        barrier.lease = barrier.expires_in_ms = me->lease;
        simple_answer(apply, &kind, OUTCOME_CREATED, &barrier);
    } else if (!simple_wait_or_reject(apply, &kind, &operations[OP_ENTER], args, OUTCOME_BARRIER_CLOSED,
                                      &barrier)) {
        /* Removing a waiting party cannot unblock any other request, so none is retried. */
        update_parties(apply, &barrier, me, NULL);
        simple_save(apply, &kind, &barrier, BARRIER_CHANGED);
    }
}

/* Removes a party whose lease or wait has ended. This breaks the barrier, unless the party was only
 * waiting and may return (its wait timed out or it lost its node). In that case the other parties continue
 * to wait. */
static void remove_lost_party(struct apply *apply, struct barrier *barrier, const struct party *party,
                              bool may_return)
{
    bool breaks = party->inside || !may_return;
    if (party->inside) barrier->broken = barrier->token;
    if (breaks) barrier->broken_by = party->id;
    while (breaks && is_gathering(barrier)) barrier->present.count--;
    update_parties(apply, barrier, party, NULL);
    save(apply, barrier, breaks ? BARRIER_BROKE : BARRIER_CHANGED);
}

static void lease_ended(struct apply *apply, uint64_t lease, struct slice tag, enum end_reason reason)
{
    struct barrier barrier;
    (void)reason;
    CHECK(simple_load(apply, &kind, slice_take_until(&tag, 0), &barrier));
    const struct party *dead = find(&barrier, tag, 0);
    CHECK(dead && dead->lease == lease);
    remove_lost_party(apply, &barrier, dead, false);
}

static void wait_ended(struct apply *apply, uint64_t request, struct slice name, enum end_reason reason)
{
    struct barrier barrier;
    simple_load(apply, &kind, name, &barrier);
    const struct party *gone = find(&barrier, name, request);
    bool may_return = reason == END_TIMEOUT || (reason == END_CLIENT_GONE && apply->node_stops);
    if (gone) remove_lost_party(apply, &barrier, gone, may_return);
}

static bool is_orphan(struct apply *apply, uint64_t lease, struct slice tag)
{
    struct barrier barrier;
    simple_load(apply, &kind, slice_take_until(&tag, 0), &barrier);
    const struct party *party = find(&barrier, tag, 0);
    return party && party->lease == lease;
}

SIMPLE_FUNCTIONS

static const struct operation operations[4] = {
    [OP_ENTER] = SIMPLE_COMMAND(
        300, "barrier.enter", MAY_USE, "POST", "/barriers/{name}", "/enter", barrier_record,
        .flags = OPERATION_GROWS | OPERATION_WAITS, .effect = EFFECT_STARTS, .args = &enter_record,
        .apply = enter, .starts_lease = starts_lease, .grant = &party_grant,
        .about = "Waits until all parties have arrived at a barrier.",
        .description =
            "All parties of a round receive the same fencing token. Renew the lease until you leave, because "
            "the barrier breaks if it ends. Entering again with the same `id` leaves the previous round, and "
            "replaces a request of that party that is still waiting.",
        .outcomes = "created barrier_closed barrier_broken barrier_mismatch too_many_waiters wait_broken_off "
                    "senseless lease_not_found lease_over lease_full session_over"),
    [OP_LEAVE] = SIMPLE_COMMAND(
        301, "barrier.leave", MAY_USE, "POST", "/barriers/{name}", "/leave", barrier_record,
        .flags = OPERATION_WAITS, .effect = EFFECT_ENDS, .args = &leave_record, .apply = leave,
        .about = "Leaves a barrier, and optionally waits until all parties have left.",
        .description = "The request fails with `barrier_broken` if a party's lease ended during the round, "
                       "or if the token belongs to neither the current round nor the last completed one.",
        .outcomes = "ok barrier_closed barrier_broken session_over"),
    SIMPLE_GET(302, "barrier.get", "/barriers/{name}", barrier_record, .args = &simple_name_record,
               .apply = get, .about = "Returns a barrier with the parties that are waiting or inside.",
               .outcomes = "ok"),
    SIMPLE_LIST(303, "barrier.list", "/barriers", list_record, .plain = "barriers: name parties token",
                .page = "barriers", .about = "Lists barriers in name order, optionally by name prefix.",
                .outcomes = "ok"),
};

static const struct event_kind events[] = {{BARRIER_CHANGED, "changed", &state_record, NULL},
                                           {BARRIER_OPENED, "opened", &state_record, NULL},
                                           {BARRIER_BROKE, "broken", &state_record, NULL}};

const struct primitive barrier_primitive = SIMPLE_PRIMITIVE(
    "barrier", BARRIER_CODE, .lease_ended = lease_ended, .wait_ended = wait_ended, .is_orphan = is_orphan);
