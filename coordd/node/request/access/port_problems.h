/* Tells the operator what this node's ports deny, in the log and in the diagnosis. */
#ifndef COORDD_NODE_REQUEST_ACCESS_PORT_PROBLEMS_H
#define COORDD_NODE_REQUEST_ACCESS_PORT_PROBLEMS_H

#include "coord/gap/access_gap.h"
#include "coord/primitive/diagnosis/symptom.h"

struct node;

/* A struct of zeroes is ready for use. */
struct port_problems {
    unsigned logged[CLIENT_PORTS];
    bool served_backups; /* At the last check, a port served backups without credentials. */
    /* The entry time at which a port began to deny backups or last denied one, or 0. */
    uint64_t backups_denied_ms;
};

void port_problems_backup_denied(struct node *node);
void port_problems_report(struct node *node, struct symptom_report *report, uint64_t last_backup_ms);

#endif
