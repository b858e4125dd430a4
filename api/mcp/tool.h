/* Tools: their list, their arguments and their results. All of it comes from the operation tables. */
#ifndef COORDD_API_MCP_TOOL_H
#define COORDD_API_MCP_TOOL_H

#include "api/call/condition.h"
#include "coord/access.h"

/* MCP clients give up on a request after 60 s, and older ones leave it open when they do. */
enum { TOOL_WAIT_MAX_MS = 50 * 1000 };

/* One word of struct tool's `arguments`. */
struct tool_argument {
    const struct field *field;
    struct slice initial; /* the tool's own default, or empty */
    bool required;
};

/* Takes the next argument from `rest`, which starts as the tool's `arguments`. Returns false at the end. */
bool tool_next_argument(const struct operation *operation, struct slice *rest,
                        struct tool_argument *argument);

/* --- tool_list.c --- */

/* Returns NULL if there is no such tool. */
const struct operation *tool_find(struct slice name);
/* Writes the array of the tools that the identity may use on at least one object. */
void tool_write_list(const struct identity *identity, struct json *json);

/* --- tool_call.c --- */

/* Sets the call's arguments from a JSON object. On failure it returns false and sets `problem`. */
bool tool_read_arguments(struct slice object, struct call *call, struct problem *problem);
/* Writes the fields of a tool's result. `document` is the JSON that the operation returns under /v1. */
void tool_write_result(const struct operation *operation, enum outcome outcome, struct slice document,
                       struct json *json);

#endif
