/* The requests that change a znode. Each makes its checks in ZooKeeper's order, which decides the error. */
#include "coord/primitive/znode/znode_request.h"

#include "coord/primitive/znode/znode_acl.h"
#include "coord/wall_time.h"

enum { TTL_BITS = 40 };

static const struct {
    enum znode_kind kind;
    bool sequential;
} modes[] = {
    [ZNODE_PERSISTENT] = {ZNODE_IS_PERSISTENT, false},
    [ZNODE_EPHEMERAL] = {ZNODE_IS_EPHEMERAL, false},
    [ZNODE_PERSISTENT_SEQUENTIAL] = {ZNODE_IS_PERSISTENT, true},
    [ZNODE_EPHEMERAL_SEQUENTIAL] = {ZNODE_IS_EPHEMERAL, true},
    [ZNODE_CONTAINER] = {ZNODE_IS_CONTAINER, false},
    [ZNODE_TTL] = {ZNODE_IS_TTL, false},
    [ZNODE_TTL_SEQUENTIAL] = {ZNODE_IS_TTL, true},
};

static bool version_matches(const struct znode_request *request, int64_t version)
{
    return request->version == -1 || request->version == version;
}

/* A version skips -1, which no request could name. */
static int64_t next_version(int64_t version)
{
    return version == -2 ? 0 : (int32_t)(version + 1);
}

static void modify(struct znode_run *run, struct znode *znode, const struct znode_request *request)
{
    znode->stat.mzxid = znode_tree_zxid(&run->tree);
    znode->stat.mtime_ms = wall_time_ms(run->apply);
    znode->null_data = request->null_data && !request->data.size;
    if (znode->ttl_ms) znode->expires_ms = run->apply->time_ms + znode->ttl_ms;
    znode_store_data(&run->tree, znode, request->data);
}

static enum znode_error prepare_create(struct znode_run *run, const struct znode_request *request,
                                       struct znode *znode, struct znode *parent)
{
    struct apply *apply = run->apply;
    struct long_key key;
    if (request->mode > ZNODE_TTL_SEQUENTIAL || request->ttl_ms >> TTL_BITS) return ZNODE_BAD_ARGUMENTS;
    *znode =
        (struct znode){.path = request->path, .kind = modes[request->mode].kind, .ttl_ms = request->ttl_ms};
    if ((znode->kind == ZNODE_IS_TTL) != (znode->ttl_ms > 0)) return ZNODE_BAD_ARGUMENTS;
    if (!znode_acl_accept(apply, request->acl, run->call->ids, &znode->acl)) return ZNODE_INVALID_ACL;
    if (!znode_load(apply, znode_parent(request->path), parent)) return ZNODE_NO_NODE;
    if (!znode_acl_permits(run, parent, ZNODE_MAY_CREATE)) return ZNODE_NO_AUTH;
    if (modes[request->mode].sequential)
        znode->path =
            arena_printf(apply->arena, "%.*s%010d", SLICE_ARGS(request->path), (int32_t)parent->sequence);
    if (!znode_path_is_valid(znode->path)) return ZNODE_BAD_ARGUMENTS;
    if (znode_tree_imports(&run->tree, znode->path)) return ZNODE_NO_AUTH;
    if (rows_has(apply->rows, znode_key(&key, KEY_ZNODE, znode->path))) return ZNODE_EXISTS_ALREADY;
    if (!znode_policy_permits(apply, MAY_USE, znode->path)) return ZNODE_NO_AUTH;
    if (parent->stat.owner) return ZNODE_EPHEMERAL_PARENT;
    return znode_quota_excess(apply, znode, 0, znode_new_bytes(znode, request->data)).size
               ? ZNODE_QUOTA_EXCEEDED
               : ZNODE_OK;
}

static enum znode_error create(struct znode_run *run, const struct znode_request *request,
                               struct znode_reply *reply)
{
    struct znode znode, parent;
    if (!znode_policy_reveals(run->apply, request->path)) return ZNODE_NO_AUTH;
    enum znode_error error = prepare_create(run, request, &znode, &parent);
    if (error) return error;
    modify(run, &znode, request);
    znode.stat.czxid = znode.stat.pzxid = parent.stat.pzxid = znode.stat.mzxid;
    znode.stat.ctime_ms = znode.stat.mtime_ms;
    if (znode.kind == ZNODE_IS_EPHEMERAL) znode.stat.owner = run->call->session;
    parent.sequence++;
    parent.numbers_children |= modes[request->mode].sequential;
    znode_link(&run->tree, &znode, &parent);
    znode_tree_emit(&run->tree, ZNODE_CREATED, znode.path,
                    (struct znode_event){.acl = znode.acl, .parent_acl = parent.acl});
    reply->path = arena_copy(run->apply->arena, znode.path);
    reply->stat = znode_stat_copy(run->apply->arena, &znode);
    return ZNODE_OK;
}

static enum znode_error delete_znode(struct znode_run *run, const struct znode_request *request)
{
    struct znode znode, parent;
    if (znode_is_built_in(request->path)) return ZNODE_BAD_ARGUMENTS;
    if (!znode_policy_permits(run->apply, MAY_USE, request->path)) return ZNODE_NO_AUTH;
    if (!znode_load(run->apply, znode_parent(request->path), &parent)) return ZNODE_NO_NODE;
    if (!znode_acl_permits(run, &parent, ZNODE_MAY_DELETE)) return ZNODE_NO_AUTH;
    if (!znode_load(run->apply, request->path, &znode)) return ZNODE_NO_NODE;
    if (!version_matches(request, znode.stat.version)) return ZNODE_BAD_VERSION;
    if (znode.stat.children) return ZNODE_NOT_EMPTY;
    znode_remove(&run->tree, &znode, &parent);
    return ZNODE_OK;
}

/* Loads the znode of a setData, a setACL or a check. */
static enum znode_error load_expected(struct znode_run *run, const struct znode_request *request,
                                      enum znode_permission permission, struct znode *znode)
{
    if (!znode_policy_permits(run->apply, permission == ZNODE_MAY_READ ? MAY_READ : MAY_USE, request->path))
        return ZNODE_NO_AUTH;
    if (!znode_load(run->apply, request->path, znode))
        return znode_path_is_valid(request->path) ? ZNODE_NO_NODE : ZNODE_BAD_ARGUMENTS;
    if (!znode_acl_permits(run, znode, permission)) return ZNODE_NO_AUTH;
    int64_t version = permission == ZNODE_MAY_ADMIN ? znode->stat.aversion : znode->stat.version;
    return version_matches(request, version) ? ZNODE_OK : ZNODE_BAD_VERSION;
}

static void save_changed(struct znode_run *run, struct znode *znode, enum znode_event_kind kind,
                         struct znode_reply *reply)
{
    znode_save(&run->tree, znode);
    znode_tree_emit(&run->tree, kind, znode->path, (struct znode_event){.acl = znode->acl});
    reply->stat = znode_stat_copy(run->apply->arena, znode);
}

static enum znode_error set_data(struct znode_run *run, const struct znode_request *request,
                                 struct znode_reply *reply)
{
    struct znode znode;
    enum znode_error error = load_expected(run, request, ZNODE_MAY_WRITE, &znode);
    if (error) return error;
    if (znode_quota_excess(run->apply, &znode, znode.stat.data_size, request->data.size).size)
        return ZNODE_QUOTA_EXCEEDED;
    znode.stat.version = next_version(znode.stat.version);
    modify(run, &znode, request);
    save_changed(run, &znode, ZNODE_DATA_CHANGED, reply);
    return ZNODE_OK;
}

static enum znode_error set_acl(struct znode_run *run, const struct znode_request *request,
                                struct znode_reply *reply)
{
    struct znode znode;
    struct slice acl;
    if (!znode_path_is_valid(request->path)) return ZNODE_BAD_ARGUMENTS;
    if (!znode_acl_accept(run->apply, request->acl, run->call->ids, &acl)) return ZNODE_INVALID_ACL;
    enum znode_error error = load_expected(run, request, ZNODE_MAY_ADMIN, &znode);
    if (error) return error;
    if (znode_quota_excess(run->apply, &znode, znode.acl.size, acl.size).size) return ZNODE_QUOTA_EXCEEDED;
    znode.acl = acl;
    znode.stat.aversion = next_version(znode.stat.aversion);
    save_changed(run, &znode, ZNODE_ACL_CHANGED, reply);
    return ZNODE_OK;
}

enum znode_error znode_write_one(struct znode_run *run, const struct znode_request *request,
                                 struct znode_reply *reply)
{
    if (!znode_path_fits(request->path) || memchr(request->path.data, 0, request->path.size) ||
        request->data.size > (run->call->data_max ? run->call->data_max : ZNODE_DATA_MAX))
        return ZNODE_BAD_ARGUMENTS;
    if (znode_tree_imports(&run->tree, request->path)) return ZNODE_NO_AUTH;
    switch (request->verb) {
    case ZNODE_CREATE:
        return create(run, request, reply);
    case ZNODE_DELETE:
        return delete_znode(run, request);
    case ZNODE_SET_DATA:
        return set_data(run, request, reply);
    case ZNODE_SET_ACL:
        return set_acl(run, request, reply);
    case ZNODE_CHECK:
        return load_expected(run, request, ZNODE_MAY_READ, &(struct znode){0});
    default:
        return ZNODE_BAD_ARGUMENTS;
    }
}
