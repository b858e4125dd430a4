/* Serves the web console (api/console/), whose files are built into the program. */
#ifndef COORDD_API_HTTP_CONSOLE_H
#define COORDD_API_HTTP_CONSOLE_H

#include "api/http/reply.h"

#define CONSOLE_PATH "/ui/"

/* Whether the path is a file of the console, or redirects to the console. */
bool console_has(struct slice path);
/* Responds to a GET of a path for which console_has is true. */
struct reply console_reply(struct slice path, struct slice if_none_match, struct buffer *body);

#endif
