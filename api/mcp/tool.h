/* Tools: their list, their arguments and their results. All of it comes from the operation tables. */
#ifndef COORDD_API_MCP_TOOL_H
#define COORDD_API_MCP_TOOL_H

#include "api/call/condition.h"
#include "coord/access/access.h"

enum {
    /* MCP clients give up on a request after 60 s, and older ones leave it open when they do. */
    TOOL_WAIT_MAX_MS = 50 * 1000,
    TOOL_BYTES_DEFAULT = 20000, /* the size of a result, unless the call sets max_bytes */
    TOOL_BYTES_MIN = 8000,      /* A result exceeds its size only to return a long key or cursor whole. */
    TOOL_ADVICE_BYTES = 1500,   /* the part of a result that is reserved for `next` */
};

/* The only tool that is not an operation. */
#define TOOL_CREATE_KEY "idempotency_key_create"

/* One word of struct tool's `arguments`. */
struct tool_argument {
    const struct field *field;
    struct slice initial; /* the tool's own default, or empty */
    bool required;
};

/* The arguments of a call that affect only how its result is written. They own no memory. */
struct tool_options {
    bool invented_key; /* coordd has not issued the idempotency key, so other agents may use it too. */
    uint64_t max_bytes;
    /* The cursor of a tool that returns one object. If `field` is set, the result is a part of that field. */
    const struct field *field;
    uint64_t offset, checksum;
};

/* Takes the next argument from `rest`, which starts as the tool's `arguments`. Returns false at the end. */
bool tool_next_argument(const struct operation *operation, struct slice *rest,
                        struct tool_argument *argument);

/* Returns true if the tool's result is a page of a list. */
static inline bool tool_lists(const struct operation *operation)
{
    return operation->page != NULL;
}

/* Returns true if the tool reads one object. Its argument `cursor` then selects a part of a large field. */
static inline bool tool_reads_parts(const struct operation *operation)
{
    return operation->kind == OPERATION_QUERY && !tool_lists(operation);
}

static inline bool tool_has_max_bytes(const struct operation *operation)
{
    return operation->kind == OPERATION_QUERY || (operation->flags & OPERATION_STARTS_WORK);
}

/* --- tool_list.c --- */

/* Returns NULL if there is no such tool. */
const struct operation *tool_find(struct slice name);
/* Writes the array of the tools that the identity may use on at least one object. */
void tool_write_list(const struct identity *identity, struct json *json);

/* --- tool_call.c --- */

/* Sets the call's arguments from a JSON object. On failure it returns false and sets `problem`. */
bool tool_read_arguments(struct slice object, struct call *call, struct tool_options *options,
                         struct problem *problem);
/* Lets wait.abort end the call, whose arguments must have been read. */
void tool_set_abort_id(struct call *call, struct slice id);

/* --- tool_result.c --- */

/* These write the fields of a tool's result. */
void tool_write_success(const struct operation *operation, const struct tool_options *options,
                        const struct call *call, struct json *json);
void tool_write_problem(const struct problem *problem, struct json *json);
void tool_write_new_key(struct json *json);

/* --- tool_size.c --- */

/* Sizes count a document as it appears in a result: once as JSON, and once more as a JSON string. */

struct fitted {
    struct slice document; /* a JSON object in the arena, or the original one; empty if the cursor is stale */
    bool omits;            /* Large fields were replaced by null, and are named in a field `omitted`. */
    bool has_part;         /* The field `part` has a part of one large field. */
};

/* Shortens the JSON that an operation returns under /v1 to the size that the options allow. */
struct fitted tool_fit(const struct operation *operation, const struct tool_options *options,
                       struct slice document, struct arena *arena);
/* Omits the largest fields of a JSON object until it has at most about that many bytes. */
struct fitted tool_fit_object(struct slice object, size_t bytes, struct arena *arena);
/* Parses the cursor of a tool that reads one object. Returns false if it is invalid. */
bool tool_parse_cursor(const struct operation *operation, struct slice cursor, struct tool_options *options);

/* --- tool_tokens.c --- */

/* Returns a copy of a record's JSON in which every fencing token is null. `record` may be NULL. A token is the
 * revision of its grant, so `hides_revisions` also makes every `revision` null. */
struct slice tool_without_tokens(const struct record *record, struct slice document, bool hides_revisions,
                                 struct arena *arena);

#endif
