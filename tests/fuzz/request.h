/* Reads a request as the HTTP layer does. The first line is "METHOD PATH?QUERY", and the rest is the body. */
#ifndef COORDD_TESTS_FUZZ_REQUEST_H
#define COORDD_TESTS_FUZZ_REQUEST_H

#include "api/call/body.h"
#include "api/http/query.h"
#include "api/http/route.h"

static bool read_arguments(const struct route_match *match, struct slice query, struct slice body,
                           struct argument *argument)
{
    const struct route *route = match->route;
    struct query_options options = {0};
    for (size_t i = 0; i < route->part_count; i++)
        if (!argument_text(argument, route->parts[i], match->parts[i])) return false;
    if (!query_parse(query, route->operation, argument, &options)) return false;
    bool parsed = route->items ? body_parse_array(body, argument, route->items) : body_parse(body, argument);
    return parsed && argument_done(argument);
}

/* Returns false if the request is rejected. */
static bool read_request(struct slice body, struct arena *arena, struct operation_item *item)
{
    static struct routes *routes;
    if (!routes) routes = routes_new(primitives);
    struct slice line = slice_take_until(&body, '\n'), method = slice_take_until(&line, ' '),
                 path = slice_take_until(&line, '?');
    struct route_match match = route_find(routes, method, path, arena);
    if (match.outcome != OUTCOME_OK) return false;
    if (match.route->array && body_is_array(body)) match.route = match.route->array;
    const struct record *record = match.route->operation->args;
    *item = (struct operation_item){match.route->operation, arena_alloc(arena, record->size)};
    struct problem problem = {0};
    struct argument argument = {.setting = {.record = record, .data = item->args, .arena = arena},
                                .problem = &problem};
    return read_arguments(&match, line, body, &argument);
}

#endif
