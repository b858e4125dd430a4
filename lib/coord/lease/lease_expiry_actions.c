/* The on_expire actions of a lease: operations that its creator stored, and that run when the lease
 * expires. They run atomically in the entry of the expiry, after all attachments have been released. They
 * do not run if the lease is released or revoked.
 *
 * Row: KEY_ON_EXPIRE, lease -> on_expire. It is attached to the lease with an empty tag. */
#include "coord/lease/lease.h"

#include "base/check.h"
#include "base/hash.h"
#include "coord/access/access_later.h"
#include "coord/access/configuration_rights.h"
#include "coord/footprint.h"
#include "coord/gap/gap_denial.h"
#include "coord/gap/protected_since.h"
#include "coord/store/key.h"
#include "coord/level.h"
#include "coord/lease/lease_clock.h"
#include "coord/lease/lease_expiry_actions.h"
#include "coord/txn/txn.h"

enum { WORK_OPERATION = 3, WORK_BYTES = 1024 /* This many bytes cost one unit of work. */ };

struct on_expire {
    struct slice owner;
    struct list operations;  /* struct operation_item */
    const struct caller *by; /* The caller that stored the actions, or NULL if there was none. */
    bool is_unverified;      /* See gap/protected_since.h. */
    uint64_t lease;
    CHAIN_LINK(on_expire) link; /* The leases that expired in the same entry. */
};
static const struct field row_fields[] = {
    FIELD(1, TEXT, on_expire, owner, "owner"),
    FIELD(2, OPERATIONS, on_expire, operations, "operations", .among = primitives),
    FIELD(3, RECORD, on_expire, by, "by", .record = &caller_record),
    FIELD(4, BOOL, on_expire, is_unverified, "is_unverified", .level = 11),
};
static const struct record row_record = RECORD("on_expire", on_expire, row_fields);

struct action {
    struct slice operation, path;
};
static const struct field action_fields[] = {
    FIELD(1, TEXT, action, operation, "op", .about = "The name of the operation."),
    FIELD(2, BYTES, action, path, "path", .flags = FIELD_NULL,
          .about = "The path of the first object that the operation changes; null if it names none."),
};
const struct record lease_action_record = RECORD("lease_action", action, action_fields);

/* Adds the command, or the commands in both branches of a transaction, to a buffer of struct action. */
static void add_actions(struct arena *arena, const struct operation_item *item, struct buffer *actions)
{
    const struct operation *operation = item->operation;
    const struct operation_item *part;
    struct buffer path = {0};
    bool prefix = false;
    if (operation->kind != OPERATION_COMMAND) return;
    if (operation->may == MAY_PARTS) {
        for (size_t i = 0; (part = operation_part(operation, item->args, i)); i++)
            add_actions(arena, part, actions);
        return;
    }
    if (operation->on) operation_object(operation, operation->on, item->args, 0, &path, &prefix);
    if (prefix) buffer_add_byte(&path, '*');
    struct action action = {slice_text(operation->name), arena_copy(arena, buffer_slice(&path))};
    buffer_add(actions, &action, sizeof action);
    buffer_free(&path);
}

static struct list actions_of(struct arena *arena, struct list operations)
{
    const struct operation_item *items = operations.items;
    struct buffer actions = {0};
    for (size_t i = 0; i < operations.count; i++) add_actions(arena, &items[i], &actions);
    struct list list = {arena_alloc(arena, actions.size), actions.size / sizeof(struct action)};
    if (actions.size) memcpy(list.items, actions.data, actions.size);
    buffer_free(&actions);
    return list;
}

struct list lease_on_expire_view(struct apply *apply, uint64_t lease, size_t *bytes)
{
    struct key key = key_numbered(KEY_ON_EXPIRE, lease);
    struct slice value;
    struct on_expire row;
    if (!rows_get(apply->rows, key_slice(&key), &value)) return (struct list){0};
    *bytes += value.size;
    CHECK(row_get(apply, key_slice(&key), &row_record, &row));
    return actions_of(apply->arena, row.operations);
}

static bool concerns_protected_data(struct apply *apply, const struct on_expire *row, uint64_t lease)
{
    return row->is_unverified && !gap_caller_is_verified(apply->rows, row->by) &&
           protected_data_concerns(apply->rows, row->operations, lease >> LEASE_ENTRY_BITS);
}

bool lease_on_expire_is_authorized(struct apply *apply, uint64_t lease)
{
    struct key key = key_numbered(KEY_ON_EXPIRE, lease);
    struct on_expire row;
    CHECK(row_get(apply, key_slice(&key), &row_record, &row));
    return !concerns_protected_data(apply, &row, lease) &&
           configuration_may_run(apply, row.by, row.operations);
}

bool lease_on_expire_is_requested(const struct operation *operation, const void *args)
{
    const struct operation_item *part;
    if (operation == operation_lease_create)
        return ((const struct lease_create_args *)args)->on_expire.count > 0;
    if (operation->may != MAY_PARTS) return false;
    for (size_t i = 0; (part = operation_part(operation, args, i)); i++)
        if (lease_on_expire_is_requested(part->operation, part->args)) return true;
    return false;
}

/* Queries alone have no effect. They would only let a client store data where it may not write. */
bool lease_on_expire_accepts(struct apply *apply, struct list operations)
{
    if (!txn_accepts(apply, operations)) return false;
    if (!operations.count || !apply->restricted || !rule_holds(apply, RULE_ON_EXPIRE_HAS_COMMAND) ||
        actions_of(apply->arena, operations).count)
        return true;
    return apply_invalid(apply,
                         SLICE("on_expire contains only queries and would have no effect; add a command or "
                               "leave it out"));
}

void lease_on_expire(struct apply *apply, uint64_t lease, struct slice owner, struct list operations)
{
    struct on_expire row = {.owner = owner, .operations = operations, .by = apply->caller};
    struct key key = key_numbered(KEY_ON_EXPIRE, lease);
    if (!operations.count) return;
    if (rule_holds(apply, RULE_RIGHTS_RECHECKED)) row.by = access_caller_to_store(apply);
    row.is_unverified = apply->is_unverified && !gap_caller_is_verified(apply->rows, apply->caller);
    row_put(apply, key_slice(&key), &row_record, &row);
    lease_attach(apply, lease, lease_primitive.code, slice_of(NULL, 0));
}

/* Whether the action can share an entry with other expiries. An action that names a lease cannot, because
 * that lease may end in the same entry. Neither can one that rewrites a stored value, whose size is unknown. */
static bool is_simple(const struct operation_item *item)
{
    return (item->operation->flags & OPERATION_BATCHABLE) &&
           !record_number(item->operation->args, item->args, "lease") &&
           !footprint_of(NULL, item->operation, item->args, 0).rewritten_bytes;
}

bool lease_ends_key(struct map *keys, struct slice key)
{
    uint64_t hash = hash_bytes(HASH_BEGIN, key) | 1;
    if (map_get(keys, hash)) return false;
    map_put(keys, hash, keys);
    return true;
}

size_t lease_on_expire_work(struct apply *apply, uint64_t lease, struct map *keys)
{
    struct key key = key_numbered(KEY_ON_EXPIRE, lease);
    struct slice bytes;
    struct on_expire row;
    if (!rows_get(apply->rows, key_slice(&key), &bytes)) return 0;
    size_t work = bytes.size / WORK_BYTES;
    CHECK(row_get(apply, key_slice(&key), &row_record, &row));
    const struct operation_item *items = row.operations.items;
    for (size_t i = 0; i < row.operations.count; i++) {
        const struct field *field = record_field(items[i].operation->args, SLICE("key"));
        struct slice changed = {0};
        if (field) memcpy(&changed, (const char *)items[i].args + field->offset, sizeof changed);
        if (!is_simple(&items[i]) || (changed.size && !lease_ends_key(keys, changed))) return SIZE_MAX;
        work += WORK_OPERATION;
    }
    return work;
}

/* This only queues the actions. Other leases that end in the same entry may not have released their
 * attachments yet, and the actions must see those objects as free. */
void lease_on_expire_ended(struct apply *apply, uint64_t lease, struct slice tag, enum end_reason reason)
{
    struct on_expire *row = arena_alloc(apply->arena, sizeof *row);
    struct key key = key_numbered(KEY_ON_EXPIRE, lease);
    (void)tag;
    CHECK(row_get(apply, key_slice(&key), &row_record, row));
    row_delete(apply, key_slice(&key));
    row->by = access_stored_caller(apply->arena, row->by);
    row->lease = lease;
    if (reason == END_EXPIRED) CHAIN_APPEND(&apply->on_expire, row, link);
}

void lease_expiry_actions_run(struct apply *apply)
{
    for (const struct on_expire *row = apply->on_expire.first; row; row = row->link.next) {
        struct lease_done *done = arena_alloc(apply->arena, sizeof *done);
        apply->budget_spent = apply->bytes_moved = 0; /* The actions of each lease have a separate budget. */
        const struct caller *by = configuration_caller(apply, row->by);
        struct slice refusal = concerns_protected_data(apply, row, row->lease)
                                   ? SLICE("unauthenticated")
                                   : txn_together(apply, by, row->is_unverified, row->operations);
        *done = (struct lease_done){row->lease, row->owner, refusal};
        event_add(apply, &lease_primitive, LEASE_ON_EXPIRE,
                  arena_printf(apply->arena, "/leases/L%llx", (unsigned long long)row->lease), done, 0);
    }
    apply->on_expire = (struct on_expire_chain){0};
}
