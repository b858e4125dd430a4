/* Unblocks or cancels the children of a task that has ended. They can be in any queue, so no queue may be loaded. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_DEPENDANTS_H
#define COORDD_COORD_PRIMITIVE_QUEUE_DEPENDANTS_H

#include "coord/primitive/queue/queue.h"

void dependants_deferred(struct apply *apply, struct slice rest); /* Handles WORK_DEPENDANTS. */
void heirs_deferred(struct apply *apply, struct slice rest);      /* Handles WORK_HEIRS. */

#endif
