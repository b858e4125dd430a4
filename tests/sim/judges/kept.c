/* Held while one leader leads: no longer than the session of its node allows, and the wait that it
 * asked for, is anything kept for a request whose client is gone: a place in a queue, an Idempotency-Key in
 * flight, a grant that nobody heard of. A lease that nobody renews ends with its time. */
#include "tests/sim/judges/kept.h"

#include "base/check.h"
#include "base/memory.h"
#include "base/min_max.h"
#include "coord/store/key.h"
#include "coord/primitive/election/election.h"
#include "coord/primitive/lock/rows/lock_row.h"
#include "raft/internal.h"
#include "tests/sim/judges/believers.h"
#include "tests/sim/world/bandwidth.h"

#include <stdlib.h>

enum { SESSION_MS = 10000, LATE_MS = 3000, GIVEN_BACK_MS = 8000, ALONE_MS = 1000, QUIET_MS = 2 * ALONE_MS };

typedef unsigned long long number;

static uint64_t steady_ms; /* since when the same leader leads, hears a quorum and commits entries */

/* It, or its disk: the turn takes long. */
static bool stands_still(const struct sim_node *sim)
{
    return sim->paused_until_ms > world.now_ms || sim->busy_until_ms >= world.now_ms + ALONE_MS;
}

static bool leads(const struct sim_node *sim)
{
    const struct node *node = sim->node;
    if (!node || !node->leader.term || node->disk.saving.blocked || stands_still(sim)) return false;
    return node->now_ms - raft_quorum_heard_ms(node->raft) < ALONE_MS;
}

static uint64_t commit_wait_ms; /* How long the leader has waited for the entry that `commits` follows. */

/* What it appended is committed soon after: nothing waits behind thousands of entries. */
static bool commits(const struct raft_status *status)
{
    static uint64_t awaited, since_ms;
    if (status->commit >= awaited || status->last_index < awaited) {
        awaited = status->last_index;
        since_ms = world.now_ms;
    }
    commit_wait_ms = world.now_ms - since_ms;
    return commit_wait_ms < QUIET_MS;
}

/* It may have renewals in its mailbox whose clients went long ago. */
static bool any_stands_still(void)
{
    bool any = false;
    for (size_t n = 1; n <= world.node_count; n++) any |= nodes[n].node && stands_still(&nodes[n]);
    return any;
}

uint64_t kept_majority_trip_ms(const struct sim_node *leader)
{
    const struct raft_config *config = raft_config_in_force(leader->node->raft);
    uint64_t sorted[NODES_MAX] = {0};
    size_t count = 0;
    for (unsigned n = 1, from = leader->number; n <= world.node_count; n++) {
        const struct raft_member *member = raft_config_member(config, nodes[n].id);
        if (!member || member->membership != RAFT_VOTER) continue;
        if (n != from && (!nodes[n].node || leader->cut[n] || nodes[n].cut[from])) continue;
        uint64_t trip_ms = n == from ? 0 : bandwidth_crossing_ms(from, n) + bandwidth_crossing_ms(n, from);
        size_t at = count++;
        for (; at && sorted[at - 1] > trip_ms; at--) sorted[at] = sorted[at - 1];
        sorted[at] = trip_ms;
    }
    uint64_t trip_ms = sorted[raft_config_quorum(config) - 1];
    /* Entries in lost or overtaken frames are sent again, which the state of the links does not show. */
    return world.faults.lost || world.faults.delayed ? larger(trip_ms, commit_wait_ms) : trip_ms;
}

/* "When a lease ends" in api/guide/grants.md allows an expiry three round trips to a majority. The
 * longest round trip counts for as long as an expiry that it has delayed may still be in progress. */
static uint64_t expiry_trips_ms;

static void note_round_trips(void)
{
    enum { EXPIRY_ROUND_TRIPS = 3 };
    static uint64_t noted_ms;
    if (world.now_ms > noted_ms + LATE_MS + expiry_trips_ms) expiry_trips_ms = 0;
    for (size_t n = 1; n <= world.node_count; n++) {
        uint64_t trips_ms = leads(&nodes[n]) ? EXPIRY_ROUND_TRIPS * kept_majority_trip_ms(&nodes[n]) : 0;
        if (trips_ms < expiry_trips_ms) continue;
        expiry_trips_ms = trips_ms;
        noted_ms = world.now_ms;
    }
}

static void note_leader(void)
{
    static uint64_t office;
    const struct node *leader = NULL;
    for (size_t n = 1; n <= world.node_count; n++)
        if (leads(&nodes[n]) && (!leader || nodes[n].node->leader.term > leader->leader.term))
            leader = nodes[n].node;
    if (any_stands_still() || !leader || leader->leader.term != office || !commits(&leader->status))
        steady_ms = world.now_ms;
    office = leader ? leader->leader.term : 0;
}

/* It takes a few entries, each of which waits for disks. */
static uint64_t late_ms(void)
{
    return LATE_MS + 40 * world.faults.sluggish_ms;
}

static bool is_late(uint64_t until_ms)
{
    return world.now_ms > until_ms + late_ms() && world.now_ms > steady_ms + SESSION_MS + late_ms();
}

/* What began to wait on a lease at level 1 outlives its node, and leaves when its turn comes. */
static bool outlives_node(const struct asked *asked)
{
    return !asked->mended && asked->lease && ledger_lease_over(asked->session);
}

/* A node that is behind can renew its session although it cannot yet cancel its waits. */
static uint64_t behind_ms[NODES_MAX + 1]; /* When each node was last seen to be behind. */

static void note_nodes_behind(void)
{
    static uint64_t last_index;
    for (size_t n = 1; n <= world.node_count; n++)
        if (nodes[n].node && nodes[n].node->apply.index < last_index) behind_ms[n] = world.now_ms;
    last_index = judge_last();
}

/* What belongs to a request may stay so long after its client went. */
static bool is_forsaken(const struct asked *asked)
{
    if (!asked || !asked->gone_ms || (asked->unseen && !ledger_lease_over(asked->session))) return false;
    if (outlives_node(asked)) return false;
    uint64_t waits_ms = asked->sent_ms + asked->wait_ms, session_ms = asked->heard_ms + SESSION_MS;
    const struct sim_node *sim = ledger_lease_over(asked->session) ? NULL : ledger_node(asked->session);
    if (sim && behind_ms[sim->number] > asked->heard_ms) session_ms = behind_ms[sim->number] + SESSION_MS;
    /* A renewal that was sent in time can wait on a slow link. Its entry then restores the session's full TTL. */
    if (sim) session_ms = larger(session_ms, kept_touched_ms(asked->session) + SESSION_MS);
    return is_late(waits_ms > session_ms ? waits_ms : session_ms);
}

static void look_at_requests(enum key_kind kind, const char *what)
{
    struct key from = key_of(kind);
    struct slice key, value;
    key_number(&from, 0); /* the kind alone is a row about all of them */
    while (rows_next(judge_rows(), &from, 1, &key, &value)) {
        uint64_t index;
        struct slice rest = slice_skip(key, 1);
        CHECK(take_u64be(&rest, &index));
        const struct asked *asked = ledger_asked_at(index);
        if (is_forsaken(asked))
            sim_fail("%s is kept for c%u (%s, entry %llu), who went %llu ms ago", what, asked->who,
                     asked->operation->name, (number)index, (number)(world.now_ms - asked->gone_ms));
    }
}

/* Places that a lease keeps, for whose request nobody listens any more. */
static void look_at_locks(struct arena *arena)
{
    struct key from = key_of(KEY_LOCK_WAITER);
    struct slice key, value;
    while (rows_next(judge_rows(), &from, 1, &key, &value)) {
        struct lock_request waiter;
        CHECK(record_decode(&lock_waiter_record, &waiter, value, arena));
        struct slice arrived = slice_skip(key, key.size - sizeof waiter.arrived);
        CHECK(take_u64be(&arrived, &waiter.arrived));
        const struct asked *asked = ledger_asked_at(waiter.arrived);
        /* A remembered place has a deadline of its own if a later request of the lease has inherited it at
         * another node, or if the wait began at level 1, which stored no deadline. */
        bool own_deadline = asked && (waiter.origin != asked->session || !asked->mended);
        if (waiter.left && own_deadline && waiter.until_ms > judge_time_ms()) continue;
        if (!waiter.answer_index && is_forsaken(asked) && !asked->keeps_place)
            sim_fail("a place in the queue of a lock is kept for c%u (entry %llu), who went %llu ms ago",
                     asked->who, (number)waiter.arrived, (number)(world.now_ms - asked->gone_ms));
    }
}

/* One who heard of it keeps it by a lease; what a stream holds ends with the stream. Whose node took it and
 * died before it could say so is not known from one who heard. */
static bool is_kept(const struct asked *asked)
{
    if (asked->taken && ledger_lease_over(asked->session)) return false;
    /* A node keeps an undelivered grant with an idempotency key, so that the client's retry receives it. */
    if (asked->taken && asked->returned_to && asked->retry_key) return false;
    return !asked->told || asked->operation->kind == OPERATION_STREAM;
}

/* Of an upgrade that nobody heard of is left what there was before. */
static bool is_known(const struct grant *grant)
{
    while ((grant = grant->upgrades))
        if (grant->told || !grant->asked || grant->asked->told)
            return true; /* perhaps handed on to its lease */
    return false;
}

/* Of those that were offered after a wait: what a request is told in its own entry its lease keeps. */
static void look_at_grants(void)
{
    for (const struct grant *grant = ledger_held(); grant; grant = grant->next_held) {
        const struct asked *asked = grant->asked;
        if (!asked || grant->told || asked->keeps_place || !is_kept(asked) || is_known(grant) ||
            asked->index >= grant->index || !is_forsaken(asked) || !is_late(grant->given_ms + SESSION_MS))
            continue;
        /* Another client can read the token, and renew the lease that was created with the grant. */
        if (!asked->lease && !is_late(kept_touched_ms(grant->lease) + SESSION_MS)) continue;
        sim_fail("%s is held for c%u by token %llu, who went %llu ms ago%s", grant->thing->path, asked->who,
                 (number)grant->token, (number)(world.now_ms - asked->gone_ms),
                 asked->told ? "" : " and never heard of it");
    }
}

static bool came_back(const struct asked *asked)
{
    const struct sim_node *sim = asked ? ledger_node(asked->session) : NULL;
    return sim && sim->node && asked->returned_to == sim->node && sim_is_member(sim) && !asked->told;
}

/* A transfer to a lease answers no request of that lease. Giving back a later one leaves the grant. */
static bool precedes_its_requests(const struct grant *grant)
{
    return grant->first->index > grant->index;
}

/* Rolling back an upgrade leaves the earlier grant, which its node may never have seen. */
static bool upgrades_unreturned(const struct grant *grant)
{
    while ((grant = grant->upgrades))
        if (!came_back(grant->asked)) return true;
    return false;
}

/* In the calm a node has long given back what reached nobody, even if it was cut off meanwhile. Who made the
 * grant and who was the last to share it may have asked two nodes: both know it. */
static void look_at_returned(void)
{
    if (!world.calm || world.now_ms < world.answers_from_ms + GIVEN_BACK_MS) return;
    for (const struct grant *grant = ledger_held(); grant; grant = grant->next_held) {
        const struct asked *asked = grant->asked;
        if (grant->told || !came_back(asked) || !came_back(grant->first) || asked->keeps_place ||
            asked->retry_key || precedes_its_requests(grant) || upgrades_unreturned(grant) ||
            !is_late(grant->given_ms + SESSION_MS))
            continue;
        sim_fail("%s is held by token %llu, of which c%u never heard, and its node knows it",
                 grant->thing->path, (number)grant->token, asked->who);
    }
}

/* --- leases --- */

static struct map touched; /* lease -> when somebody may have renewed it last */

static void touch(uint64_t lease, uint64_t at_ms)
{
    if (lease && at_ms > ledger_time(&touched, lease)) ledger_set_time(&touched, lease, at_ms);
}

uint64_t kept_touched_ms(uint64_t lease)
{
    return ledger_time(&touched, lease);
}

uint64_t kept_heard_ms(void)
{
    uint64_t at_ms = world.now_ms;
    for (size_t from = 1; from <= world.node_count; from++)
        for (size_t to = 1; to <= world.node_count; to++)
            if (nodes[from].clogged_until_ms[to] > at_ms) at_ms = nodes[from].clogged_until_ms[to];
    return world.faults.delayed ? at_ms + world.faults.delay_ms : at_ms;
}

void kept_entry(const struct apply *apply)
{
    for (const struct lease_change *change = apply->lease_changes.first; change; change = change->link.next)
        if (change->ttl_ms) touch(change->lease, world.now_ms);
}

void kept_renewal(const struct call *call)
{
    struct apply apply;
    struct arena arena = {0};
    if (call->request.operation->kind != OPERATION_RENEWAL) return;
    apply_begin(&apply, judge_rows(), &arena, judge_last(), 0, judge_time_ms());
    call->request.operation->renews(&apply, call->request.args);
    for (size_t i = 0; i < apply.renewal_count; i++) touch(apply.renewals[i].lease, kept_heard_ms());
    arena_free(&arena);
}

/* Members may be kept for longer, and sessions are renewed by their nodes. */
static void look_at_leases(struct arena *arena)
{
    struct lease_row row;
    for (uint64_t from = 0; lease_next(judge_rows(), arena, from, &row); from = row.id) {
        uint64_t from_ms = ledger_time(&touched, row.id);
        if (from_ms < steady_ms) from_ms = steady_ms;
        if (row.kind == LEASE_MEMBER || row.kind == LEASE_SESSION ||
            world.now_ms < from_ms + row.ttl_ms + late_ms() + expiry_trips_ms)
            continue;
        sim_fail("lease L%llx, of %llu ms, lives on %llu ms after anybody may have renewed it",
                 (number)row.id, (number)row.ttl_ms, (number)(world.now_ms - from_ms));
    }
}

void kept_look(void)
{
    static uint64_t again_ms;
    note_leader();
    if (world.now_ms < again_ms) return;
    again_ms = world.now_ms + 500;
    note_nodes_behind();
    note_round_trips();
    struct arena arena = {0};
    look_at_leases(&arena);
    arena_reset(&arena);
    if (world.now_ms < steady_ms + SESSION_MS + late_ms()) return;
    look_at_grants();
    look_at_returned();
    if (judge_mended()) {
        look_at_requests(KEY_WAIT, "a wait");
        look_at_requests(KEY_RETRY_WAIT, "an Idempotency-Key in flight");
        look_at_locks(&arena);
    }
    arena_free(&arena);
}
