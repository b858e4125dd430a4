/* Arguments are described in place, strictly; results are components by the names of their records, since
 * records share them. */
#include "api/openapi/openapi.h"

#include "api/openapi/openapi_files.h"
#include "api/openapi/openapi_response.h"
#include "api/openapi/openapi_schema.h"
#include "api/http/query.h"
#include "base/check.h"
#include "coord/event.h"

#include <stdio.h>

/* --- operations --- */

static void parameter(struct json *json, const char *name, const struct field *field, const char *place,
                      bool needed, const struct example *example)
{
    json_open(json, '{');
    json_string_field(json, "name", name);
    json_string_field(json, "in", place);
    if (needed) schema_true(json, "required", true);
    json_key(json, "schema");
    json_open(json, '{');
    schema_url_input(json, field);
    json_close(json, '}');
    if (field->type == FIELD_TEXTS || field->type == FIELD_LEASES) schema_true(json, "explode", false);
    schema_input_about(json, field);
    example_field(json, example_parameter(example, name));
    json_close(json, '}');
}

/* OpenAPI cannot require an argument that may be in either of two places. The specification therefore requires
 * it in the JSON body if the operation has one, and otherwise in the query string. */
static bool has_json_body(const struct operation *operation)
{
    return strcmp(operation->method, "GET") != 0 && !(operation->flags & OPERATION_RAW);
}

static bool is_raw_body(const struct operation *operation, const struct field *field)
{
    return (operation->flags & OPERATION_RAW) && strcmp(field->name, "value") == 0;
}

/* Of a record, its fields: "claim.max". `within` is "" or "claim.". */
static void query_parameters(struct json *json, const struct record *record, const struct route *route,
                             const char *within, const struct example *example)
{
    for (size_t i = 0; i < record->field_count; i++) {
        const struct field *field = &record->fields[i];
        char name[128];
        if (!schema_is_input(route, field) || field->type == FIELD_LIST || field->type == FIELD_OPERATIONS)
            continue;
        bool nested = field->type == FIELD_RECORD;
        snprintf(name, sizeof name, "%s%s%s", within, field->name, nested ? "." : "");
        struct field shown = schema_field(record, field);
        if (nested)
            query_parameters(json, field->record, NULL, name, example);
        else
            parameter(json, name, &shown, "query",
                      route && !has_json_body(route->operation) && record_requires(record, field) &&
                          !is_raw_body(route->operation, field),
                      example);
    }
}

static void parameters(struct json *json, const struct route *route, const struct example *example)
{
    const struct record *args = route->operation->args;
    json_key(json, "parameters");
    json_open(json, '[');
    for (size_t i = 0; i < route->part_count; i++)
        parameter(json, route->parts[i]->name, route->parts[i], "path", true, example);
    query_parameters(json, args, route, "", example);
    if (route->operation->kind == OPERATION_QUERY) {
        json_raw(json, SLICE("{\"$ref\":\"#/components/parameters/consistency\"}"));
        json_raw(json, SLICE("{\"$ref\":\"#/components/parameters/min_revision\"}"));
    }
    if (query_takes_since(route->operation)) {
        json_raw(json, SLICE("{\"$ref\":\"#/components/parameters/since\"}"));
        json_raw(json, SLICE("{\"$ref\":\"#/components/parameters/since_time\"}"));
    }
    if (query_takes_wait(route->operation))
        json_raw(json, SLICE("{\"$ref\":\"#/components/parameters/wait\"}"));
    if (query_takes_since(route->operation))
        json_raw(json, route->operation->kind == OPERATION_STREAM
                           ? SLICE("{\"$ref\":\"#/components/parameters/last_event_id\"}")
                           : SLICE("{\"$ref\":\"#/components/parameters/if_none_match\"}"));
    if (record_field(args, SLICE("if_match")))
        json_raw(json, SLICE("{\"$ref\":\"#/components/parameters/if_match\"}"));
    if (record_field(args, SLICE("if_none_match")))
        json_raw(json, SLICE("{\"$ref\":\"#/components/parameters/if_absent\"}"));
    if (route->operation->kind == OPERATION_COMMAND) {
        json_raw(json, SLICE("{\"$ref\":\"#/components/parameters/idempotency_key\"}"));
        json_raw(json, SLICE("{\"$ref\":\"#/components/parameters/fence\"}"));
        if (route->operation->flags & OPERATION_WAITS)
            json_raw(json, SLICE("{\"$ref\":\"#/components/parameters/attempt\"}"));
    }
    json_close(json, ']');
}

/* OpenAPI has no way to say that something may come as a parameter or in the body, but must come. */
static void required(struct json *json, const struct route *route)
{
    const struct record *args = route->operation->args;
    json_key(json, "x-required");
    json_open(json, '[');
    for (size_t i = 0; i < args->field_count; i++)
        if (schema_is_input(route, &args->fields[i]) && record_requires(args, &args->fields[i]))
            json_text(json, slice_text(args->fields[i].name));
    json_close(json, ']');
}

static void content(struct json *json, const char *type)
{
    json_key(json, "content");
    json_open(json, '{');
    json_key(json, type);
    json_open(json, '{');
    json_key(json, "schema");
    json_open(json, '{');
}

static void content_end(struct json *json, const struct example *example)
{
    json_close(json, '}');
    example_field(json, example->request);
    json_close(json, '}');
    json_close(json, '}');
}

static void object_or_array(struct json *json, const struct route *route)
{
    const struct operation *many = route->array->operation;
    char name[SCHEMA_NAME_SIZE];
    /* Without a title, a generator names the choice like its first alternative, and loses that one's fields. */
    json_string_field(json, "title", schema_name(name, route->operation->name, "body"));
    json_key(json, "oneOf");
    json_open(json, '[');
    json_open(json, '{');
    schema_input_object(json, route->operation->args, route);
    json_close(json, '}');
    json_open(json, '{');
    json_string_field(json, "title", many->name);
    if (many->about) json_string_field(json, "description", many->about);
    schema_input(json, route->array->items);
    json_close(json, '}');
    json_close(json, ']');
}

static bool requires_body(const struct route *route)
{
    const struct record *args = route->operation->args;
    for (size_t i = 0; i < args->field_count; i++)
        if (schema_is_input(route, &args->fields[i]) && record_requires(args, &args->fields[i])) return true;
    return false;
}

static bool has_body(const struct route *route)
{
    return route->operation->path && strcmp(route->operation->method, "GET") != 0;
}

static const char *body_kind(const struct route *route)
{
    const struct record *args = route->operation->args;
    if (!has_json_body(route->operation)) return "value";
    for (size_t i = 0; i < args->field_count; i++)
        if (schema_is_input(route, &args->fields[i])) return "arguments";
    return "empty";
}

static void request_body(struct json *json, const struct route *route, const struct example *example)
{
    char name[SCHEMA_NAME_SIZE];
    json_key(json, schema_name(name, route->operation->name, "request"));
    json_open(json, '{');
    if (route->operation->flags & OPERATION_RAW) {
        json_string_field(json, "description", "The value, which is stored unchanged.");
        schema_true(json, "required", false);
        content(json, "application/octet-stream");
        json_string_field(json, "type", "string");
        json_string_field(json, "format", "binary");
    } else {
        json_string_field(json, "description", "Send each argument either here or in the query string.");
        schema_true(json, "required", requires_body(route));
        content(json, "application/json");
        if (route->array)
            object_or_array(json, route);
        else
            schema_input_object(json, route->operation->args, route);
    }
    content_end(json, example);
    json_close(json, '}');
}

static void one_operation(struct json *json, const struct route *route, const struct example *examples)
{
    static const char *const lower[] = {"get", "put", "post", "delete", "patch"};
    const struct operation *operation = route->operation;
    for (size_t i = 0; i < sizeof lower / sizeof *lower; i++)
        if (strcasecmp(lower[i], operation->method) == 0) json_key(json, lower[i]);
    json_open(json, '{');
    json_string_field(json, "operationId", operation->name);
    if (operation->about) json_string_field(json, "summary", operation->about);
    if (operation->description) json_string_field(json, "description", operation->description);
    json_key(json, "tags");
    json_open(json, '[');
    json_text(json, slice_of(operation->name, strcspn(operation->name, ".")));
    json_close(json, ']');
    schema_operation_facts(json, operation);
    const struct example *example = example_of(examples, operation->name);
    parameters(json, route, example);
    required(json, route);
    if (has_body(route)) {
        char name[SCHEMA_NAME_SIZE];
        json_string_field(json, "x-body", body_kind(route));
        json_key(json, "requestBody");
        json_open(json, '{');
        schema_ref(json, "requestBodies", schema_name(name, operation->name, "request"));
        json_close(json, '}');
    }
    response_fields(json, route, example);
    json_close(json, '}');
}

static bool same_path(const struct route *one, const struct route *other)
{
    return one->operation->path && strcmp(one->operation->path, other->operation->path) == 0;
}

static bool path_seen(const struct routes *routes, size_t number)
{
    for (size_t i = 0; i < number; i++)
        if (same_path(routes_at(routes, i), routes_at(routes, number))) return true;
    return false;
}

/* OpenAPI has no mark for a part that takes the rest of the path. */
static const char *shown_path(const char *path, char *shown, size_t size)
{
    const char *dots = strstr(path, "...}");
    if (!dots) return path;
    snprintf(shown, size, "%.*s}", (int)(dots - path), path);
    return shown;
}

static void paths(struct json *json, const struct routes *routes, const struct example *examples)
{
    json_key(json, "paths");
    json_open(json, '{');
    for (size_t i = 0; i < routes_count(routes); i++) {
        const char *path = routes_at(routes, i)->operation->path;
        if (!path || path_seen(routes, i)) continue;
        char shown[128];
        json_key(json, shown_path(path, shown, sizeof shown));
        json_open(json, '{');
        for (size_t k = i; k < routes_count(routes); k++)
            if (same_path(routes_at(routes, k), routes_at(routes, i)))
                one_operation(json, routes_at(routes, k), examples);
        json_close(json, '}');
    }
    base_fields(json, "paths");
    json_close(json, '}');
}

/* --- components --- */

enum { RECORDS_MAX = 512 };

struct records {
    const struct record *all[RECORDS_MAX];
    size_t count;
};

static void gather(struct records *records, const struct record *record)
{
    for (size_t i = 0; i < records->count; i++)
        if (strcmp(records->all[i]->name, record->name) == 0) return;
    CHECK(records->count < RECORDS_MAX);
    records->all[records->count++] = record;
    for (size_t i = 0; i < record->field_count; i++)
        if (record->fields[i].record && !(record->fields[i].flags & FIELD_HIDDEN))
            gather(records, record->fields[i].record);
}

static void gather_nested(struct records *records, const struct record *record)
{
    for (size_t i = 0; record && i < record->field_count; i++)
        if (record->fields[i].record && !(record->fields[i].flags & FIELD_HIDDEN))
            gather(records, record->fields[i].record);
}

/* NULL: there are no transactions. */
static const struct primitive *const *in_transactions(const struct routes *routes)
{
    for (size_t i = 0; i < routes_count(routes); i++) {
        const struct record *args = routes_at(routes, i)->operation->args;
        for (size_t k = 0; k < args->field_count; k++)
            if (args->fields[k].type == FIELD_OPERATIONS) return args->fields[k].among;
    }
    return NULL;
}

static bool is_answer(const struct routes *routes, const struct record *record)
{
    for (size_t i = 0; i < routes_count(routes); i++)
        if (routes_at(routes, i)->operation->result == record) return true;
    return false;
}

static const struct record *event_record(const struct event_kind *kind)
{
    return kind->shape ? kind->shape : kind->kept;
}

static void gather_primitives(struct records *records, const struct primitive *const *all)
{
    for (; *all; all++) {
        for (size_t i = 0; i < (*all)->operation_count; i++) {
            const struct operation *operation = &(*all)->operations[i];
            if (operation_in_txn(operation) && operation->result) gather(records, operation->result);
        }
        for (size_t i = 0; i < (*all)->event_count; i++)
            gather_nested(records, event_record(&(*all)->events[i]));
    }
}

/* Describes the `data` of each event, by primitive and event type. */
static void events(struct json *json, const struct primitive *const *all)
{
    json_key(json, "x-events");
    json_open(json, '{');
    for (; *all; all++) {
        if (!(*all)->event_count) continue;
        json_key(json, (*all)->name);
        json_open(json, '[');
        for (size_t i = 0; i < (*all)->event_count; i++) {
            const struct event_kind *kind = &(*all)->events[i];
            if (!kind->name) continue;
            json_open(json, '{');
            json_string_field(json, "name", kind->name);
            json_key(json, "properties");
            json_open(json, '{');
            if (event_record(kind)) schema_output_properties(json, event_record(kind));
            json_close(json, '}');
            json_close(json, '}');
        }
        json_close(json, ']');
    }
    json_close(json, '}');
}

static void components(struct json *json, const struct routes *routes, const struct example *examples)
{
    struct records records = {.count = 0};
    for (size_t i = 0; i < routes_count(routes); i++) {
        const struct operation *operation = routes_at(routes, i)->operation;
        if (operation->result) gather(&records, operation->result);
        gather_nested(&records, operation->refusal);
    }
    const struct primitive *const *among = in_transactions(routes);
    if (among) gather_primitives(&records, among);
    json_key(json, "components");
    json_open(json, '{');
    json_key(json, "schemas");
    json_open(json, '{');
    for (size_t i = 0; i < records.count; i++)
        schema_output_object(json, records.all[i], is_answer(routes, records.all[i]));
    if (among) schema_operations(json, among);
    response_error_schemas(json, routes);
    base_fields(json, "schemas");
    json_close(json, '}');
    json_key(json, "requestBodies");
    json_open(json, '{');
    for (size_t i = 0; i < routes_count(routes); i++) {
        const struct route *route = routes_at(routes, i);
        if (has_body(route)) request_body(json, route, example_of(examples, route->operation->name));
    }
    json_close(json, '}');
    response_components(json);
    if (among) events(json, among);
    base_fields(json, "components");
    json_close(json, '}');
}

void openapi_json(const struct routes *routes, struct buffer *out)
{
    struct json json = {out, false};
    struct arena arena = {0};
    const struct example *examples = examples_read(&arena);
    json_open(&json, '{');
    json_string_field(&json, "openapi", "3.1.0");
    json_key(&json, "info");
    json_open(&json, '{');
    base_fields(&json, "info");
    json_string_field(&json, "version", COORDD_VERSION);
    json_close(&json, '}');
    base_fields(&json, "document");
    paths(&json, routes, examples);
    components(&json, routes, examples);
    json_close(&json, '}');
    buffer_add_byte(out, '\n');
    arena_free(&arena);
}
