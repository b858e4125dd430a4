/* Decides when the leader postpones a few commands for a moment, because that saves a commit. There are two
 * reasons, and both arise when clients compete for one object:
 * - Every command would only join a wait queue. Such commands are not urgent, but a flush for them alone
 *   would delay the next release, which usually arrives right after the previous holder's new acquire.
 * - A command would hand an object to a waiter, and the presence of the waiter's node has been requested
 *   (presence.h). The confirmation takes a round trip, but no flush.
 *
 * The leader's own commands wait in their queue (proposals.h). The frames of followers wait here, in the
 * order of their arrival; to their senders, this looks like a delay in the network. Nothing is postponed
 * once the turn has passed a frame on, because the log is then flushed anyway. */
#ifndef COORDD_NODE_REQUEST_HANDOFFS_BATCHING_H
#define COORDD_NODE_REQUEST_HANDOFFS_BATCHING_H

#include "base/arena.h"
#include "coord/operation.h"
#include "coordd/node/wire.h"

enum { POSTPONED_COMMANDS_MAX = 8 }; /* More commands than this justify a flush. */

struct batching {
    struct postponed_frame {
        uint64_t from;
        const struct wire_propose *propose;
    } frames[POSTPONED_COMMANDS_MAX];
    struct batched_command {
        const struct operation *operation;
        const void *args;
        uint64_t origin;
    } commands[POSTPONED_COMMANDS_MAX]; /* The decoded commands of those frames. */
    size_t frame_count, command_count;
    struct arena arena;
    uint64_t since_ms; /* When the oldest command was first postponed; 0 if none is. */
    bool hands_over;   /* One of the commands was found to have a successor. */
    bool closed;       /* This turn postpones nothing more. */
};

struct node;

/* Passes a follower's frame to follower_streams_receive, either now or in a later call of this module. */
void batching_receive(struct node *node, uint64_t from, const struct wire_propose *propose);
/* Call this once in each turn, after the frames and calls. Returns true if the node's own commands must
 * stay queued. Otherwise the postponed frames have been passed on too. */
bool batching_postpones(struct node *node);
/* Returns when the postponed commands are due, or 0 if there are none. */
uint64_t batching_until_ms(const struct node *node);
void batching_free(struct node *node);

#endif
