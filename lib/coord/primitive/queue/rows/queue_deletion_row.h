/* The progress of a queue's deletion, which is stored in the tag of its deferred work. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_DELETION_ROW_H
#define COORDD_COORD_PRIMITIVE_QUEUE_DELETION_ROW_H

#include "coord/primitive/queue/queue.h"

struct queue_deletion {
    uint64_t request, tasks, assume_dead;
    uint64_t last_id;       /* The highest task ID at the request, or 0 once the check is complete. */
    uint64_t parent, child; /* The dependency at which the check continues. */
    bool was_paused, was_draining;
};

void queue_deletion_encode(const struct apply *apply, const struct queue_deletion *deletion, struct key *out);
struct queue_deletion queue_deletion_decode(struct slice stored, struct arena *arena);

#endif
