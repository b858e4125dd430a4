#include "coord/grant/wait_abort.h"

#include "base/check.h"
#include "coord/access/access.h"
#include "coord/coord.h"
#include "coord/store/key.h"
#include "coord/grant/wait.h"

struct abort_row {
    uint64_t index; /* the entry of the waiting request; 0 if wait.abort came first */
    uint64_t forget_ms;
};
static const struct field row_fields[] = {
    FIELD(1, UINT, abort_row, index, "index"),
    FIELD(2, UINT, abort_row, forget_ms, "forget_ms"),
};
static const struct record row_record = RECORD("abort_row", abort_row, row_fields);

static const struct field args_fields[] = {
    FIELD(1, BYTES, wait_abort_args, id, "id", .flags = FIELD_REQUIRED, .max = WAIT_ABORT_ID_SIZE,
          .about = "Abort ID of the request."),
};
const struct record wait_abort_record = RECORD("wait_abort", wait_abort_args, args_fields);

static struct key key_for(struct apply *apply, struct slice id)
{
    struct key key = key_of(KEY_ABORT);
    key_byte(&key, (uint8_t)id.size);
    key_bytes(&key, id);
    key_bytes(&key, wait_by(apply, apply->index));
    return key;
}

static void put_row(struct apply *apply, struct slice key, uint64_t index)
{
    struct abort_row row = {index, apply->time_ms + WAIT_ABORT_KEPT_MS};
    row_put(apply, key, &row_record, &row);
    timer_set(apply, row.forget_ms, wait_primitive.code, slice_skip(key, 1));
}

/* Deletes the row and its timer. Returns false if there is no such row. */
static bool take_row(struct apply *apply, struct slice key, struct abort_row *row)
{
    if (!row_get(apply, key, &row_record, row)) return false;
    rows_delete(apply->rows, key);
    timer_clear(apply, row->forget_ms, wait_primitive.code, slice_skip(key, 1));
    return true;
}

static bool is_waiting(struct apply *apply, uint64_t index)
{
    struct key key = key_numbered(KEY_WAIT, index);
    return rows_has(apply->rows, key_slice(&key));
}

void wait_abort(struct apply *apply, const void *arguments)
{
    const struct wait_abort_args *args = arguments;
    struct key key = key_for(apply, args->id);
    struct abort_row row = {0};
    take_row(apply, key_slice(&key), &row);
    if (row.index && is_waiting(apply, row.index)) {
        /* This also responds to wait.abort. It sends nothing to a client that is gone. */
        operation_wait_cancel->apply(
            apply, &(struct wait_cancel_args){.index = row.index, .reason = END_CLIENT_GONE});
        apply_answer_to(apply, row.index, OUTCOME_WAIT_BROKEN_OFF, NULL, NULL);
        return;
    }
    /* An identity that can only read has no request to abort, and must not be able to store rows. */
    if (!row.index && (!apply->restricted || identity_may_write(apply->identity)))
        put_row(apply, key_slice(&key), 0);
    apply_answer(apply, OUTCOME_OK, NULL, NULL);
}

bool wait_abort_admits(struct apply *apply, struct slice id)
{
    struct key key = key_for(apply, id);
    struct abort_row row;
    if (!take_row(apply, key_slice(&key), &row) || row.index) return true;
    apply_answer(apply, OUTCOME_WAIT_BROKEN_OFF, NULL, NULL);
    return false;
}

void wait_abort_register(struct apply *apply, struct slice id)
{
    struct key key = key_for(apply, id);
    if (is_waiting(apply, apply->index)) put_row(apply, key_slice(&key), apply->index);
}

void wait_abort_timer(struct apply *apply, uint64_t at_ms, struct slice tag)
{
    struct key key = key_with(KEY_ABORT, tag);
    (void)at_ms;
    CHECK(rows_delete(apply->rows, key_slice(&key)));
}
