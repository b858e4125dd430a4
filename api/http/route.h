/* Maps a method and a path to an operation. The table is built once from the operations of all primitives. */
#ifndef COORDD_API_HTTP_ROUTE_H
#define COORDD_API_HTTP_ROUTE_H

#include "base/arena.h"
#include "coord/operation.h"

enum { ROUTE_PARTS_MAX = 4, ROUTE_DEPTH_MAX = 12 };

/* An operation that is reachable over HTTP, with the fields that every request would otherwise have to
 * look up. */
struct route {
    const struct operation *operation;
    size_t part_count;
    const struct field *parts[ROUTE_PARTS_MAX]; /* the arguments that appear in the path, in order */
    /* The route that applies instead if the body is a JSON array, or NULL. It has its own `parts`. */
    const struct route *array;
    const struct field *items; /* in such a route, the argument that receives the array */
    /* the result's list for the plain form, and the "id" of its items */
    const struct field *listed, *listed_id;
    const struct field *cursor; /* the cursor for the next page of that list */
    const struct field *id, *token, *lease, *expires_in_ms, *revision, *version,
        *create_revision; /* fields of the result, or NULL */
    bool tagged;          /* The response has an ETag, as for GET of an object and PUT of a raw value. */
};

struct routes;

/* Builds the table from a NULL-terminated list of primitives. It contains all operations with a path,
 * followed by the operations for array bodies, which have no path. Aborts if a path is malformed, appears
 * twice or names a field that the arguments lack. */
struct routes *routes_new(const struct primitive *const *all);
void routes_free(struct routes *routes);
size_t routes_count(const struct routes *routes);
const struct route *routes_at(const struct routes *routes, size_t number);

struct route_match {
    enum outcome outcome;      /* OK, BAD_PATH, ROUTE_NOT_FOUND or METHOD_NOT_ALLOWED */
    const char *detail;        /* BAD_PATH, ROUTE_NOT_FOUND: what is wrong, or NULL */
    const struct route *route; /* set for OK */
    struct slice
        parts[ROUTE_PARTS_MAX]; /* OK: the decoded values of route->parts, in `path` or in the arena */
    const char *allow; /* METHOD_NOT_ALLOWED: a list such as "GET, HEAD, PUT", in the table or the arena */
};

/* Finds the route for a raw path without its query. HEAD is treated as GET. If both support the method, a
 * literal segment takes precedence over a {part}.
 *
 * A segment is BAD_PATH if it is empty, "." or "..", or contains an invalid escape, a control character or
 * invalid UTF-8. A path with a trailing slash does not exist. The exception is a route that ends in
 * "{key...}", which takes the whole rest of the path as one part, including slashes, empty segments and
 * any bytes. */
struct route_match route_find(const struct routes *routes, struct slice method, struct slice path,
                              struct arena *arena);

#endif
