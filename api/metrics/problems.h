/* The metrics of the diagnosis (coord/primitive/diagnosis/README.md). The node thread publishes them in struct node_view. */
#ifndef COORDD_API_METRICS_PROBLEMS_H
#define COORDD_API_METRICS_PROBLEMS_H

#include "base/buffer.h"
#include "coord/primitive/diagnosis/findings.h"

struct node_problems {
    uint64_t counts[FINDING_CODES];
    uint64_t oldest_ready_ms, dead_tasks; /* These cover all queues. */
    uint64_t last_backup_ms;              /* Unix time, or 0. */
};

void problems_text(const struct node_problems *problems, struct buffer *out);

#endif
