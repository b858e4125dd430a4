/* Reads event streams in NDJSON format, such as /v1/watch. */
#ifndef COORDD_CLI_EVENTS_H
#define COORDD_CLI_EVENTS_H

#include "coordd/cli/http/client.h"

enum { EVENTS_SILENCE_MS = 15000 /* a node sends a line at least every 5 s */ };
enum { EVENTS_PAUSE_MS = 100, EVENTS_PAUSE_MAX_MS = 2000 }; /* the backoff before a stream is opened again */

static inline uint64_t events_next_pause_ms(uint64_t pause_ms)
{
    return lesser(pause_ms * 2, EVENTS_PAUSE_MAX_MS);
}

/* Passes each event to `on_event`. Returns true if the callback stopped the stream by returning false.
 * Returns false if the stream ended or failed first; `response` then has the details. */
bool events_read(struct client *client, struct request *request,
                 bool (*on_event)(void *context, struct json_t *event), void *context,
                 struct response *response);
/* The poll hook (see client_set_poll_hook) for commands that print events. It terminates the process when
 * the reader of standard output has exited, as `head` does, even if no further event arrives. */
int events_poll_hook(void *context);

/* Returns an array of the objects whose paths start with `prefix`, each as its GET would return it.
 * Returns NULL on failure, with the cause in `response`. */
struct json_t *events_current_objects(struct client *client, const char *prefix, struct response *response);

#endif
