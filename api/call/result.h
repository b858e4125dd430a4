/* The node's response to a call, in the JSON form that all protocols share. */
#ifndef COORDD_API_CALL_RESULT_H
#define COORDD_API_CALL_RESULT_H

#include "api/call/mailbox.h"
#include "api/call/problem.h"

/* Returns whether a success is the replay of a response that was too large to store in full. */
bool call_is_truncated(const struct call *call);
/* Appends the result of a call that has succeeded, as one JSON object and a newline. */
void call_result_json(const struct call *call, struct buffer *out);
/* Returns the error of a call that has failed. It points into the call. */
struct problem call_problem(const struct call *call);

#endif
