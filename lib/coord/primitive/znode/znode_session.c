/* See znode_session.h. */
#include "coord/primitive/znode/znode_session.h"

#include "coord/budget.h"
#include "coord/primitive/znode/znode_tree.h"

enum { OWNED_HEAD = 9 /* The bytes before the path in a KEY_ZNODE_OWNED. */ };

static const struct field row_fields[] = {
    FIELD(1, UINT, znode_session, connection, "connection"),
    FIELD(2, BYTES, znode_session, password, "password"),
    FIELD(3, TEXT, znode_session, client, "client"),
};
static const struct record row_record = RECORD("znode_session_row", znode_session, row_fields);

static const struct field connect_fields[] = {
    FIELD(1, LEASE, znode_connect_args, session, "session"),
    FIELD(2, DURATION, znode_connect_args, timeout_ms, "timeout", .min = LEASE_TTL_MIN_MS,
          .max = LEASE_TTL_MAX_MS),
    FIELD(3, BYTES, znode_connect_args, password, "password", .max = 64),
    FIELD(4, TEXT, znode_connect_args, client, "client"),
};
const struct record znode_connect_record = RECORD("znode_connect", znode_connect_args, connect_fields);

static const struct field connected_fields[] = {
    FIELD(1, LEASE, znode_connected, session, "session"),
    FIELD(2, UINT, znode_connected, connection, "connection"),
    FIELD(3, UINT, znode_connected, timeout_ms, "timeout_ms"),
    FIELD(4, UINT, znode_connected, zxid, "zxid"),
    FIELD(5, UINT, znode_connected, changed_at, "changed_at"),
};
const struct record znode_connected_record = RECORD("znode_connected", znode_connected, connected_fields);

bool znode_session_load(struct apply *apply, uint64_t id, struct znode_session *session)
{
    struct long_key key;
    return row_get(apply, long_key_numbered(&key, KEY_ZNODE_SESSION, id), &row_record, session) &&
           lease_get(apply, id, &session->lease);
}

bool znode_session_admits(struct apply *apply, const struct znode_call *call)
{
    struct znode_session session;
    if (!znode_session_load(apply, call->session, &session))
        return apply_reject(apply, OUTCOME_LEASE_OVER, SLICE("the session has ended"));
    if (session.connection != call->connection)
        return apply_reject(apply, OUTCOME_STALE_TOKEN, SLICE("the session has moved to another connection"));
    return true;
}

bool znode_tree_is_served(struct apply *apply, struct slice path)
{
    struct znode_tree tree = znode_tree_load(apply);
    return !znode_tree_imports(&tree, path) ||
           apply_reject(
               apply, OUTCOME_ZNODE_CONFLICT,
               SLICE("an import of znodes is unfinished; wait for it, run coordd import-zookeeper again, or "
                     "discard it with DELETE /v1/zookeeper/import"));
}

struct list znode_session_paths(struct apply *apply, uint64_t id, struct slice prefix, size_t max)
{
    struct buffer found = {0};
    struct long_key from;
    struct slice key, value;
    size_t count = 0, head = znode_owned_key(&from, id, prefix).size;
    for (; count < max && !budget_moved_over(apply, MOVED_STOP) &&
           rows_next_long(apply->rows, &from, head, &key, &value);
         count++) {
        struct slice path = arena_copy(apply->arena, slice_skip(key, OWNED_HEAD));
        budget_move(apply, sizeof path + key.size);
        buffer_add(&found, &path, sizeof path);
    }
    struct list paths = {arena_alloc(apply->arena, found.size), count};
    if (found.data) memcpy(paths.items, found.data, found.size);
    buffer_free(&found);
    return paths;
}

/* --- connecting --- */

static bool open_session(struct znode_tree *tree, const struct znode_connect_args *args,
                         struct znode_session *session)
{
    struct apply *apply = tree->apply;
    if (!args->timeout_ms) return apply_invalid(apply, SLICE("a new session needs a timeout"));
    if (!znode_tree_is_served(apply, SLICE("/"))) return false;
    if (tree->totals.sessions >= ZNODE_SESSIONS_MAX)
        return apply_reject(apply, OUTCOME_ZNODE_CONFLICT,
                            SLICE("the cluster has too many ZooKeeper sessions"));
    if (!tree->totals.znodes) znode_tree_plant(tree);
    tree->totals.sessions++;
    session->password = args->password;
    session->lease.ttl_ms = args->timeout_ms;
    session->lease.id = lease_start(apply, LEASE_ZNODES, args->timeout_ms, SLICE(""), SLICE(""));
    lease_attach(apply, session->lease.id, ZNODE_CODE, SLICE(""));
    return true;
}

static bool move_session(struct znode_tree *tree, const struct znode_connect_args *args,
                         struct znode_session *session)
{
    struct apply *apply = tree->apply;
    if (!znode_session_load(apply, args->session, session) || !slice_equal(session->password, args->password))
        return apply_reject(apply, OUTCOME_LEASE_OVER,
                            SLICE("the session has ended, or the password is wrong"));
    /* A client that kept its session would still rely on the ephemeral znodes that the restore has lost. */
    if (session->connection < tree->restored_at)
        return apply_reject(apply, OUTCOME_LEASE_OVER, SLICE("the session was opened before a restore"));
    lease_touch(apply, args->session);
    znode_tree_emit(tree, ZNODE_SESSION_MOVED, SLICE("/"),
                    (struct znode_event){.session = args->session, .connection = apply->index});
    return true;
}

void znode_connect(struct apply *apply, const void *arguments)
{
    const struct znode_connect_args *args = arguments;
    struct znode_tree tree = znode_tree_load(apply);
    struct znode_session session = {0};
    struct long_key key;
    if (!(args->session ? move_session(&tree, args, &session) : open_session(&tree, args, &session))) return;
    session.connection = apply->index;
    session.client = args->client;
    row_put(apply, long_key_numbered(&key, KEY_ZNODE_SESSION, session.lease.id), &row_record, &session);
    znode_tree_save(&tree);
    struct znode_connected *result = arena_alloc(apply->arena, sizeof *result);
    *result = (struct znode_connected){session.lease.id, session.connection, session.lease.ttl_ms,
                                       tree.totals.zxid, tree.changed_at};
    apply_answer(apply, OUTCOME_OK, &znode_connected_record, result);
}

/* --- renewing --- */

void znode_renews(struct apply *apply, const void *arguments)
{
    const struct znode_call *call = arguments;
    if (znode_session_admits(apply, call)) apply_renews(apply, call->session);
}

void znode_renewed(struct apply *apply, const void *arguments, const struct renewal *renewals, size_t count)
{
    CHECK(count == 1);
    if (znode_session_admits(apply, arguments))
        apply_answer(apply, renewals[0].renewed ? OUTCOME_OK : OUTCOME_LEASE_OVER, NULL, NULL);
}

/* --- ending --- */

/* Each session gets the whole budget, so that other work in the entry never splits the end of an ordinary session. */
static void remove_ephemerals(struct znode_tree *tree, uint64_t session)
{
    struct apply *apply = tree->apply;
    uint64_t limit = apply->bytes_moved + MOVED_DEFER;
    struct long_key from;
    struct slice key, value, tag = slice_skip(znode_owned_key(&from, session, SLICE("")), 1);
    while (rows_next_long(apply->rows, &from, OWNED_HEAD, &key, &value)) {
        if (budget_moved_over(apply, limit)) {
            work_defer(apply, ZNODE_CODE, tag);
            break;
        }
        struct znode znode;
        znode_load_by_key(apply, slice_skip(key, OWNED_HEAD), &znode);
        znode_remove(tree, &znode, NULL);
    }
    znode_tree_save(tree);
}

void znode_lease_ended(struct apply *apply, uint64_t lease, struct slice tag, enum end_reason reason)
{
    (void)tag, (void)reason;
    struct znode_tree tree = znode_tree_load(apply);
    struct long_key key;
    CHECK(row_delete(apply, long_key_numbered(&key, KEY_ZNODE_SESSION, lease)));
    tree.totals.sessions--;
    znode_tree_emit(&tree, ZNODE_SESSION_ENDED, SLICE("/"), (struct znode_event){.session = lease});
    remove_ephemerals(&tree, lease);
}

void znode_deferred(struct apply *apply, struct slice tag)
{
    struct znode_tree tree = znode_tree_load(apply);
    uint64_t session;
    CHECK(take_u64be(&tag, &session));
    remove_ephemerals(&tree, session);
}
