/* The messages about users and roles, in the Auth service and in etcd's database. See messages.h. */
#ifndef COORDD_API_ETCD_AUTH_MESSAGES_H
#define COORDD_API_ETCD_AUTH_MESSAGES_H

#include "api/etcd/messages.h"
#include "coord/access/etcd_users.h"

struct etcd_permission {
    int32_t type;
    struct slice key, range_end;
};

struct etcd_user_options {
    bool no_password;
};

/* Each of the types below has a few of these fields. */
struct etcd_auth_message {
    struct etcd_header header;
    struct slice user, role, password, password_hash, key, range_end;
    const struct etcd_user_options *options;
    const struct etcd_permission *permission;
    ETCD_LIST(struct slice) roles;
    ETCD_LIST(struct etcd_permission) permissions;
};

extern const struct etcd_type etcd_user_add_type, etcd_user_name_type, etcd_user_password_type,
    etcd_user_grant_type, etcd_user_revoke_type, etcd_user_roles_type, etcd_role_add_type,
    etcd_role_name_type, etcd_role_grant_type, etcd_role_revoke_type, etcd_role_permissions_type,
    etcd_stored_user_type, etcd_stored_role_type;

/* An unknown type becomes 0, which no role accepts. */
struct key_permission etcd_permission_read(const struct etcd_permission *permission);
/* Sets message->permissions from a list of struct key_permission. The keys are not copied. */
void etcd_permissions_write(struct etcd_auth_message *message, struct list permissions, struct arena *arena);

#endif
