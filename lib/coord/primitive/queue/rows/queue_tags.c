#include "coord/primitive/queue/rows/queue_tags.h"

struct slice queue_work_tag(struct apply *apply, enum queue_work work, struct slice rest)
{
    struct key what;
    what.size = 0;
    key_byte(&what, (uint8_t)work);
    key_bytes(&what, rest);
    return arena_copy(apply->arena, key_slice(&what));
}

struct slice task_tag(struct apply *apply, uint64_t id)
{
    struct key what;
    what.size = 0;
    key_number(&what, id);
    return arena_copy(apply->arena, key_slice(&what));
}

/* This avoids printf, because an entry with many tasks formats thousands of IDs. */
__attribute__((always_inline)) static inline struct slice
text_of(struct apply *apply, struct slice before, struct slice queue, struct slice between, uint64_t id)
{
    char digits[20];
    size_t at = sizeof digits;
    do digits[--at] = (char)('0' + id % 10);
    while (id /= 10);
    struct slice parts[] = {before, queue, between, slice_of(digits + at, sizeof digits - at)};
    size_t size = before.size + queue.size + between.size + parts[3].size;
    uint8_t *text = arena_alloc(apply->arena, size), *end = text;
#pragma GCC unroll 4
    for (size_t i = 0; i < 4; end += parts[i++].size)
        if (parts[i].size) memcpy(end, parts[i].data, parts[i].size);
    return slice_of(text, size);
}

struct slice task_id_text(struct apply *apply, uint64_t id)
{
    return text_of(apply, SLICE(""), SLICE(""), SLICE(""), id);
}

uint64_t task_id_of(struct slice text)
{
    if (!text.size || text.data[0] == '0') return 0;
    uint64_t id = slice_take_number(&text, 16);
    return text.size ? 0 : id;
}

int task_ids_compare(const void *left, const void *right)
{
    uint64_t a = *(const uint64_t *)left, b = *(const uint64_t *)right;
    return (a > b) - (a < b);
}

/* The name of a queue may contain slashes. */
uint64_t task_origin_parse(struct slice origin, struct slice *source)
{
    size_t size = origin.size;
    while (size && origin.data[size - 1] != '/') size--;
    CHECK(size);
    *source = slice_of(origin.data, size - 1);
    return task_id_of(slice_skip(origin, size));
}

struct slice task_path(struct apply *apply, const struct task *task)
{
    return text_of(apply, SLICE("/queues/"), task->queue, SLICE("/tasks/"), task->id);
}

struct slice task_path_parse(struct slice path, struct slice *id)
{
    size_t digits = 0;
    path = slice_skip(path, strlen("/queues/"));
    while (path.data[path.size - digits - 1] != '/') digits++;
    *id = slice_skip(path, path.size - digits);
    return slice_of(path.data, path.size - digits - strlen("/tasks/"));
}

struct slice task_group_path(struct arena *arena, struct slice queue, struct slice group)
{
    return arena_printf(arena, "/queues/%.*s/groups/%.*s", SLICE_ARGS(queue), SLICE_ARGS(group));
}
