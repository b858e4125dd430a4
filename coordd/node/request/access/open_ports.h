/* Keeps the access gaps of this node's ports (coord/gap/README.md) up to date, and applies them to its start. */
#ifndef COORDD_NODE_REQUEST_ACCESS_OPEN_PORTS_H
#define COORDD_NODE_REQUEST_ACCESS_OPEN_PORTS_H

#include "coord/primitive/gap/access_survey.h"
#include "coord/primitive/diagnosis/symptom.h"

struct node;

/* A struct of zeroes is ready for use. */
struct open_ports {
    struct access_survey survey;
    struct access_facts facts;
    struct access_gap gaps[CLIENT_PORTS]; /* The callers of calls and streams point to these. */
    unsigned enforced[CLIENT_PORTS];      /* What each port withheld when the streams were last checked. */
    bool was_open[CLIENT_PORTS];
    /* The kinds of data that are protected, and those that this node has recorded as the leader
     * (coord/gap/protected_since.h). */
    unsigned protected_kinds, recorded;
    bool awaits_members; /* The node is being upgraded, and does not know the other members' settings yet. */
    bool refused;        /* Those settings have shown a gap, so the process is stopping. */
};

/* Returns false with one line for the operator in `error` if the node must not start with its rows. Without rows, it
 * decides on a new cluster. */
bool open_ports_allow_start(struct node *node, char *error, size_t error_size);
/* Call this when the rows have been opened or replaced. */
void open_ports_begin(struct node *node);
/* Call this after each entry, before any client can see its effects. */
void open_ports_applied(struct node *node, const struct apply *entry);
void open_ports_turn(struct node *node);
/* Call this about once a second. It adds the node's protection and its problems to the report. */
void open_ports_tick(struct node *node, struct symptom_report *report, uint64_t last_backup_ms);
/* Whether the node may report that it is ready. */
bool open_ports_are_settled(const struct node *node);
/* Returns why clients must use a different node, or NULL. */
const char *open_ports_unavailable(const struct node *node);
void open_ports_free(struct node *node);

#endif
