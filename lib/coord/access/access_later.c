#include "coord/access/access_later.h"

#include "base/check.h"
#include "coord/level.h"
#include "coord/grant/wait.h"

/* --- stored callers --- */

static struct caller *copy_to_store(struct apply *apply)
{
    struct caller *copy = arena_alloc(apply->arena, sizeof *copy);
    *copy = *apply->caller;
    if (copy->kind == CALLER_TOKEN) copy->key = access_identity(apply)->digest;
    return copy;
}

const struct caller *access_caller_to_store(struct apply *apply)
{
    return apply->caller ? copy_to_store(apply) : NULL;
}

const struct caller *access_credential_to_store(struct apply *apply)
{
    struct caller *copy = copy_to_store(apply);
    *copy = (struct caller){.kind = copy->kind, .key = copy->key, .via_etcd = copy->via_etcd};
    return copy;
}

const struct caller *access_stored_caller(struct arena *arena, const struct caller *caller)
{
    if (!caller) return NULL;
    struct caller *copy = arena_alloc(arena, sizeof *copy);
    *copy = *caller;
    copy->stored = true;
    return copy;
}

enum outcome access_recheck(struct apply *apply, const struct caller *caller, enum may may, struct list paths)
{
    if (!access_applies(apply->rows, caller)) return (enum outcome)0;
    struct arena arena = {0}; /* One entry may check thousands of waiters, and their rules are not kept. */
    struct apply check;
    apply_begin(&check, apply->rows, &arena, apply->index, apply->term, apply->time_ms);
    check.caller = access_stored_caller(&arena, caller);
    const struct identity *identity = access_identity(&check);
    const struct slice *items = paths.items;
    bool allowed = !identity->unknown;
    for (size_t i = 0; allowed && i < paths.count; i++)
        allowed = identity_may(identity, may, items[i], false);
    bool authenticated = !identity->unknown && caller->kind != CALLER_NOBODY;
    arena_free(&arena);
    if (allowed) return (enum outcome)0;
    return authenticated ? OUTCOME_FORBIDDEN : OUTCOME_UNAUTHENTICATED;
}

/* --- waits --- */

struct wait_rights {
    const struct caller *caller;
    uint64_t may;
    struct list paths; /* struct slice */
};
static const struct field rights_fields[] = {
    FIELD(1, RECORD, wait_rights, caller, "caller", .record = &caller_record),
    FIELD(2, UINT, wait_rights, may, "may"),
    FIELD(3, TEXTS, wait_rights, paths, "paths"),
};
static const struct record rights_record = RECORD("wait_rights", wait_rights, rights_fields);

static struct key rights_key(uint64_t request)
{
    struct key key = key_numbered(KEY_WAIT, request);
    key_byte(&key, WAIT_ROW_RIGHTS);
    return key;
}

static struct list paths_of(struct arena *arena, const struct operation_item *item)
{
    const struct operation *operation = item->operation;
    struct buffer path = {0};
    size_t count = 0;
    bool prefix;
    while (operation->on && operation_object(operation, operation->on, item->args, count, &path, &prefix))
        count++;
    struct slice *paths = arena_alloc(arena, count * sizeof *paths);
    for (size_t i = 0; i < count; i++) {
        operation_object(operation, operation->on, item->args, i, &path, &prefix);
        paths[i] = arena_copy(arena, buffer_slice(&path));
    }
    buffer_free(&path);
    return (struct list){paths, count};
}

/* A request for several locks registers its wait once for each of them. */
void access_wait_begins(struct apply *apply)
{
    struct key key = rights_key(apply->index);
    if (!rule_holds(apply, RULE_RIGHTS_RECHECKED) || rows_has(apply->rows, key_slice(&key))) return;
    struct wait_rights rights = {access_credential_to_store(apply), apply->requested->operation->may,
                                 paths_of(apply->arena, apply->requested)};
    struct buffer value = {0};
    buffer_add_byte(&value, wait_primitive.code);
    record_encode_at(&rights_record, &rights, apply->level, &value);
    rows_put(apply->rows, key_slice(&key), buffer_slice(&value));
    buffer_free(&value);
}

/* Returns the encoded wait_rights in the arena, or an empty slice if the request has no such row. */
static struct slice load_rights(struct apply *apply, uint64_t request)
{
    struct key key = rights_key(request);
    struct slice value;
    if (!rows_get(apply->rows, key_slice(&key), &value)) return (struct slice){0};
    return arena_copy(apply->arena, slice_skip(value, 1));
}

/* A primitive may end a wait before it makes the provisional grant, so the entry remembers the rights. */
struct ended_wait {
    const struct ended_wait *next;
    uint64_t request;
    struct slice rights;
};

void access_wait_ends(struct apply *apply, uint64_t request)
{
    struct key key = rights_key(request);
    struct ended_wait *ended = arena_alloc(apply->arena, sizeof *ended);
    *ended = (struct ended_wait){apply->ended_waits, request, load_rights(apply, request)};
    apply->ended_waits = ended;
    rows_delete(apply->rows, key_slice(&key));
}

struct slice access_wait_rights(struct apply *apply, uint64_t request)
{
    for (const struct ended_wait *ended = apply->ended_waits; ended; ended = ended->next)
        if (ended->request == request) return ended->rights;
    return load_rights(apply, request);
}

/* The rights of these callers change only together with the access revision. Other kinds can also lose their
 * rights as time passes or as nodes stop. */
static bool follows_revision(const struct caller *caller)
{
    return caller->kind == CALLER_TOKEN || caller->kind == CALLER_CERTIFICATE ||
           caller->kind == CALLER_NOBODY;
}

enum outcome access_rights_refusal(struct apply *apply, uint64_t request, struct slice encoded)
{
    struct wait_rights rights;
    if (!encoded.size) return (enum outcome)0;
    CHECK(record_decode(&rights_record, &rights, encoded, apply->arena) && rights.caller);
    if (follows_revision(rights.caller) && access_revision(apply->rows) < request) return (enum outcome)0;
    return access_recheck(apply, rights.caller, (enum may)rights.may, rights.paths);
}

enum outcome access_wait_refusal(struct apply *apply, uint64_t request)
{
    return access_rights_refusal(apply, request, load_rights(apply, request));
}

void access_wait_conceal(struct apply *apply, uint64_t request, enum outcome refusal)
{
    for (struct answer *answer = apply->answers.first; answer; answer = answer->link.next)
        if (answer->to_index == request && outcome_facts(answer->outcome)->status >= 400)
            *answer = (struct answer){.link = answer->link, .to_index = request, .outcome = refusal};
}
