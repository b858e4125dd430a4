#include "coord/primitive/queue/rows/schedule_slot.h"

#include "coord/background/work_turns.h"
#include "coord/primitive/queue/rows/queue_index.h"
#include "coord/primitive/queue/rows/queue_tags.h"

enum { ROW_SLOT = 'S', ROW_RUN = 's', ROW_STOPPING = 'r' };

static const struct field slot_fields[] = {
    FIELD(1, BOOL, slot_row, allows_overlap, "allows_overlap"),
    FIELD(2, UINT, slot_row, ended, "ended"),
    FIELD(3, CHOICE, slot_row, ended_state, "ended_state", .choices = task_state_choices),
    FIELD(4, UINT, slot_row, failures, "failures"),
};
static const struct record slot_record = RECORD("schedule_slot_row", slot_row, slot_fields);

static struct key prefix_of(uint8_t row)
{
    struct key key = key_of(KEY_QUEUE_PASS);
    key_byte(&key, row);
    return key;
}

static struct key slot_key(struct slice schedule)
{
    struct key key = prefix_of(ROW_SLOT);
    key_bytes(&key, schedule);
    return key;
}

static struct key run_key(struct slice schedule, uint64_t place, uint64_t id)
{
    struct key key = prefix_of(ROW_RUN);
    key_name(&key, schedule);
    key_byte(&key, (uint8_t)place);
    key_number(&key, id);
    return key;
}

static struct key stopping_key(uint64_t id)
{
    struct key key = prefix_of(ROW_STOPPING);
    key_number(&key, id);
    return key;
}

static bool has_row(uint64_t place)
{
    return place == SLOT_RUNNING || place == SLOT_WAITING;
}

struct slot_row slot_get(struct apply *apply, struct slice schedule)
{
    struct key key = slot_key(schedule);
    struct slot_row row = {0};
    row_get(apply, key_slice(&key), &slot_record, &row);
    return row;
}

uint64_t slot_next(struct apply *apply, struct slice schedule, enum slot_place place, uint64_t after)
{
    struct key from = run_key(schedule, place, after + 1);
    uint64_t id;
    return queue_next_id(apply, &from, from.size - sizeof id, &id) ? id : 0;
}

static bool is_open_for(struct apply *apply, struct slice schedule, uint64_t id)
{
    if (slot_get(apply, schedule).allows_overlap) return true;
    uint64_t first = slot_next(apply, schedule, SLOT_WAITING, 0);
    return (!first || id <= first) && !slot_next(apply, schedule, SLOT_RUNNING, 0) &&
           !slot_next(apply, schedule, SLOT_STOPPING, 0);
}

uint64_t slot_successor(struct apply *apply, struct slice schedule)
{
    uint64_t first = slot_next(apply, schedule, SLOT_WAITING, 0);
    return first && is_open_for(apply, schedule, first) ? first : 0;
}

/* The successor can be in any queue, so deferred work starts it. */
static void offer_slot(struct apply *apply, struct slice schedule)
{
    if (slot_successor(apply, schedule))
        work_defer_for(apply, QUEUE_CODE, schedule, queue_work_tag(apply, WORK_SLOT, schedule));
}

void slot_configure(struct apply *apply, struct slice schedule, bool allows_overlap)
{
    struct key key = slot_key(schedule);
    struct slot_row row = {0};
    if (row_get(apply, key_slice(&key), &slot_record, &row) && row.allows_overlap == allows_overlap) return;
    row.allows_overlap = allows_overlap;
    row_put(apply, key_slice(&key), &slot_record, &row);
    offer_slot(apply, schedule);
}

void slot_remove(struct apply *apply, struct slice schedule)
{
    struct key key = slot_key(schedule);
    rows_delete(apply->rows, key_slice(&key));
}

void slot_move(struct apply *apply, struct task *task, enum slot_place place)
{
    struct key from = run_key(task->schedule, task->slot, task->id),
               to = run_key(task->schedule, place, task->id);
    bool had_row = has_row(task->slot);
    if (task->slot == place) return;
    CHECK(!had_row || rows_delete(apply->rows, key_slice(&from)));
    if (has_row(place)) rows_put(apply->rows, key_slice(&to), (struct slice){0});
    task->slot = place;
    if (had_row) offer_slot(apply, task->schedule);
}

bool slot_take(struct apply *apply, struct task *task)
{
    if (task->slot == SLOT_RUNNING || task->slot == SLOT_ASIDE) return true;
    bool is_open = is_open_for(apply, task->schedule, task->id);
    slot_move(apply, task, is_open ? SLOT_RUNNING : SLOT_WAITING);
    return is_open;
}

static void note_end(struct apply *apply, const struct task *task)
{
    struct key key = slot_key(task->schedule);
    struct slot_row row;
    if (!row_get(apply, key_slice(&key), &slot_record, &row)) return;
    row.ended = task->id;
    row.ended_state = task->state;
    row.failures += task->state == TASK_DEAD || task->state == TASK_EXPIRED;
    if (task->state == TASK_DONE) row.failures = 0;
    row_put(apply, key_slice(&key), &slot_record, &row);
}

void slot_note_state(struct apply *apply, struct task *task)
{
    if (!task_is_terminal(task->state)) {
        if (task->slot == SLOT_NONE) slot_move(apply, task, SLOT_WAITING);
        return;
    }
    if (task->former_wait) {
        struct key run = run_key(task->schedule, SLOT_STOPPING, task->id), key = stopping_key(task->id);
        rows_put(apply->rows, key_slice(&run), (struct slice){0});
        rows_put(apply->rows, key_slice(&key), task->schedule);
    }
    slot_move(apply, task, SLOT_NONE);
    note_end(apply, task);
}

void slot_note_stop(struct apply *apply, uint64_t id)
{
    struct key key = stopping_key(id);
    struct slice schedule;
    if (!rows_get(apply->rows, key_slice(&key), &schedule)) return;
    schedule = arena_copy(apply->arena, schedule);
    struct key run = run_key(schedule, SLOT_STOPPING, id);
    CHECK(rows_delete(apply->rows, key_slice(&key)) && rows_delete(apply->rows, key_slice(&run)));
    offer_slot(apply, schedule);
}

bool slot_check_task(struct apply *apply, const struct task *task)
{
    struct key key = run_key(task->schedule, task->slot, task->id);
    CHECK((task->slot != SLOT_NONE) == (task->schedule.size && !task_is_terminal(task->state)));
    CHECK(!task->slot || task->state != TASK_CLAIMED || task->slot == SLOT_RUNNING);
    CHECK(!has_row(task->slot) || rows_has(apply->rows, key_slice(&key)));
    return has_row(task->slot);
}

void slot_check(struct rows *rows, uint64_t runs)
{
    CHECK(rows_count(rows, prefix_of(ROW_RUN)) == runs + rows_count(rows, prefix_of(ROW_STOPPING)));
}
