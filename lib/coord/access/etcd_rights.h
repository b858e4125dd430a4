/* What an etcd user may do (etcd_users.h). Its identity has ordinary rules, except that its rights on keys are the
 * ranges of its roles. etcd's write permission is `use` and `manage`. */
#ifndef COORDD_COORD_ACCESS_ETCD_RIGHTS_H
#define COORDD_COORD_ACCESS_ETCD_RIGHTS_H

#include "coord/access/access.h"

struct lease_row;

/* Sets the rules and the key ranges of a user whose name and policies are set. */
void etcd_rights_resolve(struct apply *apply, struct identity *user);

struct key_range {
    struct slice from, to; /* `to` is exclusive, and empty if the range has no end. */
};
/* Returns false unless the operation selects a range of keys. */
bool key_range_of(const struct operation *operation, const void *args, struct key_range *range);
/* These return false for any identity but an etcd user. */
bool etcd_rights_cover(const struct identity *identity, enum may may, struct key_range range);
/* With `prefix`, it needs the right on all paths with that prefix, or with `some` on at least one. */
bool etcd_rights_cover_path(const struct identity *identity, enum may may, struct slice path, bool prefix,
                            bool some);
/* In etcd, a right on all keys of a lease is a right on the lease. That never extends to a native client's lease. */
bool etcd_rights_cover_lease(struct apply *apply, enum may may, const struct lease_row *lease);
/* Whether the caller, which must be an etcd user, may renew the lease and attach keys to it. If not, this responds
 * with an error. */
bool etcd_may_use_lease(struct apply *apply, const struct lease_row *lease);

/* A caller that changes users or roles could become root, so it must have root's rights permanently. Otherwise
 * this responds with an error and returns false. */
bool etcd_may_administer(struct apply *apply);

#endif
