/* Ends the process when the grant of its hold stream may have expired. The deadline follows the rule in
 * the description of lock.hold. */
#ifndef COORDD_CLI_HOLD_DEADLINE_H
#define COORDD_CLI_HOLD_DEADLINE_H

#include "coordd/cli/http/client.h"

struct hold_deadline {
    uint64_t written_ms; /* boot_ms at which the node wrote the last keepalive, as estimated; 0: none yet */
    uint64_t elapsed_ms; /* the elapsed_ms field of that keepalive */
    bool (*print)(void *context, struct json_t *event); /* set by the caller; false stops the stream */
    void *context;
    struct json_t *held; /* the `held` event, until a keepalive has shown that it is still true */
};

/* Handles one event and prints it. `sent_ms` is when the request was sent. Returns false if printing failed.
 * At the deadline, the process exits with EXIT_REJECTED, whatever it is doing then. */
bool hold_deadline_event(struct hold_deadline *deadline, uint64_t sent_ms, struct json_t *event);

#endif
