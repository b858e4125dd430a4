/* Generates the OpenAPI 3.1 specification from the operation tables. */
#ifndef COORDD_API_OPENAPI_OPENAPI_H
#define COORDD_API_OPENAPI_OPENAPI_H

#include "api/http/route.h"

void openapi_json(const struct routes *routes, struct buffer *out);

#endif
