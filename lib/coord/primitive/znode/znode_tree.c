/* See znode_tree.h. */
#include "coord/primitive/znode/znode_tree.h"

#include "base/min_max.h"
#include "coord/background/timer_line.h"
#include "coord/budget.h"
#include "coord/event.h"
#include "coord/object/storage_quota.h"
#include "coord/object/storage_space.h"
#include "coord/primitive/znode/znode_acl.h"
#include "coord/thresholds.h"

static const struct field tree_fields[] = {
    FIELD(1, UINT, znode_tree, totals.zxid, "zxid"),
    FIELD(2, UINT, znode_tree, totals.znodes, "znodes"),
    FIELD(3, UINT, znode_tree, totals.ephemerals, "ephemerals"),
    FIELD(4, UINT, znode_tree, totals.sessions, "sessions"),
    FIELD(5, UINT, znode_tree, totals.data_bytes, "data_bytes"),
    FIELD(6, UINT, znode_tree, totals.import, "import"),
    FIELD(7, UINT, znode_tree, changed_at, "changed_at"),
    FIELD(8, UINT, znode_tree, last_timer, "last_timer"),
    FIELD(9, UINT, znode_tree, valid_import, "valid_import"),
    FIELD(10, UINT, znode_tree, restored_at, "restored_at"),
    FIELD(11, BYTES, znode_tree, import_path, "import_path", .level = 9),
    FIELD(12, UINT, znode_tree, stale_timers, "stale_timers", .level = 9),
};
static const struct record tree_record = RECORD("znode_tree", znode_tree, tree_fields);
static const uint8_t tree_key[] = {KEY_ZNODE_TREE};

static const struct field row_fields[] = {
    FIELD(1, UINT, znode, kind, "kind"),
    FIELD(2, UINT, znode, stat.czxid, "czxid"),
    FIELD(3, UINT, znode, stat.mzxid, "mzxid"),
    FIELD(4, UINT, znode, stat.pzxid, "pzxid"),
    FIELD(5, UINT, znode, stat.ctime_ms, "ctime_ms"),
    FIELD(6, UINT, znode, stat.mtime_ms, "mtime_ms"),
    FIELD(7, UINT, znode, stat.version, "version", .flags = FIELD_SIGNED),
    FIELD(8, UINT, znode, stat.aversion, "aversion", .flags = FIELD_SIGNED),
    FIELD(9, LEASE, znode, stat.owner, "owner"),
    FIELD(10, UINT, znode, stat.data_size, "data_size"),
    FIELD(11, UINT, znode, stat.children, "children"),
    FIELD(12, UINT, znode, sequence, "sequence"),
    FIELD(13, UINT, znode, listed_bytes, "listed_bytes"),
    FIELD(14, BYTES, znode, acl, "acl"),
    FIELD(15, BOOL, znode, null_data, "null_data"),
    FIELD(16, BOOL, znode, numbers_children, "numbers_children"),
    FIELD(17, BOOL, znode, at_risk, "at_risk"),
    FIELD(18, UINT, znode, ttl_ms, "ttl_ms"),
    FIELD(19, UINT, znode, expires_ms, "expires_ms"),
    FIELD(20, UINT, znode, timer, "timer"),
    FIELD(21, UINT, znode, timer_ms, "timer_ms"),
};
static const struct record row_record = RECORD("znode_row", znode, row_fields);

struct data_row {
    struct slice data;
};
static const struct field data_fields[] = {FIELD(1, BYTES, data_row, data, "data")};
static const struct record data_record = RECORD("znode_data", data_row, data_fields);

/* --- the tree --- */

static struct znode_tree stored_tree(struct rows *rows)
{
    struct znode_tree tree = {0};
    struct slice value;
    if (rows_get(rows, slice_of(tree_key, 1), &value)) CHECK(record_decode(&tree_record, &tree, value, NULL));
    return tree;
}

struct znode_totals znode_totals_of(struct rows *rows)
{
    return stored_tree(rows).totals;
}

struct znode_tree znode_tree_load(struct apply *apply)
{
    struct znode_tree tree = stored_tree(apply->rows);
    tree.apply = apply;
    if (tree.import_path.size) tree.import_path = arena_copy(apply->arena, tree.import_path);
    return tree;
}

void znode_tree_save(const struct znode_tree *tree)
{
    row_put(tree->apply, slice_of(tree_key, 1), &tree_record, tree);
}

/* The first zxid follows from the index, so that zxids also rise after the restore of a backup without a tree. */
void znode_tree_plant(struct znode_tree *tree)
{
    struct znode_acl read_only = {ZNODE_MAY_READ, SLICE("world"), SLICE("anyone")};
    tree->totals.zxid = larger(tree->totals.zxid, tree->apply->index * ZNODE_WRITES_MAX);
    tree->totals.znodes = 1;
    tree->totals.data_bytes = 0;
    for (size_t i = 0; i < ZNODE_BUILT_IN; i++) {
        struct znode parent, znode = {.path = slice_text(znode_built_in[i]), .kind = ZNODE_IS_PERSISTENT};
        struct long_key key;
        row_delete(tree->apply, znode_key(&key, KEY_ZNODE_DATA, znode.path));
        rows_delete(tree->apply->rows, znode_key(&key, KEY_ZNODE_AT_RISK, znode.path));
        if (i == ZNODE_BUILT_IN_CONFIG) {
            CHECK(znode_acl_pack(tree->apply->arena, (struct list){&read_only, 1}, &znode.acl));
            znode.stat.aversion = -1; /* As in ZooKeeper. */
        }
        if (i && znode_load(tree->apply, znode_parent(znode.path), &parent))
            znode_link(tree, &znode, &parent);
        else
            znode_save(tree, &znode);
    }
}

void znode_new_cluster(struct apply *apply, uint64_t gap)
{
    struct znode_tree tree = znode_tree_load(apply);
    if (!tree.totals.znodes) return;
    tree.totals.zxid += gap * ZNODE_WRITES_MAX;
    tree.valid_import = 0; /* An unfinished import may have lost batches, so it must start over. */
    tree.restored_at = apply->index;
    znode_tree_save(&tree);
}

uint64_t znode_tree_zxid(struct znode_tree *tree)
{
    tree->totals.zxid += !tree->changing;
    tree->changing = true;
    return tree->totals.zxid;
}

void znode_tree_emit(struct znode_tree *tree, enum znode_event_kind kind, struct slice path,
                     struct znode_event event)
{
    if (znode_tree_imports_all(tree)) return;
    struct znode_event *data = arena_alloc(tree->apply->arena, sizeof *data);
    struct long_key object;
    *data = event;
    data->zxid = znode_tree_zxid(tree);
    if (znode_acl_is_public(data->acl)) data->acl.size = 0;
    if (znode_acl_is_public(data->parent_acl)) data->parent_acl.size = 0;
    budget_move(tree->apply, data->acl.size + data->parent_acl.size);
    event_add(tree->apply, &znode_primitive, (uint8_t)kind, znode_object(&object, path), data, 0);
    tree->changed_at = tree->apply->index;
}

/* --- reading --- */

bool znode_load(struct apply *apply, struct slice path, struct znode *znode)
{
    struct long_key key;
    if (!znode_path_fits(path) || !row_get(apply, znode_key(&key, KEY_ZNODE, path), &row_record, znode))
        return false;
    znode->path = path;
    znode->stat.cversion = (int32_t)(2 * znode->sequence - znode->stat.children);
    return true;
}

void znode_load_by_key(struct apply *apply, struct slice key, struct znode *znode)
{
    CHECK(znode_load(apply, znode_path_of_name(apply->arena, slice_skip(key, 1)), znode));
}

struct slice znode_data(struct apply *apply, const struct znode *znode)
{
    struct data_row row = {0};
    struct long_key key;
    if (znode->stat.data_size)
        CHECK(row_get(apply, znode_key(&key, KEY_ZNODE_DATA, znode->path), &data_record, &row));
    return row.data;
}

bool znode_next_child(struct rows *rows, struct long_key *from, size_t head, struct slice *segment)
{
    for (struct slice key, value; rows_next_long(rows, from, head, &key, &value);) {
        struct slice deeper = slice_skip(key, head);
        *segment = slice_take_until(&deeper, '/');
        if (!deeper.size) return true;
        from->size = head + segment->size;
        long_key_byte(from, '/' + 1);
    }
    return false;
}

/* --- writing --- */

/* A deadline only moves later. The timer stays, and is set again if it fires too early. */
static void start_timer(struct znode_tree *tree, struct znode *znode)
{
    znode->timer = ++tree->last_timer;
    struct key key = key_numbered(KEY_ZNODE_TIMER, znode->timer);
    rows_put(tree->apply->rows, key_slice(&key), znode->path);
    timer_move(tree->apply, &znode->timer_ms, znode->expires_ms, ZNODE_CODE, slice_skip(key_slice(&key), 1));
}

static void stop_timer(struct apply *apply, struct znode *znode)
{
    struct key key = key_numbered(KEY_ZNODE_TIMER, znode->timer);
    rows_delete(apply->rows, key_slice(&key));
    timer_move(apply, &znode->timer_ms, 0, ZNODE_CODE, slice_skip(key_slice(&key), 1));
    znode->timer = 0;
}

void znode_save(struct znode_tree *tree, struct znode *znode)
{
    struct apply *apply = tree->apply;
    struct long_key key;
    bool at_risk = znode_has_many_children(znode) || znode_sequence_is_ending(znode);
    if (at_risk && !znode->at_risk)
        rows_put(apply->rows, znode_key(&key, KEY_ZNODE_AT_RISK, znode->path), SLICE(""));
    if (!at_risk && znode->at_risk) rows_delete(apply->rows, znode_key(&key, KEY_ZNODE_AT_RISK, znode->path));
    znode->at_risk = at_risk;
    apply->saved_acl |= znode->acl.size > 0;
    if (znode->expires_ms && !znode->stat.children && !znode->timer) start_timer(tree, znode);
    row_put(apply, znode_key(&key, KEY_ZNODE, znode->path), &row_record, znode);
}

struct data_write {
    struct slice path, data;
};

static void write_data(struct apply *apply, const struct data_write *change)
{
    struct long_key key;
    if (change->data.size)
        row_put(apply, znode_key(&key, KEY_ZNODE_DATA, change->path), &data_record,
                &(struct data_row){change->data});
    else
        row_delete(apply, znode_key(&key, KEY_ZNODE_DATA, change->path));
}

static void start_stale_timer(struct znode_tree *tree, struct slice path)
{
    struct key key = key_of(KEY_ZNODE_TIMER);
    key_byte(&key, ZNODE_STALE_TAG);
    key_number(&key, ++tree->last_timer);
    rows_put(tree->apply->rows, key_slice(&key), path);
    struct line_timer timer = {
        .object = SLICE(ZNODE_PREFIX), .tag = slice_skip(key_slice(&key), 1), .primitive = ZNODE_CODE};
    timer_line_move(tree->apply, &(uint64_t){0}, tree->apply->time_ms, timer);
    tree->stale_timers++;
}

/* The path must have no znode with data. */
static size_t stale_bytes(const struct znode_tree *tree, struct slice path)
{
    struct long_key key;
    struct slice row;
    return tree->stale_timers && rows_get(tree->apply->rows, znode_key(&key, KEY_ZNODE_DATA, path), &row)
               ? row.size
               : 0;
}

/* A client may have written new data to the path in the meantime. */
static void run_stale_timer(struct znode_tree *tree, struct slice timer_key, struct slice path)
{
    struct znode znode;
    if (!znode_load(tree->apply, path, &znode) || !znode.stat.data_size) {
        budget_move(tree->apply, stale_bytes(tree, path));
        write_data(tree->apply, &(struct data_write){.path = path});
    }
    rows_delete(tree->apply->rows, timer_key);
    tree->stale_timers--;
    znode_tree_save(tree);
}

void znode_store_data(struct znode_tree *tree, struct znode *znode, struct slice data)
{
    enum { STALE_BYTES_MIN = 4096 }; /* Smaller data costs less than a timer. */
    struct data_write change = {znode->path, data};
    if (!data.size && !znode->stat.data_size) return;
    size_t old_bytes = znode->stat.data_size ? znode->stat.data_size : stale_bytes(tree, znode->path);
    if (tree->multi.is_open)
        tree->multi.replaced_bytes += old_bytes;
    else
        budget_move(tree->apply, old_bytes); /* The digest of the state reads the old data. */
    if (tree->multi.replaced_bytes > MOVED_REJECT && !data.size && old_bytes >= STALE_BYTES_MIN)
        start_stale_timer(tree, znode->path);
    else if (tree->multi.replaced_bytes > MOVED_DEFER)
        buffer_add(&tree->multi.postponed, &change, sizeof change);
    else
        write_data(tree->apply, &change);
    tree->totals.data_bytes += data.size - znode->stat.data_size;
    znode->stat.data_size = data.size;
}

void znode_end_multi(struct znode_tree *tree, bool succeeded)
{
    struct znode_multi *multi = &tree->multi;
    struct data_write change;
    for (size_t at = 0; succeeded && at < multi->postponed.size; at += sizeof change)
        write_data(tree->apply, memcpy(&change, multi->postponed.data + at, sizeof change));
    budget_move(tree->apply, multi->replaced_bytes);
    buffer_free(&multi->postponed);
    *multi = (struct znode_multi){0};
}

void znode_link(struct znode_tree *tree, struct znode *znode, struct znode *parent)
{
    struct long_key key;
    if (znode->stat.owner)
        rows_put(tree->apply->rows, znode_owned_key(&key, znode->stat.owner, znode->path), SLICE(""));
    tree->totals.ephemerals += znode->stat.owner != 0;
    tree->totals.znodes++;
    parent->stat.children++;
    parent->listed_bytes += znode_listed_bytes(znode->path);
    znode_save(tree, znode);
    znode_save(tree, parent);
}

void znode_remove(struct znode_tree *tree, struct znode *znode, struct znode *parent)
{
    struct apply *apply = tree->apply;
    struct long_key key;
    struct znode loaded;
    if (!parent) CHECK(znode_load(apply, znode_parent(znode->path), parent = &loaded));
    CHECK(!znode->stat.children);
    budget_move(apply, MOVED_INSPECTED + znode->path.size);
    znode_store_data(tree, znode, SLICE(""));
    if (znode->timer) stop_timer(apply, znode);
    if (znode->at_risk) rows_delete(apply->rows, znode_key(&key, KEY_ZNODE_AT_RISK, znode->path));
    if (znode->stat.owner) rows_delete(apply->rows, znode_owned_key(&key, znode->stat.owner, znode->path));
    row_delete(apply, znode_key(&key, KEY_ZNODE, znode->path));
    tree->totals.ephemerals -= znode->stat.owner != 0;
    tree->totals.znodes--;

    parent->stat.children--;
    parent->stat.pzxid = znode_tree_zxid(tree);
    parent->listed_bytes -= znode_listed_bytes(znode->path);
    if (parent->kind == ZNODE_IS_CONTAINER) parent->expires_ms = apply->time_ms + ZNODE_CONTAINER_MS;
    znode_save(tree, parent);
    znode_tree_emit(tree, ZNODE_DELETED, znode->path,
                    (struct znode_event){.acl = znode->acl, .parent_acl = parent->acl});
}

/* In descending path order, children come before their parent. No path contains the byte 0xff. */
bool znode_remove_below(struct znode_tree *tree, struct slice path)
{
    struct long_key before;
    struct slice key, value, prefix = znode_key_below(&before, path);
    before.bytes[prefix.size] = 0xff;
    for (size_t count = 0; rows_seek_back(tree->apply->rows, long_key_slice(&before), &key, &value) &&
                           slice_starts_with(key, prefix);) {
        struct znode znode;
        znode_load_by_key(tree->apply, long_key_set(&before, key), &znode);
        if (znode.path.size == 1) break;
        if (znode_is_built_in(znode.path)) continue;
        if (count >= thresholds.deleted_znodes || (count && budget_moved_over(tree->apply, MOVED_DEFER)))
            return false;
        znode_remove(tree, &znode, NULL);
        count++;
    }
    return true;
}

void znode_timer(struct apply *apply, uint64_t at_ms, struct slice tag)
{
    struct znode_tree tree = znode_tree_load(apply);
    struct key key = key_with(KEY_ZNODE_TIMER, tag);
    struct znode znode;
    struct slice path;
    CHECK(rows_get(apply->rows, key_slice(&key), &path));
    path = arena_copy(apply->arena, path);
    if (tag.data[0] == ZNODE_STALE_TAG) {
        run_stale_timer(&tree, key_slice(&key), path);
        return;
    }
    CHECK(znode_load(apply, path, &znode) && znode.timer_ms == at_ms);
    stop_timer(apply, &znode);
    if (!znode.stat.children && znode.expires_ms <= apply->time_ms)
        znode_remove(&tree, &znode, NULL);
    else
        znode_save(&tree, &znode);
    znode_tree_save(&tree);
}

/* --- quotas --- */

/* Locks and elections consist of small ephemeral znodes in containers, so those may use the quota's reserve. */
struct slice znode_quota_excess(struct apply *apply, const struct znode *znode, uint64_t before,
                                uint64_t after)
{
    enum { SMALL_BYTES = 4096 };
    if (after <= before) return (struct slice){0};
    struct storage_quota quota = storage_quota_of(apply, ZNODE_PREFIX, znode->path);
    bool coordinates =
        (znode->kind == ZNODE_IS_EPHEMERAL || znode->kind == ZNODE_IS_CONTAINER) && after <= SMALL_BYTES;
    if (coordinates && quota.use.max_bytes && storage_quota_has_reserve(&quota.use)) return (struct slice){0};
    return storage_quota_excess(apply, &quota, before, after);
}

uint64_t znode_new_bytes(const struct znode *znode, struct slice data)
{
    enum { STAT_BYTES = 48 };
    return (data.size ? 2 : 1) * (STORAGE_ROW_BYTES + znode->path.size) + STAT_BYTES + znode->acl.size +
           data.size;
}
