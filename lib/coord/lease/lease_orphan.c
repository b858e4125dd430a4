#include "coord/lease/lease_orphan.h"

#include "base/check.h"
#include "coord/budget.h"
#include "coord/lease/lease.h"
#include "coord/level.h"
#include "coord/store/key.h"

enum { TAG_ORPHANS = 'o' };

/* Returns the first lease from `lease` on that has an attachment, or 0. */
static uint64_t next_with_attachment(struct apply *apply, uint64_t lease)
{
    struct key from = key_numbered(KEY_ATTACHMENT, lease);
    struct slice key, value;
    if (!rows_seek(apply->rows, key_slice(&from), &key, &value)) return 0;
    key = slice_skip(key, 1);
    CHECK(take_u64be(&key, &lease));
    return lease;
}

static void defer_from(struct apply *apply, uint64_t lease)
{
    struct key tag = {.size = 0};
    key_byte(&tag, TAG_ORPHANS);
    key_number(&tag, lease);
    work_defer(apply, lease_primitive.code, key_slice(&tag));
}

static uint64_t lease_in(struct slice tag)
{
    uint64_t lease;
    tag = slice_skip(tag, 1);
    CHECK(take_u64be(&tag, &lease));
    return lease;
}

bool lease_orphans_have_tag(struct slice tag)
{
    return tag.size == 1 + sizeof(uint64_t) && tag.data[0] == TAG_ORPHANS;
}

static bool is_orphan(struct apply *apply, uint64_t lease, uint8_t code, struct slice tag)
{
    const struct primitive *primitive = primitive_by_code(code);
    return primitive->is_orphan && primitive->is_orphan(apply, lease, tag);
}

/* Any other attachment stays, because its primitive's hook might stop every node. */
static void release(struct apply *apply, uint8_t code, struct slice tag, void *context)
{
    const uint64_t *lease = context;
    struct long_key key;
    if (!is_orphan(apply, *lease, code, tag)) return;
    rows_delete(apply->rows, long_key_tagged(&key, KEY_ATTACHMENT, *lease, code, tag));
    primitive_by_code(code)->lease_ended(apply, *lease, tag, END_EXPIRED);
}

/* One request has attached all orphans of a lease, so one entry can release them. */
void lease_orphans_remove(struct apply *apply, struct slice tag)
{
    uint64_t lease = next_with_attachment(apply, lease_in(tag));
    while (lease) {
        struct lease_row row;
        budget_move(apply, MOVED_INSPECTED);
        if (!lease_get_stored(apply, lease, &row))
            lease_each_attachment(apply, lease, SIZE_MAX, release, &lease);
        lease = next_with_attachment(apply, lease + 1);
        if (budget_moved_over(apply, MOVED_DEFER)) break;
    }
    if (lease) defer_from(apply, lease);
}

void lease_orphans_level_raised(struct apply *apply, uint64_t old_level)
{
    bool begins = rule_holds(apply, RULE_ORPHANS_REMOVED) &&
                  !rule_holds(&(struct apply){.level = old_level}, RULE_ORPHANS_REMOVED);
    uint64_t first = begins ? next_with_attachment(apply, 0) : 0;
    if (first) defer_from(apply, first);
}

bool lease_orphan_is_expected(struct apply *apply, uint64_t lease, uint8_t code, struct slice tag)
{
    struct slice key, work;
    if (!is_orphan(apply, lease, code, tag)) return false;
    if (!rule_holds(apply, RULE_ORPHANS_REMOVED)) return true;
    for (struct key from = key_of(KEY_DEFERRED); rows_next(apply->rows, &from, 1, &key, &work);)
        if (work.data[0] == lease_primitive.code && lease_orphans_have_tag(slice_skip(work, 1)))
            return lease_in(slice_skip(work, 1)) <= lease;
    return false;
}
