/* Reads the arguments of a tool. */
#include "api/mcp/tool.h"

#include "api/call/body.h"
#include "api/mcp/handle.h"
#include "base/base64.h"
#include "base/json_read.h"
#include "coord/grant/grant.h"
#include "coord/txn/txn.h"
#include "coord/grant/wait_abort.h"

_Static_assert(2 * TOOL_WAIT_MAX_MS <= WAIT_ABORT_KEPT_MS,
               "a call must be abortable for as long as it waits");

static const struct field option_fields[] = {
    FIELD(1, UINT, tool_options, max_bytes, "max_bytes", .min = TOOL_BYTES_MIN),
};
static const struct record options_record = RECORD("tool_options", tool_options, option_fields);

static bool is_given(struct slice value)
{
    return value.size && !slice_is(value, "null");
}

/* Models often fill an optional string with "", so that counts as absent. */
static bool is_filled(struct slice value)
{
    return is_given(value) && !slice_is(value, "\"\"");
}

static bool offers(const struct operation *operation, struct slice name)
{
    struct tool_argument offered;
    for (struct slice rest = slice_text(operation->tool->arguments);
         tool_next_argument(operation, &rest, &offered);)
        if (slice_is(name, offered.field->name)) return true;
    if (slice_is(name, "cursor")) return tool_reads_parts(operation);
    if (slice_is(name, "max_bytes")) return tool_has_max_bytes(operation);
    return operation->kind == OPERATION_COMMAND &&
           (slice_is(name, ARGUMENT_IDEMPOTENCY_KEY) || slice_is(name, ARGUMENT_FENCE));
}

static bool read_string(struct slice object, const char *name, struct argument *argument, struct slice *text)
{
    struct slice value = json_member(object, name, argument->setting.arena);
    if (!is_filled(value)) return true;
    if (value.data[0] != '"') return argument_refuse(argument, slice_text(name), "must be a string");
    *text = json_unquote(value, argument->setting.arena);
    return true;
}

/* A model that writes 600 means seconds, and so may one that writes 30000, which /v1 reads as milliseconds. */
static bool lacks_unit(struct slice value, struct arena *arena)
{
    struct slice text = value.data[0] == '"' ? json_unquote(value, arena) : value;
    for (size_t i = 0; i < text.size; i++)
        if (!strchr("0123456789.+-eE ", text.data[i])) return false;
    return !slice_is(text, "0");
}

static bool read_argument(struct slice object, const struct tool_argument *offered, struct argument *argument)
{
    const struct field *field = offered->field;
    struct slice value = json_member(object, field->name, argument->setting.arena);
    if (offered->required && !is_given(value))
        return argument_refuse(argument, slice_text(field->name), "is required");
    if (!(offered->required || field->type == FIELD_JSON ? is_given(value) : is_filled(value)))
        return !offered->initial.size || argument_text(argument, field, offered->initial);
    if (field->type == FIELD_DURATION && lacks_unit(value, argument->setting.arena))
        return argument_refuse(argument, slice_text(field->name),
                               "must have a unit, as in \"30s\" or \"5m\"");
    return body_parse_value(value, argument, field);
}

static bool read_options(struct slice object, struct call *call, struct tool_options *options,
                         struct problem *problem)
{
    struct argument argument = {
        .setting = {.record = &options_record, .data = options, .arena = &call->arena}, .problem = problem};
    struct slice cursor = {0};
    *options = (struct tool_options){.max_bytes = TOOL_BYTES_DEFAULT};
    if (!read_argument(object, &(struct tool_argument){.field = option_fields}, &argument)) return false;
    if (!tool_reads_parts(call->request.operation)) return true;
    return read_string(object, "cursor", &argument, &cursor) &&
           (!cursor.size || tool_parse_cursor(call->request.operation, cursor, options) ||
            argument_refuse(&argument, SLICE("cursor"),
                            "must be the cursor of the previous result, or the name of a field"));
}

/* Replaces the call's guard with a copy that can be changed, and creates one if there is none. */
static struct guarded_args *guard_of(struct call *call)
{
    struct guarded_args *guard = arena_alloc(&call->arena, sizeof *guard);
    if (call->request.guard) {
        *guard = *(const struct guarded_args *)call->request.guard;
    } else {
        struct operation_item *item = arena_alloc(&call->arena, sizeof *item);
        *item = (struct operation_item){call->request.operation, call->request.args};
        guard->operation = (struct list){item, 1};
    }
    call->request.guard = guard;
    return guard;
}

/* A grant under an invented key is never replayed, so the node undoes it if its response is not delivered.
 * The key is replaced by one under which /v1 does not find the grant. */
static void hide_grant(struct call *call)
{
    struct guarded_args *guard = guard_of(call);
    struct buffer key = {0};
    buffer_add_text(&key, "mcp:");
    base64_encode(handle_digest(guard->retry_key, &call->arena), &key);
    guard->retry_key = arena_copy(&call->arena, buffer_slice(&key));
    call->request.hides_replayed_grant = true;
    buffer_free(&key);
}

bool tool_read_arguments(struct slice object, struct call *call, struct tool_options *options,
                         struct problem *problem)
{
    const struct operation *operation = call->request.operation;
    call->request.args = arena_alloc(&call->arena, operation->args->size);
    struct argument argument = {
        .setting = {.record = operation->args, .data = call->request.args, .arena = &call->arena},
        .problem = problem};
    struct conditions conditions = {.as_arguments = true};
    struct tool_argument offered;
    struct slice name, value;
    for (struct slice inside = json_inside(object); json_next(&inside, &name, &value);) {
        name = json_unquote(name, &call->arena);
        if (!offers(operation, name))
            return argument_refuse(&argument, name, "is not an argument of this tool");
    }
    for (struct slice rest = slice_text(operation->tool->arguments);
         tool_next_argument(operation, &rest, &offered);)
        if (!read_argument(object, &offered, &argument)) return false;
    if (!read_string(object, ARGUMENT_IDEMPOTENCY_KEY, &argument, &conditions.retry_key) ||
        !read_string(object, ARGUMENT_FENCE, &argument, &conditions.fence) ||
        !conditions_apply(&conditions, operation, &argument, call) || !argument_done(&argument) ||
        !argument_settle(problem) || !read_options(object, call, options, problem))
        return false;
    options->invented_key = conditions.retry_key.size && !handle_is_valid(conditions.retry_key);
    if (options->invented_key && grant_has_undo(operation)) hide_grant(call);
    call->response.warning = problem->warning;
    return record_number(operation->args, call->request.args, "wait") <= TOOL_WAIT_MAX_MS ||
           argument_refuse(&argument, SLICE("wait"),
                           "must be at most 50s; to wait longer, call the tool again");
}

void tool_set_abort_id(struct call *call, struct slice id)
{
    guard_of(call)->abort_id = id;
}
