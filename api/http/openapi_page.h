/* The page /v1/openapi.json. With form=simple, it is the variant for code generators that api/openapi/README.md
 * describes. */
#ifndef COORDD_API_HTTP_OPENAPI_PAGE_H
#define COORDD_API_HTTP_OPENAPI_PAGE_H

#include "api/http/pages.h"

struct reply page_write_openapi(struct page_request *request, struct buffer *body);

#endif
