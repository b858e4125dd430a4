/* Decides whether a node bootstraps a cluster, joins one, serves its own or gives way to another. The decision is a pure
 * function. bootstrap.c collects the facts for a node without a cluster, and foreign_peers.c those for a member. */
#ifndef COORDD_NODE_CLUSTER_BELONGING_H
#define COORDD_NODE_CLUSTER_BELONGING_H

#include <stdbool.h>
#include <stddef.h>

enum belonging {
    /* The states of a member: */
    BELONGING_SERVE,
    BELONGING_PROBE,  /* It holds requests until it has tried to reach the peers that its flags name. */
    BELONGING_REFUSE, /* Those peers serve another cluster. */
    BELONGING_YIELD,  /* The cluster that has this node's data has claimed it. This state is permanent. */
    /* The state of a node without a cluster, and the ways out of it: */
    BELONGING_WAIT,
    BELONGING_BOOTSTRAP,
    BELONGING_JOIN,
    BELONGING_EXIT /* Its --initial-cluster leads to an unrelated cluster. */
};

/* A cluster that this node is not a member of. */
struct other_cluster {
    bool knows_this_node; /* This node's name is that of a member or a former member. */
    bool claims;          /* It has a quorum, and that member is missing. */
    bool is_known;        /* This node's flags or files name one of its members. */
    bool is_at_named_address;
    bool has_same_lineage; /* It continues the data of this node's cluster (coord/lineage.h). */
    bool began_empty;      /* It was recently bootstrapped, and neither restored nor recovered. */
};

struct belonging_facts {
    enum belonging state;
    bool listened;                     /* Running peers have had the time to connect. */
    const struct other_cluster *other; /* The cluster that has just made contact, or NULL. */

    /* For a node without a cluster: */
    bool was_member;     /* Its data is damaged or was set aside, so a cluster has existed. */
    bool was_alone;      /* That cluster had no other member. */
    bool founders_agree; /* All nodes of --initial-cluster are empty, and let this one bootstrap. */
    bool cluster_may_be_alive;

    /* For a member: */
    size_t named_peers;   /* The other nodes that its flags name; 0 if its cluster has several members. */
    size_t foreign_peers; /* Those of them that serve another cluster. */
};

enum belonging belonging_decide(const struct belonging_facts *facts);

#endif
