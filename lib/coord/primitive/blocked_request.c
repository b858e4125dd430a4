#include "coord/primitive/blocked_request.h"

#include "base/check.h"
#include "coord/access.h"
#include "coord/store/key.h"
#include "coord/level.h"
#include "coord/offer.h"
#include "coord/primitive/lease/lease.h"
#include "coord/primitive/txn.h"
#include "coord/primitive/waiters.h"

enum { REDO_CODE = 20, REDONE_MAX = 1000 /* per pass; the rest is deferred */ };

struct redo_row {
    /* `lease` is the lease that the request named, or 0. `session` is the session of the client's node. */
    uint64_t lease, session;
    struct list operation; /* one struct operation_item */
};
static const struct field row_fields[] = {
    FIELD(1, LEASE, redo_row, lease, "lease"),
    FIELD(2, LEASE, redo_row, session, "session"),
    FIELD(3, OPERATIONS, redo_row, operation, "operation", .among = primitives),
};
static const struct record row_record = RECORD("redo_row", redo_row, row_fields);

/* --- the queue --- */

static struct key line_of(const struct operation *operation, struct slice name)
{
    struct key key = key_of(KEY_BLOCKED_REQUEST);
    key_byte(&key, (uint8_t)(operation->code >> 8));
    key_byte(&key, (uint8_t)operation->code);
    key_name(&key, name);
    return key;
}

/* A blocked request, loaded from its row. `tag` is the row's key without the kind byte. The same tag
 * identifies the request's lease attachments and its wait. */
struct standing {
    struct apply *apply;
    struct slice tag, name;
    uint64_t request;
    struct redo_row row;
    const struct operation_item *item;
};

enum { HEAD = 2, PLACE = 8 /* sizes of a tag's operation code and log index */ };

/* Returns false if the request is no longer waiting. */
static bool load(struct standing *standing, struct apply *apply, struct slice tag)
{
    struct key key = key_of(KEY_BLOCKED_REQUEST);
    key_bytes(&key, tag);
    *standing = (struct standing){.apply = apply, .tag = arena_copy(apply->arena, tag)};
    struct slice place = slice_skip(standing->tag, tag.size - PLACE);
    standing->name = slice_of(standing->tag.data + HEAD, tag.size - HEAD - 1 - PLACE);
    CHECK(take_u64be(&place, &standing->request));
    if (!row_get(apply, key_slice(&key), &row_record, &standing->row)) return false;
    standing->item = standing->row.operation.items;
    return true;
}

static struct waiter waiter_of(const struct standing *standing)
{
    return (struct waiter){standing->row.lease, standing->row.session, standing->request};
}

static void leave(const struct standing *standing)
{
    struct key key = key_of(KEY_BLOCKED_REQUEST);
    key_bytes(&key, standing->tag);
    CHECK(rows_delete(standing->apply->rows, key_slice(&key)));
    waiter_detach(standing->apply, waiter_of(standing), REDO_CODE, standing->tag);
}

bool blocked_request_wait(struct apply *apply, const struct operation *operation, struct slice name,
                          const void *args, enum outcome refusal, const void *facts)
{
    if (apply->redo && !apply->redo->over) {
        apply_waits(apply);
        return true;
    }
    struct redo_row row = {.lease = record_number(operation->args, args, "lease"), .session = apply->origin};
    struct waiter waiter = {row.lease, row.session, apply->index};
    bool may_wait = !apply->redo && !apply->in_txn && operation_wait_ms(operation, args);
    if (may_wait && waiter_is_heard(apply, waiter)) {
        struct key key = line_of(operation, name);
        struct operation_item item = {operation,
                                      record_copy(operation->args, args, apply->arena, NULL, NULL)};
        row.operation = (struct list){&item, 1};
        key_number(&key, apply->index);
        row_put(apply, key_slice(&key), &row_record, &row);
        waiter_attach(apply, waiter, REDO_CODE, slice_skip(key_slice(&key), 1));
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
    struct standing standing;
    struct key key = line_of(operation, name);
    key_number(&key, request);
    if (!request || !load(&standing, apply, slice_skip(key_slice(&key), 1))) return;
    leave(&standing);
    apply_answer_to(apply, request, OUTCOME_WAIT_BROKEN_OFF, NULL, NULL);
}

/* --- retrying --- */

/* Returns whether the request is for at-most-once work. When its lease expires, such work is permanently
 * lost instead of becoming available again. */
static bool ends_for_good(const struct standing *standing)
{
    const struct field *field = record_field(standing->item->operation->args, SLICE("at_most_once"));
    return field && *(const bool *)((const char *)standing->item->args + field->offset) &&
           rule_holds(standing->apply, RULE_OFFER_IF_DELAYED);
}

static void answer(const struct standing *standing, const struct operation_result *result)
{
    const struct operation *operation = standing->item->operation;
    uint64_t ttl_ms = record_number(operation->args, standing->item->args, "ttl");
    if (!ttl_ms) ttl_ms = LEASE_TTL_DEFAULT_MS;
    if (standing->row.lease || ends_for_good(standing)) ttl_ms = 0;
    if (operation->undo && outcome_facts(result->outcome)->status < 300)
        offer_grant(standing->apply, standing->request, standing->row.session, ttl_ms, operation,
                    result->outcome, result->data);
    else
        apply_answer_to(standing->apply, standing->request, result->outcome, result->shape, result->data);
}

/* Ends the wait of a request that can no longer be granted anything, and notifies its primitive. */
static void end(const struct standing *standing, enum outcome outcome)
{
    const struct operation *operation = standing->item->operation;
    enum end_reason reason = outcome == OUTCOME_LEASE_OVER ? END_EXPIRED
                             : outcome == OUTCOME_NOTHING  ? END_CLIENT_GONE
                                                           : END_TIMEOUT;
    leave(standing);
    if (outcome != OUTCOME_NOTHING) apply_answer_to(standing->apply, standing->request, outcome, NULL, NULL);
    const struct primitive *primitive = primitive_of(operation);
    if (primitive->wait_ended)
        primitive->wait_ended(standing->apply, standing->request, standing->name, reason);
}

/* Runs the request of a live waiter again. Returns false if the request continues to wait. */
static bool do_again(const struct standing *standing, bool over)
{
    struct apply *apply = standing->apply;
    struct blocked_request redo = {standing->request, over};
    struct operation_result result;
    /* The current log entry has a different caller, whose state is restored below. */
    struct apply now = *apply;
    bool replayed;
    apply->redo = &redo;
    apply->origin = standing->row.session;
    access_forget(apply);
    bool answered = txn_run(apply, standing->item, &result, &replayed);
    apply->redo = NULL;
    apply->origin = now.origin;
    apply->caller = now.caller;
    apply->identity = now.identity;
    apply->checked = now.checked;
    apply->restricted = now.restricted;
    apply->settled = now.settled;
    if (!answered) return false;
    leave(standing); /* This must follow the run, because it may remove the last attachment of the lease. */
    answer(standing, &result);
    return true;
}

/* One pass through a queue. When a pass ends a dead waiter, the waiter's primitive may change its object
 * and call blocked_request_retry. Those new passes run before the interrupted pass continues. They are
 * kept on an explicit stack, because recursion would go one level deeper for every dead waiter. */
struct redo_pass {
    struct slice line, place; /* `place` is the position of the last waiter that the pass visited. */
    int done;
    struct redo_pass *next;
};

/* Loads the next waiter of the pass. Returns false if there is none, or if the rest had to be deferred. */
static bool next_standing(struct apply *apply, struct redo_pass *pass, struct standing *standing)
{
    struct key key = key_with(KEY_BLOCKED_REQUEST, pass->line);
    struct redo_row row;
    if (!waiters_next(apply, key_slice(&key), &pass->place, &row_record, &row)) return false;
    if (apply->in_txn || apply->redo || pass->done++ == REDONE_MAX) {
        work_defer(apply, REDO_CODE, pass->line);
        return false;
    }
    key_bytes(&key, pass->place);
    CHECK(load(standing, apply, slice_skip(key_slice(&key), 1)));
    return true;
}

static void go_on(struct apply *apply, struct slice line)
{
    struct redo_pass *top = arena_alloc(apply->arena, sizeof *top);
    top->line = arena_copy(apply->arena, line);
    if (apply->redo_passes) {
        top->next = *apply->redo_passes;
        *apply->redo_passes = top;
        apply->redo_passes = &top->next;
        return;
    }
    while (top) {
        struct standing standing;
        bool found = next_standing(apply, top, &standing);
        enum outcome ended = found ? waiter_ended(apply, waiter_of(&standing)) : (enum outcome)0;
        if (ended) {
            apply->redo_passes = &top;
            end(&standing, ended);
            apply->redo_passes = NULL;
        } else if (!found || !do_again(&standing, false)) {
            top = top->next;
        }
    }
}

void blocked_request_retry(struct apply *apply, const struct operation *operation, struct slice name)
{
    struct key key = line_of(operation, name);
    go_on(apply, slice_skip(key_slice(&key), 1));
}

/* --- the end of a wait --- */

static void go_on_behind(const struct standing *standing)
{
    go_on(standing->apply, slice_of(standing->tag.data, standing->tag.size - PLACE));
}

static void lease_ended(struct apply *apply, uint64_t lease, struct slice tag, enum end_reason reason)
{
    struct standing standing;
    (void)reason;
    CHECK(load(&standing, apply, tag));
    end(&standing, standing.row.lease == lease ? OUTCOME_LEASE_OVER : OUTCOME_SESSION_OVER);
    go_on_behind(&standing);
}

static void wait_ended(struct apply *apply, uint64_t index, struct slice tag, enum end_reason reason)
{
    struct standing standing;
    CHECK(load(&standing, apply, tag) && standing.request == index);
    enum outcome ended =
        reason == END_CLIENT_GONE ? OUTCOME_NOTHING : waiter_ended(apply, waiter_of(&standing));
    if (ended)
        end(&standing, ended);
    else
        CHECK(do_again(&standing, true));
    go_on_behind(&standing);
}

static void check(struct rows *rows, struct arena *arena)
{
    struct apply apply;
    struct key from = key_of(KEY_BLOCKED_REQUEST);
    struct slice key, value;
    apply_begin(&apply, rows, arena, UINT64_MAX, 0, 0);
    while (rows_next(rows, &from, 1, &key, &value)) {
        struct standing standing;
        struct key wait = key_of(KEY_WAIT);
        CHECK(load(&standing, &apply, slice_skip(key, 1)) && standing.row.operation.count == 1);
        key_number(&wait, standing.request);
        CHECK(rows_get(rows, key_slice(&wait), &value) && value.data[0] == REDO_CODE);
    }
}

const struct primitive blocked_request_primitive = {
    .name = "redo",
    .code = REDO_CODE,
    .lease_ended = lease_ended,
    .wait_ended = wait_ended,
    .deferred = go_on,
    .check = check,
};
