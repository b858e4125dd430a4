/* The rows of the tree (store/key.h), and the changes that keep them consistent. No function here checks permissions.
 *
 * Invariants, which znode_check verifies:
 * 1. Every znode but the root has a parent that is not ephemeral, and that counts it.
 * 2. The totals match the rows, and no stat has a higher zxid than the tree.
 * 3. An ephemeral znode is in the index of its session. That session is open, or deferred work is deleting its znodes.
 * 4. A znode that can expire has a timer, which is not later than its deadline.
 * 5. KEY_ZNODE_AT_RISK lists exactly the znodes that are at risk.
 * 6. Every session is attached to its lease, and there is no session during an import of the whole tree.
 * 7. A row of data that belongs to no znode is stale, and a timer will delete it. */
#ifndef COORDD_COORD_PRIMITIVE_ZNODE_ZNODE_TREE_H
#define COORDD_COORD_PRIMITIVE_ZNODE_ZNODE_TREE_H

#include "coord/apply.h"
#include "coord/primitive/znode/znode_path.h"
#include "coord/primitive/znode/znode_transfer.h"

enum { ZNODE_CONTAINER_MS = 60 * 1000 };
enum { ZNODE_STALE_TAG = 0xff }; /* The first byte in the tag of a timer that deletes stale data. */

/* A savepoint keeps a copy of each row that is deleted or replaced. Once those copies would exceed MOVED_DEFER, a
 * multi therefore postpones its writes of data until it has succeeded. None of its parts reads data. Quotas count
 * a postponed write only then, so one multi can exceed a quota by its own size.
 *
 * Deleting a row also reads it, which would block every node for seconds. Above MOVED_REJECT, a multi therefore
 * leaves large deleted data to timers. Quotas count that stale data until its timer has run. */
struct znode_multi {
    bool is_open;
    uint64_t replaced_bytes;
    struct buffer postponed;
};

/* The tree's own row, while an operation has it loaded. */
struct znode_tree {
    struct znode_totals totals;
    uint64_t changed_at;
    uint64_t last_timer, stale_timers;
    uint64_t valid_import;    /* The last import that began, or 0 if that one has lost znodes. */
    uint64_t restored_at;     /* The revision of the last restore or recovery, or 0. */
    struct slice import_path; /* The root of an unfinished import, unless that is the whole tree. */
    struct apply *apply;
    bool changing; /* The current change has taken its zxid. Clear this to begin the next change. */
    struct znode_multi multi;
};

struct znode {
    struct slice path;
    struct znode_stat stat;
    struct slice acl; /* Packed. */
    uint64_t kind, ttl_ms, sequence;
    uint64_t listed_bytes; /* The size of the list of its children. */
    uint64_t expires_ms;   /* From this entry time on, it is deleted if it has no children; 0 means never. */
    uint64_t timer, timer_ms;
    bool null_data;
    bool numbers_children; /* A sequential child has been created. */
    bool at_risk;
};

struct znode_tree znode_tree_load(struct apply *apply);
void znode_tree_save(const struct znode_tree *tree);
static inline bool znode_tree_imports_all(const struct znode_tree *tree)
{
    return tree->totals.import && !tree->import_path.size;
}
/* Whether the path belongs to an unfinished import. Clients may neither read nor change it. */
static inline bool znode_tree_imports(const struct znode_tree *tree, struct slice path)
{
    return tree->totals.import && (!tree->import_path.size || znode_is_within(path, tree->import_path));
}
/* Writes the built-in znodes in their initial state. The tree must have no others. */
void znode_tree_plant(struct znode_tree *tree);
/* Returns the zxid of the current change. */
uint64_t znode_tree_zxid(struct znode_tree *tree);
void znode_tree_emit(struct znode_tree *tree, enum znode_event_kind kind, struct slice path,
                     struct znode_event event);

/* Accepts any bytes as the path, and borrows them. */
bool znode_load(struct apply *apply, struct slice path, struct znode *znode);
/* Loads the znode whose name follows the first byte of a row's key. */
void znode_load_by_key(struct apply *apply, struct slice key, struct znode *znode);
struct slice znode_data(struct apply *apply, const struct znode *znode);
/* Finds the next child's last path segment, which is valid until the next write. `from` and `head` begin as
 * znode_key_below leaves and returns them. */
bool znode_next_child(struct rows *rows, struct long_key *from, size_t head, struct slice *segment);

void znode_save(struct znode_tree *tree, struct znode *znode);
/* The caller saves the znode afterwards. */
void znode_store_data(struct znode_tree *tree, struct znode *znode, struct slice data);
/* Performs or discards the postponed writes, and charges the replaced data to the entry's budget. */
void znode_end_multi(struct znode_tree *tree, bool succeeded);
/* Counts a new znode, and saves it and its parent. It changes no zxid, and emits no event. */
void znode_link(struct znode_tree *tree, struct znode *znode, struct znode *parent);
/* Deletes a znode without children. `parent` is NULL unless the caller has loaded it. */
void znode_remove(struct znode_tree *tree, struct znode *znode, struct znode *parent);
/* Deletes a slice of the descendants that are not built in. Returns true if none remains. */
bool znode_remove_below(struct znode_tree *tree, struct slice path);

/* Returns why a quota does not let the znode grow from `before` to `after` bytes, or an empty string. */
struct slice znode_quota_excess(struct apply *apply, const struct znode *znode, uint64_t before,
                                uint64_t after);
/* Estimates what a new znode adds to its quota. */
uint64_t znode_new_bytes(const struct znode *znode, struct slice data);

static inline bool znode_has_many_children(const struct znode *znode)
{
    return znode->listed_bytes >= (uint64_t)768 * 1024;
}
static inline bool znode_sequence_is_ending(const struct znode *znode)
{
    return znode->numbers_children && znode->sequence >= (uint64_t)3 << 29;
}

/* The hooks of the primitive. */
void znode_timer(struct apply *apply, uint64_t at_ms, struct slice tag);
void znode_new_cluster(struct apply *apply, uint64_t gap);
void znode_check(struct rows *rows, struct arena *arena);

#endif
