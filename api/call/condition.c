#include "api/call/condition.h"

#include "api/call/percent.h"
#include "coord/txn/fence.h"

static bool refuse(struct argument *argument, const char *header, const char *what)
{
    return argument_refuse(argument, slice_text(header), what);
}

/* An entity tag of ours is a revision: "913". */
static bool revision_of(struct slice tag, uint64_t *revision)
{
    enum { DIGITS_MAX = 16 };
    if (tag.size < 3 || tag.size > DIGITS_MAX + 2 || tag.data[0] != '"' || tag.data[tag.size - 1] != '"')
        return false;
    *revision = 0;
    for (size_t i = 1; i + 1 < tag.size; i++) {
        if (tag.data[i] < '0' || tag.data[i] > '9') return false;
        *revision = *revision * 10 + (uint64_t)(tag.data[i] - '0');
    }
    return *revision >> 53 == 0;
}

static bool apply_match(struct argument *argument, struct slice value)
{
    const struct field *any = record_field(argument->setting.record, SLICE("if_exists"));
    const struct field *field = record_field(argument->setting.record, SLICE("if_match"));
    uint64_t revision;
    if (!field) return refuse(argument, "If-Match", "is not supported by this operation");
    if (any && slice_is(value, "*")) {
        return argument_field(argument, SLICE("if_exists")) && setting_bool(&argument->setting, any, true);
    }
    if (!revision_of(value, &revision))
        return refuse(argument, "If-Match", "must be a single ETag value with its quotes, such as \"913\"");
    if (!argument_field(argument, SLICE("if_match"))) return false;
    return setting_uint(&argument->setting, field, revision) || argument_refuse_complaint(argument, field);
}

static bool apply_none_match(struct argument *argument, struct slice value)
{
    const struct field *field = record_field(argument->setting.record, SLICE("if_none_match"));
    if (!field || !slice_is(value, "*"))
        return refuse(argument, "If-None-Match",
                      field ? "must be * on a write" : "is not supported by this operation");
    return argument_field(argument, SLICE("if_none_match")) && setting_bool(&argument->setting, field, true);
}

/* The draft wants a quoted string; most clients send it bare. */
static bool read_key(struct argument *argument, const char *name, struct slice value,
                     struct guarded_args *guard)
{
    bool quoted = value.size > 1 && value.data[0] == '"' && value.data[value.size - 1] == '"';
    if (quoted) value = slice_of(value.data + 1, value.size - 2);
    bool printable = value.size > 0 && value.size <= RETRY_KEY_MAX;
    for (size_t i = 0; printable && i < value.size; i++)
        printable = value.data[i] > ' ' && value.data[i] < 0x7f;
    if (!printable)
        return refuse(argument, name, "must be 1 to 255 printable ASCII characters without spaces");
    guard->retry_key = arena_copy(argument->setting.arena, value);
    return true;
}

static const struct field attempt_fields[] = {
    FIELD(1, UINT, guarded_args, attempt, "attempt", .flags = FIELD_REQUIRED, .min = 1, .max = UINT32_MAX),
};
static const struct record attempt_record = RECORD("attempt", guarded_args, attempt_fields);

static bool read_attempt(struct argument *argument, struct slice value, struct guarded_args *guard)
{
    struct setting setting = {.record = &attempt_record, .data = guard, .arena = argument->setting.arena};
    return setting_text(&setting, attempt_fields, value) ||
           refuse(argument, "Coord-Attempt", "must be a number from 1 to 4294967295");
}

enum { LOCK_NAME_MAX = 255 };
static const struct field fence_fields[] = {
    FIELD(1, NAME, guarded_args, fence_lock, "lock", .flags = FIELD_REQUIRED, .max = FENCE_MAX),
    FIELD(2, UINT, guarded_args, fence_token, "token", .flags = FIELD_REQUIRED, .min = 1),
};
static const struct record fence_record = RECORD("fence", guarded_args, fence_fields);

#define FENCE_SYNTAX "must be NAME:TOKEN, such as LOCK:TOKEN or task/QUEUE/ID:TOKEN"

/* NAME:TOKEN; in a header, the name is percent-encoded. */
static bool read_fence(struct argument *argument, const char *fence_name, bool in_header, struct slice value,
                       struct guarded_args *guard)
{
    size_t colon = value.size;
    while (colon && value.data[colon - 1] != ':') colon--;
    struct setting setting = {.record = &fence_record, .data = guard, .arena = argument->setting.arena};
    struct slice name = slice_of(value.data, colon ? colon - 1 : 0);
    bool done = name.size && (!in_header || percent_decode(name, PERCENT_PATH, setting.arena, &name)) &&
                (name.size <= LOCK_NAME_MAX || fence_has_prefix(name)) &&
                setting_text(&setting, &fence_fields[0], name) &&
                setting_text(&setting, &fence_fields[1], slice_skip(value, colon));
    return done || refuse(argument, fence_name,
                          in_header ? FENCE_SYNTAX ", with the name percent-encoded once" : FENCE_SYNTAX);
}

static bool guard(const struct conditions *conditions, const struct operation *operation,
                  struct argument *argument, struct call *call)
{
    struct arena *arena = argument->setting.arena;
    struct guarded_args *guard = arena_alloc(arena, sizeof *guard);
    struct operation_item *item = arena_alloc(arena, sizeof *item);
    const char *key_name = conditions->as_arguments ? ARGUMENT_IDEMPOTENCY_KEY : "Idempotency-Key";
    const char *fence_name = conditions->as_arguments ? ARGUMENT_FENCE : "Coord-Fence";
    if (operation->kind != OPERATION_COMMAND)
        return !conditions->fence.data || refuse(argument, fence_name, "is supported only on writes");
    if (conditions->retry_key.data && !read_key(argument, key_name, conditions->retry_key, guard))
        return false;
    bool is_numbered =
        conditions->attempt.data && guard->retry_key.size && (operation->flags & OPERATION_WAITS);
    if (is_numbered && !read_attempt(argument, conditions->attempt, guard)) return false;
    if (conditions->fence.data &&
        !read_fence(argument, fence_name, !conditions->as_arguments, conditions->fence, guard))
        return false;
    *item = (struct operation_item){operation, call->request.args};
    guard->batch_key = conditions->batch_key;
    guard->batch_size = conditions->batch_size;
    guard->operation = (struct list){item, 1};
    call->request.guard = guard;
    return true;
}

bool conditions_apply(const struct conditions *conditions, const struct operation *operation,
                      struct argument *argument, struct call *call)
{
    bool query = operation->kind == OPERATION_QUERY || operation->kind == OPERATION_STREAM;
    if (conditions->repeated)
        return refuse(
            argument, "headers",
            "must not repeat If-Match, If-None-Match, Idempotency-Key, Coord-Attempt, Coord-Fence or "
            "Authorization; send each only once");
    if (conditions->partial && !query)
        return refuse(argument, "Content-Range",
                      "is not supported, because a write replaces the whole value; send the complete body "
                      "without this header");
    if (conditions->if_match.data && !apply_match(argument, conditions->if_match)) return false;
    if (conditions->if_none_match.data && !query && !apply_none_match(argument, conditions->if_none_match))
        return false;
    if (!conditions->retry_key.data && !conditions->fence.data) return true;
    return guard(conditions, operation, argument, call);
}
