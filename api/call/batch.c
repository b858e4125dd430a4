/* See batch.h. */
#include "api/call/batch.h"

#include "api/call/body.h"
#include "api/call/empty_body.h"
#include "base/base64.h"
#include "base/blake2b.h"
#include "base/hash.h"
#include "base/json_field.h"
#include "base/json_read.h"
#include "coord/txn/txn.h"

static bool batch_allows(const struct operation *operation)
{
    if (operation->kind == OPERATION_STREAM || operation->kind == OPERATION_CLUSTER) return false;
    return operation->path || operation_in_txn(operation);
}

/* operation_by_name searches all operations, which costs more than parsing an item. */
static const struct operation *operation_of(struct slice item, struct arena *arena)
{
    enum { SLOTS = 256 };
    static __thread const struct operation *recent[SLOTS];
    struct slice name = item.data[0] == '{' ? json_member(item, "op", arena) : (struct slice){0};
    if (!name.size || name.data[0] != '"') return NULL;
    name = json_unquote(name, arena);
    const struct operation **slot = &recent[hash_bytes(HASH_BEGIN, name) % SLOTS];
    if (!*slot || !slice_is(name, (*slot)->name)) *slot = operation_by_name(name);
    return *slot;
}

/* --- the whole batch --- */

/* Validates the headers as those of a transaction, and sets *guard to their values. */
static bool read_headers(const struct conditions *headers, struct arena *arena, struct guarded_args *guard,
                         struct problem *problem)
{
    struct argument argument = {.setting = {.record = operation_txn->args, .arena = arena},
                                .problem = problem};
    struct call call = {0};
    if (!conditions_apply(headers, operation_txn, &argument, &call)) return false;
    if (call.request.guard) *guard = *(const struct guarded_args *)call.request.guard;
    return true;
}

static bool find_requests(struct slice body, struct argument *argument, struct slice *requests)
{
    struct slice text = json_trim(utf8_skip_bom(body)), name;
    if (text.size && !body_check(body, argument)) return false;
    struct slice fields = text.size && text.data[0] == '{' ? json_inside(text) : (struct slice){0};
    while (json_next(&fields, &name, requests)) {
        name = json_unquote(name, argument->setting.arena);
        if (!slice_is(name, "requests"))
            return argument_refuse(argument, name, "is unknown here; the only parameter is requests");
    }
    return (requests->size && requests->data[0] == '[') ||
           argument_refuse(argument, SLICE("requests"),
                           "must be an array of operations: {\"requests\":[{\"op\":\"kv.put\",...}]}");
}

bool batch_split(struct slice body, const struct conditions *headers, struct arena *arena,
                 struct batch_items *items, struct problem *problem)
{
    struct argument argument = {.setting.arena = arena, .problem = problem};
    struct slice requests = {0}, text;
    items->count = 0;
    if (!read_headers(headers, arena, &(struct guarded_args){0}, problem) ||
        !find_requests(body, &argument, &requests))
        return false;
    for (struct slice rest = json_inside(requests); json_next(&rest, NULL, &text);) {
        if (items->count == BATCH_ITEMS_MAX) {
            problem->limit = BATCH_ITEMS_MAX;
            return argument_refuse(&argument, SLICE("requests"),
                                   "must have at most 1000 items; split the batch");
        }
        const struct operation *operation = operation_of(text, arena);
        items->each[items->count++] =
            (struct batch_item){text, operation && batch_allows(operation) ? operation : NULL};
    }
    return true;
}

/* --- one item --- */

/* Replaces a JSON string with its contents. A null counts as absent. */
static bool unquote(struct argument *argument, const char *name, struct slice *value)
{
    if (!value->size || value->data[0] == 'n')
        *value = (struct slice){0};
    else if (value->data[0] == '"')
        *value = json_unquote(*value, argument->setting.arena);
    else
        return argument_refuse(argument, slice_text(name), "must be a string");
    return true;
}

/* A key that leaves no space for the position is replaced by its hash. */
static struct slice key_of_position(struct slice key, size_t position, struct arena *arena)
{
    struct buffer hashed = {0};
    if (key.size > RETRY_KEY_MAX - strlen("/999")) {
        struct blake2b hash = blake2b(key);
        base64_encode(slice_of(hash.bytes, sizeof hash.bytes), &hashed);
        key = buffer_slice(&hashed);
    }
    key = arena_printf(arena, "%.*s/%zu", SLICE_ARGS(key), position);
    buffer_free(&hashed);
    return key;
}

static bool inherit_headers(const struct conditions *headers, size_t position, struct argument *argument,
                            struct conditions *own)
{
    struct arena *arena = argument->setting.arena;
    struct guarded_args guard = {0};
    if (!headers->retry_key.data && !headers->fence.data) return true;
    if (!read_headers(headers, arena, &guard, argument->problem)) return false;
    if (guard.retry_key.size && !own->retry_key.data) {
        own->retry_key = key_of_position(guard.retry_key, position, arena);
        own->batch_key = guard.retry_key;
        own->batch_size = headers->batch_size;
    }
    if (!guard.fence_lock.size) return true;
    if (own->fence.data)
        return argument_refuse(argument, SLICE(ARGUMENT_FENCE),
                               "cannot be combined with the header Coord-Fence; remove one of them");
    own->fence =
        arena_printf(arena, "%.*s:%llu", SLICE_ARGS(guard.fence_lock), (unsigned long long)guard.fence_token);
    return true;
}

bool batch_read_item(const struct batch_item *item, size_t position, const struct conditions *headers,
                     struct call *call, struct problem *problem)
{
    const struct operation *operation = call->request.operation = item->operation;
    struct conditions own = {.as_arguments = true};
    struct argument argument = {
        .setting.arena = &call->arena, .problem = problem, .skipped = "op", .conditions = &own};
    if (!operation)
        return argument_refuse(&argument, SLICE("op"),
                               operation_of(item->text, &call->arena)
                                   ? "is not allowed in a batch; send this operation as a separate request"
                                   : "must be the name of an operation, such as \"kv.put\"");
    argument.setting.record = operation->args;
    argument.setting.data = call->request.args = arena_alloc(&call->arena, operation->args->size);
    argument.shown = operation->shown;
    if (!body_parse_fields(&argument, item->text)) return false;
    if (own.retry_key.size) empty_value_accept(operation, &argument, item->text);
    if (!argument_done(&argument)) return false;
    if (operation_wait_ms(operation, call->request.args))
        return argument_refuse(&argument, SLICE("wait"),
                               "must be 0 in a batch; to wait, send this operation as a separate request");
    if (!unquote(&argument, ARGUMENT_IDEMPOTENCY_KEY, &own.retry_key) ||
        !unquote(&argument, ARGUMENT_FENCE, &own.fence))
        return false;
    if (operation->kind == OPERATION_COMMAND && !inherit_headers(headers, position, &argument, &own))
        return false;
    empty_body_check(operation, &argument, item->text);
    call->request.doubts = problem->doubts;
    call->response.warning = problem->warning;
    empty_join_warn(call, &argument);
    return argument_settle(problem) && conditions_apply(&own, operation, &argument, call);
}

void batch_write_key(const struct batch_item *item, size_t position, const struct conditions *headers,
                     struct json *json)
{
    if (!headers->retry_key.data || !item->operation || item->operation->kind != OPERATION_COMMAND) return;
    struct arena arena = {0};
    struct guarded_args guard = {0};
    struct slice own = json_member(item->text, ARGUMENT_IDEMPOTENCY_KEY, &arena);
    if ((!own.size || slice_is(own, "null")) && read_headers(headers, &arena, &guard, &(struct problem){0}))
        json_text_field(json, ARGUMENT_IDEMPOTENCY_KEY, key_of_position(guard.retry_key, position, &arena));
    arena_free(&arena);
}
