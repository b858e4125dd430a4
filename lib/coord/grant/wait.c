/* Waits, deferred work and timers.
 *
 * A wait is a request whose answer a later entry brings: row KEY_WAIT, entry index -> primitive code, what;
 * and, when it came with a fence, KEY_WAIT, entry index, 'f' -> primitive code, token, lock; while access
 * control is on, KEY_WAIT, entry index, 'b' -> primitive code, who asked, and the rights that the request
 * needs (access_later.h). It ends by that answer, or by wait.cancel, which the node that has the client
 * proposes when the deadline passed or the client went away. The answer may be an offer first (offer.h),
 * which the node takes by wait.take, unless the entry itself names the node's session as present.
 *
 * While there is deferred work, the leader proposes entries with the command `pulse`
 * (background/work_turns.h).
 *
 * A timer is work for an entry stamped with its time or later: row KEY_TIMER, or KEY_WALL_TIMER for a time of
 * day (wall_time.h). When the time of the first has come, the leader proposes entries with the command `due`;
 * each does at most thresholds.timers of them, and fewer if they are large (budget.h).
 *
 * Operation codes: 20 pulse, 21 wait.cancel, 22 state.digest, 23 due, 24 wait.take, 25 clock.set,
 * 26 wait.abort. */
#include "coord/grant/wait.h"

#include "base/check.h"
#include "coord/access/access_later.h"
#include "coord/activity.h"
#include "coord/budget.h"
#include "coord/coord.h"
#include "coord/wall_time.h"
#include "coord/store/key.h"
#include "coord/lease/lease.h"
#include "coord/level.h"
#include "coord/grant/offer.h"
#include "coord/txn/txn.h"
#include "coord/grant/wait_abort.h"
#include "coord/thresholds.h"
#include "coord/background/timer_line.h"
#include "coord/background/work_turns.h"

enum { TIMER_COST = 8, TIMER_HEAD = 10 /* kind, time, primitive code */ };

static void put_work(struct rows *rows, struct key key, uint8_t primitive, struct slice what)
{
    uint8_t value[KEY_SIZE_MAX];
    CHECK(what.size < sizeof value);
    value[0] = primitive;
    if (what.size) memcpy(value + 1, what.data, what.size);
    rows_put(rows, key_slice(&key), slice_of(value, what.size + 1));
}

/* Takes the row of a wait away; what it held, in the arena. */
static const struct primitive *take_work(struct apply *apply, struct slice key, struct slice value,
                                         struct slice *what)
{
    CHECK(value.size > 0);
    const struct primitive *primitive = primitive_by_code(value.data[0]);
    CHECK(primitive);
    *what = arena_copy(apply->arena, slice_skip(value, 1));
    rows_delete(apply->rows, key);
    return primitive;
}

static struct key fence_key(uint64_t index)
{
    struct key key = key_numbered(KEY_WAIT, index);
    key_byte(&key, WAIT_ROW_FENCE);
    return key;
}

static struct key caller_key(uint64_t index)
{
    struct key key = key_numbered(KEY_WAIT, index);
    key_byte(&key, WAIT_ROW_CALLER);
    return key;
}

void wait_register(struct apply *apply, uint64_t index, uint8_t primitive, struct slice tag)
{
    put_work(apply->rows, key_numbered(KEY_WAIT, index), primitive, tag);
    if (apply->checked && index == apply->index) {
        put_work(apply->rows, caller_key(index), wait_primitive.code, apply->identity->name);
        access_wait_begins(apply);
    }
    if (!apply->fence.lock.size || index != apply->index) return;
    if (!rule_holds(apply, RULE_FENCED_WAITS)) return;
    struct key fence = {.size = 0};
    key_number(&fence, apply->fence.token);
    key_bytes(&fence, apply->fence.lock);
    put_work(apply->rows, fence_key(index), wait_primitive.code, key_slice(&fence));
}

bool wait_is_fenced(struct apply *apply, uint64_t index)
{
    struct key key = fence_key(index);
    struct slice fence;
    uint64_t token;
    if (!rows_get(apply->rows, key_slice(&key), &fence)) return false;
    fence = arena_copy(apply->arena, slice_skip(fence, 1));
    CHECK(take_u64be(&fence, &token));
    return !fence_is_current(apply, fence, token);
}

struct slice wait_by(struct apply *apply, uint64_t index)
{
    struct key key = caller_key(index);
    struct slice value;
    if (index == apply->index) return apply->checked ? apply->identity->name : (struct slice){0};
    return rows_get(apply->rows, key_slice(&key), &value) ? arena_copy(apply->arena, slice_skip(value, 1))
                                                          : (struct slice){0};
}

/* An offer that its primitive has made lives on: offer.c ends its wait. */
void wait_forget(struct apply *apply, uint64_t index)
{
    struct key key = key_numbered(KEY_WAIT, index), fence = fence_key(index), caller = caller_key(index);
    struct slice value;
    rows_delete(apply->rows, key_slice(&fence));
    if (rows_delete(apply->rows, key_slice(&caller))) access_wait_ends(apply, index);
    if (rows_get(apply->rows, key_slice(&key), &value) && value.data[0] != wait_primitive.code)
        rows_delete(apply->rows, key_slice(&key));
}

bool wait_move(struct apply *apply, uint64_t index, uint64_t wait_ms)
{
    struct key key = key_numbered(KEY_WAIT, index);
    struct slice value, tag;
    if (!lease_get(apply, apply->origin, &(struct lease_row){0}))
        return apply_reject(apply, OUTCOME_SESSION_OVER, (struct slice){0});
    /* A command that takes several entries is in flight without a wait. */
    if (!rows_get(apply->rows, key_slice(&key), &value))
        return apply_reject(apply, OUTCOME_RETRY_IN_FLIGHT, (struct slice){0});
    const struct primitive *primitive = take_work(apply, key_slice(&key), value, &tag);
    CHECK(primitive->wait_moved);
    primitive->wait_moved(apply, tag, wait_ms);
    apply_answer_to(apply, index, OUTCOME_RETRY_IN_FLIGHT, NULL, NULL);
    apply_waits(apply);
    return true;
}

bool coord_has_deferred(struct rows *rows)
{
    struct slice key, value;
    struct key from = key_of(KEY_DEFERRED);
    return rows_seek(rows, key_slice(&from), &key, &value);
}

static void apply_deferred(struct apply *apply, const void *arguments)
{
    const struct deferred_args *args = arguments;
    apply->storage_full = args->storage_full;
    apply_answer(apply, OUTCOME_OK, NULL, NULL);
    work_run(apply);
}

static void set_timer(struct apply *apply, enum key_kind list, uint64_t at_ms, uint8_t primitive,
                      struct slice what)
{
    struct key key = key_tagged(list, at_ms, primitive, what);
    rows_put(apply->rows, key_slice(&key), slice_of(NULL, 0));
}

static bool clear_timer(struct apply *apply, enum key_kind list, uint64_t at_ms, uint8_t primitive,
                        struct slice what)
{
    struct key key = key_tagged(list, at_ms, primitive, what);
    return rows_delete(apply->rows, key_slice(&key));
}

void timer_set(struct apply *apply, uint64_t at_ms, uint8_t primitive, struct slice tag)
{
    set_timer(apply, KEY_TIMER, at_ms, primitive, tag);
}

void timer_clear(struct apply *apply, uint64_t at_ms, uint8_t primitive, struct slice tag)
{
    clear_timer(apply, KEY_TIMER, at_ms, primitive, tag);
}

bool timer_move(struct apply *apply, uint64_t *slot_ms, uint64_t at_ms, uint8_t primitive, struct slice tag)
{
    if (*slot_ms == at_ms) return false;
    if (*slot_ms) timer_clear(apply, *slot_ms, primitive, tag);
    if (at_ms) timer_set(apply, at_ms, primitive, tag);
    *slot_ms = at_ms;
    return true;
}

bool timer_move_wall_time(struct apply *apply, uint64_t *slot_ms, uint64_t at_ms, uint8_t primitive,
                          struct slice tag)
{
    bool moved = *slot_ms != at_ms;
    if (!rule_holds(apply, RULE_WALL_TIME)) return timer_move(apply, slot_ms, at_ms, primitive, tag);
    if (*slot_ms && !clear_timer(apply, KEY_WALL_TIMER, *slot_ms, primitive, tag))
        timer_clear(apply, *slot_ms, primitive, tag);
    if (at_ms) set_timer(apply, KEY_WALL_TIMER, at_ms, primitive, tag);
    *slot_ms = at_ms;
    return moved;
}

static bool first_timer(struct rows *rows, enum key_kind list, struct slice *key, uint64_t *at_ms)
{
    struct key from = key_of(list);
    struct slice value;
    if (!rows_seek(rows, key_slice(&from), key, &value)) return false;
    struct slice rest = slice_skip(*key, 1);
    CHECK(take_u64be(&rest, at_ms) && rest.size);
    return true;
}

/* In the time of entries: that of the first timer, and in which list it is. */
static uint64_t first_due_ms(struct rows *rows, enum key_kind *list)
{
    struct slice key;
    uint64_t due_ms, at_ms;
    *list = KEY_TIMER;
    if (!first_timer(rows, KEY_TIMER, &key, &due_ms)) due_ms = UINT64_MAX;
    if (!first_timer(rows, KEY_WALL_TIMER, &key, &at_ms)) return due_ms;
    at_ms -= wall_time_ahead_ms(rows);
    if ((int64_t)at_ms < 0) at_ms = 0; /* before any entry */
    if (at_ms >= due_ms) return due_ms;
    *list = KEY_WALL_TIMER;
    return at_ms;
}

uint64_t coord_timer_ms(struct rows *rows)
{
    enum key_kind list;
    return first_due_ms(rows, &list);
}

/* Returns its cost. */
static uint64_t run_timer(struct apply *apply, uint64_t at_ms, uint8_t code, struct slice tag)
{
    if (code == TIMER_LINE_CODE) {
        uint64_t before = apply->steps;
        timer_line_alarm(apply, tag);
        return apply->steps > before ? (apply->steps - before) * TIMER_COST : TIMER_COST;
    }
    const struct primitive *primitive = primitive_by_code(code);
    CHECK(primitive && primitive->timer);
    activity_set_primitive(primitive->name);
    primitive->timer(apply, at_ms, tag);
    /* Idempotency keys must expire as fast as batches create them, or they would delay all other timers. */
    return code == TXN_CODE && rule_holds(apply, RULE_RETRY_BLOCKS) ? 1 : TIMER_COST;
}

static void apply_timers(struct apply *apply, const void *arguments)
{
    const struct timer_args *args = arguments;
    struct slice key;
    enum key_kind list;
    uint64_t at_ms;
    apply->storage_full = args->storage_full;
    apply_answer(apply, OUTCOME_OK, NULL, NULL);
    apply->moves_horizon = true;
    for (uint64_t cost = 0; cost < thresholds.timers * TIMER_COST &&
                            first_due_ms(apply->rows, &list) <= apply->time_ms &&
                            first_timer(apply->rows, list, &key, &at_ms);) {
        key = arena_copy(apply->arena, key);
        rows_delete(apply->rows, key);
        cost += run_timer(apply, at_ms, key.data[TIMER_HEAD - 1], slice_skip(key, TIMER_HEAD));
        if (budget_moved_over(apply, MOVED_DEFER)) return;
    }
}

static void apply_cancel(struct apply *apply, const void *arguments)
{
    const struct wait_cancel_args *args = arguments;
    struct key key = key_numbered(KEY_WAIT, args->index);
    struct slice value, what;
    apply_answer(apply, OUTCOME_OK, NULL, NULL);
    if (!rows_get(apply->rows, key_slice(&key), &value)) return; /* answered meanwhile */
    const struct primitive *primitive = take_work(apply, key_slice(&key), value, &what);
    apply->node_stops = args->node_stops;
    enum outcome refusal = access_wait_refusal(apply, args->index);
    primitive->wait_ended(apply, args->index, what, (enum end_reason)args->reason);
    if (refusal) access_wait_conceal(apply, args->index, refusal);
    if (!rows_get(apply->rows, key_slice(&key), &value)) wait_forget(apply, args->index); /* it may wait on */
    if (args->reason == END_CLIENT_GONE) retry_forget(apply, args->index);
}

static void apply_take(struct apply *apply, const void *arguments)
{
    const struct wait_take_args *args = arguments;
    apply_answer(apply, OUTCOME_OK, NULL, NULL);
    offer_take(apply, args->index);
}

static const struct field deferred_fields[] = {
    FIELD(1, BOOL, deferred_args, storage_full, "storage_full", .level = 11,
          .about = "True if the leader's disk is full."),
};
static const struct record deferred_record = RECORD("pulse", deferred_args, deferred_fields);
static const struct field timer_fields[] = {
    FIELD(1, BOOL, timer_args, storage_full, "storage_full", .level = 4,
          .about = "True if the leader's disk is full."),
};
static const struct record timer_record = RECORD("due", timer_args, timer_fields);

static const struct field cancel_fields[] = {
    FIELD(1, UINT, wait_cancel_args, index, "index", .flags = FIELD_REQUIRED,
          .about = "Log index of the waiting request."),
    FIELD(2, CHOICE, wait_cancel_args, reason, "reason", .flags = FIELD_REQUIRED,
          .choices = end_reason_choices, .about = "The reason why the wait ends."),
    FIELD(3, BOOL, wait_cancel_args, node_stops, "node_stops", .level = 5,
          .about = "The wait ends because the node that has the client's connection shuts down."),
};
static const struct record cancel_record = RECORD("wait_cancel", wait_cancel_args, cancel_fields);

static const struct field take_fields[] = {
    FIELD(1, UINT, wait_take_args, index, "index", .flags = FIELD_REQUIRED,
          .about = "Log index of the request that received a provisional grant."),
};
static const struct record take_record = RECORD("wait_take", wait_take_args, take_fields);

static const struct field digest_fields[] = {
    FIELD(1, UINT, digest_args, index, "index", .flags = FIELD_REQUIRED,
          .about = "Log index after which the digest was computed."),
    FIELD(2, UINT, digest_args, digest, "digest", .about = "Digest of the leader's state."),
};
static const struct record digest_record = RECORD("state_digest", digest_args, digest_fields);

/* The node compares; the rows do not change. */
static void apply_digest(struct apply *apply, const void *args)
{
    (void)args;
    apply_answer(apply, OUTCOME_OK, NULL, NULL);
}

/* Positions in the table of operations, up to the last row that other code refers to. */
enum { OP_PULSE, OP_WAIT_CANCEL, OP_STATE_DIGEST, OP_DUE, OP_WAIT_TAKE, OP_CLOCK_SET, OP_WAIT_ABORT };

static const struct operation operations[] = {
    [OP_PULSE] = {.code = 20,
                  .name = "pulse",
                  .kind = OPERATION_COMMAND,
                  .args = &deferred_record,
                  .apply = apply_deferred,
                  .about = "Runs deferred work."},
    [OP_WAIT_CANCEL] = {.code = 21,
                        .name = "wait.cancel",
                        .kind = OPERATION_COMMAND,
                        .args = &cancel_record,
                        .apply = apply_cancel,
                        .about = "Ends a wait whose deadline has passed or whose client has disconnected."},
    [OP_STATE_DIGEST] =
        {.code = 22,
         .name = "state.digest",
         .kind = OPERATION_COMMAND,
         .args = &digest_record,
         .apply = apply_digest,
         .about =
             "Publishes the digest of the leader's state, so that a replica with a different digest stops."},
    [OP_DUE] = {.code = 23,
                .name = "due",
                .kind = OPERATION_COMMAND,
                .args = &timer_record,
                .apply = apply_timers,
                .about = "Runs the timers that are due."},
    [OP_WAIT_TAKE] = {.code = 24,
                      .name = "wait.take",
                      .kind = OPERATION_COMMAND,
                      .level = 2,
                      .args = &take_record,
                      .apply = apply_take,
                      .about = "Confirms a provisional grant for a client that is still waiting."},
    [OP_CLOCK_SET] = {.code = 25,
                      .name = "clock.set",
                      .kind = OPERATION_COMMAND,
                      .level = 3,
                      .args = &clock_set_record,
                      .apply = clock_set,
                      .about = "Sets the wall clock without affecting the monotonic time of log entries."},
    [OP_WAIT_ABORT] = {.code = 26,
                       .name = "wait.abort",
                       .may = MAY_OWN,
                       .kind = OPERATION_COMMAND,
                       .level = WAIT_ABORT_LEVEL,
                       .effect = EFFECT_NEUTRAL,
                       .args = &wait_abort_record,
                       .apply = wait_abort,
                       .about = "Ends the wait of a request that its client has cancelled.",
                       .outcomes = "ok"},
};
const struct operation *const operation_deferred = &operations[OP_PULSE];
const struct operation *const operation_wait_cancel = &operations[OP_WAIT_CANCEL];
const struct operation *const operation_digest = &operations[OP_STATE_DIGEST];
const struct operation *const operation_timer = &operations[OP_DUE];
const struct operation *const operation_wait_take = &operations[OP_WAIT_TAKE];
const struct operation *const operation_clock_set = &operations[OP_CLOCK_SET];
const struct operation *const operation_wait_abort = &operations[OP_WAIT_ABORT];

static void check_timers(struct rows *rows, enum key_kind list)
{
    struct key from = key_of(list);
    struct slice key, value;
    while (rows_next(rows, &from, 1, &key, &value)) {
        if (key.data[TIMER_HEAD - 1] == TIMER_LINE_CODE) continue;
        const struct primitive *primitive = primitive_by_code(key.data[TIMER_HEAD - 1]);
        CHECK(primitive && primitive->timer);
    }
}

/* Every piece of work names a primitive of this build. */
static void check_waits(struct rows *rows, struct arena *arena)
{
    static const enum key_kind kinds[] = {KEY_WAIT, KEY_DEFERRED};
    check_timers(rows, KEY_TIMER);
    check_timers(rows, KEY_WALL_TIMER);
    timer_line_check(rows);
    offer_check(rows, arena);
    for (size_t i = 0; i < 2; i++) {
        struct key from = key_of(kinds[i]);
        struct slice key, value;
        while (rows_next(rows, &from, 1, &key, &value)) {
            CHECK(value.size > 0 && primitive_by_code(value.data[0]));
        }
    }
}

const struct primitive wait_primitive = {
    .name = "wait",
    .code = 1,
    .operations = operations,
    .operation_count = sizeof operations / sizeof *operations,
    .lease_ended = offer_lease_ended,
    .wait_ended = offer_wait_ended,
    .timer = wait_abort_timer,
    .check = check_waits,
};
