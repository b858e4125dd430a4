/* The requests that read znodes. The protocol has no pages, so a reply that would exceed the budget is an error. */
#include "coord/primitive/znode/znode_request.h"

#include "coord/budget.h"
#include "coord/primitive/znode/znode_acl.h"
#include "coord/primitive/znode/znode_session.h"

enum { MOVED_NAME = 32 /* The cost of a listed or counted znode, which is not decoded. */ };

static enum znode_error list_children(struct apply *apply, const struct znode *znode,
                                      struct znode_reply *reply)
{
    budget_move(apply, znode->listed_bytes + znode->stat.children * MOVED_NAME);
    if (budget_moved_over(apply, MOVED_STOP)) return ZNODE_TOO_LARGE;
    struct slice segment, *names = arena_alloc(apply->arena, znode->stat.children * sizeof *names);
    struct long_key from;
    size_t head = znode_key_below(&from, znode->path).size;
    for (size_t i = 0; i < znode->stat.children; i++) {
        CHECK(znode_next_child(apply->rows, &from, head, &segment));
        names[i] = arena_copy(apply->arena, segment);
    }
    reply->names = (struct list){names, znode->stat.children};
    return ZNODE_OK;
}

static enum znode_error count_below(struct znode_run *run, struct slice path, struct znode_reply *reply)
{
    struct long_key from;
    struct slice key, value;
    if (path.size == 1) {
        reply->count = run->tree.totals.znodes - 1;
        return ZNODE_OK;
    }
    for (size_t head = znode_key_below(&from, path).size;
         rows_next_long(run->apply->rows, &from, head, &key, &value); reply->count++) {
        budget_move(run->apply, MOVED_NAME * key_weight(key));
        if (budget_moved_over(run->apply, MOVED_STOP)) return ZNODE_TOO_LARGE;
    }
    return ZNODE_OK;
}

static enum znode_error list_ephemerals(struct znode_run *run, struct slice prefix, struct znode_reply *reply)
{
    if (prefix.size <= ZNODE_PATH_MAX)
        reply->names = znode_session_paths(run->apply, run->call->session, prefix, SIZE_MAX);
    return budget_moved_over(run->apply, MOVED_STOP) ? ZNODE_TOO_LARGE : ZNODE_OK;
}

static enum znode_error read_znode(struct znode_run *run, uint64_t verb, const struct znode *znode,
                                   struct znode_reply *reply)
{
    struct apply *apply = run->apply;
    uint64_t permissions = verb == ZNODE_GET_ACL ? ZNODE_MAY_READ | ZNODE_MAY_ADMIN : ZNODE_MAY_READ;
    if (verb != ZNODE_PROBE && !znode_acl_permits(run, znode, permissions)) return ZNODE_NO_AUTH;
    reply->stat = znode_stat_copy(apply->arena, znode);
    switch (verb) {
    case ZNODE_EXISTS:
    case ZNODE_PROBE:
        return ZNODE_OK;
    case ZNODE_GET_DATA:
        reply->data = znode_data(apply, znode);
        reply->null_data = znode->null_data;
        return ZNODE_OK;
    case ZNODE_GET_ACL:
        reply->acl = znode_acl_unpack(apply->arena, znode->acl);
        if (!znode_acl_permits(run, znode, ZNODE_MAY_ADMIN))
            znode_acl_hide_passwords(apply->arena, reply->acl);
        return ZNODE_OK;
    case ZNODE_GET_CHILDREN:
        return list_children(apply, znode, reply);
    case ZNODE_COUNT_BELOW:
        return count_below(run, znode->path, reply);
    default:
        return ZNODE_BAD_ARGUMENTS;
    }
}

enum znode_error znode_read_one(struct znode_run *run, const struct znode_request *request,
                                struct znode_reply *reply)
{
    struct znode znode;
    uint64_t verb = request->verb;
    if (verb == ZNODE_NOTHING) return ZNODE_OK;
    if (verb == ZNODE_GET_EPHEMERALS) return list_ephemerals(run, request->path, reply);
    if (!znode_path_fits(request->path)) return ZNODE_NO_NODE;
    bool permitted = verb == ZNODE_EXISTS || verb == ZNODE_PROBE
                         ? znode_policy_reveals(run->apply, request->path)
                         : znode_policy_permits(run->apply, MAY_READ, request->path);
    if (!permitted) return ZNODE_NO_AUTH;
    if (verb == ZNODE_MAY_WATCH) return ZNODE_OK;
    if (verb != ZNODE_PROBE && znode_tree_imports(&run->tree, request->path)) return ZNODE_NO_AUTH;
    return znode_load(run->apply, request->path, &znode) ? read_znode(run, verb, &znode, reply)
                                                         : ZNODE_NO_NODE;
}
