#include "api/etcd/auth_messages.h"

#include "api/etcd/schema.h"

static const char *const permission_types[] = {"READ", "WRITE", "READWRITE", NULL};
static const struct etcd_field permission_fields[] = {
    {"permType", 1, offsetof(struct etcd_permission, type), .kind = ETCD_KIND_ENUM,
     .values = permission_types},
    {"key", 2, offsetof(struct etcd_permission, key), .kind = ETCD_KIND_BYTES},
    {"range_end", 3, offsetof(struct etcd_permission, range_end), .kind = ETCD_KIND_BYTES},
};
static const struct etcd_type permission_type = {"Permission", sizeof(struct etcd_permission),
                                                 FIELDS(permission_fields)};

static const struct etcd_field options_fields[] = {{"no_password", 1, .kind = ETCD_KIND_BOOL}};
static const struct etcd_type options_type = {"UserAddOptions", sizeof(struct etcd_user_options),
                                              FIELDS(options_fields)};

#define TYPE(id, title, ...)                                                                                 \
    static const struct etcd_field id##_fields[] = {__VA_ARGS__};                                            \
    const struct etcd_type etcd_##id##_type = {title, sizeof(struct etcd_auth_message), FIELDS(id##_fields)}
#define AT(member, what) offsetof(struct etcd_auth_message, member), .kind = ETCD_KIND_##what
#define HEADER AT(header, HEADER), .type = &etcd_header_type
#define OPTIONS AT(options, MESSAGE), .type = &options_type
#define PERMISSIONS AT(permissions, MESSAGE), .type = &permission_type, .repeated = true

TYPE(user_add, "AuthUserAddRequest", {"name", 1, AT(user, STRING)}, {"password", 2, AT(password, STRING)},
     {"options", 3, OPTIONS}, {"hashedPassword", 4, AT(password_hash, STRING)});
TYPE(user_name, "AuthUserRequest", {"name", 1, AT(user, STRING)});
TYPE(user_password, "AuthUserChangePasswordRequest", {"name", 1, AT(user, STRING)},
     {"password", 2, AT(password, STRING)}, {"hashedPassword", 3, AT(password_hash, STRING)});
TYPE(user_grant, "AuthUserGrantRoleRequest", {"user", 1, AT(user, STRING)}, {"role", 2, AT(role, STRING)});
TYPE(user_revoke, "AuthUserRevokeRoleRequest", {"name", 1, AT(user, STRING)}, {"role", 2, AT(role, STRING)});
TYPE(user_roles, "AuthUserGetResponse", {"header", 1, HEADER},
     {"roles", 2, AT(roles, STRING), .repeated = true});

TYPE(role_add, "AuthRoleAddRequest", {"name", 1, AT(role, STRING)});
TYPE(role_name, "AuthRoleRequest", {"role", 1, AT(role, STRING)});
TYPE(role_grant, "AuthRoleGrantPermissionRequest", {"name", 1, AT(role, STRING)},
     {"perm", 2, AT(permission, MESSAGE), .type = &permission_type});
TYPE(role_revoke, "AuthRoleRevokePermissionRequest", {"role", 1, AT(role, STRING)},
     {"key", 2, AT(key, BYTES)}, {"range_end", 3, AT(range_end, BYTES)});
TYPE(role_permissions, "AuthRoleGetResponse", {"header", 1, HEADER}, {"perm", 2, PERMISSIONS});

TYPE(stored_user, "User", {"name", 1, AT(user, BYTES)}, {"password", 2, AT(password_hash, BYTES)},
     {"roles", 3, AT(roles, BYTES), .repeated = true}, {"options", 4, OPTIONS});
TYPE(stored_role, "Role", {"name", 1, AT(role, BYTES)}, {"keyPermission", 2, PERMISSIONS});

struct key_permission etcd_permission_read(const struct etcd_permission *permission)
{
    uint64_t type = (uint32_t)permission->type;
    return (struct key_permission){type < PERMIT_BOTH ? type + 1 : 0, permission->key, permission->range_end};
}

void etcd_permissions_write(struct etcd_auth_message *message, struct list permissions, struct arena *arena)
{
    const struct key_permission *from = permissions.items;
    struct etcd_permission *to = arena_alloc(arena, permissions.count * sizeof *to);
    for (size_t i = 0; i < permissions.count; i++)
        to[i] = (struct etcd_permission){(int32_t)from[i].type - 1, from[i].key, from[i].range_end};
    message->permissions.items = to;
    message->permissions.count = permissions.count;
}
