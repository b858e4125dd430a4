/* Streams of events: /v1/watch. */
#ifndef COORDD_CLIENT_EVENTS_H
#define COORDD_CLIENT_EVENTS_H

#include "coordd/client/client.h"

enum { EVENTS_SILENCE_MS = 15000 /* a node says something every 5 s */ };

/* Gives each event to `take` until that returns false: true. Or until the stream ends: false, and the answer
 * says how. */
bool events_read(struct client *client, struct request *request,
                 bool (*on_event)(void *context, struct json_t *event), void *context,
                 struct response *response);
/* Who writes them to standard output attends so (client_attend): it ends when nobody reads any more, as after
 * `head`, though nothing happens that could be written. */
int events_poll_hook(void *context);

/* The objects whose paths begin so, as their GETs show them: an array. NULL: the answer says why not. */
struct json_t *events_current_objects(struct client *client, const char *prefix, struct response *response);

#endif
