/* Gives a follower the remaining TTLs for a response in advance, which saves it a second read round.
 *
 * - For a read, the follower predicts the leases from its own state and names them in the read's round.
 * - For a command, the leader sends the TTLs when it applies the entry that produces the response. The commit
 *   of that entry serves as the read round, so they count from when the leader appended it. The follower
 *   supplies a reading of its clock, with which the leader converts that time.
 *
 * Any of this may be skipped or lost. The follower then requests the TTLs when it has the response. */
#ifndef COORDD_NODE_REQUEST_HANDOFFS_KNOWN_TTLS_H
#define COORDD_NODE_REQUEST_HANDOFFS_KNOWN_TTLS_H

#include "coord/apply.h"
#include "coordd/node/wire.h"
#include "raft/raft.h"

struct node;
struct unresolved;

enum { KNOWN_TTLS_SLOTS = 1024 };

struct known_ttls {
    struct known_ttl {
        uint64_t lease, until_ms;
        uint64_t index, from_ms; /* The leader read its clock at this index, and after this time. */
    } slots[KNOWN_TTLS_SLOTS];
    uint64_t wanted_ms;           /* When this follower last sent WIRE_TTLS_WANTED. */
    uint64_t credit, refilled_ms; /* How many more responses may be searched without finding a lease. */
    uint64_t predict_until_us;    /* When this turn's time for predictions ends; 0 if it is unused. */
    /* On the leader: */
    struct ttl_subscriber {
        uint64_t node, session, sent_ms, arrived_ms;
    } subscribers[RAFT_MEMBERS_MAX];
    struct proposed_entry {
        uint64_t index, term, at_ms;
    } proposed[KNOWN_TTLS_SLOTS];
};

/* Returns the leases (uint64_t) whose remaining TTLs the response shows. */
struct list known_ttls_leases_of(const struct answer *answer, struct arena *arena);
/* Returns their remaining TTLs on the leader. The list is valid until node->arena is reset. */
struct list known_ttls_remaining(struct node *node, struct list leases);

/* Call this in each turn, before questions_send. It acts only on a follower. */
void known_ttls_turn(struct node *node);
/* Whether it is worth running a read on the local state in advance. */
bool known_ttls_may_predict(struct node *node);
/* Returns the leases to name in the round of such a read. The list is valid until node->arena is reset. */
struct list known_ttls_predict(struct node *node, const struct answer *preview);
void known_ttls_receive(struct node *node, const struct wire_ttls *ttls);
/* Returns true if it has stored a current TTL for each lease of the response. */
bool known_ttls_find(struct node *node, const struct unresolved *unresolved, uint64_t *remaining_ms);

void known_ttls_receive_wanted(struct node *node, uint64_t from, const struct wire_ttls *wanted);
void known_ttls_proposed(struct node *node, uint64_t index);
/* The leader calls this when its lease clock has followed an entry of the session `origin`. The commit also
 * confirms to the lease clock that this node led when it appended the entry. */
void known_ttls_push(struct node *node, const struct apply *apply, uint64_t origin);

#endif
