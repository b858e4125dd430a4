#include "coord/primitive/lock/rows/lock_row.h"

#include "base/check.h"

static const struct field past_fields[] = {
    FIELD(1, UINT, lock_past, token, "token"),
    FIELD(2, CHOICE, lock_past, mode, "mode", .choices = lock_mode_choices),
    FIELD(3, TIME, lock_past, since_ms, "since_ms"),
    FIELD(4, TIME, lock_past, ended_ms, "ended_ms"),
    FIELD(5, CHOICE, lock_past, reason, "reason", .choices = end_reason_choices),
    FIELD(6, TEXT, lock_past, owner, "owner"),
    FIELD(7, TEXT, lock_past, detail, "detail"),
    FIELD(8, LEASES, lock_past, former, "former", .level = 2),
};
static const struct record past_record = RECORD("lock_past", lock_past, past_fields);

static const struct field row_fields[] = {
    FIELD(1, UINT, lock_row, mode, "mode"),
    FIELD(2, UINT, lock_row, limit, "limit"),
    FIELD(3, UINT, lock_row, used, "used"),
    FIELD(4, UINT, lock_row, holders, "holders"),
    FIELD(5, UINT, lock_row, waiters, "waiters"),
    FIELD(6, UINT, lock_row, token, "token"),
    FIELD(7, UINT, lock_row, revision, "revision"),
    FIELD(8, UINT, lock_row, delay, "delay"),
    FIELD(10, BOOL, lock_row, deferred, "deferred"),
    FIELD(11, BYTES, lock_row, history, "history"),
    FIELD(12, TIME, lock_row, yield_ms, "yield_ms"),
    FIELD(13, TEXT, lock_row, yield_owner, "yield_owner"),
    FIELD(14, TEXT, lock_row, yield_reason, "yield_reason"),
    FIELD(15, UINT, lock_row, formers, "formers", .level = FORMER_LEVEL),
    FIELD(16, UINT, lock_row, former_permits, "former_permits", .level = FORMER_LEVEL),
    FIELD(17, UINT, lock_row, former_mode, "former_mode", .level = FORMER_LEVEL),
};
static const struct record row_record = RECORD("lock_row", lock_row, row_fields);

static const struct field holder_fields[] = {
    FIELD(1, UINT, holder_row, token, "token"),
    FIELD(2, UINT, holder_row, lease, "lease"),
    FIELD(3, UINT, holder_row, mode, "mode"),
    FIELD(4, UINT, holder_row, permits, "permits"),
    FIELD(5, UINT, holder_row, since_ms, "since_ms"),
    FIELD(6, UINT, holder_row, count, "count"),
    LOCK_ORIGINAL_ATTRIBUTES(LOCK_ATTRIBUTE_FIELD) /* 7 to 9 */
    FIELD(10, UINT, holder_row, request, "request", .level = 2),
    FIELD(11, BYTES, holder_row, delivery.steps, "told", .level = 2),
    FIELD(12, LEASES, holder_row, former, "former", .level = 2),
    FIELD(13, UINT, holder_row, now, "now", .level = 2),
    FIELD(14, UINT, holder_row, many, "many", .level = 2),
    FIELD(15, UINT, holder_row, delivery.before, "before", .level = 2),
    FIELD(16, UINT, holder_row, delivery.heard, "heard", .level = 2),
    FIELD(17, UINT, holder_row, delivery.last, "last", .level = 2),
    FIELD(18, TEXT, holder_row, by, "by", .level = 3),
    FIELD(19, UINT, holder_row, max_hold_timer, "max_hold_timer", .level = 5),
    LOCK_ADDED_ATTRIBUTES(LOCK_ATTRIBUTE_FIELD) /* from 40 */
};
static const struct record holder_record = RECORD("holder_row", holder_row, holder_fields);

static const struct field waiter_fields[] = {
    FIELD(1, UINT, lock_request, mode, "mode"),
    FIELD(2, UINT, lock_request, permits, "permits"),
    FIELD(3, UINT, lock_request, limit, "limit"),
    FIELD(4, UINT, lock_request, priority, "priority"),
    FIELD(5, UINT, lock_request, lease, "lease"),
    FIELD(6, UINT, lock_request, ttl_ms, "ttl_ms"),
    LOCK_ORIGINAL_ATTRIBUTES(LOCK_ATTRIBUTE_FIELD) /* 7 to 9 */
    FIELD(10, UINT, lock_request, since_ms, "since_ms"),
    FIELD(11, UINT, lock_request, arrived, "arrived"),
    FIELD(12, UINT, lock_request, answer_index, "answer_index"),
    FIELD(13, UINT, lock_request, origin, "origin"),
    FIELD(14, UINT, lock_request, upgrades, "upgrades"),
    FIELD(15, UINT, lock_request, many, "many"),
    FIELD(16, BOOL, lock_request, any, "any"),
    FIELD(17, BOOL, lock_request, on_session, "on_session"),
    FIELD(18, BOOL, lock_request, reentrant, "reentrant", .level = 2),
    FIELD(19, TIME, lock_request, until_ms, "until_ms", .level = 2),
    FIELD(20, BOOL, lock_request, left, "left", .level = 2),
    LOCK_ADDED_ATTRIBUTES(LOCK_ATTRIBUTE_FIELD) /* from 40 */
};
const struct record lock_waiter_record = RECORD("waiter_row", lock_request, waiter_fields);

/* --- the lock itself --- */

static bool idle(const struct lock_row *row)
{
    return !row->holders && !row->waiters && !row->delay && !row->formers;
}

static bool is_idle(struct apply *apply, struct slice name)
{
    struct lock lock;
    lock_load(&lock, apply, name);
    CHECK(lock.exists);
    return idle(&lock.row);
}

const struct object_kind lock_kind = {KEY_LOCK, KEY_LOCK_KEPT, LOCK_KEPT_MAX, is_idle};

void lock_load(struct lock *lock, struct apply *apply, struct slice name)
{
    *lock = (struct lock){.apply = apply, .name = name};
    struct key key = key_with(KEY_LOCK, name);
    lock->exists = row_get(apply, key_slice(&key), &row_record, &lock->row);
}

void lock_save(struct lock *lock)
{
    struct lock_row *row = &lock->row;
    if (!lock->changed) return;
    if (!row->holders) row->mode = 0;
    if (!row->yield_ms) row->yield_owner = row->yield_reason = slice_of(NULL, 0);
    if (!row->holders && !row->waiters) row->limit = 0;
    row->revision = lock->apply->index;
    struct key key = key_with(KEY_LOCK, lock->name);
    row_put(lock->apply, key_slice(&key), &row_record, row);
    if (!lock->exists)
        object_keep(lock->apply, &lock_kind, lock->name);
    else if (idle(row))
        object_forget_surplus(lock->apply, &lock_kind);
    lock->exists = true;
}

/* --- history: varint size + record for each, newest first; few who load a lock want to see it --- */

static struct slice take_past(struct slice *history)
{
    struct slice past;
    CHECK(take_sized(history, &past));
    return past;
}

void lock_remember(struct lock *lock, const struct lock_past *past)
{
    uint8_t room[1024];
    struct buffer history = BUFFER_ON(room);
    struct slice rest = lock->row.history;
    record_encode_sized(&past_record, past, lock->apply->level, &history);
    for (size_t kept = 1; kept < LOCK_HISTORY && rest.size; kept++) take_past(&rest);
    buffer_add(&history, lock->row.history.data, lock->row.history.size - rest.size);
    lock->row.history = arena_copy(lock->apply->arena, buffer_slice(&history));
    lock->changed = true;
    buffer_free(&history);
}

struct list lock_history(const struct lock *lock)
{
    struct arena *arena = lock->apply->arena;
    struct lock_past *pasts = arena_alloc(arena, LOCK_HISTORY * sizeof *pasts);
    struct list list = {.items = pasts};
    for (struct slice rest = lock->row.history; rest.size; list.count++) {
        CHECK(list.count < LOCK_HISTORY);
        CHECK(record_decode(&past_record, &pasts[list.count], take_past(&rest), arena));
    }
    return list;
}

static bool had_token(const struct lock_past *past, uint64_t token)
{
    const uint64_t *former = past->former.items;
    for (size_t i = 0; i < past->former.count; i++)
        if (former[i] == token) return true;
    return past->token == token;
}

const struct lock_past *lock_past_of(const struct lock *lock, uint64_t token)
{
    struct list history = lock_history(lock);
    const struct lock_past *pasts = history.items;
    for (size_t i = 0; i < history.count; i++)
        if (had_token(&pasts[i], token)) return &pasts[i];
    return NULL;
}

/* --- holders --- */

static struct key holder_key(struct slice name, uint64_t token)
{
    struct key key = key_named(KEY_LOCK_HOLDER, name);
    key_number(&key, token);
    return key;
}

bool lock_holder_row(struct lock *lock, uint64_t token, struct holder_row *row)
{
    struct key key = holder_key(lock->name, token);
    return lock->row.holders && row_get(lock->apply, key_slice(&key), &holder_record, row);
}

bool lock_holder(struct lock *lock, uint64_t token, struct holder_row *holder)
{
    if (!lock_holder_row(lock, token, holder)) return false;
    if (holder->now) CHECK(lock_holder_row(lock, holder->now, holder) && !holder->now);
    return true;
}

bool lock_hold_leases(struct apply *apply, struct slice name, uint64_t token, struct hold_leases *leases)
{
    enum { LEASE, NOW, MAX_HOLD_TIMER, WANTED };
    static const uint8_t fields[WANTED] = {2, 13, 19}; /* Their numbers in holder_fields. */
    uint64_t numbers[WANTED];
    struct key key = holder_key(name, token);
    struct slice value;
    if (!rows_get(apply->rows, key_slice(&key), &value)) return false;
    CHECK(record_numbers(value, fields, numbers, WANTED));
    if (numbers[NOW]) return lock_hold_leases(apply, name, numbers[NOW], leases);
    *leases = (struct hold_leases){numbers[LEASE], numbers[MAX_HOLD_TIMER]};
    return true;
}

bool lock_next_holder(struct lock *lock, uint64_t after_token, struct holder_row *holder)
{
    struct key from = holder_key(lock->name, after_token + 1);
    const size_t head = from.size - sizeof after_token;
    struct slice key;
    while (lock->row.holders && row_next(lock->apply, &from, head, &key, &holder_record, holder))
        if (!holder->now) return true;
    return false;
}

void lock_note_holder(struct lock *lock, const struct holder_row *holder)
{
    struct key key = holder_key(lock->name, holder->token);
    row_put(lock->apply, key_slice(&key), &holder_record, holder);
}

void lock_put_holder(struct lock *lock, const struct holder_row *holder)
{
    lock->changed = true;
    lock_note_holder(lock, holder);
}

void lock_delete_holder(struct lock *lock, uint64_t token)
{
    lock->changed = true;
    struct key key = holder_key(lock->name, token);
    CHECK(row_delete(lock->apply, key_slice(&key)));
}

struct slice lock_by(const struct lock *lock, const struct holder_row *holder)
{
    return holder->by.size ? holder->by : lease_by(lock->apply, holder->lease);
}

uint64_t lock_former_wait(const struct lock *lock)
{
    return lock->row.formers ? former_wait(lock->apply, lock_formers(lock)) : 0;
}

/* --- waiters --- */

enum { PLACE_LEFT = 2 /* first byte: behind the queue, and no part of it */ };

struct slice lock_place(struct apply *apply, const struct lock_request *waiter)
{
    struct key place;
    place.size = 0;
    key_byte(&place, waiter->left ? PLACE_LEFT : waiter->upgrades ? 0 : 1);
    key_byte(&place, (uint8_t)(LOCK_PRIORITY_MAX - waiter->priority));
    key_number(&place, waiter->arrived);
    return arena_copy(apply->arena, key_slice(&place));
}

static struct key waiter_key(struct slice name, struct slice place)
{
    struct key key = key_named(KEY_LOCK_WAITER, name);
    key_bytes(&key, place);
    return key;
}

bool lock_next_waiter(struct lock *lock, struct slice *place, struct lock_request *waiter)
{
    struct key queue = waiter_key(lock->name, slice_of(NULL, 0));
    return waiters_next(lock->apply, key_slice(&queue), place, &lock_waiter_record, waiter) && !waiter->left;
}

bool lock_waiter_at(struct lock *lock, struct slice place, struct lock_request *waiter)
{
    struct key key = waiter_key(lock->name, place);
    return row_get(lock->apply, key_slice(&key), &lock_waiter_record, waiter);
}

void lock_put_waiter(struct lock *lock, const struct lock_request *waiter)
{
    lock->changed = true;
    struct key key = waiter_key(lock->name, lock_place(lock->apply, waiter));
    row_put(lock->apply, key_slice(&key), &lock_waiter_record, waiter);
}

void lock_delete_waiter(struct lock *lock, const struct lock_request *waiter)
{
    lock->changed = true;
    struct key key = waiter_key(lock->name, lock_place(lock->apply, waiter));
    CHECK(row_delete(lock->apply, key_slice(&key)));
}

uint64_t lock_position(struct lock *lock, const struct lock_request *waiter)
{
    struct lock_request other;
    struct slice place = {0};
    for (uint64_t position = 1; lock_next_waiter(lock, &place, &other); position++)
        if (other.arrived == waiter->arrived) return position;
    return 0;
}

/* --- attachments --- */

struct slice lock_token_bytes(struct apply *apply, uint64_t token)
{
    struct key key;
    key.size = 0;
    key_number(&key, token);
    return arena_copy(apply->arena, key_slice(&key));
}

bool lock_held_by(struct lock *lock, uint64_t lease, struct holder_row *holder)
{
    struct slice rest;
    uint64_t token;
    if (!lock->row.holders ||
        !object_attached(lock->apply, lease, LOCK_CODE, lock->name, LOCK_TAG_HOLDER, &rest))
        return false;
    CHECK(take_u64be(&rest, &token) && lock_holder(lock, token, holder));
    return true;
}

bool lock_awaited_by(struct lock *lock, uint64_t lease, struct lock_request *waiter)
{
    struct slice rest;
    if (!lock->row.waiters ||
        !object_attached(lock->apply, lease, LOCK_CODE, lock->name, LOCK_TAG_WAITER, &rest))
        return false;
    CHECK(lock_waiter_at(lock, rest, waiter));
    return true;
}
