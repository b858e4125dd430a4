/* Verifies the invariants in znode_tree.h. */
#include "coord/primitive/znode/znode_tree.h"

#include "coord/background/timer_line.h"

struct counts {
    uint64_t znodes, children, ephemerals, data_bytes, data_rows, timers, at_risk;
};

static uint64_t count_rows(struct rows *rows, enum key_kind kind)
{
    struct long_key from;
    struct slice key, value;
    uint64_t count = 0;
    for (long_key_of(&from, kind); rows_next_long(rows, &from, 1, &key, &value);) count++;
    return count;
}

static void check_children(struct rows *rows, const struct znode *znode)
{
    struct long_key from;
    struct slice segment;
    uint64_t count = 0, bytes = 0;
    for (size_t head = znode_key_below(&from, znode->path).size;
         znode_next_child(rows, &from, head, &segment); count++)
        bytes += sizeof(uint32_t) + segment.size;
    CHECK(count == znode->stat.children && bytes == znode->listed_bytes);
}

static bool is_being_removed(struct rows *rows, uint64_t session)
{
    struct key from = key_of(KEY_DEFERRED);
    for (struct slice key, value; rows_next(rows, &from, 1, &key, &value);) {
        struct slice tag = slice_skip(value, 1);
        uint64_t id;
        if (value.data[0] == ZNODE_CODE && take_u64be(&tag, &id) && id == session) return true;
    }
    return false;
}

static void check_owner(struct rows *rows, const struct znode *znode)
{
    struct long_key key;
    uint64_t owner = znode->stat.owner;
    CHECK((owner != 0) == (znode->kind == ZNODE_IS_EPHEMERAL));
    if (!owner) return;
    CHECK(!znode->stat.children && rows_has(rows, znode_owned_key(&key, owner, znode->path)));
    CHECK(rows_has(rows, long_key_numbered(&key, KEY_ZNODE_SESSION, owner)) || is_being_removed(rows, owner));
}

static void check_timer(struct rows *rows, const struct znode *znode)
{
    struct slice path;
    CHECK(znode->timer || !znode->expires_ms || znode->stat.children);
    if (!znode->timer) return;
    struct key key = key_numbered(KEY_ZNODE_TIMER, znode->timer);
    struct key timer = key_tagged(KEY_TIMER, znode->timer_ms, ZNODE_CODE, slice_skip(key_slice(&key), 1));
    CHECK(rows_get(rows, key_slice(&key), &path) && slice_equal(path, znode->path));
    CHECK(rows_has(rows, key_slice(&timer)) && znode->timer_ms <= znode->expires_ms);
}

static void check_znode(struct apply *apply, struct slice row, uint64_t zxid, struct counts *counts)
{
    struct znode znode;
    struct long_key key;
    znode_load_by_key(apply, row, &znode);
    CHECK(znode_path_is_valid(znode.path) && znode_data(apply, &znode).size == znode.stat.data_size);
    CHECK(znode.stat.czxid <= zxid && znode.stat.mzxid <= zxid && znode.stat.pzxid <= zxid);
    CHECK(znode.at_risk == (znode_has_many_children(&znode) || znode_sequence_is_ending(&znode)));
    CHECK(!znode.at_risk || rows_has(apply->rows, znode_key(&key, KEY_ZNODE_AT_RISK, znode.path)));
    check_children(apply->rows, &znode);
    check_owner(apply->rows, &znode);
    check_timer(apply->rows, &znode);
    counts->znodes++;
    counts->children += znode.stat.children;
    counts->ephemerals += znode.stat.owner != 0;
    counts->data_bytes += znode.stat.data_size;
    counts->data_rows += znode.stat.data_size != 0;
    counts->timers += znode.timer != 0;
    counts->at_risk += znode.at_risk;
}

static void check_sessions(struct rows *rows, const struct znode_totals *totals)
{
    struct key from = key_of(KEY_ZNODE_SESSION);
    uint64_t id, count = 0;
    for (struct slice key, value; rows_next(rows, &from, 1, &key, &value); count++) {
        struct long_key attachment;
        key = slice_skip(key, 1);
        CHECK(take_u64be(&key, &id) &&
              rows_has(rows, long_key_tagged(&attachment, KEY_ATTACHMENT, id, ZNODE_CODE, SLICE(""))));
    }
    CHECK(count == totals->sessions);
}

void znode_check(struct rows *rows, struct arena *arena)
{
    (void)arena; /* A private arena can be emptied after each znode. */
    struct apply apply = {.rows = rows, .arena = &(struct arena){0}};
    struct znode_tree tree = znode_tree_load(&apply);
    struct znode_totals totals = tree.totals;
    CHECK(!(totals.sessions && znode_tree_imports_all(&tree)) && (totals.import || !tree.import_path.size));
    struct counts counts = {0};
    struct long_key from;
    struct slice key, value;
    for (long_key_of(&from, KEY_ZNODE); rows_next_long(rows, &from, 1, &key, &value);
         arena_reset(apply.arena))
        check_znode(&apply, key, totals.zxid, &counts);
    arena_free(apply.arena);
    CHECK(counts.znodes == totals.znodes && counts.data_bytes == totals.data_bytes);
    CHECK(!counts.znodes || counts.children == counts.znodes - 1);
    CHECK(counts.ephemerals == totals.ephemerals && counts.ephemerals == count_rows(rows, KEY_ZNODE_OWNED));
    CHECK(count_rows(rows, KEY_ZNODE_DATA) - counts.data_rows <= tree.stale_timers);
    CHECK(counts.timers + tree.stale_timers == count_rows(rows, KEY_ZNODE_TIMER));
    CHECK(!tree.stale_timers || tree.stale_timers == timer_line_count(rows, ZNODE_CODE, ZNODE_STALE_TAG));
    CHECK(counts.at_risk == count_rows(rows, KEY_ZNODE_AT_RISK));
    check_sessions(rows, &totals);
}
