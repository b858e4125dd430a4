/* A request must pass both the znode's ACL and its caller's policies. */
#include "coord/primitive/znode/znode_request.h"

#include "coord/access/access.h"

bool znode_acl_permits(const struct znode_run *run, const struct znode *znode, uint64_t permissions)
{
    bool is_admin = run->apply->checked && !run->apply->restricted;
    return is_admin || znode_acl_allows(znode->acl, run->call->ids, permissions);
}

/* Curator reads the empty configuration whenever it connects. */
bool znode_policy_permits(const struct apply *apply, enum may may, struct slice path)
{
    struct long_key object;
    if (!apply->restricted || (may == MAY_READ && slice_is(path, znode_built_in[ZNODE_BUILT_IN_CONFIG])))
        return true;
    return identity_may(apply->identity, may, znode_object(&object, path), false);
}

/* Client libraries check or create each ancestor of the path that they use. */
bool znode_policy_reveals(const struct apply *apply, struct slice path)
{
    if (znode_policy_permits(apply, MAY_READ, path)) return true;
    struct long_key object;
    struct slice below = znode_object(&object, path);
    if (path.size > 1) below = long_key_byte(&object, '/');
    return identity_may_some(apply->identity, MAY_READ, below) ||
           identity_may_some(apply->identity, MAY_USE, below);
}
