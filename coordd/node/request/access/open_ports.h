/* Reports this node's access gaps (coord/gap/access_gap.h) as symptoms and in the log. */
#ifndef COORDD_NODE_REQUEST_ACCESS_OPEN_PORTS_H
#define COORDD_NODE_REQUEST_ACCESS_OPEN_PORTS_H

#include "coord/gap/access_survey.h"
#include "coord/primitive/diagnosis/symptom.h"

struct node;

/* A struct of zeroes is ready for use. */
struct open_ports {
    struct access_survey survey;
    struct access_gap logged[CLIENT_PORTS];
};

/* Adds the gaps to the report, and also stores them in `gaps`. */
void open_ports_tick(struct node *node, struct symptom_report *report, struct access_gap gaps[CLIENT_PORTS]);
void open_ports_free(struct node *node);

#endif
