#include "api/call/empty_body.h"

#include "base/check.h"
#include "base/json_read.h"
#include "coord/codec/record_field.h"

#define JOIN_WARNING "the request had no settings, so the member has lost its address and other details"
#define RESET_WARNING "the request had no settings or rules, so any earlier ones were reset"
#define TASK_WARNING "the body was empty, so the task has no payload; if that is intended, send {}"

static bool is_join(const struct operation *operation)
{
    return operation->shown && operation->grant;
}

static bool gives_content(const struct argument *argument)
{
    const struct record *record = argument->setting.record;
    for (size_t i = 0; i < record->field_count; i++)
        if ((argument->setting.given >> i & 1) && (record->fields[i].flags & FIELD_CONTENT)) return true;
    return false;
}

/* The required names of these operations identify the object. */
static bool gives_settings(const struct argument *argument)
{
    const struct record *record = argument->setting.record;
    for (size_t i = 0; i < record->field_count; i++) {
        const struct field *field = &record->fields[i];
        bool is_name = field->flags & FIELD_REQUIRED && field->type == FIELD_NAME;
        bool is_setting = !is_name && !(field->flags & FIELD_STATE) && strcmp(field->name, "if_match") != 0;
        if ((argument->setting.given >> i & 1) && is_setting) return true;
    }
    return false;
}

/* A null is what jq makes of a missing value. A change of state belongs in a PATCH, except that `coordd apply` declares
 * it in a transaction. */
static bool asks_for_defaults(const struct argument *argument, struct slice object)
{
    struct slice name, value;
    if (!slice_starts_with(object, SLICE("{"))) return false;
    for (struct slice inside = json_inside(object); json_next(&inside, &name, &value);) {
        const struct field *field =
            record_field(argument->setting.record, json_unquote(name, argument->setting.arena));
        if (slice_is(value, "null") || (field && (field->flags & FIELD_STATE) && !argument->outer))
            return false;
    }
    return true;
}

static bool is_empty_task(const struct operation *operation, const struct argument *argument,
                          struct slice body)
{
    return !is_join(operation) && !body.size && record_flagged(operation->args, FIELD_CONTENT) &&
           !gives_content(argument);
}

static bool is_empty_put(const struct operation *operation, const struct argument *argument,
                         struct slice body)
{
    return !is_join(operation) && operation->shown && strcmp(operation->method, "PUT") == 0 &&
           !gives_settings(argument) && !asks_for_defaults(argument, body);
}

void empty_body_warn(struct call *call, const struct argument *argument)
{
    struct slice *warning = &call->response.warning;
    if (is_empty_task(call->request.operation, argument, SLICE("")))
        *warning = warning_join(&call->arena, SLICE(TASK_WARNING), *warning);
    if (is_empty_put(call->request.operation, argument, SLICE("")))
        *warning = warning_join(&call->arena, SLICE(RESET_WARNING), *warning);
}

void empty_body_check(const struct operation *operation, struct argument *argument, struct slice body)
{
    body = json_trim(utf8_skip_bom(body));
    if (is_empty_task(operation, argument, body))
        argument_doubt(argument, DOUBT_OMISSION, "body", NULL,
                       SLICE("is empty; for a task without a payload, send {}"));
    if (!is_empty_put(operation, argument, body)) return;
    argument_doubt(
        argument, DOUBT_OMISSION, argument->skipped ? "op" : "body", NULL,
        SLICE("has no settings or rules, so it would reset the stored ones; if you mean that, send {} "
              "without other fields, and otherwise check the file or use PATCH"));
}

void empty_value_accept(const struct operation *operation, struct argument *argument, struct slice item)
{
    const struct field *value = operation->flags & OPERATION_RAW ? argument_omission(argument) : NULL;
    if (!value || json_member(item, value->name, argument->setting.arena).size) return;
    CHECK(argument_text(argument, value, SLICE("")));
    argument_warn_of(argument, value->name,
                     SLICE("missing, so it was read as empty; send an empty string if you mean that"));
}

void empty_join_warn(struct call *call, const struct argument *argument)
{
    if (is_join(call->request.operation) && !gives_content(argument))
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
    if (call->response.outcome != OUTCOME_CREATED) warning = without(warning, SLICE(TASK_WARNING));
    if (!warning.size || has_replaced(call)) return warning;
    return without(without(warning, SLICE(JOIN_WARNING)), SLICE(RESET_WARNING));
}
