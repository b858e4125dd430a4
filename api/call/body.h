/* Parses request bodies into arguments. A body is a form, or one JSON object whose keys are known and
 * unique. As in a query string, any unambiguous spelling is accepted, such as 30000.0, "5", or True in a
 * form. If a body is not valid JSON, the error gives the position and what JSON needs there. */
#ifndef COORDD_API_CALL_BODY_H
#define COORDD_API_CALL_BODY_H

#include "api/call/argument.h"

enum { BODY_MAX = 1536 * 1024, OPERATIONS_DEPTH_MAX = 8 /* levels of nested operations */ };
#define BODY_TOO_LARGE_DETAIL "the body exceeds 1.5 MiB; send less data in one request"

/* Adds the fields in `body`, which has at most BODY_MAX bytes, to those from the path and the query. A
 * null counts as absent, and an empty body has no fields. On failure it returns false and sets the problem
 * to BAD_FIELD, or to BAD_JSON with the byte offset. Call argument_done afterwards. */
bool body_parse(struct slice body, struct argument *argument);

/* The two steps of body_parse for JSON: validating a whole body, and setting the fields of an object in it. */
bool body_check(struct slice body, struct argument *argument);
bool body_parse_fields(struct argument *argument, struct slice object);

/* Sets one field from a JSON value that has passed json_check. */
bool body_parse_value(struct slice value, struct argument *argument, const struct field *field);

/* If a body begins as a JSON array, body_parse_array stores its items in the argument `list`. */
bool body_is_array(struct slice body);
bool body_parse_array(struct slice body, struct argument *argument, const struct field *list);

#endif
