/* Renewals of clients: which leases they are about, and what became of them. The questions by which the
 * leader hears of them are in read_index.c. */
#include "coordd/node/request/renewals.h"

#include "coord/access.h"

/* Which leases the call renews, if it may; else it is answered. */
void renewals_asked(const struct node *node, const struct call *call, struct apply *apply)
{
    apply->caller = call->caller;
    if (!node->admission.on || access_admits(apply, call->operation, call->args))
        call->operation->renews(apply, call->args);
}

void renewals_announce(struct node *node, struct question *question)
{
    question->announced = arena_alloc(&question->arena, question->count * sizeof *question->announced);
    for (size_t i = 0; i < question->count; i++)
        question->announced[i] = contacts_add_renewal(node, question->leases[i]);
}

bool renewals_may_renew(struct node *node, struct question *question, size_t position, uint64_t lease)
{
    bool asked = question->renews && position < question->count && question->leases[position] == lease;
    if (asked && question->announced[position]) return true;
    if (lease_clock_standing(node->leases, lease) == LEASE_GONE) return true; /* The renewal will fail. */
    if (node_is_alone(node)) return contacts_add_renewal(node, lease);
    question->round = 0;
    node->hurry = true;
    return false;
}

static bool any_waits(struct node *node, const struct apply *apply, uint64_t came_ms)
{
    bool waits = false;
    for (size_t i = 0; i < apply->renewal_count; i++)
        waits |= renewal_waits(node, apply->renewals[i].lease, came_ms);
    return waits;
}

/* False: it waits for the log, or for another round. */
static bool renew_here(struct node *node, struct question *question, struct apply *apply)
{
    struct call *call = question->call;
    renewals_asked(node, call, apply);
    if (apply->answers) return true;
    for (size_t i = 0; i < apply->renewal_count; i++)
        if (!renewals_may_renew(node, question, i, apply->renewals[i].lease)) return false;
    if (any_waits(node, apply, call->arrived_ms)) return false;
    for (size_t i = 0; i < apply->renewal_count; i++) {
        struct renewal *renewal = &apply->renewals[i];
        renewal->renewed = lease_clock_renew(node->leases, renewal->lease, call->arrived_ms);
        node->view.renewals += renewal->renewed;
        node->view.heartbeats += renewal->renewed && renewal->note.size; /* only heartbeats have one */
        if (renewal->renewed)
            heartbeats_hear(node->heartbeats, renewal->lease, call->arrived_ms, renewal->note);
    }
    call->operation->renewed(apply, call->args, apply->renewals, apply->renewal_count);
    return true;
}

/* The leader has renewed what was asked. False when the rows say by now that the call is about other leases.
 */
static bool renewed_there(struct node *node, struct question *question, struct apply *apply)
{
    struct call *call = question->call;
    renewals_asked(node, call, apply);
    if (apply->answers) return true;
    bool same = question->renews && apply->renewal_count == question->count;
    for (size_t i = 0; same && i < question->count; i++) {
        same = apply->renewals[i].lease == question->leases[i];
        apply->renewals[i].renewed = question->lefts_ms[i] != 0;
    }
    if (same) {
        call->operation->renewed(apply, call->args, apply->renewals, apply->renewal_count);
        return true;
    }
    return false;
}

/* How long the leases hold that the answer to a renewal names: the leader has just told of them. */
void renewals_reply(struct node *node, struct question *question, const struct answer *answer)
{
    struct lease_change *changes = arena_alloc(&node->turn, question->count * sizeof *changes);
    for (size_t i = 0; i < question->count; i++)
        changes[i] = (struct lease_change){.next = i + 1 < question->count ? &changes[i + 1] : NULL,
                                           .lease = question->leases[i],
                                           .ttl_ms = question->lefts_ms[i]};
    pending_reply_knowing(node->pending, question->call, answer, node->applied,
                          question->count ? changes : NULL);
}

bool renewals_done(struct node *node, struct question *question, struct apply *apply)
{
    return node->leader_term ? renew_here(node, question, apply) : renewed_there(node, question, apply);
}
