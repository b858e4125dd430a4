#include "api/call/result.h"

#include "api/call/empty_body.h"
#include "base/json_field.h"
#include "coord/coord.h"

bool call_is_truncated(const struct call *call)
{
    return call->response.replayed && call->response.detail.size;
}

static bool is_empty(const struct field *field, const void *data)
{
    const void *member = (const char *)data + field->offset;
    if (field->type == FIELD_RECORD) return !*(const void *const *)member;
    if (field->type >= FIELD_TEXTS) return !((const struct list *)member)->count;
    return field->type >= FIELD_TEXT && !((const struct slice *)member)->size;
}

/* A field that was not stored is empty. It is left out, because null or [] would look like its real value. */
static void write_truncated(const struct call *call, struct json *json)
{
    for (size_t i = 0; call->response.shape && i < call->response.shape->field_count; i++) {
        struct field field = call->response.shape->fields[i];
        field.flags &= (uint16_t)~FIELD_OMISSIBLE; /* It refers to a different field of the record. */
        struct record single = {call->response.shape->name, call->response.shape->size, &field, 1};
        if (!is_empty(&field, call->response.result))
            record_json_members(&single, call->response.result, json);
    }
    json_bool_field(json, "response_truncated", true);
}

void call_result_json(const struct call *call, struct buffer *out)
{
    struct json json = {out, false};
    json_open(&json, '{');
    if (call_is_truncated(call))
        write_truncated(call, &json);
    else if (call->response.shape)
        record_json_members(call->response.shape, call->response.result, &json);
    struct slice warning = call_warning(call);
    if (warning.size) json_text_field(&json, "warning", warning);
    json_close(&json, '}');
    buffer_add_byte(out, '\n');
}

struct problem call_problem(const struct call *call)
{
    return (struct problem){.outcome = call->response.outcome,
                            .detail = call->response.detail,
                            .field = call->response.field,
                            .resource = call->response.resource,
                            .shape = call->response.shape,
                            .facts = call->response.result,
                            .limit = call->response.outcome == OUTCOME_BODY_TOO_LARGE ? COMMAND_ARGS_MAX : 0,
                            .warning = call_warning(call)};
}
