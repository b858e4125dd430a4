/* Judges that no request is left in the dark: in the calm, whatever a node sent to a leader is soon in the
 * log or refused, also when the refusal was lost on its way. Its client may wait for as long as it likes. */
#include "tests/sim/sim.h"

enum { DARK_MS = 8000 };

void judge_unanswered(const struct sim_node *sim)
{
    const struct node *node = sim->node;
    if (!world.calm || world.now_ms < world.answers_from_ms + DARK_MS || !sim_is_member(sim)) return;
    CHAIN_EACH (at, &node->request.proposals.sent, link)
        if (at->call && node->now_ms > at->call->request.arrived_ms + DARK_MS)
            sim_fail("%s: request %llu came %llu ms ago, and is neither in the log nor refused", sim->name,
                     (unsigned long long)at->call->number,
                     (unsigned long long)(node->now_ms - at->call->request.arrived_ms));
}
