/* See znode_transfer.h. An import writes into the real tree, which is not served until the import has finished. */
#include "coord/primitive/znode/znode_transfer.h"

#include "base/min_max.h"
#include "coord/access/access.h"
#include "coord/budget.h"
#include "coord/primitive/znode/znode_acl.h"
#include "coord/primitive/znode/znode_admin.h"
#include "coord/primitive/znode/znode_tree.h"

#define IMPORTED_ZXID_MAX (UINT64_C(1) << 52) /* The zxids that follow still fit into a JSON number. */

static const struct field copy_fields[] = {
    FIELD(1, BYTES, znode_copy, path, "path", .flags = FIELD_REQUIRED, .max = ZNODE_PATH_MAX,
          .about = "Path of the znode, with its first slash."),
    FIELD(2, BYTES, znode_copy, data, "data", .max = ZNODE_DATA_MAX, .about = "Data of the znode."),
    FIELD(3, BOOL, znode_copy, null_data, "null_data", .about = "Clients read null instead of empty data."),
    FIELD(4, LIST, znode_copy, acl, "acl", .record = &znode_acl_record, .flags = FIELD_REQUIRED, .min = 1,
          .max = ZNODE_ACL_ENTRIES_MAX, .about = "ACL of the znode."),
    FIELD(5, UINT, znode_copy, stat.czxid, "czxid", .max = IMPORTED_ZXID_MAX,
          .about = "Zxid of its creation."),
    FIELD(6, UINT, znode_copy, stat.mzxid, "mzxid", .max = IMPORTED_ZXID_MAX,
          .about = "Zxid of the last write of its data."),
    FIELD(7, UINT, znode_copy, stat.pzxid, "pzxid", .max = IMPORTED_ZXID_MAX,
          .about = "Zxid of the last creation or deletion of a child."),
    FIELD(8, UINT, znode_copy, stat.ctime_ms, "ctime_ms", .max = FIELD_TIME_MAX,
          .about = "Unix time of its creation in milliseconds."),
    FIELD(9, UINT, znode_copy, stat.mtime_ms, "mtime_ms", .max = FIELD_TIME_MAX,
          .about = "Unix time of the last write of its data in milliseconds."),
    FIELD(10, UINT, znode_copy, stat.version, "version", .flags = FIELD_SIGNED,
          .about = "Version of its data."),
    FIELD(11, UINT, znode_copy, stat.aversion, "aversion", .flags = FIELD_SIGNED,
          .about = "Version of its ACL."),
    FIELD(12, UINT, znode_copy, sequence, "sequence", .max = UINT32_MAX,
          .about = "Number of children ever created, which is the next sequence number."),
};
const struct record znode_copy_record = RECORD("znode_copy", znode_copy, copy_fields);

struct import {
    uint64_t id, zxid;
    struct list znodes;
    bool more;
};
#define IMPORT_ID                                                                                            \
    FIELD(1, UINT, import, id, "id", .flags = FIELD_REQUIRED, .min = 1, .about = "ID of the import.")
static const struct field add_fields[] = {
    IMPORT_ID,
    FIELD(2, LIST, import, znodes, "znodes", .record = &znode_copy_record, .flags = FIELD_REQUIRED,
          .max = ZNODE_IMPORT_BATCH_MAX, .about = "The znodes. A parent must be added before its children."),
};
const struct record znode_import_add_record = RECORD("znode_import_add", import, add_fields);
static const struct field finish_fields[] = {
    IMPORT_ID,
    FIELD(2, UINT, import, zxid, "zxid", .max = IMPORTED_ZXID_MAX,
          .about = "The newest zxid of the source. All later zxids are higher."),
};
const struct record znode_import_finish_record = RECORD("znode_import_finish", import, finish_fields);
static const struct field import_fields[] = {
    FIELD(1, UINT, import, id, "id", .flags = FIELD_NULL,
          .about = "ID of the new import; null if none has begun."),
    FIELD(2, BOOL, import, more, "more",
          .about = "True if znodes of an unfinished import remain. Repeat the request to delete them."),
};
const struct record znode_import_record = RECORD("znode_import", import, import_fields);

bool znode_walk(struct rows *rows, struct arena *arena, struct long_key *cursor, struct znode_copy *copy)
{
    struct apply apply = {.rows = rows, .arena = arena};
    struct slice key, value;
    struct znode znode;
    if (!cursor->size) long_key_of(cursor, KEY_ZNODE);
    if (!rows_next_long(rows, cursor, 1, &key, &value)) return false;
    znode_load_by_key(&apply, key, &znode);
    *copy = (struct znode_copy){.path = znode.path,
                                .data = znode_data(&apply, &znode),
                                .null_data = znode.null_data,
                                .acl = znode_acl_unpack(arena, znode.acl),
                                .stat = znode.stat,
                                .sequence = znode.sequence,
                                .kind = znode.kind,
                                .ttl_ms = znode.ttl_ms};
    return true;
}

/* --- beginning and aborting --- */

/* Deletes a slice of an unfinished import, which can then never finish. */
static void start_over(struct znode_tree *tree, bool begins)
{
    struct apply *apply = tree->apply;
    struct import *result = arena_alloc(apply->arena, sizeof *result);
    tree->valid_import = 0;
    result->more = !znode_remove_below(tree, SLICE("/"));
    if (!result->more) {
        znode_tree_plant(tree);
        result->id = tree->totals.import = tree->valid_import = begins ? apply->index : 0;
    }
    znode_tree_save(tree);
    apply_answer(apply, OUTCOME_OK, &znode_import_record, result);
}

void znode_import_begin(struct apply *apply, const void *arguments)
{
    (void)arguments;
    struct znode_tree tree = znode_tree_load(apply);
    if (!tree.totals.import && (tree.totals.znodes > ZNODE_BUILT_IN || tree.totals.data_bytes))
        apply_reject(apply, OUTCOME_ZNODE_CONFLICT,
                     SLICE("the cluster already has znodes; delete them, or import into another cluster"));
    else if (tree.totals.sessions)
        apply_reject(apply, OUTCOME_ZNODE_CONFLICT,
                     SLICE("the cluster has open ZooKeeper sessions; stop their clients, which GET "
                           "/v1/zookeeper/sessions lists"));
    else
        start_over(&tree, true);
}

void znode_import_abort(struct apply *apply, const void *arguments)
{
    (void)arguments;
    static const struct import none;
    struct znode_tree tree = znode_tree_load(apply);
    if (tree.totals.import)
        start_over(&tree, false);
    else
        apply_answer(apply, OUTCOME_OK, &znode_import_record, &none);
}

/* --- adding and finishing --- */

static bool is_current(const struct znode_tree *tree, uint64_t id)
{
    return (id && id == tree->totals.import && id == tree->valid_import) ||
           apply_reject(tree->apply, OUTCOME_ZNODE_CONFLICT,
                        SLICE("this import has finished, was aborted, or was replaced by a newer one"));
}

struct problem {
    enum outcome outcome;
    struct slice detail;
};

static struct problem invalid(struct arena *arena, struct slice path, const char *reason)
{
    return (struct problem){OUTCOME_SENSELESS,
                            arena_printf(arena, "the znode %.*s %s", SLICE_ARGS(path), reason)};
}

static struct problem add(struct znode_tree *tree, const struct znode_copy *copy)
{
    struct apply *apply = tree->apply;
    struct znode parent, znode = {.path = copy->path, .kind = ZNODE_IS_PERSISTENT};
    struct znode_stat stat = copy->stat;
    budget_move(apply, MOVED_EVENT + copy->path.size);
    if (budget_moved_over(apply, MOVED_REJECT))
        return (struct problem){OUTCOME_BUDGET_EXCEEDED, SLICE("send fewer znodes in each request")};
    if (!znode_path_is_valid(copy->path))
        return (struct problem){OUTCOME_SENSELESS,
                                SLICE("each path must be a valid ZooKeeper path, such as /app/config")};
    if (stat.version != (int32_t)stat.version || stat.aversion != (int32_t)stat.aversion)
        return invalid(apply->arena, copy->path, "has a version that exceeds 32 bits");
    if (!znode_load(apply, znode_parent(copy->path), &parent))
        return invalid(apply->arena, copy->path, "must be added after its parent");
    bool exists = znode_load(apply, copy->path, &znode);
    uint64_t before = exists ? znode_new_bytes(&znode, znode_data(apply, &znode)) : 0;
    if (!znode_acl_pack(apply->arena, copy->acl, &znode.acl))
        return invalid(apply->arena, copy->path, "needs an ACL of 1 to 65,536 bytes");
    struct slice excess = znode_quota_excess(apply, &znode, before, znode_new_bytes(&znode, copy->data));
    if (excess.size) return (struct problem){OUTCOME_STORAGE_QUOTA, excess};

    stat.children = znode.stat.children;
    stat.data_size = znode.stat.data_size;
    znode.stat = stat;
    znode.sequence = copy->sequence;
    znode.null_data = copy->null_data && !copy->data.size;
    tree->totals.zxid = larger(larger(tree->totals.zxid, stat.czxid), larger(stat.mzxid, stat.pzxid));
    znode_store_data(tree, &znode, copy->data);
    if (exists)
        znode_save(tree, &znode);
    else
        znode_link(tree, &znode, &parent);
    return (struct problem){0};
}

void znode_import_add(struct apply *apply, const void *arguments)
{
    const struct import *args = arguments;
    const struct znode_copy *copies = args->znodes.items;
    const struct apply before = *apply;
    struct znode_tree tree = znode_tree_load(apply);
    struct problem problem = {0};
    if (!access_allows_prefix(apply, MAY_MANAGE, SLICE(ZNODE_PREFIX "/")) || !is_current(&tree, args->id))
        return;
    if (!apply->in_txn) rows_savepoint(apply->rows); /* A transaction has its own savepoint. */
    for (size_t i = 0; i < args->znodes.count && !problem.outcome; i++) problem = add(&tree, &copies[i]);
    if (problem.outcome) {
        if (!apply->in_txn) apply_roll_back(apply, &before);
        apply_reject(apply, problem.outcome, problem.detail);
        return;
    }
    if (!apply->in_txn) rows_savepoint_end(apply->rows, true);
    znode_tree_save(&tree);
    znode_status(apply, NULL);
}

void znode_import_finish(struct apply *apply, const void *arguments)
{
    const struct import *args = arguments;
    struct znode_tree tree = znode_tree_load(apply);
    bool is_retry = !tree.totals.import && args->id == tree.valid_import;
    if (!is_retry) {
        if (!is_current(&tree, args->id)) return;
        tree.totals.import = 0;
        tree.totals.zxid = larger(tree.totals.zxid, args->zxid);
        znode_tree_save(&tree);
    }
    znode_status(apply, NULL);
}
