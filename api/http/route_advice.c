#include "api/http/route_advice.h"

#include "api/http/route_actions.h"
#include "base/buffer.h"
#include "base/min_max.h"

/* Removes the leading slash, and "api/" and a version if they are present. */
static struct slice without_version(struct slice path)
{
    slice_take_any(&path, "/");
    if (slice_starts_with(path, SLICE("api/"))) slice_take_until(&path, '/');
    if (slice_starts_with(path, SLICE("v")) && slice_starts_with_digit(slice_skip(path, 1)))
        slice_take_until(&path, '/');
    return path;
}

/* Returns a route's path after "/v1/", or "" for an operation without a path. */
static const char *pattern_at(const struct routes *routes, size_t number)
{
    const char *path = routes_at(routes, number)->operation->path;
    return path ? path + strlen("/v1/") : "";
}

static bool is_same_or_singular(struct slice given, struct slice expected)
{
    if (!slice_starts_with(expected, given)) return false;
    struct slice ending = slice_skip(expected, given.size);
    return !ending.size || slice_is(ending, "s") || slice_is(ending, "es");
}

struct overlap {
    size_t segments; /* the number of leading segments that match */
    size_t object;   /* the number of those segments up to the last name */
};

/* A scanner can send thousands of wrong paths each second, so the first byte rules out most routes. */
static struct overlap overlap_of(const char *route, struct slice path)
{
    struct overlap overlap = {0};
    if (!path.size || path.data[0] != (uint8_t)route[0]) return overlap;
    struct slice pattern = slice_text(route);
    while (pattern.size && path.size) {
        struct slice expected = slice_take_until(&pattern, '/'), given = slice_take_until(&path, '/');
        bool is_name = slice_starts_with(expected, SLICE("{"));
        if (!is_name && !is_same_or_singular(given, expected)) break;
        overlap.segments++;
        if (is_name) overlap.object = overlap.segments;
    }
    return overlap;
}

/* Returns the number of segments that name the innermost object of the path, or else its collection. */
static size_t object_depth(const struct routes *routes, struct slice path)
{
    struct overlap best = {0};
    for (size_t i = 0; i < routes_count(routes); i++) {
        struct overlap each = overlap_of(pattern_at(routes, i), path);
        best.segments = larger(best.segments, each.segments);
        best.object = larger(best.object, each.object);
    }
    return best.object ? best.object : best.segments;
}

static struct slice last_part(struct slice text, char separator)
{
    struct slice part = text;
    while (text.size) part = slice_take_until(&text, separator);
    return part;
}

/* An operation whose verb ends the path comes first, such as group.join for "groups/g/join". The list shows
 * placeholders instead of the client's names, so its size does not depend on the request. */
static void add_routes(struct buffer *out, const struct routes *routes, struct slice path, size_t depth)
{
    const char *separator = "; the routes of this object are ";
    struct slice verb = last_part(path, '/');
    for (int pass = 0; pass < 2; pass++)
        for (size_t i = 0; i < routes_count(routes); i++) {
            const struct operation *operation = routes_at(routes, i)->operation;
            if (overlap_of(pattern_at(routes, i), path).segments < depth) continue;
            bool guessed = slice_equal(verb, last_part(slice_text(operation->name), '.'));
            if (guessed != (pass == 0)) continue;
            buffer_printf(out, "%s%s %s (%s)", separator, operation->method, operation->path,
                          operation->name);
            separator = ", ";
        }
}

static void add_top_paths(struct buffer *out, const struct routes *routes)
{
    const char *separator = "; the paths below /v1/ start with ";
    struct buffer listed = {0};
    buffer_add_byte(&listed, '/');
    struct slice top = {0};
    for (size_t i = 0; i < routes_count(routes); i++) {
        const char *pattern = pattern_at(routes, i);
        struct slice previous = top;
        top = slice_of(pattern, strcspn(pattern, "/"));
        if (slice_equal(top, previous)) continue;
        size_t before = listed.size;
        buffer_add_slice(&listed, top);
        buffer_add_byte(&listed, '/');
        if (!top.size || memmem(listed.data, before, listed.data + before - 1, top.size + 2)) {
            listed.size = before;
            continue;
        }
        buffer_add_text(out, separator);
        buffer_add_slice(out, top);
        separator = ", ";
    }
    buffer_add_text(out, "; GET /v1/openapi.json lists all paths");
    buffer_free(&listed);
}

static bool asks_for_health(struct slice path)
{
    static const char *const words[] = {"health", "ready", "readiness", "live", "ping", "status"};
    struct slice last = last_part(path, '/');
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        if (slice_starts_with(path, slice_text(words[i])) || slice_starts_with(last, slice_text(words[i])))
            return true;
    return false;
}

struct slice route_advice(const struct routes *routes, struct slice path, const struct route_match *match,
                          struct arena *arena)
{
    if (match->outcome == OUTCOME_BAD_PATH) return slice_text(match->detail);
    struct buffer text = {0};
    if (match->allow)
        buffer_printf(&text, "this path allows only %s", match->allow);
    else
        buffer_add_text(&text, match->detail ? match->detail : "no operation has this path");
    size_t depth = object_depth(routes, without_version(path));
    struct slice actions = depth && !match->allow ? route_actions(routes, path, arena) : SLICE("");
    path = without_version(path);
    if (depth)
        add_routes(&text, routes, path, depth);
    else if (asks_for_health(path))
        buffer_add_text(
            &text, "; the health endpoints are GET /readyz or /healthz for readiness, and GET /livez for "
                   "liveness; GET /v1/cluster returns the status of the cluster");
    else
        add_top_paths(&text, routes);
    if (actions.size) buffer_printf(&text, "; the actions of this object are %.*s", SLICE_ARGS(actions));
    struct slice detail = arena_copy(arena, buffer_slice(&text));
    buffer_free(&text);
    return detail;
}
