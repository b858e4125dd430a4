/* Measures how far this node is from the other members, and from a quorum.
 *
 * The round trip to a peer is the shortest of the recent samples, which come from the clock reports. Writes
 * fill the queues of the leader's links, which would make every leader look remote. A sample that was taken
 * under a write load therefore counts only if it shortens the round trip. */
#ifndef COORDD_NODE_CLUSTER_DISTANCE_H
#define COORDD_NODE_CLUSTER_DISTANCE_H

#include <stdbool.h>
#include <stdint.h>

struct node;

enum { ROUND_TRIP_SAMPLES = 8 };

struct round_trip {
    uint64_t ms;      /* At least 1, or 0 if there is no sample yet. */
    uint64_t last_ms; /* The newest sample, whether it counts or not. */
    uint64_t samples_ms[ROUND_TRIP_SAMPLES], count;
    bool loaded;
    uint64_t judged_ms, applied_bytes; /* When `loaded` was last set, and applying.bytes at that time. */
};

/* How well a member is placed to lead. */
struct placement {
    uint64_t priority;
    uint64_t quorum_ms; /* The round trip in which it reaches a quorum; 0 if that is unknown. */
    uint64_t newest_ms; /* The same by the newest samples, which may include queues. */
    uint64_t unreached; /* The number of voters to which it has no link. */
};

void distance_add_sample(struct round_trip *trip, uint64_t took_ms, uint64_t applied_bytes, uint64_t now_ms);
/* Returns the round trip to a peer, or 0 if it is unknown. */
uint64_t distance_to_peer_ms(const struct node *node, uint64_t id);
/* Returns what a round trip takes now, apart from the send queues. It follows a longer route even under load. */
uint64_t distance_current_ms(const struct node *node, uint64_t from, uint64_t to);

/* Returns the cost of a link between two different members, or UINT64_MAX if it is unusable. */
typedef uint64_t link_cost(const struct node *node, uint64_t from, uint64_t to, uint64_t bytes);
/* Returns the cost of the worst link that the member needs for a quorum, or 0 if it reaches none. */
uint64_t distance_to_quorum(const struct node *node, uint64_t member, link_cost *cost, uint64_t bytes);
/* Derives the placement of this node or of a peer from its links (links.h). */
struct placement distance_placement(const struct node *node, uint64_t member);

#endif
