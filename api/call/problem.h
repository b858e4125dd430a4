/* Error responses. Their JSON form is application/problem+json (RFC 9457) with a stable `code`. */
#ifndef COORDD_API_CALL_PROBLEM_H
#define COORDD_API_CALL_PROBLEM_H

#include "api/call/doubt.h"
#include "base/buffer.h"
#include "base/resource_ids.h"
#include "coord/codec/record.h"
#include "coord/outcome_table.h"

struct problem {
    enum outcome outcome;
    struct slice detail;        /* a sentence; by default the outcome's title and action */
    const struct record *shape; /* the layout of `facts`, which come from the state machine, or NULL */
    const void *facts;
    /* The API layer adds these details. Each is written only if it is set. */
    struct slice field;     /* the field or parameter at fault, such as "items[3].id" */
    const char *allow;      /* the allowed methods, such as "GET, HEAD" */
    uint64_t limit;         /* the limit that was exceeded */
    enum resource resource; /* the resource that is full */
    uint64_t retry_s;       /* Retry-After, which every 429 and 503 has; by default from `facts`, or else 1 */
    bool has_byte_offset;   /* `byte_offset` is the position of the error in the body. */
    uint64_t byte_offset;
    struct slice warning;      /* about input that was accepted but may be a mistake; printable ASCII */
    struct doubt_chain doubts; /* A parser only collects them; see argument_settle. */
};

/* Returns both warnings as one. Either may be empty. */
static inline struct slice warning_join(struct arena *arena, struct slice first, struct slice second)
{
    return arena_printf(arena, "%.*s%s%.*s", SLICE_ARGS(first), first.size && second.size ? "; " : "",
                        SLICE_ARGS(second));
}

/* Counts a rejection by the resource, and returns its error. If `detail` is NULL, the row's message is used. */
struct problem problem_overloaded(enum resource resource, const char *detail);

/* Appends one JSON object and a newline. */
void problem_json(const struct problem *problem, struct buffer *out);

#endif
