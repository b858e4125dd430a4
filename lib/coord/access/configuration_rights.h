/* The rights of configuration that acts later on a caller's behalf: schedules, dead_letter settings and
 * on_expire actions. Unlike a wait or a stream, configuration can outlive a JWT if its binding allows that.
 *
 * None of these functions changes the caller or the budget of the current entry. */
#ifndef COORDD_COORD_ACCESS_CONFIGURATION_RIGHTS_H
#define COORDD_COORD_ACCESS_CONFIGURATION_RIGHTS_H

#include "coord/access/access.h"

#define CONFIGURATION_EXPIRY_WARNING                                                                         \
    "a schedule, dead_letter or on_expire stops working when the credential that set it expires, as yours "  \
    "will; use an access token that has no ttl or is rotated in time, or a JWT binding with "                \
    "lasting_configuration"

/* Returns the caller with whose rights the configuration of the stored caller `by` acts now, or NULL for NULL. */
const struct caller *configuration_caller(struct apply *apply, const struct caller *by);
/* Whether the configuration may add tasks to the queue. With a NULL caller, it always may. */
bool configuration_may_enqueue(struct apply *apply, const struct caller *by, struct slice queue);
/* Whether the configuration may run all operations (struct operation_item). A NULL caller is anonymous. */
bool configuration_may_run(struct apply *apply, const struct caller *by, struct list operations);
/* Returns the argument that names the queue to which the operation's configuration adds tasks, or NULL. */
const struct field *configuration_target(const struct operation *operation);
/* Whether the request stores configuration that stops working when the credential of apply->caller expires. */
bool configuration_will_expire(struct apply *apply, const struct operation *operation, const void *args);

/* Returns the `rights` field of a view. It is empty in a transaction, whose budget does not cover the check. */
struct list configuration_rights_shown(struct apply *apply, const struct caller *by, struct slice queue);
extern const struct record configuration_rights_record;

#endif
