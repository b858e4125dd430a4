/* Explains to a client that has guessed a path or a method which routes exist. */
#ifndef COORDD_API_HTTP_ROUTE_ADVICE_H
#define COORDD_API_HTTP_ROUTE_ADVICE_H

#include "api/http/route.h"

/* Returns the `detail` of the error for a raw path for which route_find has found no route. */
struct slice route_advice(const struct routes *routes, struct slice path, const struct route_match *match,
                          struct arena *arena);

#endif
