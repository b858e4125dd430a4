/* Generates JSON Schemas (2020-12, as OpenAPI 3.1 uses them) for the fields and records of the operation
 * tables. */
#ifndef COORDD_API_OPENAPI_OPENAPI_SCHEMA_H
#define COORDD_API_OPENAPI_OPENAPI_SCHEMA_H

#include "api/http/route.h"
#include "base/json.h"

/* These add a key and its value to the JSON object that is being written. */
void schema_true(struct json *json, const char *key, bool value);
void schema_ref(struct json *json, const char *kind, const char *name); /* a "$ref" to a component */
enum { SCHEMA_NAME_SIZE = 96 };
/* Builds a name such as "lock_acquire_request" in `name`, and returns it. */
const char *schema_name(char name[SCHEMA_NAME_SIZE], const char *stem, const char *suffix);
/* Adds such a name as the "title", which generators use as the name of the type. */
void schema_title(struct json *json, const char *stem, const char *suffix);
/* Adds the permission of an operation, and its cluster feature level if a cluster can lack that. */
void schema_operation_facts(struct json *json, const struct operation *operation);
void schema_about(struct json *json, const struct field *field);
/* Like schema_about, for an argument, whose description ends with its default. */
void schema_input_about(struct json *json, const struct field *field);

/* Returns whether a client sends the field in the body or the query string. */
bool schema_is_input(const struct route *route, const struct field *field);

/* Returns the field as it behaves in this record. In a record of changes (PATCH), no field has a default. */
struct field schema_field(const struct record *record, const struct field *field);
void schema_input(struct json *json, const struct field *field);
/* Like schema_input, for a parameter in the path or the query string, where objects cannot be written. */
void schema_url_input(struct json *json, const struct field *field);
/* Omits the fields in the route's path. `route` is NULL for a nested object. */
void schema_input_object(struct json *json, const struct record *record, const struct route *route);
/* Writes one component for each operation that a transaction may contain, and "operation" for any of them. */
void schema_operations(struct json *json, const struct primitive *const *all);
void schema_output_reference(struct json *json, const struct record *record);
/* Writes only "required" and "properties". */
void schema_output_properties(struct json *json, const struct record *record);
void schema_warning_property(struct json *json);
/* `answer` means that the record is a whole response body, which may also contain a warning. */
void schema_output_object(struct json *json, const struct record *record, bool answer);

#endif
