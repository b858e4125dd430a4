/* Keeps a member from serving while a second cluster runs. Clients that are given all addresses would otherwise get the same
 * lock from both. belonging.h decides, from two kinds of evidence:
 *
 * - A cluster of one dials the peers that its --initial-cluster or --join names, and counts those that serve another cluster.
 *   A larger cluster does not, because its flags are often out of date.
 * - Nodes of different clusters authenticate each other, and exchange their standing before they disconnect. A cluster
 *   thereby claims the members that it is missing. The claimed node creates a file, so a restart does not end the claim. */
#ifndef COORDD_NODE_CLUSTER_FOREIGN_PEERS_H
#define COORDD_NODE_CLUSTER_FOREIGN_PEERS_H

#include "api/call/mailbox.h"
#include "coordd/node/cluster/belonging.h"
#include "coordd/peers/peers.h"

#define CLAIMED_FILE "claimed"

extern const char foreign_peers_claimed_detail[]; /* For the errors of a claimed node. */

struct node;
struct symptom_report;

struct foreign_peers {
    enum belonging state;
    uint64_t dialed_ms; /* When the first connection attempts began; 0 before that. */
};

void foreign_peers_begin(struct node *node); /* Call this after the peer port has been opened. */

/* These two implement `standing` and `meet` of struct peers_settings. The context is the node. */
uint8_t foreign_peers_standing(void *context, const char *name, bool dials, uint64_t expected);
bool foreign_peers_meet(void *context, const struct peers_meeting *meeting);

/* Whether the peers that the flags name are to be dialed for this check. */
bool foreign_peers_wanted(const struct node *node);
void foreign_peers_tick(struct node *node);
bool foreign_peers_allow_serving(const struct node *node);
bool foreign_peers_have_claimed(const struct node *node);
/* A claimed node ignores the members that its flags do not name. The claiming cluster may not know them, and they would
 * keep serving with this node's vote. */
bool foreign_peers_ignore(const struct node *node, uint64_t member);
/* Returns true if it has taken the call, which is then rejected or waits for the first connection
 * attempts. */
bool foreign_peers_hold(struct node *node, struct call *call);
void foreign_peers_report(struct node *node, struct symptom_report *report);

#endif
