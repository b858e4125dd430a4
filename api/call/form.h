/* Reads `name=value&name=value` pairs (application/x-www-form-urlencoded), as sent in form bodies and query
 * strings. Names and values are percent-decoded, and '+' is a space. */
#ifndef COORDD_API_CALL_FORM_H
#define COORDD_API_CALL_FORM_H

#include "api/call/argument.h"

/* Removes the next pair from `raw` and returns it undecoded. Empty pairs are skipped. Returns false at the
 * end. */
bool form_next(struct slice *raw, struct slice *name, struct slice *value);

/* Decodes a pair in place. Returns false and sets argument->problem if an escape is malformed. */
bool form_decode(struct argument *argument, struct slice *name, struct slice *value);

/* Sets one argument for each pair. Returns false and sets argument->problem if a pair is invalid. */
bool form_parse(struct slice raw, struct argument *argument);

#endif
