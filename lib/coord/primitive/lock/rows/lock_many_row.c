#include "coord/primitive/lock/rows/lock_many_row.h"

#include "base/check.h"
#include "coord/primitive/lock/rows/lock_row.h"

static const struct field many_fields[] = {
    FIELD(1, TEXTS, lock_many, names, "names"),
    FIELD(2, BOOL, lock_many, any, "any"),
    FIELD(3, BOOL, lock_many, deferred, "deferred"),
    FIELD(4, RECORD, lock_many, request, "request", .record = &lock_waiter_record),
};
static const struct record many_record = RECORD("lock_many", lock_many, many_fields);

bool lock_many_get(struct apply *apply, uint64_t arrived, struct lock_many *many)
{
    struct key key = key_numbered(KEY_LOCK_MANY, arrived);
    return row_get(apply, key_slice(&key), &many_record, many);
}

void lock_many_put(struct apply *apply, const struct lock_many *many)
{
    struct key key = key_numbered(KEY_LOCK_MANY, many->request->arrived);
    row_put(apply, key_slice(&key), &many_record, many);
}

void lock_many_delete(struct apply *apply, uint64_t arrived)
{
    struct key key = key_numbered(KEY_LOCK_MANY, arrived);
    CHECK(rows_delete(apply->rows, key_slice(&key)));
}

struct slice lock_many_name(const struct lock_many *many, size_t i)
{
    return ((const struct slice *)many->names.items)[i];
}

struct lock *lock_many_load(struct apply *apply, const struct lock_many *many)
{
    struct lock *locks = arena_alloc(apply->arena, many->names.count * sizeof *locks);
    for (size_t i = 0; i < many->names.count; i++) lock_load(&locks[i], apply, lock_many_name(many, i));
    return locks;
}

/* Saving a new lock may evict idle ones. The existing locks go first, so that none of them only looks idle. */
void lock_many_save(struct lock *locks, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (locks[i].exists) lock_save(&locks[i]);
    for (size_t i = 0; i < count; i++)
        if (!locks[i].exists) lock_save(&locks[i]);
}

struct lock_request lock_many_waiter(const struct lock_many *many)
{
    struct lock_request waiter = *many->request;
    waiter.many = many->names.count;
    waiter.any = many->any;
    waiter.answer_index = 0;
    waiter.attributes.meta = slice_of(NULL, 0);
    return waiter;
}
