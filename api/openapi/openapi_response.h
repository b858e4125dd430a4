/* Describes the responses of operations: statuses, headers, bodies and errors. */
#ifndef COORDD_API_OPENAPI_OPENAPI_RESPONSE_H
#define COORDD_API_OPENAPI_OPENAPI_RESPONSE_H

#include "api/http/route.h"
#include "api/openapi/openapi_files.h"

/* Adds "responses", "x-errors", "x-error-groups" and "x-plain-text" to an operation. */
void response_fields(struct json *json, const struct route *route, const struct example *example);
/* Adds "x-errors", the operation's own error codes. `many` is the operation for an array body, or NULL. */
void response_own_errors(struct json *json, const struct operation *operation, const struct operation *many);
/* Adds the schemas of errors to the "schemas" of the components. */
void response_error_schemas(struct json *json, const struct routes *routes);
/* Adds the shared error responses and "x-error-groups" to the components. */
void response_components(struct json *json);

#endif
