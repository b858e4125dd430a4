/* Detects deadlocks between nested wrappers, such as `coordd lock a -- coordd lock b -- COMMAND`.
 *
 * Each wrapper has its own lease, because siblings that shared one would all be granted the same lock. The
 * cluster therefore cannot see that the outer wrapper waits for the inner one. To make up for that, each
 * wrapper adds its grant to the variable COORD_HELD, as LEASE:PATH, and an inner `coordd lock` publishes that
 * list in the metadata of its request. */
#ifndef COORDD_CLI_NESTING_H
#define COORDD_CLI_NESTING_H

#include "coordd/cli/supervision/lease.h"

/* Returns true if this process runs under `coordd lock`, `elect` or `once`. */
bool nesting_is_nested(void);
/* Adds a grant to COORD_HELD, for the command to inherit. `path` is percent-encoded. */
void nesting_export(const char *lease, const char *path);
/* Appends the grants of the enclosing wrappers to the target of a lock request, if there are any. */
void nesting_add_meta(struct buffer *target);
/* Returns true if the lease holds the lock, election or run-once work that `state` describes. */
bool nesting_is_held_by(const struct json_t *state, const char *lease);
/* Prints an error and returns true if the wait for `path` can end only after an enclosing wrapper has ended.
 * Of the waiters in a cycle, only one gets this result. Returns false if the state cannot be read. */
bool nesting_finds_deadlock(const struct cli_args *args, struct client *client,
                            const struct client_lease *lease, const char *path, const char *description);

#endif
