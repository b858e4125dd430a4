/* Requests that wait for a change: long polls of queries with an object, and waits for conditions. A call is
 * kept while it is run again and again, at most once a turn, each time something touched what it reads. */
#include "base/check.h"
#include "base/memory.h"
#include "coord/access/access_later.h"
#include "coord/activity.h"
#include "coord/history/unconfirmed.h"
#include "coordd/watch/poll_filter.h"
#include "coordd/watch/poll_search.h"
#include "coordd/watch/watch_internal.h"

enum {
    RUNS_PER_TURN = 256,
    LOOKS_MAX = 100 /* pages passed over for one call */
};

static bool is_over(const struct watches *watches, const struct call *call)
{
    return call->work.wait_expired || watches->view.now_ms >= call_wait_end_ms(call);
}

/* --- has it changed? --- */

/* Of one object, by the revision of its last change. What was seen before the history begins may be of a
 * future that a restore took back: such a revision is the object's own, or tells nothing. */
static bool is_seen(struct watches *watches, struct call *call, uint64_t revision)
{
    bool told = call->work.since >= history_floor_for(watches->view.rows, call->work.since);
    if (revision != call->work.since && (!told || revision > call->work.since)) return false;
    /* The client may have seen a different write at the revision that it sent. It will send that revision again, so
     * a response before the end of the wait would make it poll without a pause. */
    if (revision == call->request.since && is_over(watches, call) &&
        unconfirmed_contains(watches->view.rows, revision))
        return false;
    /* The history may be trimmed while the call waits. With a stale read this node may not have come so far.
     */
    if (call->work.since <= watches->view.applied) call->work.since = revision;
    return true;
}

/* Sets `searching` if the call must wait for the rest of a search of the history. */
static bool is_unchanged(struct watches *watches, struct call *call, const struct answer *answer,
                         bool *searching)
{
    const struct operation *operation = call->work.operation;
    if (operation->watch && !call->work.since_given) return answer->outcome == OUTCOME_UNCHANGED;
    if (call_waits_settled(call)) return answer->outcome == OUTCOME_OK && !operation->settled(answer->data);
    if (!call->work.since_given || !operation->object || answer->outcome == OUTCOME_SENSELESS) return false;
    if (answer->outcome == OUTCOME_LEASE_OVER) return false; /* for good: there is nothing to wait for */
    if (answer->outcome == OUTCOME_QUEUE_NOT_FOUND && poll_is_of_task_group(call)) return false;
    if (answer->outcome == OUTCOME_UNAUTHENTICATED || answer->outcome == OUTCOME_FORBIDDEN) return false;
    if (call->work.since > watches->view.applied && !call->request.stale)
        return false; /* it was seen in another cluster */
    bool one = !strchr(operation->object, '*');
    bool dated = one && !operation->watch && answer->shape && answer->shape == operation->result &&
                 record_field(answer->shape, SLICE("revision"));
    uint64_t revision = dated ? record_number(answer->shape, answer->data, "revision") : 0;
    /* 0: there is none; whether there was one only the history tells */
    if (revision || (dated && !call->work.since)) return is_seen(watches, call, revision);
    enum poll_finding finding = poll_search(watches, call);
    *searching =
        finding == POLL_UNDECIDED && !is_over(watches, call) && poll_search_may_continue(watches, call);
    return finding == POLL_UNCHANGED || *searching;
}

/* --- keeping --- */

static void run_soon(struct watches *watches, struct waiter *waiter)
{
    if (!waiter->woken) CHAIN_APPEND(&watches->woken, waiter, of_woken);
    waiter->woken = true;
}

static void let_go(struct watches *watches, struct waiter *waiter)
{
    for (size_t i = 0; i < waiter->interest_count; i++) {
        CHAIN_REMOVE(&waiter->interests[i].topic->polls, &waiter->interests[i], of_topic);
        topics_drop(&watches->topics, waiter->interests[i].topic);
    }
    if (waiter->woken) CHAIN_REMOVE(&watches->woken, waiter, of_woken);
    waiter->woken = false;
    heap_remove(&watches->deadlines, &waiter->deadline);
    heap_remove(&watches->revisions, &waiter->revision);
    map_remove(&watches->waiters, waiter->call->number);
}

static struct waiter *park(struct watches *watches, struct call *call, const struct watch_request *request)
{
    struct waiter *waiter =
        arena_alloc(&call->arena, sizeof *waiter + request->scope_count * sizeof waiter->interests[0]);
    if (is_admitted_token(watches, call->work.caller))
        call->work.caller = access_stored_caller(&call->arena, call->work.caller);
    call->work.wait = CALL_AWAITS_CHANGE;
    call_time_set(&call->times.ready_ms, watches->view.now_ms);
    call->times.waited = true;
    waiter->call = call;
    waiter->interest_count = request->scope_count;
    for (size_t i = 0; i < request->scope_count; i++) {
        struct interest *interest = &waiter->interests[i];
        interest->waiter = waiter;
        interest->topic = topics_hold(&watches->topics, &request->scopes[i], (struct list){0}, NULL);
        CHAIN_APPEND(&interest->topic->polls, interest, of_topic);
    }
    map_put(&watches->waiters, call->number, waiter);
    if (request->revision > watches->view.applied)
        heap_set(&watches->revisions, &waiter->revision, request->revision);
    return waiter;
}

/* --- lists --- */

/* It is taken in as if it had just come. */
static void again(struct watches *watches, struct call *call)
{
    call->work.wait = CALL_AWAITS_CHANGE;
    CHAIN_APPEND(&watches->due, call, link);
}

/* Where the next page begins; 0: this is the last one. */
static size_t cursor_size(const struct record *record, const void *data, char **place)
{
    const struct field *field = record_field(record, SLICE("cursor"));
    struct slice text;
    if (!field) return 0;
    *place = (char *)data + field->offset;
    if (field->type == FIELD_LEASE) return record_number(record, data, "cursor") ? sizeof(uint64_t) : 0;
    memcpy(&text, *place, sizeof text);
    return text.size ? sizeof text : 0;
}

/* A page looks at a bounded number of entries. Where a filter lets none of them through, it goes on in
 * another turn from where it came to: many programs take an empty page for the end. As revision it tells the
 * first, so that who watches from there on misses nothing. */
static bool looks_on(struct watches *watches, struct call *call, const struct answer *answer)
{
    const struct record *shape = answer->shape, *args = call->work.operation->args;
    if (answer->outcome != OUTCOME_OK || !shape || shape != call->work.operation->result) return false;
    if (!call->work.operation->page) return false;
    const struct field *revision = record_field(shape, SLICE("revision"));
    const struct field *from = record_field(args, SLICE("cursor"));
    char *cursor;
    bool has_results = !operation_page_is_empty(call->work.operation, answer->data);
    size_t more = has_results ? 0 : cursor_size(shape, answer->data, &cursor);
    if (!more || call->work.wait_expired || watches->stopped || call->work.skipped_pages == LOOKS_MAX) {
        if (call->work.skipped_pages && revision)
            memcpy((char *)answer->data + revision->offset, &call->work.first_page_revision,
                   sizeof call->work.first_page_revision);
        return false;
    }
    struct waiter *waiter = map_get(&watches->waiters, call->number);
    if (waiter) let_go(watches, waiter);
    if (!call->work.skipped_pages++) {
        call->work.first_page_revision = record_number(shape, answer->data, "revision");
        call->work.first_page_applied = call->work.operation->flags & OPERATION_AT_LEADER
                                            ? call->work.first_page_revision
                                            : watches->view.applied;
    }
    if (call->work.args == call->request.args)
        call->work.args = record_copy(args, call->request.args, &call->arena, NULL, NULL);
    memcpy((char *)call->work.args + from->offset, cursor, more);
    call->work.args = record_copy(args, call->work.args, &call->arena, NULL, NULL);
    again(watches, call);
    return true;
}

static struct waiter *park_query(struct watches *watches, struct call *call, bool is_current)
{
    struct watch_request request = {0};
    if (call->work.operation->watch && !call->work.since_given)
        call->work.operation->watch(&call->arena, call->work.args, &request);
    else
        watch_object(&request, &call->arena, call->work.operation, call->work.args);
    if (poll_is_of_task_group(call)) poll_add_queue_scope(call, &request);
    bool narrowed = is_current && poll_member_scope(call, &request.scopes[0]);
    struct waiter *waiter = park(watches, call, &request);
    waiter->narrowed = narrowed;
    heap_set(&watches->deadlines, &waiter->deadline, call_wait_end_ms(call));
    return waiter;
}

static void query_here(struct watches *watches, struct call *call, struct arena *arena, struct apply *apply)
{
    const struct watches_view *view = &watches->view;
    apply_begin(apply, view->rows, arena, view->applied, view->term, view->time_ms + view->idle_ms);
    apply->caller = call->work.caller;
    activity_begin(&(struct activity){.kind = ACTIVITY_READ,
                                      .apply = apply,
                                      .operation = call->work.operation,
                                      .args = call->work.args,
                                      .address = call->request.address});
    coord_query(apply, call->work.operation, call->work.args);
    activity_end();
}

/* The leader's response has data from its memory, which later runs on this node lack. */
static uint64_t digest_here(struct watches *watches, struct call *call, const struct answer *answer)
{
    if (!(call->work.operation->flags & OPERATION_AT_LEADER)) return poll_digest(call, answer);
    struct arena arena = {0};
    struct apply apply;
    query_here(watches, call, &arena, &apply);
    uint64_t digest = poll_digest(call, apply.answers.first);
    arena_free(&arena);
    return digest;
}

bool watches_keep(struct watches *watches, struct call *call, struct apply *apply, struct answer *answer)
{
    *answer = *apply->answers.first;
    if (call->work.since_given && answer->outcome == OUTCOME_UNCHANGED)
        answer->outcome = OUTCOME_OK; /* any change */
    bool waits = call->work.operation->watch || call->work.since_given || call_waits_settled(call);
    bool searching = false;
    if (!waits || !is_unchanged(watches, call, answer, &searching)) return looks_on(watches, call, answer);
    answer->outcome = OUTCOME_UNCHANGED;
    if (is_over(watches, call)) return false;
    struct waiter *waiter = map_get(&watches->waiters, call->number);
    /* Whether the client has seen what this node's rows show now. */
    bool is_current = !searching && call->work.since <= watches->view.applied;
    if (!waiter) waiter = park_query(watches, call, is_current);
    if (is_current && !waiter->digest && poll_is_filtered(call))
        waiter->digest = digest_here(watches, call, apply->answers.first);
    waiter->searching = searching;
    if (searching) run_soon(watches, waiter);
    return true;
}

void polls_ahead(struct watches *watches, struct call *call)
{
    struct watch_request request = {.revision = call->work.since};
    struct waiter *waiter = park(watches, call, &request);
    heap_set(&watches->deadlines, &waiter->deadline, watches->view.now_ms + WATCH_AHEAD_MS);
}

/* --- waking --- */

/* No entry up to `revision` has woken it, so no search needs to read those. Other polls of the object share
 * `unchanged_through`, which must therefore pass none of its events. */
static void slept_through(struct waiter *waiter, uint64_t revision)
{
    struct call_work *work = &waiter->call->work;
    uint64_t *through = waiter->narrowed ? &work->since : &work->unchanged_through;
    if (*through < revision) *through = revision;
}

static void wake(struct watches *watches, struct waiter *waiter)
{
    if (!waiter->woken && watches->view.applied) slept_through(waiter, watches->view.applied - 1);
    run_soon(watches, waiter);
}

void polls_wake_all(struct watches *watches)
{
    for (size_t i = 0; i < watches->waiters.capacity; i++)
        if (watches->waiters.slots[i].value) wake(watches, watches->waiters.slots[i].value);
}

void polls_wake(struct watches *watches, struct topic *topic)
{
    CHAIN_EACH (interest, &topic->polls, of_topic) {
        struct waiter *waiter = interest->waiter;
        /* The object has changed now, so the response need not wait for the rest of a search. */
        if (waiter->searching) waiter->call->work.wait_expired = true;
        waiter->searching = false;
        wake(watches, waiter);
    }
}

void polls_wake_path(struct watches *watches, struct arena *arena, struct slice path)
{
    size_t count;
    struct topic **topics = topics_of(&watches->topics, path, arena, &count);
    for (size_t i = 0; i < count; i++)
        if (!topics[i]->prefix) polls_wake(watches, topics[i]);
}

void polls_leases_ended(struct watches *watches, struct arena *arena, const struct lease_change *changes)
{
    for (; changes; changes = changes->link.next)
        if (!changes->ttl_ms)
            polls_wake_path(watches, arena,
                            arena_printf(arena, "/leases/L%llx", (unsigned long long)changes->lease));
}

void polls_reached(struct watches *watches)
{
    for (struct timer *first;
         (first = heap_first(&watches->revisions)) && first->at_ms <= watches->view.applied;) {
        heap_remove(&watches->revisions, first);
        wake(watches, CONTAINER_OF(first, struct waiter, revision));
    }
}

static void reply(struct watches *watches, struct call *call, const struct answer *answer)
{
    if (call->request.stale)
        pending_reply_stale(watches->pending, call, answer, watches->view.applied);
    else
        pending_reply(watches->pending, call, answer, watches->view.applied);
}

/* The rows of this node are at least as new as those that the call was first run on. */
static void run(struct watches *watches, struct waiter *waiter)
{
    struct call *call = waiter->call;
    CHAIN_REMOVE(&watches->woken, waiter, of_woken);
    waiter->woken = false;
    if (call->work.operation->kind == OPERATION_QUERY && watches_suspend(watches, call->work.operation)) {
        let_go(watches, waiter);
        again(watches, call); /* The node rejects it. */
        return;
    }
    if (waiter->searching && poll_search(watches, call) == POLL_UNDECIDED) {
        run_soon(watches, waiter);
        return;
    }
    call->work.caller = watch_caller(watches, call->work.caller);
    if (call->work.operation->kind == OPERATION_STREAM) {
        let_go(watches, waiter);
        watches_open(watches, call);
        return;
    }
    struct apply apply;
    struct answer answer;
    query_here(watches, call, &watches->arena, &apply);
    if (waiter->digest && waiter->digest == poll_digest(call, apply.answers.first))
        call->work.since = watches->view.applied; /* The client has seen this list. */
    if (!watches_keep(watches, call, &apply, &answer)) {
        let_go(watches, waiter);
        if ((call->work.operation->flags & OPERATION_AT_LEADER) && !call->request.stale)
            again(watches, call);
        else
            reply(watches, call, &answer);
    }
    arena_reset(&watches->arena);
}

/* A client that asked for the newest state is told by the leader's word that nothing has changed. */
static void end_wait(struct watches *watches, struct waiter *waiter)
{
    struct call *call = waiter->call;
    bool woken = waiter->woken;
    let_go(watches, waiter);
    call->work.caller = watch_caller(watches, call->work.caller);
    if (call->request.event_source && !watches->view.no_leader_since_ms) {
        watches_open_anew(watches, call); /* the cluster was made anew, and counts from the beginning */
        return;
    }
    if (call->work.operation->kind == OPERATION_STREAM) {
        struct answer ahead = {.outcome = OUTCOME_MIN_REVISION_AHEAD};
        pending_reply(watches->pending, call, &ahead, watches->view.applied);
        return;
    }
    if (!woken) slept_through(waiter, watches->view.applied);
    call->work.wait_expired = true;
    again(watches, call);
}

void polls_step(struct watches *watches)
{
    uint64_t until_ms = boottime_ms() + WATCH_STEP_MS;
    for (size_t i = 0; i < RUNS_PER_TURN && watches->woken.first && !response_backlog_is_full(); i++) {
        run(watches, watches->woken.first);
        if (boottime_ms() >= until_ms) break;
    }
    for (struct timer *first;
         (first = heap_first(&watches->deadlines)) && first->at_ms <= watches->view.now_ms;)
        end_wait(watches, CONTAINER_OF(first, struct waiter, deadline));
}

struct call_chain watches_due(struct watches *watches)
{
    struct call_chain due = watches->due;
    watches->due = (struct call_chain){0};
    return due;
}

/* --- ends --- */

static void refuse(struct watches *watches, struct waiter *waiter, enum outcome outcome, const char *detail)
{
    struct call *call = waiter->call;
    let_go(watches, waiter);
    pending_refuse(watches->pending, call, outcome, detail);
}

void polls_gone(struct watches *watches, uint64_t number)
{
    struct waiter *waiter = map_get(&watches->waiters, number);
    if (waiter) refuse(watches, waiter, OUTCOME_WAIT_BROKEN_OFF, "");
}

void polls_refuse(struct watches *watches, enum outcome outcome, const char *detail, bool keeps_stale)
{
    struct waiter *waiter;
    for (size_t i = 0; watches->waiters.count && i < watches->waiters.capacity; i++)
        while ((waiter = watches->waiters.slots[i].value) && !(keeps_stale && waiter->call->request.stale))
            refuse(watches, waiter, outcome, detail);
}
