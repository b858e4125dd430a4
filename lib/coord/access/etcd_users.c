/* See etcd_users.h. The operations have the codes 420 to 434, and no HTTP routes. */
#include "coord/access/etcd_users.h"

#include "base/blake2b.h"
#include "coord/access/auth_secrets.h"
#include "coord/access/etcd_rights.h"

#define INVALID_MANAGEMENT SLICE("etcdserver: invalid auth management")

enum { ETCD_AUTH_CODE = 14 };

static const char *const permission_types[] = {"read", "write", "readwrite", NULL};
static const struct field permission_fields[] = {
    FIELD(1, CHOICE, key_permission, type, "type", .choices = permission_types,
          .about = "What the role may do with the keys."),
    FIELD(2, BYTES, key_permission, key, "key", .max = ACCESS_PATH_MAX, .about = "The first key."),
    FIELD(3, BYTES, key_permission, range_end, "range_end", .max = ACCESS_PATH_MAX,
          .about = "The exclusive end of the range. It is empty for one key, and a zero byte for no end."),
};
const struct record key_permission_record = RECORD("key_permission", key_permission, permission_fields);

static const struct field args_fields[] = {
    FIELD(1, TEXT, etcd_auth_args, user, "user", .max = ETCD_NAME_MAX, .about = "The name of the user."),
    FIELD(2, TEXT, etcd_auth_args, role, "role", .max = ETCD_NAME_MAX, .about = "The name of the role."),
    FIELD(3, RECORD, etcd_auth_args, permission, "permission", .record = &key_permission_record,
          .about = "The permission to grant or to revoke."),
    FIELD(4, BYTES, etcd_auth_args, password_hash, "password_hash", .flags = FIELD_HIDDEN),
    FIELD(5, BYTES, etcd_auth_args, salt, "salt", .flags = FIELD_HIDDEN),
    FIELD(6, BYTES, etcd_auth_args, digest, "digest", .flags = FIELD_HIDDEN),
};
static const struct record args_record = RECORD("etcd_auth_args", etcd_auth_args, args_fields);

static const struct field result_fields[] = {
    FIELD(1, TEXTS, etcd_auth_result, roles, "roles", .about = "The roles of the user."),
    FIELD(2, LIST, etcd_auth_result, permissions, "permissions", .record = &key_permission_record,
          .about = "The permissions of the role."),
    FIELD(3, BYTES, etcd_auth_result, password_hash, "password_hash", .flags = FIELD_HIDDEN),
    FIELD(4, BYTES, etcd_auth_result, salt, "salt", .flags = FIELD_HIDDEN),
    FIELD(5, BYTES, etcd_auth_result, digest, "digest", .flags = FIELD_HIDDEN),
};
static const struct record result_record = RECORD("etcd_auth_result", etcd_auth_result, result_fields);

/* --- rows --- */

struct user {
    struct slice name;
    struct token_row row;
};
struct role {
    struct slice name;
    struct policy_row row;
};

bool etcd_user_load(struct apply *apply, struct slice name, struct token_row *row)
{
    struct key key = key_with(KEY_TOKEN, name);
    return row_get(apply, key_slice(&key), &token_row_record, row) && row->password_revision;
}

bool etcd_role_load(struct apply *apply, struct slice name, struct policy_row *row)
{
    struct key key = key_with(KEY_POLICY, name);
    return row_get(apply, key_slice(&key), &policy_row_record, row) && row->is_etcd_role;
}

static void store_user(struct apply *apply, const struct user *user)
{
    struct key key = key_with(KEY_TOKEN, user->name);
    row_put(apply, key_slice(&key), &token_row_record, &user->row);
}

static void store_role(struct apply *apply, struct role *role)
{
    struct key key = key_with(KEY_POLICY, role->name);
    role->row.revision = apply->index;
    row_put(apply, key_slice(&key), &policy_row_record, &role->row);
}

static struct slice stored_name(struct apply *apply, struct slice name)
{
    return access_path(apply->arena, ETCD_NAME_PREFIX, name);
}

/* Returns the number of the sorted names that precede `name`. */
static size_t position_of(struct list names, struct slice name)
{
    const struct slice *items = names.items;
    size_t at = 0;
    while (at < names.count && slice_compare(items[at], name) < 0) at++;
    return at;
}

bool etcd_has_role(struct list policies, struct slice name)
{
    size_t at = position_of(policies, name);
    return at < policies.count && slice_equal(((const struct slice *)policies.items)[at], name);
}

static void insert_item(struct apply *apply, struct list *list, size_t at, const void *item, size_t size)
{
    uint8_t *items = arena_alloc(apply->arena, (list->count + 1) * size);
    if (list->count) memcpy(items, list->items, list->count * size);
    memmove(items + (at + 1) * size, items + at * size, (list->count - at) * size);
    memcpy(items + at * size, item, size);
    *list = (struct list){items, list->count + 1};
}

static void remove_item(struct list *list, size_t at, size_t size)
{
    uint8_t *item = (uint8_t *)list->items + at * size;
    memmove(item, item + size, (--list->count - at) * size);
}

/* --- checks and responses. A function that returns false has responded with an error. --- */

static bool fail(struct apply *apply, const char *message)
{
    apply_reject(apply, OUTCOME_PRECONDITION_FAILED, slice_text(message));
    return false;
}

static void respond_changed(struct apply *apply)
{
    access_changed(apply);
    apply_answer(apply, OUTCOME_OK, NULL, NULL);
}

static void respond(struct apply *apply, const struct etcd_auth_result *result)
{
    struct etcd_auth_result *copy = arena_alloc(apply->arena, sizeof *copy);
    *copy = *result;
    apply_answer(apply, OUTCOME_OK, &result_record, copy);
}

static bool find_user(struct apply *apply, const struct etcd_auth_args *args, struct user *user)
{
    user->name = stored_name(apply, args->user);
    return etcd_user_load(apply, user->name, &user->row) || fail(apply, "etcdserver: user name not found");
}

static bool find_role(struct apply *apply, const struct etcd_auth_args *args, struct role *role)
{
    role->name = stored_name(apply, args->role);
    return etcd_role_load(apply, role->name, &role->row) || fail(apply, "etcdserver: role name not found");
}

static bool is_new_name(struct apply *apply, enum key_kind kind, struct slice name)
{
    struct key key = key_with(kind, name);
    if (!etcd_name_of(name).size)
        return apply_invalid(apply, kind == KEY_TOKEN ? SLICE("etcdserver: user name is empty")
                                                      : SLICE("etcdserver: role name is empty"));
    for (size_t i = 0; i < name.size; i++)
        if (name.data[i] < ' ' || name.data[i] == 0x7f)
            return apply_invalid(apply, SLICE("coordd: a name cannot contain control characters"));
    return !rows_has(apply->rows, key_slice(&key)) ||
           fail(apply, kind == KEY_TOKEN ? "etcdserver: user name already exists"
                                         : "etcdserver: role name already exists");
}

/* As in etcd, root must remain while authentication is enabled. */
static bool may_remove(struct apply *apply, struct slice name)
{
    return !access_is_on_for_etcd(apply->rows) || !slice_is(name, ETCD_ROOT) ||
           apply_invalid(apply, INVALID_MANAGEMENT);
}

/* --- authentication --- */

static void enable(struct apply *apply, const void *args)
{
    (void)args;
    struct token_row root;
    if (!etcd_may_administer(apply)) return;
    if (!etcd_user_load(apply, SLICE(ETCD_ROOT), &root)) {
        fail(apply, "etcdserver: root user does not exist");
    } else if (!etcd_has_role(root.policies, SLICE(ETCD_ROOT))) {
        fail(apply, "etcdserver: root user does not have root role");
    } else {
        access_set_enabled_for_etcd(apply, true);
        respond_changed(apply);
    }
}

static void disable(struct apply *apply, const void *args)
{
    (void)args;
    if (!etcd_may_administer(apply)) return;
    if (access_is_on(apply->rows)) {
        fail(apply, "coordd: the operator has turned on access control, and the etcd API cannot turn it off");
        return;
    }
    access_set_enabled_for_etcd(apply, false);
    respond_changed(apply);
}

/* It differs each time a password is set. It also serves as the digest that no secret matches. */
static struct slice salt_of(struct apply *apply, const struct user *user)
{
    struct buffer input = {0};
    buffer_add_varint(&input, user->row.password_revision);
    buffer_add_sized(&input, user->name);
    buffer_add_slice(&input, user->row.password_hash);
    struct blake2b salt = blake2b(buffer_slice(&input));
    buffer_free(&input);
    return arena_copy(apply->arena, slice_of(salt.bytes, sizeof salt.bytes));
}

static struct slice current_digest(const struct token_row *row)
{
    const struct token_secret *secrets = row->secrets.items;
    return row->secrets.count ? secrets[row->secrets.count - 1].digest : row->digest;
}

static void replace_secret(struct apply *apply, struct user *user, struct slice digest)
{
    struct slice error = secrets_rotate(apply, user->name, &user->row, digest, 0);
    if (error.size) {
        apply_invalid(apply, error);
        return;
    }
    store_user(apply, user);
    respond_changed(apply);
}

static void login(struct apply *apply, const void *args)
{
    struct user user;
    if (!access_is_on(apply->rows) && !access_is_on_for_etcd(apply->rows))
        fail(apply, "etcdserver: authentication is not enabled");
    else if (find_user(apply, args, &user))
        respond(apply, &(struct etcd_auth_result){.password_hash = user.row.password_hash,
                                                  .salt = salt_of(apply, &user),
                                                  .digest = current_digest(&user.row)});
}

static void enroll(struct apply *apply, const void *arguments)
{
    const struct etcd_auth_args *args = arguments;
    struct user user;
    if (!find_user(apply, args, &user)) return;
    if (slice_equal(current_digest(&user.row), args->digest))
        apply_answer(apply, OUTCOME_OK, NULL, NULL);
    else if (slice_equal(current_digest(&user.row), args->salt))
        replace_secret(apply, &user, args->digest);
    else
        fail(apply, "coordd: the password has changed");
}

/* --- users --- */

static void user_add(struct apply *apply, const void *arguments)
{
    const struct etcd_auth_args *args = arguments;
    const struct identity *creator = access_identity(apply);
    struct user user = {stored_name(apply, args->user),
                        {.created_ms = apply->time_ms,
                         .created = apply->index,
                         .account = access_inherited_account(apply),
                         .by = creator ? creator->name : (struct slice){0},
                         .password_revision = apply->index,
                         .password_hash = args->password_hash}};
    if (!etcd_may_administer(apply) || !is_new_name(apply, KEY_TOKEN, user.name)) return;
    user.row.digest = salt_of(apply, &user);
    struct key credential = key_with(KEY_CREDENTIAL, user.row.digest);
    rows_put(apply->rows, key_slice(&credential), user.name);
    store_user(apply, &user);
    access_require_callers(apply);
    respond_changed(apply);
}

static void user_get(struct apply *apply, const void *arguments)
{
    const struct etcd_auth_args *args = arguments;
    struct user user = {.name = stored_name(apply, args->user)};
    bool own = apply->restricted && slice_equal(apply->identity->name, user.name);
    if (!own && !access_allows(apply, MAY_READ, access_path(apply->arena, "/auth/tokens/", user.name)))
        return;
    if (!find_user(apply, args, &user)) return;
    struct slice *roles = user.row.policies.items;
    for (size_t i = 0; i < user.row.policies.count; i++) roles[i] = etcd_name_of(roles[i]);
    respond(apply, &(struct etcd_auth_result){.roles = user.row.policies});
}

static void user_delete(struct apply *apply, const void *args)
{
    struct user user;
    if (!etcd_may_administer(apply) || !find_user(apply, args, &user) || !may_remove(apply, user.name))
        return;
    struct key key = key_with(KEY_TOKEN, user.name);
    rows_delete(apply->rows, key_slice(&key));
    secrets_delete(apply, user.name, &user.row);
    respond_changed(apply);
}

static void user_password(struct apply *apply, const void *arguments)
{
    const struct etcd_auth_args *args = arguments;
    struct user user;
    if (!etcd_may_administer(apply) || !find_user(apply, args, &user)) return;
    user.row.password_hash = args->password_hash;
    user.row.password_revision = apply->index;
    user.row.rotated_ms = apply->time_ms;
    replace_secret(apply, &user, salt_of(apply, &user));
}

static void user_grant(struct apply *apply, const void *arguments)
{
    const struct etcd_auth_args *args = arguments;
    struct user user;
    struct role role = {.name = SLICE(ETCD_ROOT)};
    struct list *roles = &user.row.policies;
    if (!etcd_may_administer(apply) || !find_user(apply, args, &user)) return;
    if (!slice_is(args->role, "root") && !find_role(apply, args, &role)) return;
    if (!etcd_has_role(*roles, role.name))
        insert_item(apply, roles, position_of(*roles, role.name), &role.name, sizeof role.name);
    if (roles->count > ACCESS_POLICIES_MAX) {
        fail(apply, "coordd: a user can have at most 100 roles; combine some of them");
        return;
    }
    store_user(apply, &user);
    respond_changed(apply);
}

/* Returns whether the user had the role. */
static bool take_role(struct apply *apply, struct user *user, struct slice role)
{
    if (!etcd_has_role(user->row.policies, role)) return false;
    remove_item(&user->row.policies, position_of(user->row.policies, role), sizeof role);
    store_user(apply, user);
    return true;
}

static void user_revoke(struct apply *apply, const void *arguments)
{
    const struct etcd_auth_args *args = arguments;
    struct user user;
    if (!etcd_may_administer(apply) || !find_user(apply, args, &user)) return;
    if (slice_is(args->role, "root") && !may_remove(apply, user.name)) return;
    if (take_role(apply, &user, stored_name(apply, args->role)))
        respond_changed(apply);
    else
        fail(apply, "etcdserver: role is not granted to the user");
}

/* --- roles --- */

static void role_add(struct apply *apply, const void *arguments)
{
    const struct etcd_auth_args *args = arguments;
    struct role role = {stored_name(apply, args->role), {.is_etcd_role = true}};
    if (!etcd_may_administer(apply) || !is_new_name(apply, KEY_POLICY, role.name)) return;
    store_role(apply, &role);
    respond_changed(apply);
}

static void role_get(struct apply *apply, const void *arguments)
{
    const struct etcd_auth_args *args = arguments;
    struct role role = {.name = stored_name(apply, args->role)};
    bool own = apply->restricted && apply->identity->is_etcd_user &&
               etcd_has_role(apply->identity->policies, role.name);
    if (!own && !access_allows(apply, MAY_READ, access_path(apply->arena, "/auth/policies/", role.name)))
        return;
    if (!find_role(apply, args, &role)) return;
    if (slice_is(role.name, ETCD_ROOT)) {
        struct key_permission all = {PERMIT_BOTH, SLICE(""), SLICE("\0")};
        role.row.permissions.count = 0;
        insert_item(apply, &role.row.permissions, 0, &all, sizeof all);
    }
    respond(apply, &(struct etcd_auth_result){.permissions = role.row.permissions});
}

static void role_delete(struct apply *apply, const void *arguments)
{
    const struct etcd_auth_args *args = arguments;
    struct role role = {.name = stored_name(apply, args->role)};
    if (!etcd_may_administer(apply) || !may_remove(apply, role.name) || !find_role(apply, args, &role))
        return;
    struct key own = key_with(KEY_POLICY, role.name), from = key_with(KEY_TOKEN, SLICE(ETCD_NAME_PREFIX));
    size_t head = from.size;
    rows_delete(apply->rows, key_slice(&own));
    for (struct slice key, value; rows_next(apply->rows, &from, head, &key, &value);) {
        struct user user = {.name = arena_copy(apply->arena, slice_skip(key, 1))};
        if (etcd_user_load(apply, user.name, &user.row)) take_role(apply, &user, role.name);
    }
    respond_changed(apply);
}

/* Returns whether the role has a permission for the same keys. *at is its position, or the place for a new one. */
static bool find_permission(struct list permissions, const struct key_permission *wanted, size_t *at)
{
    const struct key_permission *items = permissions.items;
    for (*at = 0; *at < permissions.count && slice_compare(items[*at].key, wanted->key) <= 0; ++*at)
        if (slice_equal(items[*at].key, wanted->key) && slice_equal(items[*at].range_end, wanted->range_end))
            return true;
    return false;
}

/* etcd 3.4 grants all keys with an empty first key, so that is valid in a range. */
static bool is_valid(struct apply *apply, const struct key_permission *permission)
{
    if (!permission) {
        apply_invalid(apply, SLICE("etcdserver: permission not given"));
        return false;
    }
    struct slice key = permission->key, end = permission->range_end;
    bool has_keys = end.size ? slice_compare(key, end) < 0 || slice_equal(end, SLICE("\0")) : key.size > 0;
    return (has_keys && permission->type) || apply_invalid(apply, INVALID_MANAGEMENT);
}

static bool is_within_limits(struct apply *apply, struct list permissions)
{
    const struct key_permission *items = permissions.items;
    size_t bytes = 0;
    for (size_t i = 0; i < permissions.count; i++) bytes += items[i].key.size + items[i].range_end.size;
    return (permissions.count <= ETCD_PERMISSIONS_MAX && bytes <= ACCESS_PATHS_MAX) ||
           fail(apply, "coordd: a role can have at most 10,000 permissions, with 500,000 bytes of keys; "
                       "split the role");
}

static void role_grant(struct apply *apply, const void *arguments)
{
    const struct etcd_auth_args *args = arguments;
    struct role role;
    struct list *permissions = &role.row.permissions;
    size_t at;
    if (!etcd_may_administer(apply) || !is_valid(apply, args->permission) || !find_role(apply, args, &role))
        return;
    if (find_permission(*permissions, args->permission, &at))
        remove_item(permissions, at, sizeof *args->permission);
    insert_item(apply, permissions, at, args->permission, sizeof *args->permission);
    if (!is_within_limits(apply, *permissions)) return;
    store_role(apply, &role);
    respond_changed(apply);
}

static void role_revoke(struct apply *apply, const void *arguments)
{
    const struct etcd_auth_args *args = arguments;
    struct role role;
    size_t at;
    if (!etcd_may_administer(apply) || !find_role(apply, args, &role)) return;
    if (!args->permission || !find_permission(role.row.permissions, args->permission, &at)) {
        fail(apply, "etcdserver: permission is not granted to the role");
        return;
    }
    remove_item(&role.row.permissions, at, sizeof *args->permission);
    store_role(apply, &role);
    respond_changed(apply);
}

/* --- table --- */

#define OPERATION(number, function, text, ...)                                                               \
    {                                                                                                        \
        .code = (number), .name = "etcd." #function, .level = 8, .args = &args_record, .apply = (function),  \
        .about = (text), .outcomes = "ok precondition_failed senseless", __VA_ARGS__                         \
    }
#define COMMAND .kind = OPERATION_COMMAND, .effect = EFFECT_NEUTRAL
#define QUERY .kind = OPERATION_QUERY, .result = &result_record
#define CHANGES_ALL COMMAND, .may = MAY_MANAGE, .on = "/auth/tokens/etcd:*"
#define CHANGES_USER COMMAND, .may = MAY_MANAGE, .on = "/auth/tokens/etcd:{user}"
#define CHANGES_ROLE COMMAND, .may = MAY_MANAGE, .on = "/auth/policies/etcd:{role}"

static const struct operation operations[] = {
    OPERATION(420, enable, "Requires credentials on the etcd port.", CHANGES_ALL),
    OPERATION(421, disable, "Stops requiring credentials on the etcd port.", CHANGES_ALL),
    /* A node calls these two with its own authority. */
    OPERATION(422, login, "Returns what a node needs to check a password.", QUERY, .may = MAY_USE,
              .on = "/auth"),
    OPERATION(423, enroll, "Stores the digest of a user's secret.", COMMAND, .may = MAY_USE, .on = "/auth"),
    OPERATION(424, user_add, "Creates a user.", CHANGES_USER, .flags = OPERATION_GROWS),
    OPERATION(425, user_get, "Returns the roles of a user.", QUERY, .may = MAY_ANYBODY),
    OPERATION(426, user_delete, "Deletes a user.", CHANGES_USER),
    OPERATION(427, user_password, "Sets the password of a user.", CHANGES_USER),
    OPERATION(428, user_grant, "Grants a role to a user.", CHANGES_USER, .flags = OPERATION_GROWS),
    OPERATION(429, user_revoke, "Revokes a role from a user.", CHANGES_USER),
    OPERATION(430, role_add, "Creates a role.", CHANGES_ROLE, .flags = OPERATION_GROWS),
    OPERATION(431, role_get, "Returns the permissions of a role.", QUERY, .may = MAY_ANYBODY),
    OPERATION(432, role_delete, "Deletes a role, and revokes it from all users.", CHANGES_ROLE),
    OPERATION(433, role_grant, "Grants a permission to a role.", CHANGES_ROLE, .flags = OPERATION_GROWS),
    OPERATION(434, role_revoke, "Revokes a permission from a role.", CHANGES_ROLE),
};

const struct primitive etcd_auth_primitive = {
    .name = "etcd",
    .code = ETCD_AUTH_CODE,
    .operations = operations,
    .operation_count = sizeof operations / sizeof *operations,
};
