/* `key_ranges` is sorted by the first key. Each item is a permission's type, and then `from` and `to` with their
 * sizes. */
#include "coord/access/etcd_rights.h"

#include "base/min_max.h"
#include "coord/access/auth_delegation.h"
#include "coord/access/etcd_users.h"
#include "coord/access/rule_set.h"
#include "coord/budget.h"
#include "coord/codec/record_field.h"
#include "coord/lease/lease.h"
#include "coord/store/derived.h"

#include <stdlib.h>

/* --- resolving --- */

static int by_key(const void *a, const void *b)
{
    return slice_compare(((const struct key_permission *)a)->key, ((const struct key_permission *)b)->key);
}

static void pack(const struct key_permission *permission, struct buffer *out)
{
    buffer_add_varint(out, permission->type);
    buffer_add_sized(out, permission->key);
    if (permission->range_end.size) {
        buffer_add_sized(out,
                         slice_equal(permission->range_end, SLICE("\0")) ? SLICE("") : permission->range_end);
    } else {
        buffer_add_varint(out, permission->key.size + 1);
        buffer_add_slice(out, permission->key);
        buffer_add_byte(out, 0);
    }
}

/* The order of equal keys depends on qsort, but no decision depends on that order. */
static void derive_ranges(struct rows *rows, struct slice name, struct buffer *value)
{
    struct arena arena = {0};
    struct apply reading = {.rows = rows, .arena = &arena};
    struct buffer all = {0};
    struct token_row user;
    struct policy_row role;
    CHECK(etcd_user_load(&reading, name, &user));
    if (etcd_has_role(user.policies, SLICE(ETCD_ROOT)))
        pack(&(struct key_permission){PERMIT_BOTH, SLICE(""), SLICE("\0")}, value);
    for (size_t i = 0; i < user.policies.count; i++)
        if (etcd_role_load(&reading, ((const struct slice *)user.policies.items)[i], &role))
            buffer_add(&all, role.permissions.items, role.permissions.count * sizeof(struct key_permission));
    struct key_permission *permissions = (void *)all.data;
    size_t count = all.size / sizeof *permissions;
    if (count) qsort(permissions, count, sizeof *permissions, by_key);
    for (size_t i = 0; i < count; i++) pack(&permissions[i], value);
    buffer_free(&all);
    arena_free(&arena);
}

static const struct {
    const char *path, *verb;
} root_rules[] = {
    {"/kv/*", "read"},
    {"/kv/*", "use"},
    {"/kv/*", "manage"},
    {"/leases/*", "read"},
    {"/auth/tokens/etcd:*", "read"},
    {"/auth/tokens/etcd:*", "manage"},
    {"/auth/policies/etcd:*", "read"},
    {"/auth/policies/etcd:*", "manage"},
};
enum { ROOT_RULES = sizeof root_rules / sizeof *root_rules };

static void add_rule(struct buffer *set, const char *path, const char *verb)
{
    struct slice may = slice_text(verb);
    rule_set_pack((struct list){&(struct access_rule){slice_text(path), {&may, 1}}, 1}, set);
}

void etcd_rights_resolve(struct apply *apply, struct identity *user)
{
    uint8_t room[512];
    struct buffer rules = BUFFER_ON(room);
    add_rule(&rules, "/cluster", "read");
    if (etcd_has_role(user->policies, SLICE(ETCD_ROOT))) {
        for (size_t i = 0; i < ROOT_RULES; i++) add_rule(&rules, root_rules[i].path, root_rules[i].verb);
        /* A snapshot contains the native objects, and the members serve the native clients. */
        if (!access_is_on(apply->rows)) add_rule(&rules, "/cluster", "operate");
    }
    user->rules = arena_copy(apply->arena, buffer_slice(&rules));
    user->key_ranges = rows_derive(apply->rows, derive_ranges, user->name, apply->arena);
    budget_move(apply, user->key_ranges.size);
    buffer_free(&rules);
}

bool etcd_may_administer(struct apply *apply)
{
    for (size_t i = 0; i < ROOT_RULES; i++) {
        struct slice may = slice_text(root_rules[i].verb);
        struct access_rule rule = {slice_text(root_rules[i].path), {&may, 1}};
        if (!auth_may_grant_rules(apply, (struct list){&rule, 1})) return false;
    }
    return !auth_latest_expiry_ms(apply) ||
           apply_reject(apply, OUTCOME_FORBIDDEN,
                        SLICE("a credential that expires cannot change users or roles"));
}

/* --- keys --- */

static struct slice argument(const struct operation *operation, const void *args, const char *name)
{
    const struct field *field = record_field(operation->args, slice_text(name));
    return field ? slice_at(field, args) : (struct slice){0};
}

bool key_range_of(const struct operation *operation, const void *args, struct key_range *range)
{
    if (!(operation->flags & OPERATION_KEY_RANGE) || argument(operation, args, "key").size) return false;
    *range = (struct key_range){argument(operation, args, "from"), argument(operation, args, "to")};
    return true;
}

/* Consumes the ranges up to the next one that grants `may`. */
static bool next_range(struct slice *rest, enum may may, struct key_range *range)
{
    for (uint64_t type; may != MAY_OPERATE && take_varint(rest, &type);) {
        CHECK(take_sized(rest, &range->from) && take_sized(rest, &range->to));
        if (type & (may < MAY_USE ? PERMIT_READ : PERMIT_WRITE)) return true;
    }
    return false;
}

static bool ends_after(struct key_range range, struct slice key)
{
    return !range.to.size || slice_compare(range.to, key) > 0;
}

/* An empty range needs the right on its first key. */
bool etcd_rights_cover(const struct identity *identity, enum may may, struct key_range range)
{
    struct slice rest = identity->key_ranges, missing = range.from.size ? range.from : SLICE("\0");
    for (struct key_range own; next_range(&rest, may, &own) && slice_compare(own.from, missing) <= 0;) {
        if (!ends_after(own, missing)) continue;
        if (!own.to.size || !ends_after(range, own.to)) return true;
        missing = own.to;
    }
    return false;
}

static bool overlaps(const struct identity *identity, enum may may, struct key_range range)
{
    struct slice rest = identity->key_ranges;
    for (struct key_range own; next_range(&rest, may, &own);)
        if (ends_after(own, range.from) && ends_after(range, own.from)) return true;
    return false;
}

bool etcd_rights_cover_path(const struct identity *identity, enum may may, struct slice path, bool prefix,
                            bool some)
{
    if (!slice_starts_with(path, SLICE("/kv/")) || path.size > ROW_KEY_MAX) return false;
    struct slice key = slice_skip(path, strlen("/kv/"));
    if (!prefix) return etcd_rights_cover(identity, may, (struct key_range){key, key});
    struct long_key end;
    long_key_set(&end, key);
    while (end.size && end.bytes[end.size - 1] == 0xff) end.size--;
    if (end.size) end.bytes[end.size - 1]++;
    struct key_range range = {key, long_key_slice(&end)};
    return some ? overlaps(identity, may, range) : etcd_rights_cover(identity, may, range);
}

/* --- leases --- */

/* The path of a key is escaped, but its tag is the key itself. */
static bool is_key(struct apply *apply, uint8_t primitive, struct slice tag)
{
    const struct primitive *owner = primitive_by_code(primitive);
    struct arena mark = *apply->arena;
    bool found = owner && owner->path && slice_starts_with(owner->path(apply, tag), SLICE("/kv/"));
    arena_rewind(apply->arena, mark);
    return found;
}

/* Every renewal and put may need this, so it inspects only the first attached key in each of the user's ranges. */
static bool covers_attachments(struct apply *apply, enum may may, uint64_t lease)
{
    struct long_key from;
    const size_t head = long_key_numbered(&from, KEY_ATTACHMENT, lease).size;
    struct slice rest = apply->identity->key_ranges;
    for (struct slice row, value; rows_next_long(apply->rows, &from, head, &row, &value);) {
        uint8_t primitive = from.bytes[head];
        struct slice key = slice_skip(slice_of(from.bytes, row.size), ATTACHMENT_HEAD);
        struct key_range own;
        budget_spend(apply, BUDGET_ATTACHMENT);
        do {
            if (!next_range(&rest, may, &own)) return false;
        } while (!ends_after(own, key));
        if (slice_compare(own.from, key) > 0 || !is_key(apply, primitive, key)) return false;
        /* What remains of a long bound is still longer than any key. */
        own.to.size = lesser(own.to.size, ROW_KEY_MAX - ATTACHMENT_HEAD);
        long_key_tagged(&from, KEY_ATTACHMENT, lease, (uint8_t)(primitive + !own.to.size), own.to);
    }
    return true;
}

/* Of the leases without an owner, only those with an alias are known to come from etcd or its clients. The lease
 * of a deleted user cannot be told from that of a deleted token. */
static bool is_etcd_lease(struct apply *apply, const struct lease_row *lease)
{
    struct token_row owner;
    if (lease->kind != LEASE_NAMED) return false;
    if (!access_is_on(apply->rows)) return true;
    if (!lease->by.size) return lease->alias != 0;
    return slice_starts_with(lease->by, SLICE(ETCD_NAME_PREFIX)) &&
           etcd_user_load(apply, lease->by, &owner) && owner.created <= lease->id >> LEASE_ENTRY_BITS;
}

bool etcd_rights_cover_lease(struct apply *apply, enum may may, const struct lease_row *lease)
{
    return apply->restricted && apply->identity->is_etcd_user && is_etcd_lease(apply, lease) &&
           covers_attachments(apply, may, lease->id);
}

bool etcd_may_use_lease(struct apply *apply, const struct lease_row *lease)
{
    if (lease->by.size && access_owns(apply, lease->by, lease->id >> LEASE_ENTRY_BITS)) return true;
    if (lease->by.size && !is_etcd_lease(apply, lease))
        return access_is_own(apply, lease->by, lease->id >> LEASE_ENTRY_BITS);
    return covers_attachments(apply, MAY_USE, lease->id) ||
           apply_reject(apply, OUTCOME_FORBIDDEN,
                        SLICE("the user needs write permission on all keys of the lease"));
}
