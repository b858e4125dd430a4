/* ZooKeeper sessions. Each is a lease with one attachment, and a row that names its current connection. */
#ifndef COORDD_COORD_PRIMITIVE_ZNODE_ZNODE_SESSION_H
#define COORDD_COORD_PRIMITIVE_ZNODE_ZNODE_SESSION_H

#include "coord/lease/lease.h"
#include "coord/primitive/znode/znode.h"

struct znode_session {
    uint64_t connection; /* The entry of the last znode.connect. */
    struct slice password, client;
    struct lease_row lease;
};

/* Returns false if the session is not open. */
bool znode_session_load(struct apply *apply, uint64_t id, struct znode_session *session);
/* Whether the call comes from the current connection of an open session. Otherwise it responds with an error. */
bool znode_session_admits(struct apply *apply, const struct znode_call *call);
/* Whether clients may see that part of the tree. Otherwise it responds with an error. */
bool znode_tree_is_served(struct apply *apply, struct slice path);
/* Lists the paths of the session's ephemeral znodes that begin with `prefix`. It stops at `max` or at MOVED_STOP. */
struct list znode_session_paths(struct apply *apply, uint64_t id, struct slice prefix, size_t max);

extern const struct record znode_connect_record, znode_connected_record;
void znode_connect(struct apply *apply, const void *arguments);
void znode_renews(struct apply *apply, const void *arguments);
void znode_renewed(struct apply *apply, const void *arguments, const struct renewal *renewals, size_t count);
void znode_lease_ended(struct apply *apply, uint64_t lease, struct slice tag, enum end_reason reason);
void znode_deferred(struct apply *apply, struct slice tag);

#endif
