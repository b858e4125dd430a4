#include "coord/primitive/queue/rows/queue_claim_any_row.h"

#include "coord/budget.h"

struct claim_row {
    struct list queues; /* struct slice */
};
static const struct field row_fields[] = {FIELD(1, TEXTS, claim_row, queues, "queues")};
static const struct record row_record = RECORD("claim_any_row", claim_row, row_fields);

#define COUNT_ROWS key_with(KEY_CLAIM_ANY, SLICE("n"))
#define CLAIM_ROWS key_with(KEY_CLAIM_ANY, SLICE("q"))

static struct key count_key(struct slice queue)
{
    struct key key = COUNT_ROWS;
    key_bytes(&key, queue);
    return key;
}

static struct key claim_key(uint64_t arrived)
{
    struct key key = CLAIM_ROWS;
    key_number(&key, arrived);
    return key;
}

uint64_t claim_any_count(struct apply *apply, struct slice queue)
{
    struct key key = count_key(queue);
    return rows_number(apply->rows, key_slice(&key));
}

void claim_any_set_count(struct apply *apply, struct slice queue, uint64_t count)
{
    struct key key = count_key(queue);
    rows_set_number(apply->rows, key_slice(&key), count);
}

void claim_any_store(struct apply *apply, const struct queue_waiter *waiter, struct list queues)
{
    struct key key = claim_key(waiter->arrived);
    row_put(apply, key_slice(&key), &row_record, &(struct claim_row){queues});
}

struct list claim_any_queues(struct apply *apply, const struct queue_waiter *waiter)
{
    struct key key = claim_key(waiter->arrived);
    struct claim_row row;
    CHECK(row_get(apply, key_slice(&key), &row_record, &row));
    return row.queues;
}

void claim_any_dequeue(struct apply *apply, const struct queue_waiter *waiter)
{
    struct key key = claim_key(waiter->arrived);
    struct claim_row row;
    CHECK(row_get(apply, key_slice(&key), &row_record, &row));
    rows_delete(apply->rows, key_slice(&key));
    const struct slice *names = row.queues.items;
    for (size_t i = 0; i < row.queues.count; i++) {
        key = queue_waiter_key(names[i], waiter->arrived);
        CHECK(rows_delete(apply->rows, key_slice(&key)));
        claim_any_set_count(apply, names[i], claim_any_count(apply, names[i]) - 1);
        if (waiter->lease)
            lease_detach(apply, waiter->lease, QUEUE_CODE,
                         queue_waiter_tag(apply, names[i], waiter->arrived));
    }
    waiter_detach(apply, waiter_of(waiter), QUEUE_CODE, queue_waiter_tag(apply, names[0], waiter->arrived));
    budget_move(apply, row.queues.count * CLAIM_ANY_MOVED_QUEUE);
}

void claim_any_check(struct apply *apply)
{
    struct claim_row row;
    struct slice key, value;
    uint64_t arrived, listed = 0, counted = 0;
    for (struct key from = CLAIM_ROWS; row_next(apply, &from, 2, &key, &row_record, &row);) {
        key = slice_skip(key, 2);
        CHECK(take_u64be(&key, &arrived));
        for (size_t i = 0; i < row.queues.count; i++, listed++) {
            struct key waiter = queue_waiter_key(((const struct slice *)row.queues.items)[i], arrived);
            CHECK(rows_has(apply->rows, key_slice(&waiter)));
        }
    }
    for (struct key from = COUNT_ROWS; rows_next(apply->rows, &from, 2, &key, &value);)
        counted += claim_any_count(apply, slice_skip(key, 2));
    CHECK(listed == counted);
}
