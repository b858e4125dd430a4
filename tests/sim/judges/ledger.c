/* The ledger.
 *
 * Held after every entry: a lock is held by one, by readers, or by permits that are there; an election has
 * one leader, a task one owner. What somebody waited for goes to one who still waits: not to a request whose
 * client has gone and whose wait has ended, or whose node's session is over, and not to nobody. Nothing is
 * granted to one who was fenced off before. */
#include "tests/sim/judges/ledger.h"

#include "base/check.h"
#include "base/memory.h"
#include "coord/grant/grant.h"
#include "coord/level.h"
#include "coord/primitive/election/election.h"
#include "coord/primitive/lock/contract/lock_events.h"
#include "coord/object/simple_object.h"
#include "coord/txn/txn.h"
#include "tests/sim/judges/believers.h"
#include "tests/sim/judges/ending_leases.h"
#include "tests/sim/judges/judge_former.h"
#include "tests/sim/judges/judge_max_hold.h"
#include "tests/sim/judges/kept.h"
#include "tests/sim/judges/queue_model.h"
#include "tests/sim/world/schemes.h"

#include <stdio.h>

typedef unsigned long long number;

static struct map requests, by_entry; /* struct asked */
static struct map things;             /* hash of a path -> struct thing */
static struct map over;               /* leases that have ended */
static struct map sessions;           /* lease -> struct sim_node */
static struct grant *held;

/* --- requests --- */

static void copy_text(char *to, struct slice text)
{
    size_t size = text.size < LEDGER_NAME - 1 ? text.size : LEDGER_NAME - 1;
    if (size) memcpy(to, text.data, size);
    to[size] = 0;
}

static bool flag(const struct operation *operation, const void *args, const char *name)
{
    const struct field *field = record_field(operation->args, slice_text(name));
    return field && field->type == FIELD_BOOL && view_bool(operation->args, args, name);
}

void ledger_ask(unsigned who, const struct call *call)
{
    const struct guarded_args *guard = call->request.guard;
    struct asked *asked = memory_new(sizeof *asked);
    *asked =
        (struct asked){.number = call->number,
                       .who = who,
                       .operation = call->request.operation,
                       .sent_ms = world.now_ms,
                       .wait_ms = call->request.wait_ms,
                       .lease = record_number(call->request.operation->args, call->request.args, "lease"),
                       .reentrant = flag(call->request.operation, call->request.args, "reentrant")};
    if (guard && guard->retry_key.size) asked->retry_key = row_hash(guard->retry_key, SLICE("")) | 1;
    if (guard) {
        copy_text(asked->fence, guard->fence_lock);
        asked->fence_token = guard->fence_token;
    }
    map_put(&requests, call->number, asked);
}

struct asked *ledger_asked(uint64_t call)
{
    return call ? map_get(&requests, call) : NULL;
}

struct asked *ledger_asked_at(uint64_t index)
{
    return map_get(&by_entry, index);
}

void ledger_resume(const struct asked *first, struct asked *retry)
{
    if (!retry->retry_key || retry->retry_key != first->retry_key || retry->operation != first->operation)
        sim_fail("request %llu has resumed the wait of a different request", (number)retry->number);
    retry->index = first->index;
    retry->session = first->session;
    retry->mended = first->mended;
    map_put(&by_entry, retry->index, retry);
    for (struct grant *grant = held; grant; grant = grant->next_held) {
        if (grant->asked == first) grant->asked = retry;
        if (grant->first == first) grant->first = retry;
    }
}

/* --- things --- */

struct thing *ledger_thing(struct slice path)
{
    uint64_t hash = row_hash(path, SLICE("")) | 1;
    struct thing *thing = map_get(&things, hash);
    if (thing) return thing;
    thing = memory_new(sizeof *thing);
    copy_text(thing->path, path);
    map_put(&things, hash, thing);
    return thing;
}

struct grant *ledger_grant(const struct thing *thing, uint64_t token)
{
    struct grant *grant = thing->newest;
    while (grant && grant->token != token) grant = grant->older;
    return grant;
}

struct grant *ledger_held(void)
{
    return held;
}

bool ledger_lease_over(uint64_t lease)
{
    return lease && map_get(&over, lease);
}

uint64_t ledger_time(const struct map *times, uint64_t lease)
{
    const uint64_t *at_ms = lease ? map_get(times, lease) : NULL;
    return at_ms ? *at_ms : 0;
}

void ledger_set_time(struct map *times, uint64_t lease, uint64_t at_ms)
{
    uint64_t *place = map_get(times, lease);
    if (!place) map_put(times, lease, place = memory_new(sizeof *place));
    *place = at_ms;
}

struct sim_node *ledger_node(uint64_t session)
{
    return session ? map_get(&sessions, session) : NULL;
}

static void note_session(const struct apply *apply, const struct command *command)
{
    if (command->operation != operation_lease_session) return;
    const struct lease_session_result *result = apply->answers.first->data;
    for (size_t n = 1; n <= world.node_count; n++)
        if (nodes[n].id == result->node) {
            map_put(&sessions, result->lease, &nodes[n]);
            schemes_session(&nodes[n]);
        }
}

/* --- what is in an answer --- */

typedef void each_grant(struct grant *grant, void *context);

static bool takes(const struct operation *operation)
{
    return grant_has_undo(operation) || operation->kind == OPERATION_STREAM;
}

static void find(struct slice path, uint64_t token, each_grant *each, void *context)
{
    struct grant *grant = ledger_grant(ledger_thing(path), token);
    if (!grant)
        sim_fail("%.*s is told to be held by token %llu, which was never given", SLICE_ARGS(path),
                 (number)token);
    each(grant, context);
}

static void find_all(const struct record *shape, const void *result, const char *list, each_grant *each,
                     void *context)
{
    char path[LEDGER_NAME];
    struct list items = view_list(shape, result, list);
    const struct record *item = view_item(shape, list);
    bool tasks = strcmp(list, "tasks") == 0;
    struct slice queue = tasks ? view_text(shape, result, "queue") : SLICE("");
    for (size_t i = 0; i < items.count; i++) {
        const void *one = (const char *)items.items + i * item->size;
        struct slice name = view_text(item, one, tasks ? "id" : "name");
        int size = tasks ? snprintf(path, sizeof path, "/queues/%.*s/tasks/%.*s", SLICE_ARGS(queue),
                                    SLICE_ARGS(name))
                         : snprintf(path, sizeof path, "/locks/%.*s", SLICE_ARGS(name));
        find(slice_of(path, (size_t)size), record_number(item, one, "token"), each, context);
    }
}

void ledger_taken(const struct operation *operation, const struct record *shape, const void *result,
                  each_grant *each, void *context)
{
    char path[LEDGER_NAME];
    if (!shape) return;
    if (strcmp(operation->name, "txn") == 0) {
        struct list results = view_list(shape, result, "results");
        const struct operation_result *items = results.items;
        for (size_t i = 0; i < results.count; i++)
            if (outcome_facts(items[i].outcome)->status < 300)
                ledger_taken(items[i].operation, items[i].shape, items[i].data, each, context);
        return;
    }
    if (!takes(operation)) return;
    if (record_field(shape, SLICE("tasks"))) {
        find_all(shape, result, "tasks", each, context);
    } else if (record_field(shape, SLICE("locks"))) {
        find_all(shape, result, "locks", each, context);
    } else {
        const char *kind = strncmp(operation->name, "lock.", 5) == 0   ? "locks"
                           : strncmp(operation->name, "once.", 5) == 0 ? "once"
                                                                       : "elections";
        int size =
            snprintf(path, sizeof path, "/%s/%.*s", kind, SLICE_ARGS(view_text(shape, result, "name")));
        find(slice_of(path, (size_t)size), record_number(shape, result, "token"), each, context);
    }
}

/* --- grants and ends, as they are told --- */

static void hold(struct grant *grant)
{
    grant->next_held = held;
    if (held) held->previous_held = grant;
    held = grant;
}

static void let_go(struct grant *grant)
{
    if (grant->previous_held)
        grant->previous_held->next_held = grant->next_held;
    else
        held = grant->next_held;
    if (grant->next_held) grant->next_held->previous_held = grant->previous_held;
    grant->next_held = grant->previous_held = NULL;
}

static void end(const struct apply *apply, struct thing *thing, uint64_t token, bool ordered)
{
    struct grant *grant = ledger_grant(thing, token);
    if (!grant || grant->over)
        sim_fail("%s: the end of token %llu is told, which does not hold it", thing->path, (number)token);
    sim_trace("  %llu: %s is free of %llu%s", (number)apply->index, thing->path, (number)token,
              ordered ? ", as ordered" : "");
    if (!ordered && !world.faults.wild_clocks && world.now_ms < grant->streamed_until_ms)
        sim_fail("%s: token %llu has ended %llu ms before the deadline of its hold stream", thing->path,
                 (number)token, (number)(grant->streamed_until_ms - world.now_ms));
    grant->over = true;
    grant->ordered = ordered;
    grant->over_index = apply->index;
    let_go(grant);
    if (!ordered) believers_taken(grant);
}

static uint64_t limit_of(const struct thing *thing)
{
    char line[LEDGER_NAME + 8];
    snprintf(line, sizeof line, "name=%s", thing->path + strlen("/locks/"));
    const struct answer *answer = judge_ask("lock.get", line);
    return view_number(answer->shape, answer->data, "limit");
}

/* Does it fit beside all that is held? */
static void judge_fit(const struct grant *grant)
{
    uint64_t used = grant->permits;
    const struct grant *beside = NULL;
    for (const struct grant *other = grant->older; other; other = other->older) {
        if (other->over && !judge_former_relies(other)) continue;
        beside = other;
        used += other->permits;
        if (grant->mode < LOCK_SHARED || other->mode != grant->mode)
            sim_fail("%s is given by token %llu, although token %llu %s", grant->thing->path,
                     (number)grant->token, (number)other->token,
                     other->over ? "may still be in use" : "holds it");
    }
    if (beside && grant->mode == LOCK_SEMAPHORE && used > limit_of(grant->thing))
        sim_fail("%s has %llu permits given, which are too many", grant->thing->path, (number)used);
}

static struct grant *give(const struct apply *apply, const struct event *event, uint64_t token)
{
    struct thing *thing = ledger_thing(event->path);
    thing->primitive = event->primitive;
    if (thing->newest && thing->newest->token >= token)
        sim_fail("%s: token %llu after %llu", thing->path, (number)token, (number)thing->newest->token);
    sim_trace("  %llu: %s is given", (number)apply->index, thing->path);
    struct grant *grant = memory_new(sizeof *grant);
    *grant = (struct grant){.older = thing->newest,
                            .thing = thing,
                            .token = token,
                            .index = apply->index,
                            .given_ms = world.now_ms,
                            .permits = 1};
    thing->newest = grant;
    hold(grant);
    return grant;
}

static uint64_t of_event(const struct event *event, const char *name)
{
    return view_number(event->kind->kept, event->data, name);
}

/* A client's command; not what nodes do by themselves, nor what they undo. */
static bool is_order(const struct command *command)
{
    return command->origin && !(command->request >> 62);
}

/* Deferred work may go on with what an operator began: the reason tells. */
static bool is_ordered(const struct command *command, uint64_t reason)
{
    return is_order(command) || judge_former_is_drop(command) ||
           (reason != END_RELEASED && reason != END_EXPIRED && reason != END_CLIENT_GONE);
}

/* --- how often a lock is taken --- */

static uint64_t shown_count(const struct grant *grant)
{
    char line[LEDGER_NAME];
    snprintf(line, sizeof line, "name=%s", grant->thing->path + strlen("/locks/"));
    const struct answer *answer = judge_ask("lock.get", line);
    struct list holders = view_list(answer->shape, answer->data, "holders");
    const struct record *shape = view_item(answer->shape, "holders");
    for (size_t i = 0; i < holders.count; i++) {
        const void *holder = (const char *)holders.items + i * shape->size;
        if (view_number(shape, holder, "token") == grant->token) return view_number(shape, holder, "count");
    }
    return 0; /* it was over in the same entry */
}

/* An upgrade goes on with the count of what it replaces, and with its token. */
static void judge_upgrade(struct grant *grant, struct grant *replaced)
{
    if (!replaced || !judge_mended()) return;
    replaced->now = grant;
    if (!grant->count) return;
    if (grant->count < replaced->count || grant->count > replaced->count + 1)
        sim_fail("%s was taken %llu times by token %llu, and after an upgrade %llu times", grant->thing->path,
                 (number)replaced->count, (number)replaced->token, (number)grant->count);
}

/* Who takes the place of a request that was never told of the lock does not take it once more, unless that
 * one only asked for more of what its lease had. */
static void judge_count(const struct apply *apply, const struct grant *grant, uint64_t count)
{
    if (grant->adds_none) return;
    for (const struct answer *answer = apply->answers.first; answer; answer = answer->link.next)
        if (answer->outcome == OUTCOME_WAIT_BROKEN_OFF && count > grant->count)
            sim_fail("%s, token %llu, counts for a request that was never told of it", grant->thing->path,
                     (number)grant->token);
}

static void lock_event(const struct apply *apply, const struct command *command, const struct event *event)
{
    unsigned code = event->kind->code;
    if (code == LOCK_ACQUIRED) {
        struct grant *grant = give(apply, event, of_event(event, "token"));
        uint64_t replaces = of_event(event, "replaces");
        grant->lease = of_event(event, "lease");
        grant->mode = of_event(event, "mode");
        grant->permits = of_event(event, "permits");
        grant->count = shown_count(grant);
        if (replaces) grant->upgrades = ledger_grant(grant->thing, replaces);
        if (replaces) judge_upgrade(grant, grant->upgrades);
        grant->adds_none = grant->upgrades && grant->count == grant->upgrades->count;
        if (replaces) end(apply, grant->thing, replaces, true);
        judge_fit(grant);
    } else if (code == LOCK_COUNTED) {
        struct grant *grant = ledger_grant(ledger_thing(event->path), of_event(event, "token"));
        CHECK(grant);
        judge_count(apply, grant, of_event(event, "count"));
        grant->count = of_event(event, "count");
        if (!rule_holds(apply, RULE_DOWNGRADES_REPORTED)) {
            grant->mode = of_event(event, "mode");
            grant->permits = of_event(event, "permits");
        }
    } else if (code == LOCK_DOWNGRADED) {
        struct grant *grant = ledger_grant(ledger_thing(event->path), of_event(event, "token"));
        CHECK(grant);
        grant->mode = of_event(event, "mode");
        grant->permits = of_event(event, "permits");
    } else if (code > LOCK_ENDED) {
        unsigned reason = code - LOCK_ENDED;
        end(apply, ledger_thing(event->path), of_event(event, "token"), is_ordered(command, reason));
        struct grant *ended = ledger_grant(ledger_thing(event->path), of_event(event, "token"));
        if (reason == END_MAX_HOLD)
            judge_max_hold_ended(ended);
        else if (ended->ordered)
            judge_former_ended(apply, command, ended);
    }
}

static void election_event(const struct apply *apply, const struct command *command,
                           const struct event *event)
{
    if (event->kind->code == ELECTION_ELECTED) {
        struct grant *grant = give(apply, event, of_event(event, "token"));
        grant->lease = of_event(event, "lease");
        judge_fit(grant);
    } else if (event->kind->code == ELECTION_ENDED) {
        uint64_t reason = of_event(event, "reason");
        end(apply, ledger_thing(event->path), of_event(event, "token"), is_ordered(command, reason));
        struct grant *ended = ledger_thing(event->path)->newest;
        if (reason == ELECTION_END_MAX_HOLD)
            judge_max_hold_ended(ended);
        else if (ended->ordered)
            judge_former_ended(apply, command, ended);
    }
}

static void task_event(const struct apply *apply, const struct command *command, const struct event *event)
{
    uint64_t code = event->kind->code;
    if (code == QUEUE_TASK_CLAIMED) {
        judge_fit(give(apply, event, of_event(event, "token")));
    } else if (code <= TASK_STATES && of_event(event, "outcome")) {
        uint64_t how = of_event(event, "outcome");
        const struct grant *grant = ledger_thing(event->path)->newest;
        if (grant && grant->over) return; /* one entry may take it through several states */
        bool lost = how == ATTEMPT_LOST && entry_is_expiry(command);
        bool undone = how == ATTEMPT_RELEASED && !is_order(command);
        end(apply, ledger_thing(event->path), of_event(event, "token"), !lost && !undone);
        if (!lost && !undone && how != ATTEMPT_TIMEOUT)
            judge_former_ended(apply, command, ledger_thing(event->path)->newest);
    }
}

static void once_event(const struct apply *apply, const struct command *command, const struct event *event)
{
    const char *name = event->kind->name;
    struct thing *thing = ledger_thing(event->path);
    if (strcmp(name, "begun") == 0) {
        if (thing->newest) mark(MARK_ONCE_BEGUN_AGAIN);
        struct grant *grant = give(apply, event, of_event(event, "token"));
        grant->lease = of_event(event, "lease");
        judge_fit(grant);
    } else if (strcmp(name, "reopened") != 0 && thing->newest && !thing->newest->over) {
        bool died = strcmp(name, "abandoned") == 0 && entry_is_expiry(command);
        end(apply, thing, of_event(event, "token"), !died);
        if (!died) judge_former_ended(apply, command, thing->newest);
    }
}

/* --- to whom --- */

/* Who asks for it again by the same lease, before anybody was told, is answered at once: from then on it is
 * that one's. */
static void told(struct grant *grant, void *context)
{
    struct asked *asked = context;
    if (!grant->first) grant->first = asked;
    if (!grant->asked || grant->asked->gone_ms || asked->index > grant->index) grant->asked = asked;
}

static void judge_fence(const struct apply *apply, const struct asked *asked, const struct grant *grant)
{
    char path[LEDGER_NAME + 11];
    if (!asked->fence[0] || (asked->index != apply->index && !asked->mended)) return;
    bool term = strncmp(asked->fence, "election/", 9) == 0;
    int size =
        snprintf(path, sizeof path, "/%s/%s", term ? "elections" : "locks", asked->fence + (term ? 9 : 0));
    const struct grant *fence = ledger_grant(ledger_thing(slice_of(path, (size_t)size)), asked->fence_token);
    while (fence && fence->now) fence = fence->now;
    if (!fence || (fence->over && fence->over_index < apply->index))
        sim_fail("%s is given to c%u at entry %llu, who was fenced off before by %s", grant->thing->path,
                 asked->who, (number)apply->index, path);
}

/* What was given in this entry went to one who is there. */
static void judge_taker(const struct apply *apply, const struct command *command, const struct grant *grant)
{
    const struct asked *asked = grant->asked;
    const char *name = model_operation(command)->name;
    if (asked) judge_fence(apply, asked, grant);
    if (!judge_mended()) return; /* a lease kept the place of who had gone */
    if (!asked) {
        if (strstr(name, "transfer") || strcmp(name, "txn") == 0) return;
        sim_fail("%s is given by token %llu (%s), and nobody is told", grant->thing->path,
                 (number)grant->token, name);
    }
    if (asked->index == apply->index || !asked->gone_ms) return;
    if (ledger_lease_over(asked->session))
        sim_fail("%s is given to c%u, who went %llu ms ago with its node, whose session is over",
                 grant->thing->path, asked->who, (number)(world.now_ms - asked->gone_ms));
}

/* --- entries --- */

static void note_request(const struct apply *apply, const struct command *command)
{
    struct asked *asked = is_order(command) ? ledger_asked(command->request) : NULL;
    if (!asked) return;
    asked->index = apply->index;
    asked->session = command->origin;
    asked->mended = judge_mended();
    map_put(&by_entry, apply->index, asked);
}

static void note_taken(const struct command *command)
{
    if (command->operation != operation_wait_take) return;
    struct asked *asked = ledger_asked_at(((const struct wait_take_args *)command->args)->index);
    if (asked) asked->taken = true;
}

static void note_answers(const struct apply *apply)
{
    for (const struct answer *answer = apply->answers.first; answer; answer = answer->link.next) {
        struct asked *asked = map_get(&by_entry, answer->to_index);
        if (asked && answer->shape && outcome_facts(answer->outcome)->status < 300)
            ledger_taken(asked->operation, answer->shape, answer->data, told, asked);
    }
}

void ledger_entry(const struct apply *apply, const struct command *command)
{
    note_request(apply, command);
    note_session(apply, command);
    note_taken(command);
    kept_entry(apply);
    judge_former_entry(apply, command);
    for (const struct lease_change *change = apply->lease_changes.first; change; change = change->link.next)
        if (!change->ttl_ms) map_put(&over, change->lease, &over);
    for (const struct event *event = apply->events.first; event; event = event->link.next) {
        if (event->primitive == &lock_primitive) lock_event(apply, command, event);
        if (event->primitive == &election_primitive) election_event(apply, command, event);
        if (event->primitive == &queue_primitive) task_event(apply, command, event);
        if (event->primitive == &once_primitive) once_event(apply, command, event);
    }
    note_answers(apply);
    for (const struct grant *grant = held; grant && grant->index == apply->index; grant = grant->next_held)
        judge_taker(apply, command, grant);
}
