/* Ends the process when the grant of its hold stream may have expired. The deadline follows the rule in
 * api/guide/clients.md. */
#ifndef COORDD_CLIENT_HOLD_DEADLINE_H
#define COORDD_CLIENT_HOLD_DEADLINE_H

#include "coordd/client/client.h"

struct hold_deadline {
    uint64_t written_ms; /* boot_ms at which the node wrote the last keepalive, as estimated; 0: none yet */
    uint64_t elapsed_ms; /* the elapsed_ms field of that keepalive */
};

/* Call this for each event before printing it. `sent_ms` is when the request was sent. At the deadline, the
 * process exits with EXIT_REFUSED, whatever it is doing then.
 *
 * Returns false if the event must not be printed: it is a periodic one, and standard output is full. A
 * blocked write would keep the process from reading the next keepalive. */
bool hold_deadline_event(struct hold_deadline *deadline, uint64_t sent_ms, const struct json_t *event);

#endif
