/* The first start of a restored data directory whose --initial-cluster names other nodes.
 *
 * `coordd restore` creates a cluster of one, and operators often run it on every member. Such a node does
 * not start its cluster yet. It greets the named nodes as a node without a cluster, and asks what they
 * hold:
 *
 * 1. It starts its cluster only when every other named node is connected and has an empty data directory.
 *    The others then join in the usual way. Two restored nodes that name each other cannot both satisfy
 *    this.
 * 2. It deletes its copy and becomes an empty node when every other named node is connected, each is empty
 *    or holds the same backup, and one of them ranks higher. The copy with the highest first index ranks
 *    highest, because its fencing tokens are above those of the other copies. That copy is never deleted.
 * 3. It does neither until PEERS_REDIAL_MS have passed without a connection to a member of any cluster. Members
 *    of the old cluster that are not named make themselves known in that time. They may know the address of only
 *    one named node, so the same condition applies to each empty node.
 *
 * A majority of the named nodes would not be enough: two restored nodes could both count the same empty
 * one. Only the deletion is persisted, so a node that restarts simply begins again.
 *
 * `coordd init` takes the same steps with an empty backup. Such a node has nothing to lose, so it gives way immediately
 * to a cluster, to a real backup, and to a node with a lower name that has the same request. It counts only reports that
 * were sent after it began. Of two nodes that name each other, the one that began later therefore never finds the
 * other empty. */
#ifndef COORDD_NODE_CLUSTER_RESTORED_H
#define COORDD_NODE_CLUSTER_RESTORED_H

#include "coordd/node/wire.h"
#include "coordd/peers/peers.h"
#include "storage/force_new_cluster.h"

struct node;
struct restored;

/* `origin` is NULL for an empty backup. `quiet_ms` is the time for which the node has already listened without meeting
 * a cluster. Release the result with free(). */
struct restored *restored_new(const struct restore_origin *origin, uint64_t quiet_ms);
/* Handles a frame or a greeting. `names` is as in struct wire_restored. */
void restored_take(struct node *node, struct restored *restored, const struct peer_frame *frame,
                   const char *names);
/* What an empty node knows about existing clusters. The values travel between nodes. */
enum restored_contact { CONTACT_NONE, CONTACT_LISTENING, CONTACT_MEETS_CLUSTER };
/* Handles a WIRE_RESTORED frame at a node with an empty data directory. Returns true if the sender wants to start a
 * cluster. */
bool restored_answer(struct node *node, const struct peer_frame *frame, const char *names,
                     enum restored_contact contact);

enum restored_step { RESTORED_WAIT, RESTORED_START, RESTORED_DISCARD };
/* Call once in each turn, with the time for which the process has been running since the previous call. */
enum restored_step restored_turn(struct node *node, struct restored *restored, const char *names,
                                 uint64_t elapsed_ms);
/* Whether the latest turn has found a cluster, directly or through an empty node. */
bool restored_meets_cluster(const struct restored *restored);
/* Describes what the node is waiting for and what the operator can do about it. */
const char *restored_reason(const struct restored *restored);

#endif
