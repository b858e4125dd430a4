#include "coord/primitive/queue/rows/task_scan.h"

#include "coord/primitive/queue/rows/queue_index.h"
#include "coord/primitive/queue/rows/task_lookup.h"
#include "coord/primitive/queue/rows/task_row.h"

struct slice task_cursor(struct apply *apply, const struct task *task)
{
    return arena_printf(apply->arena, "%llu.%llu.%llu", (unsigned long long)task->state,
                        (unsigned long long)task->order, (unsigned long long)task->id);
}

bool task_cursor_parse(struct slice text, uint64_t parts[TASK_CURSOR_PARTS])
{
    size_t part = 0, digits = 0;
    memset(parts, 0, TASK_CURSOR_PARTS * sizeof *parts);
    for (; text.size; text = slice_skip(text, 1)) {
        uint8_t c = text.data[0];
        if (c == '.' && digits) {
            digits = 0;
            if (++part == TASK_CURSOR_PARTS) return false;
        } else if (c >= '0' && c <= '9' && digits++ < 16) {
            parts[part] = parts[part] * 10 + (uint64_t)(c - '0');
        } else {
            return false;
        }
    }
    return part == TASK_CURSOR_PARTS - 1 && digits && parts[0] && parts[0] <= TASK_STATES;
}

bool task_scan_begin(struct task_scan *scan, struct apply *apply, struct slice queue, uint64_t state,
                     struct slice cursor)
{
    return task_scan_begin_group(scan, apply, queue, (struct slice){0}, state, cursor);
}

bool task_scan_begin_group(struct task_scan *scan, struct apply *apply, struct slice queue,
                           struct slice group, uint64_t state, struct slice cursor)
{
    uint64_t at[TASK_CURSOR_PARTS];
    *scan = (struct task_scan){.apply = apply, .from = lookup_states(apply, queue, group)};
    scan->head = scan->from.size + (state > 0);
    if (cursor.size && (!task_cursor_parse(cursor, at) || (state && at[0] != state))) return false;
    if (cursor.size || state) key_byte(&scan->from, (uint8_t)(cursor.size ? at[0] : state));
    if (!cursor.size) return true;
    key_number(&scan->from, at[1]);
    key_number(&scan->from, at[2]);
    scan->from = key_after(key_slice(&scan->from));
    return true;
}

bool task_scan_next(struct task_scan *scan, struct task *task)
{
    uint64_t id;
    if (!task_index_next(scan->apply->rows, &scan->from, scan->head, &id)) return false;
    CHECK(task_get(scan->apply, id, task));
    scan->looked++;
    return true;
}
