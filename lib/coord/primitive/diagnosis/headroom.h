/* Whether the other members could take the clients of a member that fails. */
#ifndef COORDD_COORD_PRIMITIVE_DIAGNOSIS_HEADROOM_H
#define COORDD_COORD_PRIMITIVE_DIAGNOSIS_HEADROOM_H

#include "coord/primitive/diagnosis/symptom.h"

enum client_resource { HEADROOM_CONNECTIONS, HEADROOM_WAITS, HEADROOM_STREAMS, CLIENT_RESOURCES };

struct occupancy {
    uint64_t used, limit;
};

/* Adds a member's use of one resource to its report. */
void headroom_report(struct symptom_report *report, struct arena *arena, enum client_resource resource,
                     struct occupancy occupancy);
/* Adds a finding for each resource that would run out. */
void headroom_check(const struct cluster_view *view, struct arena *arena, struct findings *findings);

#endif
