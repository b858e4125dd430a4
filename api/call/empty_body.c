#include "api/call/empty_body.h"

#include "base/check.h"
#include "base/json_read.h"

#define JOIN_WARNING "the request had no settings, so the member has lost its address and other details"

#define STATE_CHANGES "paused draining turn"
#define NO_SETTINGS STATE_CHANGES " if_match"
/* A member's details are reset even if the request sets how its membership starts. */
#define NO_DETAILS "token on_conflict resume ttl initial_health"

static bool is_listed(struct slice name, const char *names)
{
    for (struct slice rest = slice_text(names); rest.size;)
        if (slice_equal(slice_take_until(&rest, ' '), name)) return true;
    return false;
}

/* The required fields of these operations name the object. */
static bool gives_only(const struct argument *argument, const char *names)
{
    const struct record *record = argument->setting.record;
    for (size_t i = 0; i < record->field_count; i++) {
        const struct field *field = &record->fields[i];
        bool is_name = field->flags & FIELD_REQUIRED && field->type == FIELD_NAME;
        if (argument->setting.given >> i & 1 && !is_name && !is_listed(slice_text(field->name), names))
            return false;
    }
    return true;
}

static bool is_join(const struct operation *operation)
{
    return operation->shown && strcmp(operation->name, "group.join") == 0;
}

/* A null is what jq makes of a missing value. A change of state belongs in a PATCH, except that `coordd apply` declares
 * it in a transaction. */
static bool asks_for_defaults(const struct argument *argument, struct slice body)
{
    const char *changes = argument->outer ? "" : STATE_CHANGES;
    struct slice object = json_trim(utf8_skip_bom(body)), name, value;
    if (!slice_starts_with(object, SLICE("{"))) return false;
    for (struct slice inside = json_inside(object); json_next(&inside, &name, &value);)
        if (slice_is(value, "null") || is_listed(json_unquote(name, argument->setting.arena), changes))
            return false;
    return true;
}

void empty_put_check(const struct operation *operation, struct argument *argument, struct slice body)
{
    if (!operation->shown || strcmp(operation->method, "PUT") != 0 || is_join(operation)) return;
    if (!gives_only(argument, NO_SETTINGS) || asks_for_defaults(argument, body)) return;
    argument_doubt(
        argument, argument->skipped ? "op" : "body", NULL,
        SLICE("has no settings or rules, so it would reset the stored ones; if you mean that, send {} "
              "without other fields, and otherwise check the file or use PATCH"));
}

static bool is_given(const struct argument *argument, struct slice name)
{
    const struct record *record = argument->setting.record;
    return argument->setting.given >> (record_field(record, name) - record->fields) & 1;
}

void empty_task_check(const struct operation *operation, struct argument *argument, struct slice body)
{
    if (strcmp(operation->name, "queue.enqueue") != 0 || json_trim(utf8_skip_bom(body)).size ||
        is_given(argument, SLICE("payload")) || is_given(argument, SLICE("key")))
        return;
    argument_doubt(argument, "body", NULL, SLICE("is empty; for a task without a payload, send {}"));
}

void empty_value_accept(const struct operation *operation, struct argument *argument, struct slice item)
{
    if (!(operation->flags & OPERATION_RAW) || operation->kind != OPERATION_COMMAND ||
        is_given(argument, SLICE("value")) || json_member(item, "value", argument->setting.arena).size)
        return;
    CHECK(argument_named(argument, SLICE("value"), SLICE("")));
    argument_warn_of(argument, "value",
                     SLICE("missing, so it was read as empty; send an empty string if you mean that"));
}

void empty_join_warn(struct call *call, const struct argument *argument)
{
    if (is_join(call->request.operation) && gives_only(argument, NO_DETAILS))
        call->response.warning = warning_join(&call->arena, SLICE(JOIN_WARNING), call->response.warning);
}

/* A join creates a membership even if it replaces a member, so its result has a hidden field for that. */
static bool has_replaced(const struct call *call)
{
    if (call->response.outcome != OUTCOME_CREATED) return call->response.outcome == OUTCOME_OK;
    for (size_t i = 0; call->response.shape && i < call->response.shape->field_count; i++) {
        const struct field *field = &call->response.shape->fields[i];
        if (field->type == FIELD_BOOL && strcmp(field->name, "replaced") == 0)
            return *(const bool *)((const char *)call->response.result + field->offset);
    }
    return false;
}

static struct slice without(struct slice warnings, struct slice first)
{
    if (!slice_starts_with(warnings, first)) return warnings;
    size_t size = first.size + strlen("; ");
    return warnings.size > size ? slice_skip(warnings, size) : (struct slice){0};
}

struct slice call_warning(const struct call *call)
{
    struct slice warning = call->response.warning;
    return !warning.size || has_replaced(call) ? warning : without(warning, SLICE(JOIN_WARNING));
}
