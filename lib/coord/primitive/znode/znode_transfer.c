/* See znode_transfer.h. An import writes into the real tree. Its znodes are not served until it has finished. */
#include "coord/primitive/znode/znode_transfer.h"

#include "base/min_max.h"
#include "coord/access/access.h"
#include "coord/budget.h"
#include "coord/primitive/znode/znode_acl.h"
#include "coord/primitive/znode/znode_admin.h"
#include "coord/primitive/znode/znode_tree.h"

#define IMPORTED_ZXID_MAX (UINT64_C(1) << 52) /* The zxids that follow still fit into a JSON number. */
#define IMPORTED_BYTES_MAX (UINT64_C(1) << 50)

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
    FIELD(13, UINT, znode_copy, offset, "offset", .max = ZNODE_LARGE_DATA_MAX - ZNODE_DATA_MAX,
          .level = ZNODE_LARGE_LEVEL,
          .about = "For a znode that is sent in pieces: the number of bytes that precede `data`."),
};
const struct record znode_copy_record = RECORD("znode_copy", znode_copy, copy_fields);

struct import {
    uint64_t id, zxid, bytes;
    struct slice path;
    struct list znodes;
    bool more, dry_run;
};
static const struct field begin_fields[] = {
    FIELD(1, BYTES, import, path, "path", .flags = FIELD_SELECTOR, .max = ZNODE_PATH_MAX, .level = 9,
          .about = "Imports only the subtree at this path, such as `/solr`, which must not exist. ZooKeeper "
                   "clients get `NoAuth` there until the import finishes, and can use all other znodes."),
    FIELD(2, BOOL, import, dry_run, "dry_run", .level = 9,
          .about = "Only checks that the import could begin."),
    FIELD(3, UINT, import, bytes, "bytes", .max = IMPORTED_BYTES_MAX, .level = 9,
          .about = "Expected size of the znodes. The request fails if their storage quota has less space."),
};
const struct record znode_import_begin_record = RECORD("znode_import_begin", import, begin_fields);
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

static const struct import no_import;

static struct slice root_of(struct slice import_path)
{
    return import_path.size ? import_path : SLICE("/");
}

/* Deletes a slice of an unfinished import, which can then never finish. */
static void start_over(struct znode_tree *tree, bool begins)
{
    struct apply *apply = tree->apply;
    struct import *result = arena_alloc(apply->arena, sizeof *result);
    struct znode root;
    tree->valid_import = 0;
    result->more = !znode_remove_below(tree, root_of(tree->import_path));
    if (!result->more) {
        if (!tree->import_path.size || !tree->totals.znodes)
            znode_tree_plant(tree);
        else if (znode_load(apply, tree->import_path, &root))
            znode_remove(tree, &root, NULL);
        result->id = tree->totals.import = tree->valid_import = begins ? apply->index : 0;
        if (!begins) tree->import_path.size = 0;
    }
    znode_tree_save(tree);
    apply_answer(apply, OUTCOME_OK, &znode_import_record, result);
}

/* Returns why an import of the path cannot begin, or an empty string. */
static struct slice conflict_of(const struct znode_tree *tree, struct slice path)
{
    struct apply *apply = tree->apply;
    struct slice unfinished = root_of(tree->import_path);
    if (tree->totals.import)
        return slice_equal(unfinished, path) ? SLICE("")
                                             : arena_printf(apply->arena,
                                                            "the import of %.*s is unfinished; complete it, "
                                                            "or discard it with DELETE /v1/zookeeper/import",
                                                            SLICE_ARGS(unfinished));
    if (path.size > 1)
        return !znode_load(apply, path, &(struct znode){0})
                   ? SLICE("")
                   : arena_printf(
                         apply->arena,
                         "the cluster already has the znode %.*s; delete it, or import into another cluster",
                         SLICE_ARGS(path));
    if (tree->totals.znodes > ZNODE_BUILT_IN || tree->totals.data_bytes)
        return SLICE("the cluster already has znodes; delete them, or import into another cluster");
    if (tree->totals.sessions)
        return SLICE("the cluster has open ZooKeeper sessions; stop their clients, which GET "
                     "/v1/zookeeper/sessions lists");
    return SLICE("");
}

static bool may_begin(const struct znode_tree *tree, struct slice path, uint64_t bytes)
{
    struct apply *apply = tree->apply;
    if (!znode_path_is_valid(path) || znode_is_within(path, SLICE("/zookeeper")))
        return apply_invalid(apply,
                             SLICE("path must be a valid ZooKeeper path outside /zookeeper, such as /solr"));
    struct slice conflict = conflict_of(tree, path);
    if (conflict.size) return apply_reject(apply, OUTCOME_ZNODE_CONFLICT, conflict);
    if (tree->totals.import) return true; /* The quota still counts the znodes that will be discarded. */
    struct znode below = {.path = path.size > 1 && path.size < ZNODE_PATH_MAX
                                      ? arena_printf(apply->arena, "%.*s/", SLICE_ARGS(path))
                                      : path};
    struct slice excess = znode_quota_excess(apply, &below, 0, bytes);
    return !excess.size || apply_reject(apply, OUTCOME_STORAGE_QUOTA, excess);
}

void znode_import_begin(struct apply *apply, const void *arguments)
{
    const struct import *args = arguments;
    struct znode_tree tree = znode_tree_load(apply);
    if (!may_begin(&tree, root_of(args->path), args->bytes)) return;
    if (args->path.size > 1) tree.import_path = args->path;
    if (!args->dry_run)
        start_over(&tree, true);
    else if (access_allows_prefix(apply, MAY_USE, SLICE(ZNODE_PREFIX "/")))
        apply_answer(apply, OUTCOME_OK, &znode_import_record, &no_import);
}

void znode_import_abort(struct apply *apply, const void *arguments)
{
    (void)arguments;
    struct znode_tree tree = znode_tree_load(apply);
    if (tree.totals.import)
        start_over(&tree, false);
    else
        apply_answer(apply, OUTCOME_OK, &znode_import_record, &no_import);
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

/* For a parent outside the import, and for watches, this is an ordinary creation. */
static void link_copy(struct znode_tree *tree, struct znode *znode, struct znode *parent)
{
    if (!znode_tree_imports(tree, parent->path)) {
        parent->sequence++;
        parent->stat.pzxid = znode_tree_zxid(tree);
    }
    znode_link(tree, znode, parent);
    znode_tree_emit(tree, ZNODE_CREATED, znode->path,
                    (struct znode_event){.acl = znode->acl, .parent_acl = parent->acl});
}

static struct slice joined_data(struct apply *apply, const struct znode *znode, const struct znode_copy *copy)
{
    if (!copy->offset) return copy->data;
    uint8_t *bytes = arena_alloc(apply->arena, copy->offset + copy->data.size);
    memcpy(bytes, znode_data(apply, znode).data, copy->offset);
    if (copy->data.size) memcpy(bytes + copy->offset, copy->data.data, copy->data.size);
    return slice_of(bytes, copy->offset + copy->data.size);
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
    if (parent.stat.owner) return invalid(apply->arena, copy->path, "has an ephemeral parent");
    bool exists = znode_load(apply, copy->path, &znode);
    if (!znode_tree_imports(tree, copy->path)) {
        if (!znode_is_within(tree->import_path, copy->path))
            return invalid(apply->arena, copy->path, "is outside the path of the import");
        if (exists) return (struct problem){0};
    }
    if (copy->offset > znode.stat.data_size)
        return invalid(apply->arena, copy->path, "has an offset above its size");
    struct slice data = joined_data(apply, &znode, copy);
    uint64_t before = exists ? znode_new_bytes(&znode, znode_data(apply, &znode)) : 0;
    if (!znode_acl_pack(apply->arena, copy->acl, &znode.acl))
        return invalid(apply->arena, copy->path, "needs an ACL of 1 to 65,536 bytes");
    struct slice excess = znode_quota_excess(apply, &znode, before, znode_new_bytes(&znode, data));
    if (excess.size) return (struct problem){OUTCOME_STORAGE_QUOTA, excess};

    stat.children = znode.stat.children;
    stat.data_size = znode.stat.data_size;
    znode.stat = stat;
    znode.sequence = copy->sequence;
    znode.null_data = copy->null_data && !data.size;
    tree->totals.zxid = larger(larger(tree->totals.zxid, stat.czxid), larger(stat.mzxid, stat.pzxid));
    znode_store_data(tree, &znode, data);
    if (exists)
        znode_save(tree, &znode);
    else
        link_copy(tree, &znode, &parent);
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
        tree.totals.import = tree.import_path.size = 0;
        tree.totals.zxid = larger(tree.totals.zxid, args->zxid);
        znode_tree_save(&tree);
    }
    znode_status(apply, NULL);
}
