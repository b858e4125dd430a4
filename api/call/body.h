/* Bodies into arguments: one JSON object with known members, each once, or a form. What has one meaning is
 * read as meant, as in a query: 30000.0, "5", True in a form. What is not JSON is told what it is instead. */
#ifndef COORDD_API_CALL_BODY_H
#define COORDD_API_CALL_BODY_H

#include "api/call/argument.h"

enum { BODY_MAX = 1536 * 1024, OPERATIONS_DEPTH_MAX = 8 /* within each other */ };

/* Sets the members of the object in `body` (at most BODY_MAX bytes) on top of what path and query gave; null
 * is not given. An empty body is no members. False: refused (BAD_JSON with the byte offset, or BAD_FIELD).
 * Call argument_done after it. */
bool body_parse(struct slice body, struct argument *argument);

/* Does the body begin as a JSON array? Then the items of that array become those of `list`. */
bool body_is_array(struct slice body);
bool body_parse_array(struct slice body, struct argument *argument, const struct field *list);

#endif
