/* Checks the invariants of queue.h, and aborts if one is broken. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_CHECK_H
#define COORDD_COORD_PRIMITIVE_QUEUE_CHECK_H

#include "coord/primitive/queue/queue.h"

void queue_check(struct rows *rows, struct arena *arena);

#endif
