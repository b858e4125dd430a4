#include "api/openapi/openapi_response.h"

#include "api/call/problem.h"
#include "api/http/plain.h"
#include "api/http/query.h"
#include "api/openapi/openapi_schema.h"
#include "base/json_field.h"
#include "coord/operation_errors.h"

#include <stdio.h>

enum { STATUS_END = 600, OUTCOMES_MAX = 256 };

static const struct operation *array_operation(const struct route *route)
{
    return route->array ? route->array->operation : NULL;
}

static bool is_own(const struct operation *operation, const struct operation *many, const char *code)
{
    return codes_contain(operation->outcomes, code) || (many && codes_contain(many->outcomes, code));
}

static void open_status(struct json *json, const char *prefix, int status)
{
    char key[24];
    snprintf(key, sizeof key, "%s%d", prefix, status);
    json_open_field(json, key, '{');
}

static void header(struct json *json, bool present, const char *name)
{
    if (!present) return;
    json_open_field(json, name, '{');
    schema_ref(json, "headers", name);
    json_close(json, '}');
}

/* --- successes --- */

/* This follows reply_to_call. The headers that any response can have are described once, in base.json. */
static void success_headers(struct json *json, const struct route *route)
{
    const struct operation *operation = route->operation;
    bool listed_expires = route->listed && record_field(route->listed->record, SLICE("expires_in_ms"));
    json_open_field(json, "headers", '{');
    header(json, true, "Coord-Node");
    header(json, operation->kind != OPERATION_STREAM, "Coord-Revision");
    header(json, route->tagged, "ETag");
    header(json, route->token, "Coord-Token");
    header(json, route->lease, "Coord-Lease");
    header(json, route->expires_in_ms || listed_expires, "Coord-Expires-In-Ms");
    header(json, route->id || route->listed_id, "Coord-Id");
    header(json, route->cursor, "Coord-Cursor");
    header(json, route->version, "Coord-Version");
    header(json, route->create_revision, "Coord-Create-Revision");
    header(json, operation->kind == OPERATION_QUERY, "Coord-Age-Ms");
    header(json, operation->kind == OPERATION_RENEWAL, "Coord-Renewal-Batch");
    header(json, operation->kind == OPERATION_COMMAND, "Idempotency-Replayed");
    header(json, operation->kind == OPERATION_COMMAND || operation_is_audited(operation), "Coord-Request-Id");
    json_close(json, '}');
}

/* Adds the fields of `record` that `other` lacks. */
static void distinct_properties(struct json *json, const struct record *record, const struct record *other)
{
    for (size_t i = 0; i < record->field_count; i++) {
        struct record one = {.fields = &record->fields[i], .field_count = 1};
        if (!record_field(other, slice_text(one.fields->name))) schema_output_properties(json, &one);
    }
}

/* If the operation also accepts an array, the response has one of two forms. The fields of both forms are
 * repeated as optional properties, so that generated code can read them without first testing the form. */
static void result_schema(struct json *json, const struct route *route)
{
    const struct operation *operation = route->operation, *many = array_operation(route);
    if (!many || !many->result) {
        schema_output_reference(json, operation->result);
        return;
    }
    schema_title(json, operation->name, "response");
    json_string_field(json, "type", "object");
    json_open_field(json, "oneOf", '[');
    for (const struct route *each = route; each; each = each->array) {
        json_open(json, '{');
        schema_output_reference(json, each->operation->result);
        json_close(json, '}');
    }
    json_close(json, ']');
    json_open_field(json, "properties", '{');
    distinct_properties(json, operation->result, many->result);
    distinct_properties(json, many->result, operation->result);
    schema_warning_property(json);
    json_close(json, '}');
}

static void text_content(struct json *json, const char *type, struct slice example)
{
    bool binary = strcmp(type, "application/octet-stream") == 0;
    bool any_json = strcmp(type, "application/json") == 0;
    json_open_field(json, type, '{');
    json_open_field(json, "schema", '{');
    if (!any_json) json_string_field(json, "type", "string");
    if (binary) json_string_field(json, "format", "binary");
    json_close(json, '}');
    example_field(json, example);
    json_close(json, '}');
}

static void success_content(struct json *json, const struct route *route, struct slice example)
{
    const struct operation *operation = route->operation;
    bool raw = (operation->flags & OPERATION_RAW) && operation->kind == OPERATION_QUERY;
    bool is_text = example.size && example.data[0] == '"';
    json_open_field(json, "content", '{');
    if (raw)
        text_content(json, operation_raw_type(operation),
                     is_text || operation->type ? example : (struct slice){0});
    if (operation->kind == OPERATION_STREAM) {
        text_content(json, "text/event-stream", example);
        json_raw_field(json, "application/x-ndjson",
                       SLICE("{\"schema\":{\"$ref\":\"#/components/schemas/event\"}}"));
    } else if (!operation->type) {
        json_open_field(json, "application/json", '{');
        json_open_field(json, "schema", '{');
        result_schema(json, route);
        json_close(json, '}');
        if (!is_text) example_field(json, example);
        json_close(json, '}');
    }
    json_close(json, '}');
}

static void success(struct json *json, const struct route *route, int status, const struct example *example)
{
    bool stream = route->operation->kind == OPERATION_STREAM;
    open_status(json, "", status);
    json_string_field(json, "description",
                      stream          ? "A stream of events."
                      : status == 201 ? "Created."
                      : status == 204 ? "Success, without a response body."
                                      : "Success.");
    success_headers(json, route);
    if (status != 204 && (stream || route->operation->result))
        success_content(json, route, example->status == status ? example->response : (struct slice){0});
    json_close(json, '}');
}

static void successes(struct json *json, const struct route *route, const struct example *example)
{
    const struct operation *operation = route->operation, *many = array_operation(route);
    bool created = is_own(operation, many, "created"), nothing = is_own(operation, many, "nothing");
    if (is_own(operation, many, "ok") || !(created || nothing)) success(json, route, 200, example);
    if (created) success(json, route, 201, example);
    if (nothing) success(json, route, 204, example);
    bool waits = operation->kind == OPERATION_QUERY && operation->watch;
    if (query_takes_wait(operation) || (waits && !(operation->flags & OPERATION_CONDITION)))
        json_raw_field(json, "304",
                       SLICE("{\"description\":\"Nothing changed before the wait timed out.\"}"));
}

/* --- errors --- */

static bool has_error_fields(const struct route *route)
{
    return route->operation->refusal || (route->array && route->array->operation->refusal);
}

/* `route` is NULL for a response that has only the standard fields. */
static void error_content(struct json *json, const struct route *route)
{
    char name[SCHEMA_NAME_SIZE] = "problem";
    if (route && has_error_fields(route)) schema_name(name, route->operation->name, "error");
    json_open_field(json, "content", '{');
    json_open_field(json, "application/problem+json", '{');
    json_open_field(json, "schema", '{');
    schema_ref(json, "schemas", name);
    json_close(json, '}');
    json_close(json, '}');
    json_close(json, '}');
}

/* Describes the outcomes with this status that are set in `possible`, which is indexed by position. */
static void error_response(struct json *json, const struct route *route, int status, const bool *possible)
{
    struct buffer text = {0};
    for (size_t i = 0; i < outcome_count; i++) {
        const struct outcome_facts *facts = &outcome_table[i];
        if (possible[i] && facts->status == status)
            buffer_printf(&text, "%s- `%s`: %s", text.size ? "\n" : "", facts->code, facts->title);
    }
    json_text_field(json, "description", buffer_slice(&text));
    buffer_free(&text);
    if (status == 401 || status == 429 || status == 503) {
        json_open_field(json, "headers", '{');
        header(json, true, status == 401 ? "WWW-Authenticate" : "Retry-After");
        json_close(json, '}');
    }
    error_content(json, route);
}

/* A set of errors, by their position in the table and by their status. */
struct errors {
    bool outcomes[OUTCOMES_MAX], statuses[STATUS_END];
};

static void errors_add(struct errors *errors, const char *codes)
{
    for (struct slice rest = slice_text(codes ? codes : ""); rest.size;) {
        struct slice code = slice_take_until(&rest, ' ');
        for (size_t i = 0; code.size && i < outcome_count; i++) {
            const struct outcome_facts *facts = &outcome_table[i];
            if (facts->code[0] != (char)code.data[0] || !slice_is(code, facts->code)) continue;
            errors->outcomes[i] = errors->statuses[facts->status] = true;
            break;
        }
    }
}

/* A status that only the common layers return refers to a shared response, to keep the document small. */
static void errors_of(struct json *json, const struct route *route)
{
    struct errors own = {0};
    for (const struct route *each = route; each; each = each->array)
        errors_add(&own, each->operation->outcomes);
    struct errors all = own;
    for (const struct error_group *group = error_groups; group->name; group++)
        if (group->applies(route->operation)) errors_add(&all, group->codes);
    for (int status = 400; status < STATUS_END; status++) {
        char shared[24];
        if (!all.statuses[status]) continue;
        snprintf(shared, sizeof shared, "error_%d", status);
        open_status(json, "", status);
        if (own.statuses[status])
            error_response(json, route, status, all.outcomes);
        else
            schema_ref(json, "responses", shared);
        json_close(json, '}');
    }
    json_open_field(json, "default", '{');
    json_string_field(json, "description", "Any other error.");
    error_content(json, route);
    json_close(json, '}');
}

void response_own_errors(struct json *json, const struct operation *operation, const struct operation *many)
{
    struct errors own = {0};
    errors_add(&own, operation->outcomes);
    if (many) errors_add(&own, many->outcomes);
    json_open_field(json, "x-errors", '[');
    for (size_t i = 0; i < outcome_count; i++)
        if (own.outcomes[i] && outcome_table[i].status >= 400)
            json_text(json, slice_text(outcome_table[i].code));
    json_close(json, ']');
}

void response_fields(struct json *json, const struct route *route, const struct example *example)
{
    const struct operation *operation = route->operation;
    json_open_field(json, "responses", '{');
    successes(json, route, example);
    errors_of(json, route);
    json_close(json, '}');
    response_own_errors(json, operation, array_operation(route));
    json_open_field(json, "x-error-groups", '[');
    for (const struct error_group *group = error_groups; group->name; group++)
        if (group->applies(operation)) json_text(json, slice_text(group->name));
    json_close(json, ']');
    /* As a second media type, this form would turn every generated result into a union with a string. */
    if (!plain_exists(operation) || operation->type) return;
    const char *standard =
        record_field(operation->result, SLICE("token")) ? "token" : "token owner expires_in_ms";
    json_string_field(json, "x-plain-text", operation->plain ? operation->plain : standard);
}

/* --- components --- */

static void error_fields(struct json *json, const struct record *refusal)
{
    if (!refusal) return;
    json_open(json, '{');
    json_string_field(json, "type", "object");
    json_open_field(json, "properties", '{');
    schema_output_properties(json, refusal);
    json_close(json, '}');
    json_close(json, '}');
}

static void problem_schema(struct json *json)
{
    json_open_field(json, "problem", '{');
    base_fields(json, "problem");
    json_open_field(json, "properties", '{');
    json_open_field(json, "code", '{');
    json_string_field(json, "type", "string");
    json_string_field(json, "description", "The stable error code, which programs should check.");
    json_open_field(json, "enum", '[');
    for (size_t i = 0; i < outcome_count; i++)
        if (outcome_table[i].status >= 400) json_text(json, slice_text(outcome_table[i].code));
    json_close(json, ']');
    json_close(json, '}');
    base_fields(json, "problem_properties");
    json_close(json, '}');
    json_open_field(json, "x-codes", '{');
    for (size_t i = 0; i < outcome_count; i++) {
        const struct outcome_facts *facts = &outcome_table[i];
        if (facts->status >= 400) json_uint_field(json, facts->code, (uint64_t)facts->status);
    }
    json_close(json, '}');
    json_close(json, '}');
}

void response_error_schemas(struct json *json, const struct routes *routes)
{
    problem_schema(json);
    for (size_t i = 0; i < routes_count(routes); i++) {
        const struct route *route = routes_at(routes, i);
        const struct operation *operation = route->operation, *many = array_operation(route);
        char name[SCHEMA_NAME_SIZE];
        if (!operation->path || !has_error_fields(route)) continue;
        json_open_field(json, schema_name(name, operation->name, "error"), '{');
        json_open_field(json, "allOf", '[');
        json_raw(json, SLICE("{\"$ref\":\"#/components/schemas/problem\"}"));
        error_fields(json, operation->refusal);
        if (many && many->refusal != operation->refusal) error_fields(json, many->refusal);
        json_close(json, ']');
        json_close(json, '}');
    }
}

void response_components(struct json *json)
{
    struct errors common = {0};
    json_open_field(json, "x-error-groups", '{');
    for (const struct error_group *group = error_groups; group->name; group++) {
        errors_add(&common, group->codes);
        json_open_field(json, group->name, '{');
        json_string_field(json, "description", group->about);
        json_open_field(json, "codes", '[');
        for (struct slice rest = slice_text(group->codes); rest.size;)
            json_text(json, slice_take_until(&rest, ' '));
        json_close(json, ']');
        json_close(json, '}');
    }
    json_close(json, '}');
    json_open_field(json, "responses", '{');
    for (int status = 400; status < STATUS_END; status++) {
        if (!common.statuses[status]) continue;
        open_status(json, "error_", status);
        error_response(json, NULL, status, common.outcomes);
        json_close(json, '}');
    }
    json_close(json, '}');
}
