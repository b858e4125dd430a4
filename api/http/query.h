/* Parses query strings. A parameter is an argument of the operation, or one of the options that all reads
 * share. */
#ifndef COORDD_API_HTTP_QUERY_H
#define COORDD_API_HTTP_QUERY_H

#include "api/call/argument.h"
#include "coord/operation.h"

enum { QUERY_WAIT_MAX_MS = 10 * 60 * 1000 };

/* The options that are not fields of the operation. */
struct query_options {
    bool stale;            /* QUERY: consistency=stale */
    uint64_t min_revision; /* QUERY; 0 if absent */
    bool since_given;      /* for a QUERY of an object, and for a stream that is opened with GET */
    uint64_t since;
    uint64_t since_time_ms; /* It replaces `since` unless it is 0. */
    bool wait_given;        /* for a QUERY of an object that has no `wait` field of its own */
    uint64_t wait_ms;
};

/* `raw` is the text after the '?', in the format of api/call/form.h. An unknown or repeated name is an
 * error. On failure this returns false and sets argument->problem. */
bool query_parse(struct slice raw, const struct operation *operation, struct argument *argument,
                 struct query_options *options);
bool query_takes_since(const struct operation *operation);
bool query_takes_wait(const struct operation *operation);

/* Applies the headers that say what the client has already seen: If-None-Match for a long poll, and
 * Last-Event-ID for a stream that resumes. An empty value counts as absent. Call this after query_parse.
 * On failure it returns false and sets argument->problem. */
bool query_seen(struct slice if_none_match, struct slice last_event_id, const struct operation *operation,
                struct argument *argument, struct query_options *options);

#endif
