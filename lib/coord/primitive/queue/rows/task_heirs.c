#include "coord/primitive/queue/rows/task_heirs.h"

#include "coord/background/work_turns.h"
#include "coord/primitive/queue/rows/queue_tags.h"
#include "coord/primitive/queue/rows/schedule_slot.h"

enum { ROW_WAITS = 'w', ROW_HEIR = WORK_HEIRS };

static struct key prefix_of(uint8_t row)
{
    struct key key = key_of(KEY_QUEUE_PASS);
    key_byte(&key, row);
    return key;
}

static struct key task_key(uint8_t row, uint64_t id)
{
    struct key key = prefix_of(row);
    key_number(&key, id);
    return key;
}

static struct key heir_key(uint64_t source, uint64_t heir)
{
    struct key key = task_key(ROW_HEIR, source);
    key_number(&key, heir);
    return key;
}

bool task_waits_for_former(struct apply *apply, uint64_t id)
{
    struct key key = task_key(ROW_WAITS, id);
    return rows_has(apply->rows, key_slice(&key));
}

void task_wait_add(struct apply *apply, uint64_t id)
{
    struct key key = task_key(ROW_WAITS, id);
    rows_set_number(apply->rows, key_slice(&key), rows_number(apply->rows, key_slice(&key)) + 1);
}

bool task_wait_remove(struct apply *apply, uint64_t id)
{
    struct key key = task_key(ROW_WAITS, id);
    uint64_t waits = rows_number(apply->rows, key_slice(&key));
    CHECK(waits);
    rows_set_number(apply->rows, key_slice(&key), waits - 1);
    if (waits > 1) return false;
    heirs_defer(apply, id);
    slot_note_stop(apply, id);
    return true;
}

bool heir_exists(struct apply *apply, uint64_t source, uint64_t heir)
{
    struct key key = heir_key(source, heir);
    return rows_has(apply->rows, key_slice(&key));
}

void heir_add(struct apply *apply, const struct task *source, struct task *heir)
{
    if (!source->former_wait || source->id > heir->id) return; /* A replacement can depend on a newer task. */
    heir->former_wait = source->former_wait;
    if (heir_exists(apply, source->id, heir->id)) return; /* The heir has been redriven and has died again. */
    struct key key = heir_key(source->id, heir->id);
    rows_put(apply->rows, key_slice(&key), (struct slice){0});
    task_wait_add(apply, heir->id);
}

static uint64_t first_heir(struct apply *apply, uint64_t source)
{
    struct key from = task_key(ROW_HEIR, source);
    const size_t head = from.size;
    struct slice key, value;
    uint64_t heir;
    if (!rows_next(apply->rows, &from, head, &key, &value)) return 0;
    key = slice_skip(key, head);
    CHECK(take_u64be(&key, &heir));
    return heir;
}

uint64_t heir_take(struct apply *apply, uint64_t source)
{
    uint64_t heir = first_heir(apply, source);
    struct key key = heir_key(source, heir);
    CHECK(!heir || rows_delete(apply->rows, key_slice(&key)));
    return heir;
}

/* The source's queue may be unknown by now, so all heirs share one line. */
void heirs_defer(struct apply *apply, uint64_t source)
{
    if (first_heir(apply, source))
        work_defer_for(apply, QUEUE_CODE, (struct slice){0},
                       queue_work_tag(apply, WORK_HEIRS, task_tag(apply, source)));
}

void heirs_check(struct rows *rows, uint64_t formers)
{
    struct key from = prefix_of(ROW_WAITS);
    struct slice key, value;
    uint64_t total = 0, waits;
    for (const size_t head = from.size; rows_next(rows, &from, head, &key, &value); total += waits)
        CHECK(take_u64be(&value, &waits));
    CHECK(total == formers + rows_count(rows, prefix_of(ROW_HEIR)));
}
