/* The plain-text form of results (Accept: text/plain), which a shell can read without a JSON parser.
 *
 * If the operation's table lists fields in `plain`, they are written on one line, separated by spaces. A
 * list gets one line for each item. A string that needs no escapes is written bare, a null or empty value
 * as "-", and anything else as JSON without line breaks.
 *
 * For other operations, a grant is "TOKEN". An object that is held is "TOKEN OWNER EXPIRES_IN_MS" of its
 * first holder, and one that is not held is "free". */
#ifndef COORDD_API_HTTP_PLAIN_H
#define COORDD_API_HTTP_PLAIN_H

#include "coord/operation.h"

/* An operation has a plain form if it sets `plain`, or if its result has a token or holders with tokens. */
bool plain_exists(const struct operation *operation);
/* Returns the list whose items become the lines, or NULL if the result itself is the only line. Aborts if
 * `plain` names a field that the result lacks. */
const struct field *plain_list(const struct operation *operation);
/* Appends a result of this operation. */
void plain_write(const struct operation *operation, const void *result, struct buffer *out);

#endif
