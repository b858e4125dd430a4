/* Walks the tree of a ZooKeeper server. Its memory depends on the longest lists of children, and not on the size
 * of the tree. */
#ifndef COORDD_ZOOKEEPER_SOURCE_SOURCE_WALK_H
#define COORDD_ZOOKEEPER_SOURCE_SOURCE_WALK_H

#include "coord/primitive/znode/znode_transfer.h"
#include "coordd/zookeeper_source/source_session.h"

/* Returns false to end the walk. The znode is valid only during the call. */
typedef bool source_visitor(void *context, const struct znode_copy *znode);

/* Passes each znode to `copy`, parents first, and fails unless the tree has stayed unchanged. If that takes a
 * second walk, `recheck` receives each path and stat again. The ensemble's configuration and the znodes below
 * /zookeeper/quota are left out. */
bool source_walk(struct source_session *session, source_visitor *copy, source_visitor *recheck,
                 void *context);

#define SOURCE_QUOTAS "/zookeeper/quota"

#endif
