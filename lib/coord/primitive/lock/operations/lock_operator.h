/* The commands that intervene in the normal order of holds: lock.transfer, lock.break and lock.yield. */
#ifndef COORDD_COORD_PRIMITIVE_LOCK_OPERATOR_H
#define COORDD_COORD_PRIMITIVE_LOCK_OPERATOR_H

#include "coord/primitive/lock/lock.h"

void lock_transfer(struct apply *apply, const void *arguments);
void lock_break(struct apply *apply, const void *arguments);
void lock_yield(struct apply *apply, const void *arguments);

#endif
