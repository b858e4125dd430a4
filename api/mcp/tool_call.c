/* Reads the arguments of a tool, and writes its result with advice for the model. */
#include "api/mcp/tool.h"

#include "api/call/body.h"
#include "base/json_read.h"

/* --- arguments --- */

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
    return operation->kind == OPERATION_COMMAND &&
           (slice_is(name, ARGUMENT_IDEMPOTENCY_KEY) || slice_is(name, ARGUMENT_FENCE));
}

static bool read_condition(struct slice object, const char *name, struct argument *argument,
                           struct slice *text)
{
    struct slice value = json_member(object, name, argument->setting.arena);
    if (!is_filled(value)) return true;
    if (value.data[0] != '"') return argument_refuse(argument, slice_text(name), "must be a string");
    *text = json_unquote(value, argument->setting.arena);
    return true;
}

/* A model that writes 600 means seconds, whereas /v1 would read milliseconds and only warn. */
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

bool tool_read_arguments(struct slice object, struct call *call, struct problem *problem)
{
    const struct operation *operation = call->operation;
    call->args = arena_alloc(&call->arena, operation->args->size);
    struct argument argument = {
        .setting = {.record = operation->args, .data = call->args, .arena = &call->arena},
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
    if (!read_condition(object, ARGUMENT_IDEMPOTENCY_KEY, &argument, &conditions.retry_key) ||
        !read_condition(object, ARGUMENT_FENCE, &argument, &conditions.fence) ||
        !conditions_apply(&conditions, operation, &argument, call) || !argument_done(&argument))
        return false;
    call->warning = problem->warning;
    return record_number(operation->args, call->args, "wait") <= TOOL_WAIT_MAX_MS ||
           argument_refuse(&argument, SLICE("wait"),
                           "must be at most 50s; to wait longer, call the tool again");
}

/* --- results --- */

/* Returns the field of an object, or an empty slice if the value is no object or the field is null. */
static struct slice field_of(struct slice value, const char *name, struct arena *arena)
{
    struct slice field =
        value.size && value.data[0] == '{' ? json_member(value, name, arena) : (struct slice){0};
    return is_given(field) ? field : (struct slice){0};
}

static unsigned long long seconds_of(struct slice milliseconds)
{
    uint64_t number = 0;
    for (size_t i = 0; i < milliseconds.size; i++)
        number = number * 10 + (uint64_t)(milliseconds.data[i] - '0');
    return number / 1000;
}

/* A claim without a task has no token. */
static void advise_success(const struct operation *operation, struct slice document, struct arena *arena,
                           struct buffer *advice)
{
    const struct tool *tool = operation->tool;
    struct slice remaining = field_of(document, "expires_in_ms", arena);
    if (field_of(document, "response_truncated", arena).size)
        buffer_add_text(advice,
                        "An earlier call with this idempotency_key succeeded, but only part of its result "
                        "was stored. A missing field is unknown, not empty. If you need one, read the "
                        "current state. A task that you claimed returns to its queue when your claim ends.");
    else if (tool->without_grant && !field_of(document, "token", arena).size)
        buffer_add_text(advice, tool->without_grant);
    else if (tool->with_grant && remaining.size)
        buffer_printf(advice, "Your grant ends in %llu seconds. %s", seconds_of(remaining), tool->with_grant);
}

/* The owner is a client's text, so it stays a quoted JSON string. */
static void advise_held(struct slice document, struct arena *arena, struct buffer *advice)
{
    struct slice holder = field_of(document, "holder", arena), owner = field_of(holder, "owner", arena),
                 remaining = field_of(holder, "expires_in_ms", arena);
    buffer_add_text(advice, "You did not get it. ");
    if (owner.size > 2) buffer_printf(advice, "Its holder has the owner name %.*s. ", SLICE_ARGS(owner));
    if (remaining.size)
        buffer_printf(advice, "That grant ends in %llu seconds unless it is renewed. ",
                      seconds_of(remaining));
    buffer_add_text(advice, "Do not start the work. The token in this result is not yours, so do not use it. "
                            "Call again with wait, or do something else first.");
}

static void advise_error(enum outcome outcome, struct slice document, struct arena *arena,
                         struct buffer *advice)
{
    if (outcome == OUTCOME_LOCK_HELD)
        advise_held(document, arena, advice);
    else if (outcome == OUTCOME_STALE_TOKEN || outcome == OUTCOME_FENCED || outcome == OUTCOME_LEASE_OVER ||
             outcome == OUTCOME_CLAIM_LOST)
        buffer_add_text(advice,
                        "You do not hold this grant, and another client may be doing the work. Stop the "
                        "work. To continue, acquire or claim again (with a new idempotency_key, if you use "
                        "one), and check what has changed.");
    else if (outcome == OUTCOME_OUTCOME_UNKNOWN)
        buffer_add_text(advice, "The call may have taken effect. Repeat it with the same idempotency_key. If "
                                "it had none, read the current state first.");
    else if (problem_facts(outcome)->retryable)
        buffer_add_text(advice, "This error is temporary. Repeat the call in a few seconds. If a lock or "
                                "claim of yours ends before you can renew it, stop that work.");
}

static void write_text(struct slice text, struct json *json)
{
    json_open(json, '{');
    json_string_field(json, "type", "text");
    json_key(json, "text");
    json_text(json, text);
    json_close(json, '}');
}

/* Some hosts show a model only the text and others only the structured content, so both have the advice. */
void tool_write_result(const struct operation *operation, enum outcome outcome, struct slice document,
                       struct json *json)
{
    struct arena arena = {0};
    struct buffer advice = {0}, result = {0};
    struct json fields = {&result, false};
    bool failed = problem_facts(outcome)->status >= 400;
    document = json_trim(document);
    if (failed)
        advise_error(outcome, document, &arena, &advice);
    else
        advise_success(operation, document, &arena, &advice);
    json_open(&fields, '{');
    if (advice.size) {
        json_key(&fields, "next");
        json_text(&fields, buffer_slice(&advice));
    }
    if (json_inside(document).size) json_raw(&fields, json_inside(document));
    json_close(&fields, '}');

    json_key(json, "content");
    json_open(json, '[');
    write_text(buffer_slice(&result), json);
    json_close(json, ']');
    json_key(json, "structuredContent");
    json_raw(json, buffer_slice(&result));
    json_key(json, "isError");
    json_bool(json, failed);
    buffer_free(&result);
    buffer_free(&advice);
    arena_free(&arena);
}
