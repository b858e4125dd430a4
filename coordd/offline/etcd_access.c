/* Imports the users and roles of an etcd snapshot through the operations of the Auth service, so the same limits
 * apply. Whatever those reject is reported and left out, which can only take rights away. */
#include "api/etcd/auth_messages.h"
#include "api/etcd/password.h"
#include "coord/codec/record_bounds.h"
#include "coordd/offline/etcd_snapshot.h"

enum { QUOTED_MAX = 200, WARNINGS_MAX = 1000 };

struct import {
    struct etcd_snapshot *snapshot;
    struct rows *rows;
    struct arena decoded, arena;
    size_t users, roles, warnings;
};

void etcd_snapshot_quote(struct buffer *out, struct slice bytes)
{
    buffer_add_byte(out, '"');
    for (size_t end = out->size + QUOTED_MAX; bytes.size && out->size < end; bytes = slice_skip(bytes, 1)) {
        uint8_t byte = bytes.data[0];
        if (byte < ' ' || byte > '~' || byte == '"' || byte == '\\')
            buffer_printf(out, "\\x%02x", byte);
        else
            buffer_add_byte(out, byte);
    }
    buffer_add_text(out, bytes.size ? "\"..." : "\"");
}

static void warn(struct import *import, const char *what, struct slice name, struct slice why)
{
    struct buffer *out = &import->snapshot->access;
    if (import->warnings++ == WARNINGS_MAX) buffer_add_text(out, "Further warnings are omitted.\n");
    if (import->warnings > WARNINGS_MAX) return;
    buffer_printf(out, "warning: %s ", what);
    etcd_snapshot_quote(out, name);
    buffer_printf(out, " was not imported: %.*s\n", SLICE_ARGS(why));
}

static void begin(struct import *import, struct apply *apply)
{
    arena_reset(&import->arena);
    apply_begin(apply, import->rows, &import->arena, import->snapshot->revision, 1,
                import->snapshot->time_ms);
}

static bool run(struct import *import, const char *name, const struct etcd_auth_args *args, const char *what)
{
    const struct operation *operation = operation_by_name(slice_text(name));
    struct apply apply;
    begin(import, &apply);
    struct slice error = record_check_bounds(operation->args, args, apply.arena);
    if (!error.size) {
        operation->apply(&apply, args);
        error = apply.answers.first->detail;
    }
    if (error.size) warn(import, what, args->user.size ? args->user : args->role, error);
    return !error.size;
}

static const struct etcd_auth_message *decode(struct import *import, const struct etcd_type *type,
                                              struct slice value)
{
    struct etcd_decode_error error;
    arena_reset(&import->decoded);
    return etcd_decode_protobuf(type, value, &import->decoded, &error);
}

static bool take_role(void *context, struct slice name, struct slice value)
{
    struct import *import = context;
    const struct etcd_auth_message *role = decode(import, &etcd_stored_role_type, value);
    if (!role) return false;
    if (!run(import, "etcd.role_add", &(struct etcd_auth_args){.role = name}, "the role")) return true;
    import->roles++;
    for (size_t i = 0; i < role->permissions.count; i++) {
        struct key_permission permission = etcd_permission_read(&role->permissions.items[i]);
        /* etcd can store the same range twice, and then both permissions apply. They are sorted by key. */
        for (size_t j = i; j-- && slice_equal(role->permissions.items[j].key, permission.key);)
            if (slice_equal(role->permissions.items[j].range_end, permission.range_end))
                permission.type |= etcd_permission_read(&role->permissions.items[j]).type;
        run(import, "etcd.role_grant", &(struct etcd_auth_args){.role = name, .permission = &permission},
            "a permission of the role");
        if (!import->snapshot->progress(import->snapshot->context)) return false;
    }
    return import->snapshot->progress(import->snapshot->context);
}

static bool take_user(void *context, struct slice name, struct slice value)
{
    struct import *import = context;
    const struct etcd_auth_message *user = decode(import, &etcd_stored_user_type, value);
    if (!user) return false;
    bool has_password = user->password_hash.size && !(user->options && user->options->no_password);
    struct etcd_auth_args args = {.user = name};
    if (has_password && password_hash_is_valid(user->password_hash)) args.password_hash = user->password_hash;
    if (!run(import, "etcd.user_add", &args, "the user")) return true;
    import->users++;
    if (has_password && !args.password_hash.size)
        warn(import, "the password of the user", name,
             SLICE("it needs a bcrypt hash with a cost of at most 16"));
    for (size_t i = 0; i < user->roles.count; i++) {
        args.role = user->roles.items[i];
        run(import, "etcd.user_grant", &args, "a role of the user");
    }
    return import->snapshot->progress(import->snapshot->context);
}

/* Authentication stays enabled even if root could not be imported. */
static bool take_setting(void *context, struct slice name, struct slice value)
{
    struct apply apply;
    begin(context, &apply);
    if (slice_is(name, "authEnabled") && slice_is(value, "\1")) access_set_enabled_for_etcd(&apply, true);
    return true;
}

bool etcd_snapshot_import_access(struct etcd_snapshot *snapshot, struct rows *rows)
{
    struct import import = {.snapshot = snapshot, .rows = rows};
    bool good = bolt_each(&snapshot->bolt, "authRoles", take_role, &import) != BOLT_FAILED &&
                bolt_each(&snapshot->bolt, "authUsers", take_user, &import) != BOLT_FAILED &&
                bolt_each(&snapshot->bolt, "auth", take_setting, &import) != BOLT_FAILED;
    if (import.users || import.roles || import.warnings)
        buffer_printf(&snapshot->access, "Imported %zu user%s and %zu role%s.\n", import.users,
                      import.users == 1 ? "" : "s", import.roles, import.roles == 1 ? "" : "s");
    else
        buffer_add_text(&snapshot->access, "The snapshot has no users or roles.\n");
    if (access_is_on_for_etcd(rows))
        buffer_add_text(&snapshot->access,
                        "etcd required authentication, and so does the etcd port. The native API serves keys "
                        "and backups only to clients with credentials, or on a Unix socket.\n");
    else if (import.users)
        buffer_add_text(&snapshot->access,
                        "warning: etcd had authentication disabled, so its users protect nothing. All ports "
                        "accept clients without a login unless you start coordd with --admin-token-file.\n");
    arena_free(&import.decoded);
    arena_free(&import.arena);
    return good;
}
