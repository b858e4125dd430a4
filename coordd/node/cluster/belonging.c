/* See belonging.h. */
#include "coordd/node/cluster/belonging.h"

static enum belonging decide_without_cluster(const struct belonging_facts *facts)
{
    const struct other_cluster *other = facts->other;
    if (!other) {
        bool is_first = !facts->was_member && facts->listened && !facts->cluster_may_be_alive;
        return is_first && facts->founders_agree ? BELONGING_BOOTSTRAP : BELONGING_WAIT;
    }
    if (other->knows_this_node) return BELONGING_JOIN;
    /* A cluster that is not known may only be dialing a previous user of this node's address. */
    if (!other->is_known) return other->is_at_named_address ? BELONGING_EXIT : BELONGING_WAIT;
    /* Another emptied member of this node's cluster may have started that one by mistake. */
    bool had_peers = facts->was_member && !facts->was_alone;
    bool lacks_data = had_peers && other->began_empty && !other->has_same_lineage;
    return lacks_data ? BELONGING_WAIT : BELONGING_JOIN;
}

/* A cluster that also knows the claiming node was recreated on purpose, with that node. One of the same lineage was
 * restored or recovered on purpose, so it has data too. */
static bool must_yield(const struct other_cluster *other)
{
    return other && other->claims && !other->is_known && !other->has_same_lineage;
}

static enum belonging decide_as_member(const struct belonging_facts *facts)
{
    if (facts->state == BELONGING_YIELD || must_yield(facts->other)) return BELONGING_YIELD;
    if (!facts->named_peers) return BELONGING_SERVE;
    /* A peer that has become unreachable may still be serving. */
    if (facts->state == BELONGING_REFUSE) return BELONGING_REFUSE;
    /* One old member that returns after a recovery has no quorum, and must not stop the recovered node. */
    if (facts->state == BELONGING_SERVE)
        return 2 * facts->foreign_peers > facts->named_peers ? BELONGING_REFUSE : BELONGING_SERVE;
    if (facts->foreign_peers) return BELONGING_REFUSE;
    return facts->listened ? BELONGING_SERVE : BELONGING_PROBE;
}

enum belonging belonging_decide(const struct belonging_facts *facts)
{
    return facts->state == BELONGING_WAIT ? decide_without_cluster(facts) : decide_as_member(facts);
}
