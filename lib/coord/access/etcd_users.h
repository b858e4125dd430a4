/* The users and roles of the etcd API.
 *
 * The user NAME is the access token etcd:NAME, and the role NAME is the policy etcd:NAME. Their rows are marked, which
 * keeps them apart from whatever an operator has configured, even under such a name:
 * - The operations here change only marked rows. The native API can show and delete those, but not change them.
 * - A user gets rights only from marked policies, and a marked policy gives nothing to any other identity.
 *
 * A node checks a password and derives the user's secret from it (api/etcd/password.h). The first login after a
 * password was set enrolls the digest of that secret. Until then, the token has a digest that no secret matches. */
#ifndef COORDD_COORD_ACCESS_ETCD_USERS_H
#define COORDD_COORD_ACCESS_ETCD_USERS_H

#include "coord/access/access.h"

#define ETCD_NAME_PREFIX "etcd:"
#define ETCD_ROOT ETCD_NAME_PREFIX "root" /* The role with this name has all rights of the etcd API. */
#define ETCD_LEASE_OWNER "(etcd API)" /* This label marks the leases of etcd's clients, also without users. */

enum { ETCD_NAME_MAX = 250, ETCD_PERMISSIONS_MAX = 10000, PASSWORD_HASH_SIZE = 60 };

enum { PERMIT_READ = 1, PERMIT_WRITE, PERMIT_BOTH }; /* etcd's numbers plus one, which makes them bits */
struct key_permission {
    uint64_t type;
    struct slice key, range_end; /* as in etcd's requests */
};
extern const struct record key_permission_record;

/* The arguments of all operations. The names have no prefix. */
struct etcd_auth_args {
    struct slice user, role;
    const struct key_permission *permission;
    struct slice password_hash;
    struct slice salt, digest; /* For etcd.enroll: the salt from etcd.login, and the digest of the secret. */
};

/* The result of the queries. An error that etcd also has is OUTCOME_PRECONDITION_FAILED or OUTCOME_SENSELESS, with
 * etcd's message as its detail. */
struct etcd_auth_result {
    struct list roles;       /* struct slice */
    struct list permissions; /* struct key_permission */
    struct slice password_hash, salt, digest;
};

static inline struct slice etcd_name_of(struct slice stored)
{
    return slice_skip(stored, sizeof ETCD_NAME_PREFIX - 1);
}

/* These take names with the prefix, and find only marked rows. */
bool etcd_user_load(struct apply *apply, struct slice name, struct token_row *row);
bool etcd_role_load(struct apply *apply, struct slice name, struct policy_row *row);
bool etcd_has_role(struct list policies, struct slice name);

extern const struct primitive etcd_auth_primitive;

#endif
