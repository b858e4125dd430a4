#include "coord/access/configuration_rights.h"

#include "coord/access/access_later.h"
#include "coord/codec/record_field.h"
#include "coord/issuer/issuer.h"
#include "coord/lease/lease.h"

static struct apply begin_check(const struct apply *apply, struct arena *arena, const struct caller *by)
{
    struct apply check;
    apply_begin(&check, apply->rows, arena, apply->index, apply->term, apply->time_ms);
    check.caller = access_stored_caller(arena, by);
    return check;
}

/* Returns what remains of a caller after its credential has expired, or NULL if nothing does. */
static const struct caller *lasting_part(struct apply *apply, const struct caller *by)
{
    if (!by || by->kind != CALLER_JWT) return NULL;
    struct apply reading = {.rows = apply->rows, .arena = apply->arena};
    struct slice proof = issuer_lasting_proof(&reading, by->key);
    if (!proof.size) return NULL;
    struct caller *lasting = arena_alloc(apply->arena, sizeof *lasting);
    *lasting = *by;
    lasting->key = proof;
    lasting->refreshed = true;
    return lasting;
}

const struct caller *configuration_caller(struct apply *apply, const struct caller *by)
{
    const struct caller *lasting = lasting_part(apply, by);
    return lasting && access_recheck(apply, by, MAY_USE, (struct list){0}) ? lasting : by;
}

bool configuration_may_enqueue(struct apply *apply, const struct caller *by, struct slice queue)
{
    if (!by) return true;
    struct slice path = access_path(apply->arena, "/queues/", queue);
    return !access_recheck(apply, configuration_caller(apply, by), MAY_USE, (struct list){&path, 1});
}

enum { RIGHTS_SHOWN_LEVEL = 9 };

struct rights_view {
    struct slice identity;
    bool valid;
};
static const struct field rights_fields[] = {
    FIELD(1, TEXT, rights_view, identity, "identity", .flags = FIELD_NULL,
          .about = "Identity whose permissions apply, or null if its credential is no longer valid. It is "
                   "`admin` if no restriction applies."),
    FIELD(2, BOOL, rights_view, valid, "valid",
          .about = "Whether that identity may still add tasks to the target queue."),
};
const struct record configuration_rights_record = RECORD("configuration_rights", rights_view, rights_fields);

struct list configuration_rights_shown(struct apply *apply, const struct caller *by, struct slice queue)
{
    if (!queue.size || apply->is_entry || apply->in_txn || apply->level < RIGHTS_SHOWN_LEVEL ||
        !access_is_on(apply->rows))
        return (struct list){0};
    struct rights_view *view = arena_alloc(apply->arena, sizeof *view);
    *view = (struct rights_view){SLICE("admin"), configuration_may_enqueue(apply, by, queue)};
    if (by) {
        struct arena arena = {0};
        struct apply check = begin_check(apply, &arena, configuration_caller(apply, by));
        const struct identity *identity = access_identity(&check);
        view->identity = identity->unknown ? (struct slice){0} : arena_copy(apply->arena, identity->name);
        arena_free(&arena);
    }
    return (struct list){view, 1};
}

bool configuration_may_run(struct apply *apply, const struct caller *by, struct list operations)
{
    static const struct caller anonymous = {.kind = CALLER_NOBODY};
    const struct operation_item *items = operations.items;
    struct arena arena = {0};
    struct apply check = begin_check(apply, &arena, by ? configuration_caller(apply, by) : &anonymous);
    bool allowed = true;
    for (size_t i = 0; allowed && i < operations.count; i++)
        allowed = access_admits(&check, items[i].operation, items[i].args);
    arena_free(&arena);
    return allowed;
}

/* `queue` and `actions` are what the configuration uses. Either may be empty. */
static bool loses_rights(struct apply *apply, struct slice queue, struct list actions)
{
    struct arena arena = {0};
    struct apply check = begin_check(apply, &arena, apply->caller);
    const struct identity *identity = access_identity(&check);
    bool expires = !identity->unknown && identity->expires_ms;
    arena_free(&arena);
    if (!expires) return false;
    const struct caller *lasting = lasting_part(apply, apply->caller);
    return !lasting || (queue.size && !configuration_may_enqueue(apply, lasting, queue)) ||
           !configuration_may_run(apply, lasting, actions);
}

static bool is_schedule(const struct operation *operation)
{
    return record_field(operation->args, SLICE("schedule")) != NULL;
}

const struct field *configuration_target(const struct operation *operation)
{
    if (!operation->shown) return NULL;
    return record_field(operation->args, slice_text(is_schedule(operation) ? "queue" : "dead_letter"));
}

bool configuration_will_expire(struct apply *apply, const struct operation *operation, const void *args)
{
    const struct operation_item *part;
    if (operation == operation_lease_create) {
        struct list actions = ((const struct lease_create_args *)args)->on_expire;
        return actions.count && loses_rights(apply, (struct slice){0}, actions);
    }
    if (operation->shown) {
        const struct field *field = configuration_target(operation);
        struct slice queue = field ? slice_at(field, args) : (struct slice){0};
        return (is_schedule(operation) || queue.size) && loses_rights(apply, queue, (struct list){0});
    }
    for (size_t i = 0; (part = operation_part(operation, args, i)); i++)
        if (configuration_will_expire(apply, part->operation, part->args)) return true;
    return false;
}
