/* group.report, which records the results of clients' calls in the Raft leader's memory
 * (heartbeats_report.h). Reports are neither logged nor stored. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_REPORT_H
#define COORDD_COORD_PRIMITIVE_GROUP_REPORT_H

#include "coord/primitive/group/group.h"

void group_report(struct apply *apply, const void *arguments);

#endif
