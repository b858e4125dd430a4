/* Holds that are taken away (grant/former.h). After each function, the caller continues with lock_advance. */
#ifndef COORDD_COORD_PRIMITIVE_LOCK_TRANSITIONS_LOCK_FORMER_H
#define COORDD_COORD_PRIMITIVE_LOCK_TRANSITIONS_LOCK_FORMER_H

#include "coord/primitive/lock/lock.h"

/* Like lock_end_holder, but the holder keeps its permits as a former holder unless its lease has ended. */
void lock_take_away(struct lock *lock, const struct holder_row *holder, enum end_reason reason,
                    struct slice detail);
/* Frees the permits of a former holder that has been removed. If it was `silent` until its time ended, its lock delay starts. */
void lock_former_gone(struct lock *lock, const struct former *former, bool silent);
/* Handles a release with a token that is not current. Returns true if that has removed a former holder. */
bool lock_former_releases(struct lock *lock, uint64_t token, bool silent);
/* Removes all former holders, which a caller has declared dead. */
void lock_formers_remove(struct lock *lock);
/* Removes the oldest former holder that on_conflict=takeover with this owner would replace, and returns whether there was one. */
bool lock_former_take_over(struct lock *lock, struct slice owner);

#endif
