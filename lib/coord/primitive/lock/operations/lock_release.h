/* lock.release and lock.release_many. A node also sends them to roll back a grant that it could not deliver. */
#ifndef COORDD_COORD_PRIMITIVE_LOCK_RELEASE_H
#define COORDD_COORD_PRIMITIVE_LOCK_RELEASE_H

#include "coord/primitive/lock/lock.h"

void lock_release(struct apply *apply, const void *arguments);
void lock_release_many(struct apply *apply, const void *arguments);
/* The `successor` of lock.release (operation.h). */
uint64_t lock_release_successor(struct apply *apply, const void *arguments);

#endif
