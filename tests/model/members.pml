/* The overlap argument of step 8 of lib/coord/lease/README.md across changes of the voters.
 *
 * The property: once a renewal is confirmed, every quorum that could elect the next leader has a node that knows of it.
 * A node knows once it has acknowledged the renewal's round or a later one, because it has then recorded the renewal
 * or discarded its times. Storing an entry teaches it nothing (step 9).
 *
 * The bounds are five nodes, one term, one renewal and any number of changes. A later term starts the argument again,
 * because its first entry makes a quorum discard its times. To replace a voter is to remove it, and later to promote
 * another node. The model leaves out time, and the checks that only keep the cluster available. */
#include "options.pml"

#define rounds_carried_over RULE(1)

#define ALL 31
#define SIZE(s) (((s) & 1) + ((s) >> 1 & 1) + ((s) >> 2 & 1) + ((s) >> 3 & 1) + ((s) >> 4 & 1))
#define IS_QUORUM(set, of) (2 * SIZE((set) & (of)) > SIZE(of))

byte voters = 7, committed = 7; /* These are sets of nodes. Node 0 leads, even while its removal is uncommitted. */
byte knows;
bit confirmed, confirmed_at_change;

#define MAY_CHANGE (voters == committed && voters & 1 && \
                    (!confirmed_at_change || IS_QUORUM(knows, voters) || !rounds_carried_over))
#define NODE(k) \
    :: d_step { knows -> printf("n%d acknowledges the round\n", k); knows = knows | 1 << k } \
    :: d_step { MAY_CHANGE && voters != 1 << k -> printf("n%d becomes a voter: %d\n", k, !(voters >> k & 1)); \
                voters = voters ^ 1 << k; confirmed_at_change = confirmed }

init {
    OPTION(without, "WITHOUT");
    do
    :: d_step { !knows -> printf("n0 opens the renewal's round\n"); knows = 1 }
    :: d_step { !confirmed && IS_QUORUM(knows, voters) -> printf("n0 confirms the renewal\n"); confirmed = 1 }
    :: d_step { voters != committed -> printf("n0 commits the change\n"); committed = voters }
    :: assert(!confirmed || !IS_QUORUM(ALL & ~knows, voters) && !IS_QUORUM(ALL & ~knows, committed))
    NODE(0) NODE(1) NODE(2) NODE(3) NODE(4)
    od
}
