#include "coord/grant/former.h"

#include "base/check.h"
#include "coord/access/access.h"
#include "coord/budget.h"
#include "coord/lease/lease.h"

enum { COMPARED_MAX = 64 }; /* former_wait inspects this many former holders of a part. */
#define TIMER_OWNER "former-holder"

enum assume_dead former_default = ASSUME_ALIVE;

static const struct field row_fields[] = {
    FIELD(1, LEASE, former, lease, "lease"),      FIELD(2, LEASE, former, max_hold_timer, "max_hold_timer"),
    FIELD(3, LEASE, former, timer, "timer"),      FIELD(4, LEASE, former, wait, "wait"),
    FIELD(5, UINT, former, until_ms, "until_ms"), FIELD(6, BOOL, former, is_nested, "is_nested"),
    FIELD(7, TEXT, former, owner, "owner"),       FIELD(8, TEXT, former, by, "by"),
    FIELD(9, BYTES, former, note, "note"),
};
static const struct record row_record = RECORD("former_row", former, row_fields);

bool former_is_declared_dead(const struct apply *apply, uint64_t assume_dead)
{
    return rule_holds(apply, RULE_FORMER_HOLDERS) &&
           (assume_dead ? assume_dead : former_default) == ASSUME_DEAD;
}

bool former_must_wait(const struct apply *apply, uint64_t assume_dead)
{
    return rule_holds(apply, RULE_FORMER_HOLDERS) && !former_is_declared_dead(apply, assume_dead);
}

/* --- rows --- */

struct key former_prefix(struct former_object object)
{
    struct key key = key_of(KEY_FORMER);
    key_byte(&key, object.primitive);
    key_name(&key, object.name);
    key_bytes(&key, object.part);
    return key;
}

static struct key row_key(struct former_object object, uint64_t token)
{
    struct key key = former_prefix(object);
    key_number(&key, token);
    return key;
}

/* FORMER_CODE is the highest code, so these rows follow all former holders. */
static struct key ends_prefix(struct former_object object)
{
    struct key key = key_of(KEY_FORMER);
    key_byte(&key, FORMER_CODE);
    key_byte(&key, object.primitive);
    key_name(&key, object.name);
    return key;
}

static struct key end_key(const struct former *former)
{
    struct key key = ends_prefix(former->object);
    key_number(&key, ~former->until_ms);
    key_bytes(&key, former->object.part);
    key_number(&key, former->token);
    return key;
}

static struct slice tag_of(const struct key *key)
{
    return slice_skip(key_slice(key), 1);
}

static void parse_tag(struct apply *apply, struct slice tag, struct former *former)
{
    struct slice rest = arena_copy(apply->arena, slice_skip(tag, 1));
    former->object.primitive = tag.data[0];
    former->object.name = slice_take_until(&rest, 0);
    former->object.part = slice_of(rest.data, rest.size - sizeof former->token);
    rest = slice_skip(rest, former->object.part.size);
    CHECK(take_u64be(&rest, &former->token));
}

void former_store(struct apply *apply, const struct former *former)
{
    struct key key = row_key(former->object, former->token);
    row_put(apply, key_slice(&key), &row_record, former);
}

bool former_get(struct apply *apply, struct former_object object, uint64_t token, struct former *former)
{
    struct key key = row_key(object, token);
    if (!row_get(apply, key_slice(&key), &row_record, former)) return false;
    parse_tag(apply, tag_of(&key), former);
    return true;
}

void former_of_tag(struct apply *apply, struct slice tag, struct former *former)
{
    struct key key = key_with(KEY_FORMER, tag);
    CHECK(row_get(apply, key_slice(&key), &row_record, former));
    parse_tag(apply, tag, former);
}

bool former_next(struct apply *apply, struct former_object object, struct key *from, struct former *former)
{
    struct key first = former_prefix(object);
    struct slice key;
    if (!from->size) *from = first;
    if (!row_next(apply, from, first.size, &key, &row_record, former)) return false;
    parse_tag(apply, slice_skip(key, 1), former);
    budget_move(apply, MOVED_INSPECTED);
    return true;
}

bool former_first(struct apply *apply, struct former_object object, struct former *former)
{
    struct key from = former_prefix(object);
    struct slice key;
    if (!row_next(apply, &from, from.size, &key, &row_record, former)) return false;
    parse_tag(apply, slice_skip(key, 1), former);
    return true;
}

bool former_exists(struct apply *apply, struct former_object object)
{
    struct key from = former_prefix(object);
    struct slice key, value;
    return rows_next(apply->rows, &from, from.size, &key, &value);
}

static uint64_t last_wait(struct apply *apply, struct former_object object)
{
    struct key from = ends_prefix(object);
    struct slice key, value;
    uint64_t wait = 0;
    if (rows_next(apply->rows, &from, from.size, &key, &value)) CHECK(take_u64be(&value, &wait));
    return wait;
}

uint64_t former_wait(struct apply *apply, struct former_object object)
{
    if (!object.part.size) return last_wait(apply, object);
    if (!former_exists(apply, object)) return 0; /* This is the common case, and the cheaper search. */
    struct former each, last = {0};
    struct key from = {.size = 0};
    for (int i = 0; i < COMPARED_MAX && former_next(apply, object, &from, &each); i++)
        if (each.until_ms >= last.until_ms) last = each;
    return last.wait;
}

struct slice former_note(struct apply *apply, const struct record *record, const void *data)
{
    struct buffer bytes = {0};
    record_encode_at(record, data, apply->level, &bytes);
    struct slice note = arena_copy(apply->arena, buffer_slice(&bytes));
    buffer_free(&bytes);
    return note;
}

void former_read_note(struct apply *apply, const struct former *former, const struct record *record,
                      void *data)
{
    CHECK(record_decode(record, data, former->note, apply->arena));
}

/* --- the start of a wait --- */

/* A renewal that was confirmed without this entry arrived before the Raft leader starts the timer, so a full TTL
 * covers it. Grants that one entry takes away in a row share a timer. */
static uint64_t start_timer(struct apply *apply, uint64_t ttl_ms)
{
    struct lease_row last;
    bool shares = apply->lease_count &&
                  lease_get(apply, apply->index << LEASE_ENTRY_BITS | (apply->lease_count - 1), &last) &&
                  last.kind == LEASE_DELAY && last.ttl_ms == ttl_ms && slice_is(last.owner, TIMER_OWNER);
    return shares ? last.id : lease_start(apply, LEASE_DELAY, ttl_ms, SLICE(TIMER_OWNER), slice_of(NULL, 0));
}

bool former_add(struct apply *apply, struct former *former, struct slice grant_tag)
{
    struct key key = row_key(former->object, former->token);
    struct lease_row lease, limit;
    if (!rule_holds(apply, RULE_FORMER_HOLDERS)) return false; /* The read would count toward the budget. */
    /* A transaction can get the same token twice for an object that it deletes in between. */
    if (!lease_get_running(apply, former->lease, &lease) || rows_has(apply->rows, key_slice(&key)))
        return false;
    lease_attach(apply, lease.id, FORMER_CODE, tag_of(&key));
    lease_detach(apply, lease.id, former->object.primitive, grant_tag);
    if (!lease_is_taken(apply, lease.id)) {
        former->timer = start_timer(apply, lease.ttl_ms);
        lease_attach(apply, former->timer, FORMER_CODE, tag_of(&key));
    }
    former->wait = former->timer ? former->timer : lease.id;
    former->until_ms = apply->time_ms + lease.ttl_ms;
    if (!former->by.size) former->by = lease.by;
    if (lease_get(apply, former->max_hold_timer, &limit) &&
        limit.created_ms + limit.ttl_ms < former->until_ms) {
        lease_attach(apply, limit.id, FORMER_CODE, tag_of(&key));
        former->wait = limit.id;
        former->until_ms = limit.created_ms + limit.ttl_ms;
    } else {
        former->max_hold_timer = 0;
    }
    former_store(apply, former);
    key = end_key(former);
    rows_set_number(apply->rows, key_slice(&key), former->wait);
    return true;
}

/* --- its end --- */

void former_remove(struct apply *apply, const struct former *former)
{
    struct key key = row_key(former->object, former->token), end = end_key(former);
    const uint64_t leases[] = {former->lease, former->timer, former->max_hold_timer};
    CHECK(row_delete(apply, key_slice(&key)) && rows_delete(apply->rows, key_slice(&end)));
    for (size_t i = 0; i < sizeof leases / sizeof *leases; i++)
        if (leases[i]) lease_detach(apply, leases[i], FORMER_CODE, tag_of(&key));
}

bool former_is_own(struct apply *apply, const struct former *former)
{
    return !apply->restricted || access_owns(apply, former->by, former->token);
}

bool former_reports_stop(struct apply *apply, struct former_object object, uint64_t token,
                         struct former *former)
{
    if (!former_get(apply, object, token, former) || former->is_nested || !former_is_own(apply, former))
        return false;
    former_remove(apply, former);
    return true;
}

static void lease_ended(struct apply *apply, uint64_t lease, struct slice tag, enum end_reason reason)
{
    struct former former;
    former_of_tag(apply, tag, &former);
    /* A node that restarts ends its old session, but the clients of its hold streams may not have noticed. */
    if (reason == END_CLIENT_GONE) {
        CHECK(lease == former.lease && former.timer);
        former.lease = 0;
        former_store(apply, &former);
        return;
    }
    former_remove(apply, &former);
    primitive_by_code(former.object.primitive)->former_ended(apply, &former, reason);
}

/* --- responses --- */

struct former_wait_result {
    uint64_t wait;
};
static const struct field wait_fields[] = {NEXT_GRANT_FIELD(1, former_wait_result, wait)};
const struct record former_wait_record = RECORD("next_grant", former_wait_result, wait_fields);

void former_answer(struct apply *apply, uint64_t wait, struct slice detail)
{
    if (!wait) {
        apply_answer_detail(apply, OUTCOME_NOTHING, NULL, NULL, detail);
        return;
    }
    struct former_wait_result *result = arena_alloc(apply->arena, sizeof *result);
    result->wait = wait;
    apply_answer_detail(apply, OUTCOME_OK, &former_wait_record, result, detail);
}

/* --- invariants --- */

static uint64_t check_attached(struct apply *apply, uint64_t lease, struct slice tag)
{
    struct key key = key_tagged(KEY_ATTACHMENT, lease, FORMER_CODE, tag);
    CHECK(!lease || rows_has(apply->rows, key_slice(&key)));
    return lease != 0;
}

static void check(struct rows *rows, struct arena *arena)
{
    struct apply apply = {.rows = rows, .arena = arena};
    struct key from = key_of(KEY_FORMER);
    struct long_key next;
    struct slice key, value;
    struct former former;
    struct lease_row lease;
    uint64_t attachments = 0;
    uint64_t ends = 0;
    while (rows_next(rows, &from, 1, &key, &value)) {
        struct slice tag = arena_copy(arena, slice_skip(key, 1));
        if (tag.data[0] == FORMER_CODE) {
            ends--;
            continue;
        }
        former_of_tag(&apply, tag, &former);
        struct key end = end_key(&former);
        CHECK(rows_number(rows, key_slice(&end)) == former.wait);
        ends++;
        CHECK(primitive_by_code(tag.data[0])->former_ended);
        attachments += check_attached(&apply, former.lease, tag) + check_attached(&apply, former.timer, tag) +
                       check_attached(&apply, former.max_hold_timer, tag);
        CHECK(former.timer || (lease_get_stored(&apply, former.lease, &lease) && lease.taken));
    }
    for (long_key_of(&next, KEY_ATTACHMENT); rows_next_long(rows, &next, 1, &key, &value);)
        attachments -= key.data[ATTACHMENT_HEAD - 1] == FORMER_CODE;
    CHECK(!attachments && !ends);
}

const struct primitive former_primitive = {
    .name = "former",
    .code = FORMER_CODE,
    .lease_ended = lease_ended,
    .stays_on_taken_lease = true,
    .deferred = lease_take_away_deferred,
    .check = check,
};
