#include "coord/grant/blocked_request.h"

#include "base/check.h"
#include "coord/access/access.h"
#include "coord/budget.h"
#include "coord/store/key.h"
#include "coord/level.h"
#include "coord/grant/offer.h"
#include "coord/lease/lease.h"
#include "coord/txn/txn.h"
#include "coord/grant/waiters.h"
#include "coord/thresholds.h"
#include "coord/background/work_turns.h"

enum { BLOCKED_REQUEST_CODE = 20 };

struct blocked_row {
    /* `lease` is the lease that the request named, or 0. `session` is the session of the client's node. */
    uint64_t lease, session;
    struct list operation; /* one struct operation_item */
    uint64_t moved_to;     /* the entry of the retry that has taken over the wait, or 0 */
};
static const struct field row_fields[] = {
    FIELD(1, LEASE, blocked_row, lease, "lease"),
    FIELD(2, LEASE, blocked_row, session, "session"),
    FIELD(3, OPERATIONS, blocked_row, operation, "operation", .among = primitives),
    FIELD(4, UINT, blocked_row, moved_to, "moved_to", .level = WAIT_MOVE_LEVEL),
};
static const struct record row_record = RECORD("redo_row", blocked_row, row_fields);

/* --- the queue --- */

struct key blocked_request_prefix(const struct operation *operation)
{
    struct key key = key_of(KEY_BLOCKED_REQUEST);
    key_byte(&key, (uint8_t)(operation->code >> 8));
    key_byte(&key, (uint8_t)operation->code);
    return key;
}

static struct key queue_key(const struct operation *operation, struct slice name)
{
    struct key key = blocked_request_prefix(operation);
    key_name(&key, name);
    return key;
}

/* A blocked request, loaded from its row. `tag` is the row's key without the kind byte. The same tag
 * identifies the request's lease attachments and its wait. */
struct blocked {
    struct apply *apply;
    struct slice tag, name;
    uint64_t arrived, request; /* as in struct blocked_request */
    struct blocked_row row;
    const struct operation_item *item;
};

enum { CODE_SIZE = 2, INDEX_SIZE = 8 /* sizes of a tag's operation code and log index */ };

/* Returns false if the request is no longer waiting. */
static bool load(struct blocked *blocked, struct apply *apply, struct slice tag)
{
    struct key key = key_of(KEY_BLOCKED_REQUEST);
    key_bytes(&key, tag);
    *blocked = (struct blocked){.apply = apply, .tag = arena_copy(apply->arena, tag)};
    struct slice place = slice_skip(blocked->tag, tag.size - INDEX_SIZE);
    blocked->name = slice_of(blocked->tag.data + CODE_SIZE, tag.size - CODE_SIZE - 1 - INDEX_SIZE);
    CHECK(take_u64be(&place, &blocked->arrived));
    if (!row_get(apply, key_slice(&key), &row_record, &blocked->row)) return false;
    blocked->request = blocked->row.moved_to ? blocked->row.moved_to : blocked->arrived;
    blocked->item = blocked->row.operation.items;
    return true;
}

static struct waiter waiter_of(const struct blocked *blocked)
{
    return (struct waiter){blocked->row.lease, blocked->row.session, blocked->request};
}

static void dequeue(const struct blocked *blocked)
{
    struct key key = key_of(KEY_BLOCKED_REQUEST);
    key_bytes(&key, blocked->tag);
    CHECK(rows_delete(blocked->apply->rows, key_slice(&key)));
    waiter_detach(blocked->apply, waiter_of(blocked), BLOCKED_REQUEST_CODE, blocked->tag);
}

bool blocked_request_wait(struct apply *apply, const struct operation *operation, struct slice name,
                          const void *args, enum outcome refusal, const void *facts)
{
    if (apply->blocked_request && !apply->blocked_request->timed_out) {
        apply_waits(apply);
        return true;
    }
    struct blocked_row row = {.lease = record_number(operation->args, args, "lease"),
                              .session = apply->origin};
    struct waiter waiter = {row.lease, row.session, apply->index};
    bool may_wait = !apply->blocked_request && !apply->in_txn && operation_wait_ms(operation, args);
    if (may_wait && waiter_has_session(apply, waiter)) {
        struct key key = queue_key(operation, name);
        struct operation_item item = {operation,
                                      record_copy(operation->args, args, apply->arena, NULL, NULL)};
        row.operation = (struct list){&item, 1};
        key_number(&key, apply->index);
        row_put(apply, key_slice(&key), &row_record, &row);
        waiter_attach(apply, waiter, BLOCKED_REQUEST_CODE, slice_skip(key_slice(&key), 1));
        apply_waits(apply);
        return true;
    }
    if (may_wait)
        apply_answer(apply, OUTCOME_SESSION_OVER, NULL, NULL);
    else
        apply_answer(apply, refusal, operation->refusal, facts);
    return false;
}

void blocked_request_replace(struct apply *apply, const struct operation *operation, struct slice name,
                             uint64_t request)
{
    struct blocked blocked;
    struct key key = queue_key(operation, name);
    key_number(&key, request);
    if (!request || !load(&blocked, apply, slice_skip(key_slice(&key), 1))) return;
    dequeue(&blocked);
    apply_answer_to(apply, blocked.request, OUTCOME_WAIT_BROKEN_OFF, NULL, NULL);
}

/* --- retrying --- */

static void answer(const struct blocked *blocked, const struct operation_result *result)
{
    const struct operation *operation = blocked->item->operation;
    if (grant_has_undo(operation) && outcome_facts(result->outcome)->status < 300)
        offer_grant(blocked->apply, blocked->request, blocked->row.session,
                    operation->grant->unclaimed_ms(blocked->apply, blocked->item->args), operation,
                    result->outcome, result->data);
    else
        apply_answer_to(blocked->apply, blocked->request, result->outcome, result->shape, result->data);
}

/* Ends the wait of a request that can no longer be granted anything, and notifies its primitive. */
static void end_wait(const struct blocked *blocked, enum outcome outcome)
{
    const struct operation *operation = blocked->item->operation;
    enum end_reason reason = outcome == OUTCOME_LEASE_OVER ? END_EXPIRED
                             : outcome == OUTCOME_NOTHING  ? END_CLIENT_GONE
                                                           : END_TIMEOUT;
    dequeue(blocked);
    if (outcome != OUTCOME_NOTHING) apply_answer_to(blocked->apply, blocked->request, outcome, NULL, NULL);
    const struct primitive *primitive = primitive_of(operation);
    if (primitive->wait_ended) primitive->wait_ended(blocked->apply, blocked->arrived, blocked->name, reason);
}

/* Runs the request of a live waiter again. Returns false if the request continues to wait. */
static bool run_again(const struct blocked *blocked, bool timed_out)
{
    struct apply *apply = blocked->apply;
    struct blocked_request retry = {blocked->arrived, blocked->request, timed_out};
    struct operation_result result;
    /* The current log entry has a different caller, whose state is restored below. */
    struct apply saved = *apply;
    bool replayed;
    apply->blocked_request = &retry;
    apply->origin = blocked->row.session;
    access_forget(apply);
    bool answered = txn_run(apply, blocked->item, &result, &replayed);
    apply->blocked_request = NULL;
    apply->origin = saved.origin;
    apply->caller = saved.caller;
    apply->identity = saved.identity;
    apply->checked = saved.checked;
    apply->restricted = saved.restricted;
    apply->settled = saved.settled;
    if (!answered) return false;
    dequeue(blocked); /* This must follow the run, because it may remove the last attachment of the lease. */
    answer(blocked, &result);
    return true;
}

/* One pass through a queue. When a pass ends a dead waiter, the waiter's primitive may change its object
 * and call blocked_request_retry. Those new passes run before the interrupted pass continues. They are
 * kept on an explicit stack, because recursion would go one level deeper for every dead waiter. */
struct retry_pass {
    struct slice queue, place; /* `place` is the position of the last waiter that the pass visited. */
    uint32_t visited;
    struct retry_pass *next;
};

/* Loads the next waiter of the pass. Returns false if there is none, or if the rest had to be deferred. */
static bool next_blocked(struct apply *apply, struct retry_pass *pass, struct blocked *blocked)
{
    struct key key = key_with(KEY_BLOCKED_REQUEST, pass->queue);
    struct blocked_row row;
    if (!waiters_next(apply, key_slice(&key), &pass->place, &row_record, &row)) return false;
    bool enough = pass->visited == thresholds.blocked_retries ||
                  (pass->visited && budget_moved_over(apply, MOVED_DEFER));
    pass->visited++;
    budget_move(apply, MOVED_INSPECTED);
    if (apply->in_txn || apply->blocked_request || enough) {
        work_defer_grant(apply, BLOCKED_REQUEST_CODE, pass->queue, WORK_NEEDS_ENTRY);
        return false;
    }
    key_bytes(&key, pass->place);
    CHECK(load(blocked, apply, slice_skip(key_slice(&key), 1)));
    return true;
}

static void serve_queue(struct apply *apply, struct slice queue)
{
    struct retry_pass *top = arena_alloc(apply->arena, sizeof *top);
    top->queue = arena_copy(apply->arena, queue);
    if (apply->retry_passes) {
        top->next = *apply->retry_passes;
        *apply->retry_passes = top;
        apply->retry_passes = &top->next;
        return;
    }
    while (top) {
        struct blocked blocked;
        bool found = next_blocked(apply, top, &blocked);
        enum outcome ended = found ? waiter_ended(apply, waiter_of(&blocked)) : (enum outcome)0;
        if (ended) {
            apply->retry_passes = &top;
            end_wait(&blocked, ended);
            apply->retry_passes = NULL;
        } else if (!found || !run_again(&blocked, false)) {
            top = top->next;
        }
    }
}

/* Within a transaction or a pass, serve_queue runs no request, but only defers or queues the pass. */
static void request_pass(struct apply *apply, struct slice queue)
{
    bool nested = apply->in_txn || apply->blocked_request || apply->retry_passes;
    if (nested || !rule_holds(apply, RULE_BLOCKED_RUN_LAST)) {
        serve_queue(apply, queue);
        return;
    }
    struct retry_pass *pass = arena_alloc(apply->arena, sizeof *pass);
    *pass = (struct retry_pass){.queue = arena_copy(apply->arena, queue), .next = apply->postponed_passes};
    apply->postponed_passes = pass;
}

static bool has_waiters(struct apply *apply, struct slice queue)
{
    struct key from = key_with(KEY_BLOCKED_REQUEST, queue);
    struct slice key, value;
    return rows_next(apply->rows, &from, from.size, &key, &value);
}

void blocked_request_run_postponed(struct apply *apply)
{
    struct retry_pass *oldest = NULL;
    for (struct retry_pass *pass; (pass = apply->postponed_passes); oldest = pass) {
        apply->postponed_passes = pass->next;
        pass->next = oldest;
    }
    for (const struct retry_pass *pass = oldest; pass; pass = pass->next) {
        if (!budget_moved_over(apply, MOVED_DEFER))
            serve_queue(apply, pass->queue);
        else if (has_waiters(apply, pass->queue))
            work_defer_grant(apply, BLOCKED_REQUEST_CODE, pass->queue, WORK_SHARES_ENTRY);
    }
}

void blocked_request_retry(struct apply *apply, const struct operation *operation, struct slice name)
{
    struct key key = queue_key(operation, name);
    request_pass(apply, slice_skip(key_slice(&key), 1));
}

/* --- the end of a wait --- */

static void serve_queue_of(const struct blocked *blocked)
{
    request_pass(blocked->apply, slice_of(blocked->tag.data, blocked->tag.size - INDEX_SIZE));
}

static void lease_ended(struct apply *apply, uint64_t lease, struct slice tag, enum end_reason reason)
{
    struct blocked blocked;
    (void)reason;
    CHECK(load(&blocked, apply, tag));
    end_wait(&blocked, blocked.row.lease == lease ? OUTCOME_LEASE_OVER : OUTCOME_SESSION_OVER);
    serve_queue_of(&blocked);
}

static void wait_ended(struct apply *apply, uint64_t index, struct slice tag, enum end_reason reason)
{
    struct blocked blocked;
    CHECK(load(&blocked, apply, tag) && blocked.request == index);
    enum outcome ended =
        reason == END_CLIENT_GONE ? OUTCOME_NOTHING : waiter_ended(apply, waiter_of(&blocked));
    if (ended)
        end_wait(&blocked, ended);
    else
        CHECK(run_again(&blocked, true));
    serve_queue_of(&blocked);
}

static void wait_moved(struct apply *apply, struct slice tag, uint64_t wait_ms)
{
    struct key key = key_with(KEY_BLOCKED_REQUEST, tag);
    struct blocked blocked;
    (void)wait_ms;
    CHECK(load(&blocked, apply, tag));
    waiter_move(apply, &blocked.row.session, &blocked.request, BLOCKED_REQUEST_CODE, tag);
    blocked.row.moved_to = blocked.request;
    row_put(apply, key_slice(&key), &row_record, &blocked.row);
}

static void check(struct rows *rows, struct arena *arena)
{
    struct apply apply;
    struct key from = key_of(KEY_BLOCKED_REQUEST);
    struct slice key, value;
    apply_begin(&apply, rows, arena, UINT64_MAX, 0, 0);
    while (rows_next(rows, &from, 1, &key, &value)) {
        struct blocked blocked;
        struct key wait = key_of(KEY_WAIT);
        CHECK(load(&blocked, &apply, slice_skip(key, 1)) && blocked.row.operation.count == 1);
        key_number(&wait, blocked.request);
        CHECK(rows_get(rows, key_slice(&wait), &value) && value.data[0] == BLOCKED_REQUEST_CODE);
    }
}

const struct primitive blocked_request_primitive = {
    .name = "redo",
    .code = BLOCKED_REQUEST_CODE,
    .lease_ended = lease_ended,
    .wait_ended = wait_ended,
    .wait_moved = wait_moved,
    .deferred = serve_queue,
    .check = check,
};
