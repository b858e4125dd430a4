/* Lets operators inspect and delete znodes and sessions. */
#include "coord/primitive/znode/znode_admin.h"

#include "coord/access/access.h"
#include "coord/budget.h"
#include "coord/footprint.h"
#include "coord/object/page.h"
#include "coord/primitive/znode/znode_acl.h"
#include "coord/primitive/znode/znode_request.h"
#include "coord/primitive/znode/znode_session.h"

/* --- totals --- */

const struct record znode_no_args_record = {"znode_no_args", 1, NULL, 0};

static const struct field totals_fields[] = {
    FIELD(1, UINT, znode_totals, zxid, "zxid",
          .about = "The newest zxid. It increases with each change of a znode."),
    FIELD(2, UINT, znode_totals, znodes, "znodes",
          .about = "Number of znodes, including the four that the first session creates."),
    FIELD(3, UINT, znode_totals, ephemerals, "ephemerals", .about = "Number of ephemeral znodes."),
    FIELD(4, UINT, znode_totals, sessions, "sessions", .about = "Number of open sessions."),
    FIELD(5, UINT, znode_totals, data_bytes, "data_bytes", .about = "Total size of the data of all znodes."),
    FIELD(6, UINT, znode_totals, import, "import_id", .flags = FIELD_NULL,
          .about = "ID of the unfinished import, or null if there is none."),
};
const struct record znode_totals_record = RECORD("znode_totals", znode_totals, totals_fields);

void znode_status(struct apply *apply, const void *arguments)
{
    (void)arguments;
    struct znode_totals *totals = arena_alloc(apply->arena, sizeof *totals);
    *totals = znode_totals_of(apply->rows);
    apply_answer(apply, OUTCOME_OK, &znode_totals_record, totals);
}

/* --- one znode --- */

struct name_args {
    struct slice name;
    bool recursive;
};
static const struct field name_fields[] = {
    FIELD(1, BYTES, name_args, name, "name", .flags = FIELD_REQUIRED, .min = 1, .max = ZNODE_PATH_MAX - 1,
          .about = "Path of the znode without its first slash."),
    FIELD(2, BOOL, name_args, recursive, "recursive", .about = "Also deletes all znodes below it."),
};
const struct record znode_name_record = {"znode_name", sizeof(struct name_args), name_fields, 1};
const struct record znode_delete_record = RECORD("znode_delete", name_args, name_fields);

struct view {
    struct slice name, data;
    uint64_t kind, ttl_ms;
    const struct znode_stat *stat;
    struct list acl;
    bool null_data;
};
static const char *const kinds[] = {"persistent", "ephemeral", "container", "ttl", NULL};
static const struct field view_fields[] = {
    FIELD(1, TEXT, view, name, "name", .about = "Path of the znode without its first slash."),
    FIELD(2, CHOICE, view, kind, "kind", .choices = kinds,
          .about = "Kind of the znode, which decides when it is deleted."),
    FIELD(3, RECORD, view, stat, "stat", .record = &znode_stat_record,
          .about = "The znode's stat, as ZooKeeper clients see it."),
    FIELD(4, UINT, view, ttl_ms, "ttl_ms", .flags = FIELD_NULL,
          .about = "TTL in milliseconds; null unless the kind is `ttl`."),
    FIELD(5, LIST, view, acl, "acl", .record = &znode_acl_record,
          .about = "The znode's ACL, without password hashes."),
    FIELD(6, BYTES, view, data, "data", .flags = FIELD_NULL | FIELD_OMISSIBLE,
          .about = "The znode's data; null if its client wrote null."),
    FIELD(7, BOOL, view, null_data, "null_data", .flags = FIELD_HIDDEN),
};
const struct record znode_view_record = RECORD("znode", view, view_fields);
static const struct record item_record = {"znode_item", sizeof(struct view), view_fields, 3};

static struct view view_of(struct arena *arena, const struct znode *znode)
{
    return (struct view){.name = slice_skip(znode->path, 1),
                         .kind = znode->kind,
                         .ttl_ms = znode->ttl_ms,
                         .stat = znode_stat_copy(arena, znode),
                         .null_data = znode->null_data};
}

static bool load_named(struct apply *apply, const struct name_args *args, struct znode *znode)
{
    struct slice path = znode_path_of_name(apply->arena, args->name);
    return znode_tree_is_served(apply, path) &&
           (znode_load(apply, path, znode) || apply_reject(apply, OUTCOME_ZNODE_NOT_FOUND, SLICE("")));
}

void znode_get(struct apply *apply, const void *arguments)
{
    struct znode znode;
    struct long_key object;
    if (!load_named(apply, arguments, &znode)) return;
    if (!znode_acl_is_public(znode.acl) &&
        !access_allows(apply, MAY_MANAGE, znode_object(&object, znode.path)))
        return;
    struct view *view = arena_alloc(apply->arena, sizeof *view);
    *view = view_of(apply->arena, &znode);
    view->data = znode_data(apply, &znode);
    view->acl = znode_acl_unpack(apply->arena, znode.acl);
    znode_acl_hide_passwords(apply->arena, view->acl);
    apply_answer(apply, OUTCOME_OK, &znode_view_record, view);
}

void znode_get_touches(struct footprint *footprint, const void *arguments)
{
    const struct name_args *args = arguments;
    struct apply *apply = footprint->reading;
    struct znode znode;
    if (apply && znode_load(apply, znode_path_of_name(apply->arena, args->name), &znode))
        footprint->returned_bytes += znode.stat.data_size + znode.acl.size;
}

struct deleted {
    uint64_t deleted;
    bool more;
};
static const struct field deleted_fields[] = {
    FIELD(1, UINT, deleted, deleted, "deleted", .about = "Number of znodes that this request deleted."),
    FIELD(2, BOOL, deleted, more, "more",
          .about = "True if znodes remain. Repeat the request to delete them."),
};
const struct record znode_deleted_record = RECORD("znodes_deleted", deleted, deleted_fields);

static bool is_deletable(struct apply *apply, const struct znode *znode, bool recursive)
{
    if (znode_is_built_in(znode->path))
        return apply_invalid(apply, SLICE("this znode is built in and cannot be deleted"));
    return recursive || !znode->stat.children ||
           apply_reject(apply, OUTCOME_ZNODE_CONFLICT,
                        SLICE("the znode has children; set recursive=true to delete them too"));
}

void znode_delete(struct apply *apply, const void *arguments)
{
    const struct name_args *args = arguments;
    struct znode znode;
    if (!load_named(apply, args, &znode) || !is_deletable(apply, &znode, args->recursive)) return;
    struct znode_tree tree = znode_tree_load(apply);
    if (znode_is_within(tree.import_path, znode.path) && !znode_tree_is_served(apply, tree.import_path))
        return;
    struct deleted *result = arena_alloc(apply->arena, sizeof *result);
    uint64_t before = tree.totals.znodes;
    result->more = !znode_remove_below(&tree, znode.path);
    CHECK(znode_load(apply, znode.path, &znode));
    if (!result->more) znode_remove(&tree, &znode, NULL);
    result->deleted = before - tree.totals.znodes;
    znode_tree_save(&tree);
    apply_answer(apply, OUTCOME_OK, &znode_deleted_record, result);
}

/* A recursive delete is rare, so it is assumed to delete much. */
void znode_deletion_touches(struct footprint *footprint, const void *arguments)
{
    const struct name_args *args = arguments;
    if (footprint->operation->apply == znode_delete && !args->recursive) return;
    if (!footprint->reading || znode_tree_load(footprint->reading).totals.znodes)
        footprint->rows += BUDGET_PAGE;
}

/* --- lists of znodes --- */

struct list_args {
    struct page_args page;
    bool shallow;
};
static const struct field list_args_fields[] = {
    FIELD(1, TEXT, page_args, prefix, "prefix", .max = ZNODE_PATH_MAX,
          .about = "Lists only names that start with this prefix. A name is a path without its first slash."),
    PAGE_LIMIT(2, "Maximum number of znodes in one page."),
    PAGE_CURSOR(3, ZNODE_PATH_MAX),
    FIELD(4, BOOL, list_args, shallow, "shallow",
          .about = "Omits names that have a slash after the prefix. With `prefix=app/`, this lists the "
                   "children of `/app`."),
};
const struct record znode_list_args_record = RECORD("znode_list", list_args, list_args_fields);
static const struct field list_fields[] = {
    PAGE_FIELDS("znodes", item_record, "The znodes, ordered by name.")};
const struct record znode_list_record = RECORD("znodes", page, list_fields);

static void continue_at(struct page *page, struct slice name, uint8_t next_byte)
{
    struct long_key key;
    long_key_with(&key, KEY_ZNODE, name);
    page->next = arena_copy(page->apply->arena, long_key_byte(&key, next_byte));
}

void znode_list(struct apply *apply, const void *arguments)
{
    const struct list_args *args = arguments;
    if (!znode_tree_is_served(apply, SLICE("/"))) return;
    if (slice_starts_with(args->page.prefix, SLICE("/"))) {
        apply_invalid(apply, SLICE("prefix must omit the first slash of the path, as in prefix=app/"));
        return;
    }
    struct page *page = page_new(apply, &args->page, key_of(KEY_ZNODE), sizeof(struct view));
    struct view *views = page->items.items;
    if (page->next.size == 1) continue_at(page, SLICE(""), 0); /* The root has no name. */
    for (struct slice name; page_next(page, &name);) {
        struct slice deeper = slice_skip(name, args->page.prefix.size);
        struct znode znode;
        slice_take_until(&deeper, '/');
        if (args->shallow && deeper.size) {
            continue_at(page, slice_of(name.data, name.size - deeper.size - 1), '/' + 1);
            continue;
        }
        CHECK(znode_load(apply, znode_path_of_name(apply->arena, name), &znode));
        views[page->items.count++] = view_of(apply->arena, &znode);
    }
    apply_answer(apply, OUTCOME_OK, &znode_list_record, page);
}

/* --- sessions --- */

enum { EPHEMERALS_SHOWN = 10 };

struct session_view {
    struct znode_session session;
    uint64_t expires_in_ms;
    struct list ephemerals;
};
static const struct field session_fields[] = {
    FIELD(1, LEASE, session_view, session.lease.id, "session",
          .about = "ID of the session. ZooKeeper clients print it with `0x` in place of `L`."),
    FIELD(2, TEXT, session_view, session.client, "client",
          .about = "Address from which the client last connected."),
    FIELD(3, UINT, session_view, session.lease.ttl_ms, "timeout_ms",
          .about = "Session timeout in milliseconds."),
    FIELD(4, REMAINING, session_view, expires_in_ms, "expires_in_ms",
          .about = "Milliseconds until the session expires if its client sends nothing."),
    FIELD(5, TIME, session_view, session.lease.created_ms, "created",
          .about = "Time at which the session was opened."),
    FIELD(6, TEXTS, session_view, ephemerals, "ephemerals",
          .about = "Paths of its first 10 ephemeral znodes."),
};
static const struct record session_record = RECORD("znode_session", session_view, session_fields);

struct sessions {
    uint64_t limit, id;
    struct list items;
};
static const struct field sessions_args_fields[] = {
    FIELD(1, UINT, sessions, limit, "limit", .min = 1, .max = LEASE_PAGE_MAX, .initial = 100,
          .about = "Maximum number of sessions in one page."),
    FIELD(2, LEASE, sessions, id, "cursor",
          .about = "The `cursor` of the previous page, to continue after it."),
};
const struct record znode_sessions_args_record = RECORD("znode_session_list", sessions, sessions_args_fields);
static const struct field sessions_fields[] = {
    FIELD(1, LIST, sessions, items, "sessions", .record = &session_record,
          .about = "The sessions, oldest first."),
    FIELD(2, LEASE, sessions, id, "cursor",
          .about = "Pass this value as `cursor` to get the next page; null on the last page."),
};
const struct record znode_sessions_record = RECORD("znode_sessions", sessions, sessions_fields);
static const struct field session_id_fields[] = {
    FIELD(1, LEASE, sessions, id, "session", .flags = FIELD_REQUIRED, .about = "ID of the session."),
};
const struct record znode_session_id_record = RECORD("znode_session_id", sessions, session_id_fields);

static bool load_session_view(struct apply *apply, uint64_t id, struct session_view *view)
{
    if (!znode_session_load(apply, id, &view->session)) return false;
    view->expires_in_ms = id;
    view->ephemerals = znode_session_paths(apply, id, SLICE(""), EPHEMERALS_SHOWN);
    return true;
}

void znode_sessions(struct apply *apply, const void *arguments)
{
    const struct sessions *args = arguments;
    struct sessions *page = arena_alloc(apply->arena, sizeof *page);
    struct session_view *views = page->items.items = arena_alloc(apply->arena, args->limit * sizeof *views);
    struct key from = key_numbered(KEY_ZNODE_SESSION, args->id);
    struct slice key, value;
    key_byte(&from, 0);
    for (uint64_t id = 0, inspected = 0; rows_next(apply->rows, &from, 1, &key, &value); inspected++) {
        if (inspected == args->limit || (id && budget_moved_over(apply, ZNODE_DATA_MAX))) {
            page->id = id;
            break;
        }
        key = slice_skip(key, 1);
        CHECK(take_u64be(&key, &id));
        page->items.count += load_session_view(apply, id, &views[page->items.count]);
    }
    apply_answer(apply, OUTCOME_OK, &znode_sessions_record, page);
}

struct ended {
    bool ended;
};
static const struct field ended_fields[] = {
    FIELD(1, BOOL, ended, ended, "ended", .about = "False if no open session had this ID."),
};
const struct record znode_ended_record = RECORD("znode_session_end", ended, ended_fields);

void znode_end_session(struct apply *apply, const void *arguments)
{
    const struct sessions *args = arguments;
    struct ended *result = arena_alloc(apply->arena, sizeof *result);
    result->ended = znode_session_load(apply, args->id, &(struct znode_session){0});
    if (result->ended) lease_end(apply, args->id, END_REVOKED);
    apply_answer(apply, OUTCOME_OK, &znode_ended_record, result);
}
