/* Serves the manual, which deploy/manual/ renders and builds into the program so that it always matches the
 * version. */
#ifndef COORDD_API_HTTP_MANUAL_H
#define COORDD_API_HTTP_MANUAL_H

#include "api/http/pages.h"

#define MANUAL_PATH "/guide/"

/* Responds to a GET of /llms.txt, /guide, or any path below MANUAL_PATH. */
struct reply manual_reply(struct page_request *request, struct buffer *body);

#endif
