/* See known_ttls.h. */
#include "coordd/node/request/handoffs/known_ttls.h"

#include "base/check.h"
#include "base/min_max.h"
#include "coordd/node/context.h"
#include "coordd/node/request/pending.h"
#include "coordd/process/clock.h"

enum {
    LEASES_MAX = KNOWN_TTLS_SLOTS / 4,
    WANTED_EVERY_MS = 1000,
    WANTED_FOR_MS = 3 * WANTED_EVERY_MS,
    CREDIT_PER_S = 64,
    CREDIT_PER_HIT = 4,
    PREDICT_US = 1000,
    DRIFT_PARTS = 100 /* Clock rates differ by one part in this many at most. */
};

static uint64_t collect(void *leases, uint64_t lease)
{
    buffer_add(leases, &lease, sizeof lease);
    return RECORD_KEEP;
}

struct list known_ttls_leases_of(const struct answer *answer, struct arena *arena)
{
    struct buffer found = {0};
    if (answer->shape) record_copy(answer->shape, answer->data, arena, collect, &found);
    if (!found.size) return (struct list){0};
    struct list leases = {memcpy(arena_alloc(arena, found.size), found.data, found.size),
                          found.size / sizeof(uint64_t)};
    buffer_free(&found);
    return leases;
}

struct list known_ttls_remaining(struct node *node, struct list leases)
{
    CHECK(node->leader.term);
    const uint64_t *ids = leases.items;
    uint64_t *remaining_ms = arena_alloc(&node->arena, leases.count * sizeof *remaining_ms);
    for (size_t i = 0; i < leases.count; i++)
        remaining_ms[i] = lease_clock_remaining(node->leases, ids[i], node->saved_ms);
    return (struct list){remaining_ms, leases.count};
}

/* A workload whose responses need no TTLs pays for only a few searches per second. */
static bool spend_credit(struct node *node)
{
    struct known_ttls *known = &node->request.known_ttls;
    if (node->now_ms >= known->refilled_ms + 1000) {
        known->refilled_ms = node->now_ms;
        known->credit = CREDIT_PER_S;
    }
    if (!known->credit) return false;
    known->credit--;
    return true;
}

/* --- on a follower --- */

void known_ttls_turn(struct node *node)
{
    struct known_ttls *known = &node->request.known_ttls;
    struct wire_ttls wanted = {.session = node->request.session.id, .at_ms = node->now_ms};
    if (node->leader.term || !node_open_term(node)) return;
    known->predict_until_us = 0;
    if (!wanted.session || !node->pending->by_number.count ||
        node->now_ms < known->wanted_ms + WANTED_EVERY_MS)
        return;
    known->wanted_ms = node->now_ms;
    node_send(node, node->status.leader, WIRE_TTLS_WANTED, &wanted);
}

bool known_ttls_may_predict(struct node *node)
{
    struct known_ttls *known = &node->request.known_ttls;
    if (!node->request.session.id || !spend_credit(node)) return false;
    if (!known->predict_until_us) known->predict_until_us = steady_us() + PREDICT_US;
    return steady_us() < known->predict_until_us;
}

struct list known_ttls_predict(struct node *node, const struct answer *preview)
{
    struct list leases = known_ttls_leases_of(preview, &node->arena);
    if (!leases.count || leases.count > LEASES_MAX) return (struct list){0};
    node->request.known_ttls.credit += CREDIT_PER_HIT;
    return leases;
}

/* The leases of one entry get adjacent slots. */
static struct known_ttl *slot_of(struct node *node, uint64_t lease)
{
    return &node->request.known_ttls.slots[((lease >> LEASE_ENTRY_BITS) * 633 + lease) % KNOWN_TTLS_SLOTS];
}

void known_ttls_receive(struct node *node, const struct wire_ttls *ttls)
{
    const uint64_t *leases = ttls->leases.items, *remaining_ms = ttls->remaining_ms.items;
    if (ttls->session != node->request.session.id || ttls->leases.count != ttls->remaining_ms.count ||
        ttls->at_ms > node->now_ms)
        return;
    for (size_t i = 0; i < ttls->leases.count; i++)
        *slot_of(node, leases[i]) =
            (struct known_ttl){leases[i], ttls->at_ms + remaining_ms[i], ttls->index, ttls->at_ms};
}

/* The TTL must reflect the renewals that completed before the call, and every entry that touched the lease.
 * Its age is deducted, so a fresh request serves the client better if that is a large part of it. */
static bool is_current(struct node *node, const struct known_ttl *ttl, const struct call *call)
{
    struct lease_row row;
    uint64_t age_max_ms = lesser(node->settings.election_ms, (ttl->until_ms - ttl->from_ms) / 4);
    bool follows_call = call->work.index ? ttl->index >= larger(call->work.index, call->response.revision)
                                         : ttl->from_ms >= call->work.arrived_ms;
    if (!follows_call || node->saved_ms >= ttl->from_ms + age_max_ms) return false;
    bool untouched = lease_next(node->rows, &node->arena, ttl->lease - 1, &row) && row.id == ttl->lease &&
                     !row.ending && row.generation <= ttl->index;
    arena_reset(&node->arena);
    return untouched;
}

bool known_ttls_find(struct node *node, const struct unresolved *unresolved, uint64_t *remaining_ms)
{
    if (unresolved->count > LEASES_MAX) return false;
    for (size_t i = 0; i < unresolved->count; i++) {
        const struct known_ttl *ttl = slot_of(node, unresolved->leases[i]);
        if (ttl->lease != unresolved->leases[i] || !is_current(node, ttl, unresolved->call)) return false;
        remaining_ms[i] = ttl->until_ms - node->saved_ms;
    }
    return true;
}

/* --- on the leader --- */

void known_ttls_receive_wanted(struct node *node, uint64_t from, const struct wire_ttls *wanted)
{
    const struct raft_member *member = node_member(node, from);
    if (!member) return;
    node->request.known_ttls.subscribers[member - raft_config_in_force(node->raft)->members] =
        (struct ttl_subscriber){from, wanted->session, wanted->at_ms, node->now_ms};
}

void known_ttls_proposed(struct node *node, uint64_t index)
{
    node->request.known_ttls.proposed[index % KNOWN_TTLS_SLOTS] =
        (struct proposed_entry){index, node->leader.term, node->now_ms};
}

/* Returns a time that the follower's clock had certainly reached when this node's clock showed at_ms. */
static uint64_t subscriber_time_ms(const struct ttl_subscriber *subscriber, uint64_t at_ms)
{
    uint64_t apart_ms = larger(at_ms, subscriber->arrived_ms) - lesser(at_ms, subscriber->arrived_ms);
    uint64_t sum_ms = subscriber->sent_ms + at_ms;
    return sum_ms - lesser(sum_ms, subscriber->arrived_ms + apart_ms / DRIFT_PARTS + 2);
}

static bool has_changed(const struct apply *apply, uint64_t lease)
{
    for (const struct lease_change *change = apply->lease_changes.first; change; change = change->link.next)
        if (change->lease == lease) return true;
    return false;
}

/* A follower needs no help with the leases that the request's own entry has created or touched. */
static bool gather(struct node *node, const struct apply *apply, const struct answer *answer,
                   struct wire_ttls *ttls)
{
    if (!spend_credit(node)) return false;
    ttls->leases = known_ttls_leases_of(answer, &node->arena);
    const uint64_t *leases = ttls->leases.items;
    bool needed = false;
    for (size_t i = 0; !needed && i < ttls->leases.count && ttls->leases.count <= LEASES_MAX; i++)
        needed = answer->to_index != apply->index || !has_changed(apply, leases[i]);
    if (!needed) return false;
    node->request.known_ttls.credit += CREDIT_PER_HIT;
    ttls->remaining_ms = known_ttls_remaining(node, ttls->leases);
    return true;
}

/* The response to a waiter does not show its node, so all subscribers get those TTLs. */
void known_ttls_push(struct node *node, const struct apply *apply, uint64_t origin)
{
    const struct known_ttls *known = &node->request.known_ttls;
    const struct proposed_entry *proposed = &known->proposed[apply->index % KNOWN_TTLS_SLOTS];
    if (proposed->index != apply->index || proposed->term != node->leader.term) return;
    lease_clock_confirm(node->leases, proposed->at_ms);
    for (const struct answer *answer = apply->answers.first; answer; answer = answer->link.next) {
        struct wire_ttls ttls = {.index = apply->index};
        if (!answer->shape || answer->offered || pending_call_at(node->pending, answer->to_index)) continue;
        for (size_t i = 0; i < RAFT_MEMBERS_MAX; i++) {
            const struct ttl_subscriber *subscriber = &known->subscribers[i];
            if (!subscriber->node || node->now_ms >= subscriber->arrived_ms + WANTED_FOR_MS) continue;
            if (answer->to_index == apply->index && subscriber->session != origin) continue;
            if (!ttls.leases.count && !gather(node, apply, answer, &ttls)) break;
            ttls.session = subscriber->session;
            ttls.at_ms = subscriber_time_ms(subscriber, proposed->at_ms);
            node_send(node, subscriber->node, WIRE_TTLS, &ttls);
        }
    }
}
