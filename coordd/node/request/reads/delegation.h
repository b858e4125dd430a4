/* Keeps renewals independent of a follower's backlog (step 9 in lib/coord/lease/README.md).
 *
 * A follower normally checks a renewal against its own rows, which spreads that work over the nodes. It must
 * first apply the leader's read index. A follower that is behind sends the whole call instead. The leader runs
 * it like a renewal of its own client, including the access check, and returns the response.
 * question_renewal.c and question_remote.c carry the requests. */
#ifndef COORDD_NODE_REQUEST_READS_DELEGATION_H
#define COORDD_NODE_REQUEST_READS_DELEGATION_H

#include "coordd/node/request/reads/question.h"

enum {
    DELEGATION_WAIT_MS = 25, /* A renewal that has waited this long for entries is delegated. */
    DELEGATION_MS = 30000    /* For this long, the next ones are then delegated from the start. */
};

bool delegation_is_possible(const struct node *node, const struct call *call);
/* Whether the call is a renewal that this follower can serve however far it is behind. */
bool delegation_covers(const struct node *node, const struct call *call);
void delegation_send(struct node *node, uint64_t number, const struct call *call, bool counted);
/* The leader rebuilds the call in `arena`. Returns NULL, and declines, if the frame has no valid renewal. */
struct call *delegation_decode(struct node *node, uint64_t from, const struct wire_renew *wire,
                               struct arena *arena);
void delegation_respond(struct node *node, uint64_t to, uint64_t number, const struct operation *operation,
                        const struct answer *answer);

#endif
