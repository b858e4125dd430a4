/* The audit trail in the node's log (api/guide/access.md): the actions of clients (operation_is_audited), and
 * the requests that access control rejected. The line of an action that needs `manage` or `operate` is never
 * dropped. All other lines are rate-limited, because any client can cause them. */
#ifndef COORDD_NODE_REQUEST_ACCESS_AUDIT_H
#define COORDD_NODE_REQUEST_ACCESS_AUDIT_H

#include "api/call/mailbox.h"
#include "coord/coord.h"

enum { AUDIT_REFUSALS_MAX = 100 }; /* The most denied requests that are logged in one minute. */

struct audit {
    struct rows *const *rows; /* Points to the node's current rows, which identify rejected clients. */
    /* The start of the current second, and its count of rate-limited action lines. */
    uint64_t second_ms, lines;
    uint64_t suppressed_lines; /* Action lines that were dropped since the last one was written. */
    uint64_t minute_ms;        /* The start of the current one-minute window for denied requests. */
    uint64_t refused_clients[AUDIT_REFUSALS_MAX]; /* A hash of the client of each line in that window. */
    size_t refusal_count, suppressed_refusals;
};

/* Logs a list of completed calls that are about to be delivered. Call it regularly even without calls, so
 * that it can report suppressed lines. */
void audit_calls(struct audit *audit, struct call_chain calls, uint64_t now_ms);
/* Logs the actions that an applied entry ran for the on_expire of a lease. No call exists for them, so every
 * node logs them. */
void audit_on_expire(const struct command *command, const struct event *events, struct arena *arena);

#endif
