/* What `restore` and `recover` report about access control. */
#ifndef COORDD_OFFLINE_ACCESS_REPORT_H
#define COORDD_OFFLINE_ACCESS_REPORT_H

#include "coord/store/rows.h"

/* Prints to standard output. Prints nothing if the cluster does not use access control. */
void access_report(struct rows *rows);

#endif
