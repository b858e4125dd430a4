/* Gives the followers of a leader that was stalled more time to respond. */
#include "raft/internal.h"

/* The limit for each check makes a leader step down even if all of its iterations are slow. */
void raft_stalled(struct raft *raft, uint64_t stall_ms)
{
    if (raft->role != RAFT_LEADER) return;
    uint64_t granted_ms = stall_ms < raft->quorum_grace_ms ? stall_ms : raft->quorum_grace_ms;
    raft->quorum_at_ms += granted_ms;
    raft->quorum_grace_ms -= granted_ms;
}
