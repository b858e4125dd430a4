#include "coordd/node/request/pending.h"

#include "base/check.h"
#include "base/memory.h"
#include "base/resource.h"
#include "coord/primitive/kv/kv.h"
#include "coordd/watch/held.h"

struct wait {
    struct call *call; /* The call in whose arena this struct is allocated. */
    uint64_t origin;
    struct timer deadline; /* In the heap while the call waits, until its cancellation is proposed. */
    bool may_wait, gone, cancelling;
    bool node_stops; /* The client was still connected when the node began to shut down. */
};

struct pending *pending_new(void)
{
    return memory_new(sizeof(struct pending));
}

void pending_free(struct pending *pending)
{
    map_free(&pending->lasting);
    map_free(&pending->by_number);
    map_free(&pending->by_index);
    heap_free(&pending->deadlines);
    buffer_free(&pending->offered);
    free(pending);
}

void pending_clock(struct pending *pending, const struct lease_clock *clock, uint64_t now_ms)
{
    pending->clock = clock;
    pending->now_ms = now_ms;
}

void pending_rows(struct pending *pending, struct rows *const *rows)
{
    pending->audit.rows = rows;
}

void pending_wall_time(struct pending *pending, uint64_t ahead_ms)
{
    pending->ahead_ms = ahead_ms;
}

/* --- remaining TTLs in responses --- */

/* The state of an iteration over the leases that a response names, in their order in the response. */
struct lease_walk {
    const struct pending *pending;
    const struct lease_change *changes;
    bool unknown; /* The remaining TTL of at least one lease is unknown. */
    uint64_t *leases;
    size_t count;
    const uint64_t *remaining_ttls_ms;
};

/* The response keeps the lease ID until its TTL is known. */
static uint64_t collect_lease(void *context, uint64_t lease)
{
    struct lease_walk *walk = context;
    walk->leases[walk->count++] = lease;
    return RECORD_KEEP;
}

static uint64_t put_remaining_ttl(void *context, uint64_t lease)
{
    struct lease_walk *walk = context;
    (void)lease;
    return walk->remaining_ttls_ms[walk->count++];
}

/* A lease that the request itself created or renewed has its full TTL, counted from when the client sent
 * the request. */
static bool ttl_from_changes(const struct lease_change *changes, uint64_t lease, uint64_t *remaining_ms)
{
    bool known = false;
    for (; changes; changes = changes->link.next) {
        if (changes->lease != lease) continue;
        known = true;
        *remaining_ms = changes->ttl_ms;
    }
    return known;
}

static bool known(const struct pending *pending, const struct lease_change *changes, uint64_t lease,
                  uint64_t *remaining_ms)
{
    if (ttl_from_changes(changes, lease, remaining_ms)) return true;
    if (!lease_clock_is_leading(pending->clock)) return false;
    *remaining_ms = lease_clock_remaining(pending->clock, lease, pending->now_ms);
    return true;
}

static uint64_t put_local_ttl(void *context, uint64_t lease)
{
    struct lease_walk *walk = context;
    uint64_t remaining_ms = 0;
    walk->count++;
    walk->unknown |= !known(walk->pending, walk->changes, lease, &remaining_ms);
    return remaining_ms;
}

/* --- completing calls --- */

static void queue_response(struct pending *pending, struct call *call)
{
    call->response.ahead_ms = pending->ahead_ms;
    if (call->work.hold && held_granted(call)) {
        call->work.wait = CALL_AWAITS_STREAM;
        CHAIN_PREPEND(&pending->granted, call, link);
        return;
    }
    response_backlog_add(call);
    call->work.wait = CALL_UNHELD;
    if (call_may_wait(call)) map_remove(&pending->lasting, call->number);
    CHAIN_APPEND(&pending->answered, call, link);
}

struct call_chain pending_granted(struct pending *pending)
{
    struct call_chain granted = pending->granted;
    pending->granted = (struct call_chain){0};
    return granted;
}

bool pending_has_granted(const struct pending *pending)
{
    return pending->granted.first;
}

static void put_remaining_ttls(struct call *call, const uint64_t *remaining_ttls_ms)
{
    struct lease_walk walk = {.remaining_ttls_ms = remaining_ttls_ms};
    call->response.result =
        record_copy(call->response.shape, call->response.result, &call->arena, put_remaining_ttl, &walk);
}

static void set_aside(struct pending *pending, struct call *call, const struct lease_walk *walk)
{
    struct unresolved *unresolved = arena_alloc(&call->arena, sizeof *unresolved);
    *unresolved = (struct unresolved){.call = call, .leases = walk->leases, .count = walk->count};
    response_backlog_add(call);
    call->work.wait = CALL_AWAITS_TTLS;
    CHAIN_APPEND(&pending->unresolved, unresolved, link);
}

/* Copies the result into the call's arena and fills in the remaining TTLs. Returns false if they must be
 * requested from the leader first. */
static bool resolve_here(struct pending *pending, struct call *call, const struct lease_change *changes)
{
    struct lease_walk walk = {.pending = pending, .changes = changes};
    const void *result = call->response.result;
    call->work.ttls_from_ms = changes ? call->work.arrived_ms : pending->now_ms;
    call->response.result = record_copy(call->response.shape, result, &call->arena, put_local_ttl, &walk);
    if (!walk.unknown) return true;
    walk.leases = arena_alloc(&call->arena, walk.count * sizeof *walk.leases);
    walk.count = 0;
    call->response.result = record_copy(call->response.shape, result, &call->arena, collect_lease, &walk);
    set_aside(pending, call, &walk);
    return false;
}

struct unresolved_chain pending_unresolved(struct pending *pending)
{
    struct unresolved_chain all = pending->unresolved;
    pending->unresolved = (struct unresolved_chain){0};
    return all;
}

void pending_resolve(struct pending *pending, struct unresolved *unresolved,
                     const uint64_t *remaining_ttls_ms)
{
    put_remaining_ttls(unresolved->call, remaining_ttls_ms);
    queue_response(pending, unresolved->call);
}

static uint64_t unconfirmed_remaining(void *context, uint64_t lease)
{
    const struct pending *pending = context;
    if (!lease_clock_is_leading(pending->clock)) return RECORD_UNKNOWN;
    return lease_clock_remaining_unconfirmed(pending->clock, lease, pending->now_ms);
}

static void set_response(const struct pending *pending, struct call *call, const struct answer *answer,
                         uint64_t revision)
{
    call->response.outcome = answer->outcome;
    call->response.shape = answer->shape;
    call->response.result = answer->shape ? answer->data : NULL;
    call->response.detail = arena_copy(&call->arena, answer->detail);
    call->response.replayed = answer->replayed;
    call->response.revision = call->work.skipped_pages ? call->work.first_page_applied : revision;
    if (!revision) return;
    if (call->request.wants_key_revision)
        call->response.revision = kv_revision(*pending->audit.rows, call->response.revision);
    if (call->request.wants_compacted) call->response.compacted = kv_compaction_mark(*pending->audit.rows);
}

void pending_reply_stale(struct pending *pending, struct call *call, const struct answer *answer,
                         uint64_t revision)
{
    set_response(pending, call, answer, revision);
    if (call->response.shape)
        call->response.result = record_copy(call->response.shape, call->response.result, &call->arena,
                                            unconfirmed_remaining, pending);
    queue_response(pending, call);
}

static void reply(struct pending *pending, struct call *call, const struct answer *answer, uint64_t revision,
                  const struct lease_change *changes)
{
    set_response(pending, call, answer, revision);
    if (call->response.shape && !resolve_here(pending, call, changes)) return;
    queue_response(pending, call);
}

void pending_reply(struct pending *pending, struct call *call, const struct answer *answer, uint64_t revision)
{
    reply(pending, call, answer, revision, NULL);
}

void pending_reply_with_ttls(struct pending *pending, struct call *call, const struct answer *answer,
                             uint64_t revision, const struct lease_change *changes)
{
    reply(pending, call, answer, revision, changes);
}

void pending_refuse(struct pending *pending, struct call *call, enum outcome outcome, const char *detail)
{
    pending_reply(pending, call, &(struct answer){.outcome = outcome, .detail = slice_text(detail)}, 0);
}

void pending_overloaded(struct pending *pending, struct call *call, enum resource resource)
{
    call->response.resource = resource;
    pending_refuse(pending, call, OUTCOME_OVERLOADED, resource_table[resource].message);
}

static void finish(struct pending *pending, struct wait *wait, const struct answer *answer, uint64_t revision,
                   const struct lease_change *changes)
{
    pending->waiter_count -= wait->may_wait;
    pending->gone_count -= wait->gone;
    map_remove(&pending->by_number, wait->call->number);
    if (wait->call->work.index) map_remove(&pending->by_index, wait->call->work.index);
    heap_remove(&pending->deadlines, &wait->deadline);
    reply(pending, wait->call, answer, revision, changes);
}

void pending_deliver(struct pending *pending)
{
    struct call_chain calls = pending->answered;
    pending->answered = (struct call_chain){0};
    audit_calls(&pending->audit, calls, pending->now_ms);
    if (calls.first) mailbox_deliver(calls);
}

/* --- tracking calls in flight --- */

void pending_receive(struct pending *pending, struct call_chain calls)
{
    CHAIN_EACH (call, &calls, link) {
        call_begin_work(call);
        if (call_may_wait(call)) map_put(&pending->lasting, call->number, call);
    }
}

void pending_add(struct pending *pending, struct call *call)
{
    struct wait *wait = arena_alloc(&call->arena, sizeof *wait);
    wait->call = call;
    call->work.wait = CALL_AWAITS_ENTRY;
    call->work.index = 0;
    wait->may_wait = call->request.wait_ms != 0;
    pending->waiter_count += wait->may_wait;
    map_put(&pending->by_number, call->number, wait);
}

void pending_sent(struct pending *pending, uint64_t number, uint64_t origin)
{
    struct wait *wait = map_get(&pending->by_number, number);
    CHECK(wait && !wait->call->work.index);
    wait->origin = origin;
}

bool pending_end(struct pending *pending, uint64_t number, enum outcome outcome, const char *detail)
{
    struct wait *wait = map_get(&pending->by_number, number);
    if (!wait) return false;
    finish(pending, wait, &(struct answer){.outcome = outcome, .detail = slice_text(detail)}, 0, NULL);
    return true;
}

const struct call *pending_awaits(const struct pending *pending, uint64_t origin, uint64_t request)
{
    const struct wait *wait = request ? map_get(&pending->by_number, request) : NULL;
    return wait && wait->origin == origin ? wait->call : NULL;
}

void pending_reached(struct pending *pending, uint64_t origin, uint64_t request, uint64_t index)
{
    struct wait *wait = request ? map_get(&pending->by_number, request) : NULL;
    if (!wait || wait->origin != origin || wait->call->work.index) return;
    wait->call->work.index = index;
    call_time_set(&wait->call->times.ready_ms, pending->now_ms);
    map_put(&pending->by_index, index, wait);
}

struct call *pending_call_at(const struct pending *pending, uint64_t index)
{
    const struct wait *wait = map_get(&pending->by_index, index);
    return wait ? wait->call : NULL;
}

void pending_answer(struct pending *pending, const struct answer *answer, uint64_t revision,
                    const struct lease_change *changes)
{
    struct wait *wait = map_get(&pending->by_index, answer->to_index);
    /* A call that waited for a later entry was sent long before that entry. The entry's lease changes
     * therefore do not give TTLs that count from the request. */
    bool from_own_entry = answer->to_index == revision;
    if (wait && answer->offered)
        buffer_add(&pending->offered, &answer->to_index, sizeof answer->to_index);
    else if (wait)
        finish(pending, wait, answer, revision, from_own_entry ? changes : NULL);
}

void pending_continues(struct pending *pending, uint64_t index)
{
    struct call *call = pending_call_at(pending, index);
    if (call) call->progress_ms = pending->now_ms;
}

void pending_applied(struct pending *pending, uint64_t index)
{
    struct wait *wait = map_get(&pending->by_index, index);
    if (!wait || (wait->call->progress_ms && !wait->gone)) return;
    wait->call->times.waited = true;
    call_set_reserved(wait->call, 0); /* The wait may be long. */
    heap_set(&pending->deadlines, &wait->deadline, wait->gone ? 0 : call_wait_end_ms(wait->call));
}

/* Schedules the cancellation of the wait, unless one is in flight. If the call's entry is not applied yet,
 * pending_applied schedules it. The deadline may have to be inserted again, because a call that received
 * an offer just as it timed out has none. */
static void end_wait(struct pending *pending, struct wait *wait)
{
    pending->gone_count += !wait->gone;
    wait->gone = true;
    if (wait->call->work.index && !wait->cancelling) heap_set(&pending->deadlines, &wait->deadline, 0);
}

void pending_gone(struct pending *pending, uint64_t number)
{
    struct wait *wait = map_get(&pending->by_number, number);
    if (wait) end_wait(pending, wait);
}

bool pending_is_undisturbed(const struct pending *pending, uint64_t index, uint64_t session)
{
    const struct wait *wait = map_get(&pending->by_index, index);
    return wait && wait->origin == session && !wait->gone && !wait->cancelling;
}

bool pending_waiters_are_connected(const struct pending *pending)
{
    return pending->waiter_count && !pending->gone_count;
}

bool pending_next_cancel(struct pending *pending, uint64_t now_ms, struct wait_cancel_args *cancel)
{
    struct timer *first = heap_first(&pending->deadlines);
    if (!first || first->at_ms > now_ms) return false;
    struct wait *wait = CONTAINER_OF(first, struct wait, deadline);
    heap_remove(&pending->deadlines, first);
    wait->cancelling = true;
    *cancel = (struct wait_cancel_args){wait->call->work.index, wait->gone ? END_CLIENT_GONE : END_TIMEOUT,
                                        wait->node_stops};
    return true;
}

/* Skips the waits whose cancellation is due or in flight, because the cancellation decides what happens to
 * their offers. */
bool pending_next_take(struct pending *pending, struct wait_take_args *take)
{
    struct buffer *offered = &pending->offered;
    while (offered->size) {
        offered->size -= sizeof take->index;
        memcpy(&take->index, offered->data + offered->size, sizeof take->index);
        struct wait *wait = map_get(&pending->by_index, take->index);
        if (wait && !wait->gone && !wait->cancelling) return true;
    }
    return false;
}

/* The timeout has not ended the wait. An offer that raced with it is accepted now, or declined if the client
 * has disconnected in the meantime. A candidate that has preempted a leader waits on, so the timeout is repeated. */
static void outlast_timeout(struct pending *pending, struct wait *wait)
{
    enum { REPEAT_MS = 1000 };
    wait->cancelling = false;
    heap_set(&pending->deadlines, &wait->deadline, wait->gone ? 0 : pending->now_ms + REPEAT_MS);
    if (!wait->gone) buffer_add(&pending->offered, &wait->call->work.index, sizeof wait->call->work.index);
}

void pending_cancelled(struct pending *pending, const struct wait_cancel_args *cancel)
{
    struct wait *wait = map_get(&pending->by_index, cancel->index);
    if (!wait) return;
    if (cancel->reason == END_TIMEOUT) {
        outlast_timeout(pending, wait);
        return;
    }
    CHECK(wait->gone);
    enum outcome outcome = pending->shutting_down ? OUTCOME_SHUTTING_DOWN : OUTCOME_WAIT_BROKEN_OFF;
    if (wait->call->progress_ms) outcome = OUTCOME_OUTCOME_UNKNOWN; /* It continues without this node. */
    finish(pending, wait, &(struct answer){.outcome = outcome}, cancel->index, NULL);
}

uint64_t pending_next_ms(const struct pending *pending)
{
    struct timer *first = heap_first(&pending->deadlines);
    if (pending->offered.size) return 0;
    return first ? first->at_ms : UINT64_MAX;
}

size_t pending_waiting(const struct pending *pending)
{
    return pending->by_index.count;
}

void pending_begin_shutdown(struct pending *pending)
{
    pending->shutting_down = true;
    for (size_t i = 0; i < pending->by_number.capacity; i++) {
        struct wait *wait = pending->by_number.slots[i].value;
        if (!wait) continue;
        wait->node_stops |= !wait->gone;
        end_wait(pending, wait);
    }
}

void pending_stop_sent(struct pending *pending)
{
    struct wait *wait;
    for (size_t i = 0; i < pending->by_index.capacity; i++)
        while ((wait = pending->by_index.slots[i].value))
            finish(pending, wait, &(struct answer){.outcome = OUTCOME_OUTCOME_UNKNOWN}, 0, NULL);
}

void pending_stop(struct pending *pending, enum outcome waiting, enum outcome proposed)
{
    /* A removal can move a later wait into the freed slot, so each slot is checked until it stays empty. */
    struct wait *wait;
    for (size_t i = 0; i < pending->by_number.capacity; i++)
        while ((wait = pending->by_number.slots[i].value))
            finish(pending, wait, &(struct answer){.outcome = wait->call->work.index ? waiting : proposed}, 0,
                   NULL);
}
