/* Walks the tree of a ZooKeeper server. Its memory depends on the longest lists of children, and not on the size
 * of the tree. */
#ifndef COORDD_ZOOKEEPER_SOURCE_SOURCE_WALK_H
#define COORDD_ZOOKEEPER_SOURCE_SOURCE_WALK_H

#include "coord/primitive/znode/znode_transfer.h"
#include "coordd/zookeeper_source/source_session.h"

/* Returns false to end the walk. The znode is valid only during the call. */
typedef bool source_visitor(void *context, const struct znode_copy *znode);

struct source_plan {
    struct slice root;
    source_visitor
        *visit; /* Receives the ancestors of the root other than "/", and then its tree, parents first. */
    source_visitor *recheck; /* Receives each path and stat again, if a second walk is needed. */
    /* If this is set, the walk is a survey, which tolerates changes. It receives each znode that cannot be read
     * completely, while the session's `error` has the reason. */
    source_visitor *unreadable;
    void *context;
};

/* Fails if the source has no such znode, or if it is ephemeral. */
bool source_has_root(struct source_session *session, struct slice root);
/* Fails unless the root's tree has stayed unchanged. The ensemble's configuration and the znodes below
 * /zookeeper/quota are left out. */
bool source_walk(struct source_session *session, const struct source_plan *plan);

#define SOURCE_QUOTAS "/zookeeper/quota"

#endif
