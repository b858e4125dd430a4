/* lock.acquire_many. transitions/lock_many.h explains how such a request waits. */
#ifndef COORDD_COORD_PRIMITIVE_LOCK_ACQUIRE_MANY_H
#define COORDD_COORD_PRIMITIVE_LOCK_ACQUIRE_MANY_H

#include "coord/primitive/lock/lock.h"

void lock_acquire_many(struct apply *apply, const void *arguments);

#endif
