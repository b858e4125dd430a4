/* See lease_dormant.h.
 *
 * Invariant: the count includes exactly the leases whose rows have `dormant_ms`, and each of them is in one index. */
#include "coord/lease/lease_dormant.h"

#include "base/check.h"
#include "base/min_max.h"
#include "coord/store/key.h"
#include "coord/thresholds.h"

/* The second byte of a KEY_LEASE_DORMANT row. */
enum part {
    PART_COUNT = 'c',    /* (none) -> the number of dormant leases */
    PART_DUE = 'd',      /* struct lease_due -> empty; the index of a rank has this byte plus the rank */
    PART_RESTORED = 'r', /* (none) -> the lease time at the last restore */
    PART_TIME = 't'      /* (none) -> the lease time */
};

static struct key key_of_part(enum part part)
{
    struct key key = key_of(KEY_LEASE_DORMANT);
    key_byte(&key, (uint8_t)part);
    return key;
}

static uint64_t number_of(struct rows *rows, enum part part)
{
    struct key key = key_of_part(part);
    return rows_number(rows, key_slice(&key));
}

static void set_number(struct rows *rows, enum part part, uint64_t number)
{
    struct key key = key_of_part(part);
    rows_set_number(rows, key_slice(&key), number);
}

static struct key key_of_due(uint64_t rank, struct lease_due due)
{
    struct key key = key_of_part((enum part)(PART_DUE + rank));
    key_number(&key, due.at_ms);
    key_number(&key, due.lease);
    return key;
}

uint64_t lease_of_row_name(struct slice name)
{
    uint64_t lease;
    name = slice_skip(name, name.size > sizeof lease);
    CHECK(take_u64be(&name, &lease));
    return lease;
}

/* The leader keeps members in memory anyway, and needs their renewal times. */
bool lease_can_be_dormant(const struct lease_row *row)
{
    return row->ttl_ms > thresholds.short_lease_ms && row->kind != LEASE_MEMBER && row->kind != LEASE_SESSION;
}

bool lease_is_dormant(struct rows *rows, uint64_t lease)
{
    struct key key = lease_key(lease, true);
    return rows_has(rows, key_slice(&key));
}

uint64_t lease_dormant_count(struct rows *rows)
{
    return number_of(rows, PART_COUNT);
}

uint64_t lease_stored_time_ms(struct rows *rows)
{
    return larger(number_of(rows, PART_TIME), 1);
}

uint64_t lease_store_time(struct rows *rows, uint64_t time_ms)
{
    time_ms = larger(time_ms, lease_stored_time_ms(rows));
    set_number(rows, PART_TIME, time_ms);
    return time_ms;
}

uint64_t lease_dormant_over_ms(struct rows *rows, const struct lease_row *row)
{
    uint64_t restored_ms = number_of(rows, PART_RESTORED);
    if (row->dormant_ms <= restored_ms) return restored_ms + 1 + row->ttl_ms;
    return row->dormant_ms + row->left_ms;
}

struct lease_due lease_due_of(const struct lease_row *row)
{
    return (struct lease_due){row->dormant_ms + row->left_ms + row->ttl_ms / 100, row->id};
}

bool lease_due_seek(struct rows *rows, enum lease_rank rank, struct lease_due *due)
{
    struct key from = key_of_due(rank, *due);
    struct slice key, value;
    if (!rows_next(rows, &from, 2, &key, &value)) return false;
    key = slice_skip(key, 2);
    CHECK(take_u64be(&key, &due->at_ms) && take_u64be(&key, &due->lease));
    return true;
}

/* Below level 11, every lease is in the first index. */
static bool delete_from_index(struct rows *rows, struct lease_due due)
{
    for (uint64_t rank = 0; rank < LEASE_RANKS; rank++) {
        struct key key = key_of_due(rank, due);
        if (rows_delete(rows, key_slice(&key))) return true;
    }
    return false;
}

void lease_dormant_remove(struct apply *apply, struct lease_row *row)
{
    struct key key = lease_row_key(row);
    CHECK(row_delete(apply, key_slice(&key)) && delete_from_index(apply->rows, lease_due_of(row)));
    set_number(apply->rows, PART_COUNT, lease_dormant_count(apply->rows) - 1);
    row->dormant_ms = row->left_ms = 0;
}

void lease_dormant_reset(struct apply *apply)
{
    uint64_t time_ms = lease_stored_time_ms(apply->rows);
    if (!lease_dormant_count(apply->rows)) return;
    set_number(apply->rows, PART_RESTORED, time_ms);
    set_number(apply->rows, PART_TIME, time_ms + 1);
}

/* --- the command --- */

static const struct field item_fields[] = {
    FIELD(1, LEASE, lease_dormant_item, lease, "lease"),
    FIELD(2, UINT, lease_dormant_item, generation, "generation"),
    FIELD(3, UINT, lease_dormant_item, left_ms, "left_ms"),
    FIELD(4, UINT, lease_dormant_item, rank, "rank", .max = RANK_GRANT, .level = 11),
};
static const struct record item_record = RECORD("lease_dormant_item", lease_dormant_item, item_fields);
static const struct field dormant_fields[] = {
    FIELD(1, UINT, lease_dormant_args, term, "term"),
    FIELD(2, UINT, lease_dormant_args, time_ms, "time_ms"),
    FIELD(3, LIST, lease_dormant_args, items, "items", .record = &item_record, .max = 1024),
};
const struct record lease_dormant_record = RECORD("lease_dormant", lease_dormant_args, dormant_fields);

static void make_dormant(struct apply *apply, struct lease_row *row, uint64_t time_ms,
                         const struct lease_dormant_item *item)
{
    struct key key = lease_row_key(row);
    if (row->dormant_ms)
        lease_dormant_remove(apply, row);
    else
        CHECK(row_delete(apply, key_slice(&key)));
    row->dormant_ms = time_ms;
    row->aging_ms = 0;
    row->left_ms = lesser(item->left_ms, row->ttl_ms);
    key = lease_row_key(row);
    row_put(apply, key_slice(&key), lease_row_record, row);
    key = key_of_due(lesser(item->rank, RANK_GRANT), lease_due_of(row));
    rows_put(apply->rows, key_slice(&key), slice_of(NULL, 0));
    set_number(apply->rows, PART_COUNT, lease_dormant_count(apply->rows) + 1);
}

void lease_dormant_apply(struct apply *apply, const void *arguments)
{
    const struct lease_dormant_args *args = arguments;
    const struct lease_dormant_item *items = args->items.items;
    uint64_t time_ms = larger(args->time_ms, lease_stored_time_ms(apply->rows));
    apply_answer(apply, OUTCOME_OK, NULL, NULL);
    if (args->term != apply->term) return;
    set_number(apply->rows, PART_TIME, time_ms);
    for (size_t i = 0; i < args->items.count; i++) {
        struct lease_row row;
        if (!lease_get_running(apply, items[i].lease, &row) || !lease_can_be_dormant(&row)) continue;
        if (row.generation == items[i].generation) make_dormant(apply, &row, time_ms, &items[i]);
    }
}

static bool is_indexed(struct rows *rows, struct lease_due due)
{
    for (uint64_t rank = 0; rank < LEASE_RANKS; rank++) {
        struct key key = key_of_due(rank, due);
        if (rows_has(rows, key_slice(&key))) return true;
    }
    return false;
}

void lease_dormant_check(struct apply *apply)
{
    struct key from = lease_key(0, true);
    struct slice key;
    struct lease_row row;
    uint64_t count = 0, indexed = 0;
    for (; row_next(apply, &from, 1, &key, lease_row_record, &row); count++) {
        CHECK(row.dormant_ms && row.dormant_ms <= lease_stored_time_ms(apply->rows) && !row.ending);
        CHECK(is_indexed(apply->rows, lease_due_of(&row)));
    }
    for (uint64_t rank = 0; rank < LEASE_RANKS; rank++)
        indexed += rows_count(apply->rows, key_of_part((enum part)(PART_DUE + rank)));
    CHECK(count == lease_dormant_count(apply->rows) && count == indexed);
}
