#include "coord/apply.h"

#include "base/check.h"
#include "coord/budget.h"
#include "coord/lease/lease_pin.h"
#include "coord/level.h"
#include "coord/object/storage_quota.h"

void apply_begin(struct apply *apply, struct rows *rows, struct arena *arena, uint64_t index, uint64_t term,
                 uint64_t time_ms)
{
    *apply = (struct apply){.rows = rows,
                            .arena = arena,
                            .index = index,
                            .term = term,
                            .time_ms = time_ms,
                            .level = level_of(rows)};
}

void apply_run(struct apply *apply, const struct operation *operation, const void *args)
{
    const struct lease_pin *outer = apply->lease_pins;
    if (storage_quota_admits(apply, operation, args)) operation->apply(apply, args);
    while (apply->lease_pins != outer) lease_unpin_newest(apply);
}

static void add_answer(struct apply *apply, struct answer answer)
{
    if (answer.to_index == apply->index) {
        CHECK(!apply->settled);
        apply->settled = true;
    }
    struct answer *added = arena_alloc(apply->arena, sizeof *added);
    *added = answer;
    CHAIN_APPEND(&apply->answers, added, link);
}

void apply_answer(struct apply *apply, enum outcome outcome, const struct record *shape, const void *data)
{
    apply_answer_detail(apply, outcome, shape, data, (struct slice){0});
}

void apply_answer_detail(struct apply *apply, enum outcome outcome, const struct record *shape,
                         const void *data, struct slice detail)
{
    apply_answer_again(apply, outcome, shape, data, detail, false);
}

void apply_answer_again(struct apply *apply, enum outcome outcome, const struct record *shape,
                        const void *data, struct slice detail, bool replayed)
{
    add_answer(apply, (struct answer){.to_index = apply->index,
                                      .outcome = outcome,
                                      .shape = shape,
                                      .data = data,
                                      .detail = detail,
                                      .replayed = replayed});
}

void apply_answer_to(struct apply *apply, uint64_t index, enum outcome outcome, const struct record *shape,
                     const void *data)
{
    if (index == apply->index && apply->settled) { /* A wait can end in the entry that began it. */
        apply->settled = false;
        apply->own_wait_ended = true;
    }
    add_answer(apply, (struct answer){.to_index = index, .outcome = outcome, .shape = shape, .data = data});
}

void apply_offer_to(struct apply *apply, uint64_t index, enum outcome outcome, const struct record *shape,
                    const void *data)
{
    CHECK(index != apply->index);
    add_answer(apply, (struct answer){.to_index = index,
                                      .outcome = outcome,
                                      .shape = shape,
                                      .data = data,
                                      .detail = SLICE("offered"),
                                      .offered = true});
}

void apply_waits(struct apply *apply)
{
    CHECK(!apply->settled);
    apply->settled = true;
}

void apply_lease_change(struct apply *apply, uint64_t lease, uint64_t ttl_ms, uint64_t generation)
{
    struct lease_change *added = arena_alloc(apply->arena, sizeof *added);
    *added = (struct lease_change){.lease = lease, .ttl_ms = ttl_ms, .generation = generation};
    CHAIN_APPEND(&apply->lease_changes, added, link);
}

void apply_renews(struct apply *apply, uint64_t lease)
{
    apply_renews_noting(apply, lease, slice_of(NULL, 0));
}

void apply_renews_noting(struct apply *apply, uint64_t lease, struct slice note)
{
    if ((apply->renewal_count & (apply->renewal_count - 1)) == 0) {
        size_t room = apply->renewal_count ? apply->renewal_count * 2 : 1;
        struct renewal *renewals = arena_alloc(apply->arena, room * sizeof *renewals);
        if (apply->renewal_count) memcpy(renewals, apply->renewals, apply->renewal_count * sizeof *renewals);
        apply->renewals = renewals;
    }
    apply->renewals[apply->renewal_count++] = (struct renewal){.lease = lease, .note = note};
}

static void decode(struct apply *apply, struct slice key, struct slice value, const struct record *record,
                   void *data)
{
    if (value.size >= MOVED_ROW_MIN) budget_move(apply, value.size);
    if (!record_decode(record, data, arena_copy(apply->arena, value), apply->arena))
        fatal("the state is damaged: a record of kind '%c' cannot be decoded as %s; restore this node from "
              "the others",
              key.data[0], record->name);
}

bool row_get(struct apply *apply, struct slice key, const struct record *record, void *data)
{
    struct slice value;
    if (!rows_get(apply->rows, key, &value)) return false;
    decode(apply, key, value, record, data);
    return true;
}

bool row_next(struct apply *apply, struct key *from, size_t head, struct slice *key,
              const struct record *record, void *data)
{
    struct slice value;
    if (!rows_next(apply->rows, from, head, key, &value)) return false;
    decode(apply, *key, value, record, data);
    return true;
}

bool row_put(struct apply *apply, struct slice key, const struct record *record, const void *data)
{
    uint8_t room[512];
    struct buffer value = BUFFER_ON(room);
    CHECK(apply->level);
    record_encode_at(record, data, apply->level, &value);
    if (value.size >= MOVED_ROW_MIN) budget_move(apply, value.size);
    struct slice bytes = buffer_slice(&value);
    if (!apply->quota.none) storage_quota_count_row(apply, key, &bytes);
    bool is_new = rows_put(apply->rows, key, bytes);
    buffer_free(&value);
    return is_new;
}

bool row_delete(struct apply *apply, struct slice key)
{
    if (!apply->quota.none) storage_quota_count_row(apply, key, NULL);
    return rows_delete(apply->rows, key);
}
