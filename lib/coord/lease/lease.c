/* Leases: the rows, and what is attached to them. lease_operations.c has the operations.
 *
 * Rows: KEY_LEASE lease -> lease_row; KEY_ATTACHMENT lease, primitive code, what -> nothing; KEY_LEASE_HOLDS
 * lease -> how many attachments it has, kept only of those that had many; KEY_SESSION node ->
 * session lease. Operation codes: 1 to 19.
 *
 * Invariants: 1. an attachment's lease has a row, except as in lease_orphan.h. 2. a LEASE_OWN or LEASE_DELAY
 * lease has an attachment, and so has one that was taken away. 3. a session row's lease exists and is a LEASE_SESSION. 4. where there is a count of
 * attachments, it is right.
 */
#include "coord/lease/lease.h"

#include "base/check.h"
#include "coord/access/etcd_rights.h"
#include "coord/budget.h"
#include "coord/grant/former.h"
#include "coord/lease/lease_alias.h"
#include "coord/lease/lease_dormant.h"
#include "coord/lease/lease_orphan.h"
#include "coord/lease/lease_pin.h"
#include "coord/store/key.h"
#include "coord/level.h"

const char *const lease_kind_choices[] = {"named", "own", "delay", "session", "member", NULL};

static const struct field row_fields[] = {
    FIELD(1, LEASE, lease_row, id, "lease"),
    FIELD(2, UINT, lease_row, ttl_ms, "ttl_ms"),
    FIELD(3, UINT, lease_row, generation, "generation"),
    FIELD(4, UINT, lease_row, kind, "kind"),
    FIELD(5, TIME, lease_row, created_ms, "created"),
    FIELD(6, TEXT, lease_row, owner, "owner"),
    FIELD(7, JSON, lease_row, meta, "meta"),
    FIELD(8, UINT, lease_row, left_ms, "left_ms", .level = 3),
    FIELD(9, TEXT, lease_row, by, "by", .level = 3),
    FIELD(10, UINT, lease_row, max_hold_timer, "max_hold_timer", .level = 5),
    FIELD(11, UINT, lease_row, ending, "ending", .level = 6),
    FIELD(12, UINT, lease_row, divided, "divided", .level = 6),
    LEASE_ALIAS_FIELD(13, lease_row, alias),
    FIELD(14, UINT, lease_row, dormant_ms, "dormant_ms", .level = 10),
    FIELD(15, UINT, lease_row, taken, "taken", .level = FORMER_LEVEL),
    FIELD(16, UINT, lease_row, aging_ms, "aging_ms", .level = LEASE_AGING_LEVEL),
};
static const struct record row_record = RECORD("lease_row", lease_row, row_fields);
const struct record *const lease_row_record = &row_record;

/* --- events --- */

struct told {
    uint64_t lease, ttl_ms, reason;
    struct slice owner;
};
static const struct field granted_fields[] = {
    FIELD(1, LEASE, told, lease, "lease", .about = "ID of the lease."),
    FIELD(2, TEXT, told, owner, "owner", .about = "Owner label of the lease."),
    FIELD(3, UINT, told, ttl_ms, "ttl_ms", .about = "TTL of the lease in milliseconds."),
};
static const struct record granted_record = RECORD("lease_granted", told, granted_fields);
static const struct field ended_fields[] = {
    FIELD(1, LEASE, told, lease, "lease", .about = "ID of the lease."),
    FIELD(2, TEXT, told, owner, "owner", .about = "Owner label of the lease."),
    FIELD(4, CHOICE, told, reason, "reason", .choices = end_reason_choices, .about = "Why the lease ended."),
};
static const struct record ended_record = RECORD("lease_ended", told, ended_fields);

static const struct field done_fields[] = {
    FIELD(1, LEASE, lease_done, lease, "lease", .about = "ID of the lease."),
    FIELD(2, TEXT, lease_done, owner, "owner", .about = "Owner label of the lease."),
    FIELD(3, TEXT, lease_done, refused, "refused", .flags = FIELD_NULL,
          .about = "Null if the actions ran. Otherwise none of them took effect, and this contains the error "
                   "code, preceded by the operation that failed if there was one."),
};
static const struct record done_record = RECORD("lease_on_expire", lease_done, done_fields);

const struct event_kind lease_events[LEASE_EVENTS] = {
    {LEASE_GRANTED, "granted", &granted_record, NULL},
    {LEASE_ENDED, "ended", &ended_record, NULL},
    {LEASE_ON_EXPIRE, "on_expire", &done_record, NULL},
};

static void tell(struct apply *apply, enum lease_event kind, const struct lease_row *row, uint64_t reason)
{
    if (row->kind != LEASE_NAMED) return;
    struct told *told = arena_alloc(apply->arena, sizeof *told);
    *told = (struct told){row->id, row->ttl_ms, reason, row->owner};
    event_add(apply, &lease_primitive, (uint8_t)kind,
              arena_printf(apply->arena, "/leases/L%llx", (unsigned long long)row->id), told, 0);
}

void lease_emit_ended(struct apply *apply, const struct lease_row *row, enum end_reason reason)
{
    tell(apply, LEASE_ENDED, row, reason);
}

/* --- rows --- */

struct key lease_row_key(const struct lease_row *row)
{
    return lease_key(row->id, row->dormant_ms);
}

static void put_row(struct apply *apply, const struct lease_row *row)
{
    struct key key = key_numbered(KEY_LEASE, row->id);
    row_put(apply, key_slice(&key), &row_record, row);
    apply_lease_change(apply, row->id, row->ttl_ms, row->generation);
}

static void delete_row(struct apply *apply, struct lease_row *row)
{
    uint64_t lease = row->id;
    struct key key = key_numbered(KEY_LEASE, lease), holds = key_numbered(KEY_LEASE_HOLDS, lease);
    if (row->dormant_ms)
        lease_dormant_remove(apply, row);
    else
        CHECK(row_delete(apply, key_slice(&key)));
    rows_delete(apply->rows, key_slice(&holds));
    apply_lease_change(apply, lease, 0, 0);
}

static uint64_t start(struct apply *apply, enum lease_kind kind, uint64_t ttl_ms, struct slice owner,
                      struct slice meta, struct slice by)
{
    CHECK(apply->lease_count >> LEASE_ENTRY_BITS == 0);
    struct lease_row row = {.id = apply->index << LEASE_ENTRY_BITS | apply->lease_count++,
                            .ttl_ms = ttl_ms,
                            .generation = apply->index,
                            .kind = kind,
                            .created_ms = apply->time_ms,
                            .owner = owner,
                            .meta = meta,
                            .by = by};
    put_row(apply, &row);
    tell(apply, LEASE_GRANTED, &row, 0);
    return row.id;
}

uint64_t lease_start(struct apply *apply, enum lease_kind kind, uint64_t ttl_ms, struct slice owner,
                     struct slice meta)
{
    return start(apply, kind, ttl_ms, owner, meta, wait_by(apply, apply->index));
}

uint64_t lease_start_for(struct apply *apply, uint64_t request, uint64_t ttl_ms, struct slice owner)
{
    return start(apply, LEASE_OWN, ttl_ms, owner, (struct slice){0}, wait_by(apply, request));
}

struct slice lease_by(struct apply *apply, uint64_t lease)
{
    struct lease_row row;
    return lease_get_stored(apply, lease, &row) ? row.by : (struct slice){0};
}

bool lease_belongs(struct apply *apply, uint64_t lease)
{
    return !apply->restricted || access_owns(apply, lease_by(apply, lease), lease >> LEASE_ENTRY_BITS);
}

bool lease_is_own(struct apply *apply, uint64_t lease)
{
    struct lease_row row;
    if (apply->restricted && apply->identity->is_etcd_user && lease_get_stored(apply, lease, &row))
        return etcd_may_use_lease(apply, &row);
    return !apply->restricted || access_is_own(apply, lease_by(apply, lease), lease >> LEASE_ENTRY_BITS);
}

bool lease_get(struct apply *apply, uint64_t lease, struct lease_row *row)
{
    return lease_get_stored(apply, lease, row) && !row->ending && !row->taken;
}

bool lease_get_running(struct apply *apply, uint64_t lease, struct lease_row *row)
{
    return lease_get_stored(apply, lease, row) && !row->ending;
}

bool lease_was_made_for(struct apply *apply, uint64_t lease, uint64_t request)
{
    struct lease_row row;
    return request <= lease >> LEASE_ENTRY_BITS && lease_get(apply, lease, &row) && row.kind == LEASE_OWN;
}

static void restart(struct apply *apply, struct lease_row *row)
{
    if (row->dormant_ms) lease_dormant_remove(apply, row);
    row->generation = apply->index;
    row->left_ms = row->aging_ms = 0;
    put_row(apply, row);
}

bool lease_touch(struct apply *apply, uint64_t lease)
{
    struct lease_row row;
    CHECK(lease_get_stored(apply, lease, &row));
    if (row.ending || row.taken) return false;
    restart(apply, &row);
    return true;
}

void lease_heard(struct apply *apply, uint64_t lease)
{
    struct lease_row row;
    /* Below level 11, both reads of a large row count toward the entry's budget. */
    if (lease_get(apply, lease, &row))
        lease_touch(apply, lease);
    else if (lease_is_taken(apply, lease) && lease_get_running(apply, lease, &row))
        restart(apply, &row);
}

void lease_silent(struct apply *apply, uint64_t lease, uint64_t left_ms, uint64_t aging_ms)
{
    struct lease_row row;
    struct key key = key_numbered(KEY_LEASE, lease);
    CHECK(left_ms && lease_get_running(apply, lease, &row));
    if (row.dormant_ms) return;
    row.left_ms = left_ms;
    row.aging_ms = aging_ms;
    row_put(apply, key_slice(&key), &row_record, &row);
}

void lease_set_max_hold_timer(struct apply *apply, uint64_t lease, uint64_t timer)
{
    struct lease_row row;
    CHECK(lease_get(apply, lease, &row));
    struct key key = lease_row_key(&row);
    row.max_hold_timer = timer;
    row_put(apply, key_slice(&key), &row_record, &row);
}

void lease_reset_all(struct apply *apply)
{
    struct lease_row row;
    lease_dormant_reset(apply);
    for (uint64_t last = 0; lease_next_awake(apply->rows, apply->arena, last, &row); last = row.id) {
        struct key key = key_numbered(KEY_LEASE, row.id);
        bool silent = row.left_ms;
        row.left_ms = row.aging_ms = 0;
        if (silent) row_put(apply, key_slice(&key), &row_record, &row);
        arena_reset(apply->arena);
    }
}

/* The first attachment, its key in the arena. */
static bool first_attachment(struct apply *apply, uint64_t lease, struct slice *key)
{
    struct key from = key_numbered(KEY_ATTACHMENT, lease);
    struct slice value;
    if (!rows_seek(apply->rows, key_slice(&from), key, &value) || !slice_starts_with(*key, key_slice(&from)))
        return false;
    *key = arena_copy(apply->arena, *key);
    return true;
}

bool lease_has_attachments(struct apply *apply, uint64_t lease)
{
    struct slice key;
    return first_attachment(apply, lease, &key);
}

/* --- how much is attached to a lease --- */

enum { HOLDS_COUNTED = 16 /* so many need a count: fewer are counted by looking at them */ };

static void keep_count(struct apply *apply, uint64_t lease, int change)
{
    struct key key = key_numbered(KEY_LEASE_HOLDS, lease);
    uint64_t count = rows_number(apply->rows, key_slice(&key));
    if (count) rows_set_number(apply->rows, key_slice(&key), count + (uint64_t)change);
}

static void count_one(struct apply *apply, uint8_t primitive, struct slice what, void *count)
{
    (void)apply, (void)primitive, (void)what;
    ++*(uint64_t *)count;
}

/* What was attached to a lease at level 1 was not counted: that is done when more is to come. */
bool lease_has_capacity(struct apply *apply, uint64_t lease)
{
    if (!rule_holds(apply, RULE_ATTACHMENT_LIMIT)) return true;
    struct key key = key_numbered(KEY_LEASE_HOLDS, lease);
    uint64_t count = rows_number(apply->rows, key_slice(&key));
    if (!count) {
        lease_each_attachment(apply, lease, LEASE_HOLDS_MAX, count_one, &count);
        if (count >= HOLDS_COUNTED && count < LEASE_HOLDS_MAX)
            rows_set_number(apply->rows, key_slice(&key), count);
    }
    return count < LEASE_HOLDS_MAX;
}

/* --- the end --- */

void lease_end_all(struct apply *apply, const uint64_t *leases, size_t count, enum end_reason reason)
{
    struct lease_row *rows = arena_alloc(apply->arena, count * sizeof *rows);
    for (size_t i = 0; i < count; i++) {
        CHECK(lease_get_running(apply, leases[i], &rows[i]));
        delete_row(apply, &rows[i]);
        if (!rows[i].taken) tell(apply, LEASE_ENDED, &rows[i], reason);
    }
    lease_release_attachments(apply, rows, count, reason);
}

void lease_end(struct apply *apply, uint64_t lease, enum end_reason reason)
{
    lease_end_all(apply, &lease, 1, reason);
}

void lease_attach(struct apply *apply, uint64_t lease, uint8_t primitive, struct slice tag)
{
    struct long_key key;
    if (rows_put(apply->rows, long_key_tagged(&key, KEY_ATTACHMENT, lease, primitive, tag),
                 slice_of(NULL, 0)))
        keep_count(apply, lease, 1);
}

bool lease_end_if_unused(struct apply *apply, uint64_t lease)
{
    struct lease_row row;
    struct slice left;
    if (!lease_get_running(apply, lease, &row) ||
        (row.kind != LEASE_OWN && row.kind != LEASE_DELAY && !row.taken))
        return false;
    if (first_attachment(apply, lease, &left)) {
        bool has_only_formers = row.kind == LEASE_OWN && left.data[ATTACHMENT_HEAD - 1] == FORMER_CODE;
        if (has_only_formers && !lease_pin_postpones_end(apply, lease))
            lease_mark_taken(apply, lease, END_REVOKED);
        return false;
    }
    if (lease_pin_postpones_end(apply, lease)) return false;
    delete_row(apply, &row);
    if (row.alias) lease_alias_release(apply, row.alias);
    return true;
}

/* When its lease has just ended, the row and the attachment are gone already. */
void lease_detach(struct apply *apply, uint64_t lease, uint8_t primitive, struct slice tag)
{
    struct long_key key;
    bool attached = rows_delete(apply->rows, long_key_tagged(&key, KEY_ATTACHMENT, lease, primitive, tag));
    /* A batch detaches consecutive numbers, and finding the next one is the cheapest proof that the lease stays. */
    key.bytes[key.size - 1]++;
    bool stays = tag.size == sizeof(uint64_t) && rows_has(apply->rows, long_key_slice(&key));
    bool ended = !stays && lease_end_if_unused(apply, lease);
    if (attached && !ended) keep_count(apply, lease, -1);
}

void lease_each_attachment(struct apply *apply, uint64_t lease, size_t max,
                           void (*each)(struct apply *apply, uint8_t primitive, struct slice tag,
                                        void *context),
                           void *context)
{
    struct long_key from;
    const size_t head = long_key_numbered(&from, KEY_ATTACHMENT, lease).size;
    struct slice key, value;
    while (max-- && rows_next_long(apply->rows, &from, head, &key, &value)) {
        key = key.size > KEY_SIZE_MAX ? slice_of(from.bytes, key.size) : arena_copy(apply->arena, key);
        budget_move(apply, MOVED_INSPECTED * key_weight(key));
        each(apply, key.data[ATTACHMENT_HEAD - 1], slice_skip(key, ATTACHMENT_HEAD), context);
    }
}

/* Searches the rows of the dormant leases or those of the others. Only IDs below `until` are decoded. */
static bool next_among(struct rows *rows, struct arena *arena, bool dormant, uint64_t from, uint64_t until,
                       struct lease_row *row)
{
    struct slice found, value;
    do {
        struct key key = lease_key(from + 1, dormant);
        if (from + 1 >= until || !rows_seek(rows, key_slice(&key), &found, &value)) return false;
        found = slice_skip(found, dormant ? 2 : 1);
        CHECK(take_u64be(&found, &from));
        if (from >= until) return false;
        if (!record_decode(&row_record, row, arena_copy(arena, value), arena))
            fatal("the state is damaged: a lease record cannot be decoded; restore this node from the other "
                  "nodes");
    } while (row->ending);
    return true;
}

bool lease_next_awake(struct rows *rows, struct arena *arena, uint64_t from, struct lease_row *row)
{
    return next_among(rows, arena, false, from, LEASE_ID_END, row);
}

bool lease_next(struct rows *rows, struct arena *arena, uint64_t from, struct lease_row *row)
{
    struct lease_row earlier;
    bool found = next_among(rows, arena, true, from, LEASE_ID_END, row);
    if (!next_among(rows, arena, false, from, found ? row->id : LEASE_ID_END, &earlier)) return found;
    *row = earlier;
    return true;
}

bool lease_is_client_visible(const struct lease_row *row)
{
    return row->kind == LEASE_NAMED || row->kind == LEASE_OWN || row->kind == LEASE_MEMBER;
}

enum outcome lease_missing(const struct apply *apply, uint64_t lease)
{
    return lease >> LEASE_ENTRY_BITS <= apply->index && lease >> LEASE_ENTRY_BITS ? OUTCOME_LEASE_OVER
                                                                                  : OUTCOME_LEASE_NOT_FOUND;
}

static void check_counts(struct apply *apply)
{
    struct key from = key_of(KEY_LEASE_HOLDS);
    struct slice key, value;
    while (rows_next(apply->rows, &from, 1, &key, &value)) {
        uint64_t lease, count = 0, kept = rows_number(apply->rows, key);
        key = slice_skip(key, 1);
        CHECK(take_u64be(&key, &lease));
        lease_each_attachment(apply, lease, kept + 1, count_one, &count);
        CHECK(count == kept);
    }
}

static void check_attachments(struct apply *apply)
{
    struct long_key from;
    struct slice key, value;
    struct lease_row row;
    for (long_key_of(&from, KEY_ATTACHMENT); rows_next_long(apply->rows, &from, 1, &key, &value);) {
        uint64_t lease;
        CHECK(key.size >= ATTACHMENT_HEAD && primitive_by_code(key.data[ATTACHMENT_HEAD - 1]));
        key = slice_of(from.bytes + 1, key.size - 1);
        CHECK(take_u64be(&key, &lease));
        CHECK(lease_get_stored(apply, lease, &row) ||
              lease_orphan_is_expected(apply, lease, key.data[0], slice_skip(key, 1)));
    }
}

void lease_check(struct rows *rows, struct arena *arena)
{
    struct apply apply = {.rows = rows, .arena = arena, .level = level_of(rows)};
    struct lease_row row;
    struct slice key;
    for (uint64_t last = 0; lease_next(rows, arena, last, &row); last = row.id) {
        CHECK(row.ttl_ms > 0 && row.left_ms <= row.ttl_ms && row.kind >= LEASE_NAMED &&
              row.kind <= LEASE_ZNODES);
        if (row.kind == LEASE_OWN || row.kind == LEASE_DELAY || row.taken)
            CHECK(first_attachment(&apply, row.id, &key));
    }
    check_attachments(&apply);
    check_counts(&apply);
    lease_check_ending(&apply);
    lease_alias_check(&apply);
    lease_dormant_check(&apply);
}
