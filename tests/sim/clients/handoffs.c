/* The script of `sim --handoffs`: three nodes without random faults, one client that frees an object, and one
 * that waits for it. It counts the commits in series of each handoff, for every placement of the two clients,
 * and then lets clients and nodes vanish at the worst moments. The usual checkers run as well. */
#include "tests/sim/clients/script.h"

#include "base/check.h"
#include "tests/sim/world/schemes.h"

#include <stdio.h>

enum { MOMENT_MS = 10, SESSION_OVER_MS = SESSION_TTL_MS + 5000 };

typedef unsigned long long number;

static struct actor holder, waiter, other;

static const struct kind {
    const char *take, *take_args, *give;
    bool named_lease;
    bool predicted; /* The giving operation has a `successor` hook. */
} kinds[] = {
    {"lock.acquire", "ttl=60s", "lock.release", false, true},
    {"lock.acquire", "", "lock.release", true, true},
    {"election.campaign", "candidate=c", "election.resign", true, true},
    {"once.begin", "", "once.fail", true, false},
    {"queue.claim", "", "queue.enqueue", true, false},
};

/* After a linearizable read, the node has just heard from its peers. */
static void read_at(struct sim_node *at)
{
    ask(&other, at, call_of("lock.list", "prefix=none"));
}

/* --- one handoff --- */

static unsigned object; /* Each handoff has an object of its own, which is named after this number. */

static bool is_queue(const struct kind *kind)
{
    return strcmp(kind->take, "queue.claim") == 0;
}

static struct call *take_call(const struct kind *kind)
{
    char lease[32] = "";
    if (kind->named_lease) {
        ask(&other, leader(), call_of("lease.create", "ttl=1h"));
        snprintf(lease, sizeof lease, " lease=L%llx", (number)other.lease);
    }
    return call_of(kind->take, "%s=o%u wait=1m%s%s%s", is_queue(kind) ? "queue" : "name", object, lease,
                   kind->take_args[0] ? " " : "", kind->take_args);
}

static struct call *give_call(const struct kind *kind)
{
    if (is_queue(kind)) return call_of(kind->give, "queue=o%u payload=1", object);
    return call_of(kind->give, "name=o%u token=%llu", object, (number)holder.token);
}

/* Lets `holder` take a new object, and lets `waiter` wait for it at the given node. */
static void contend(const struct kind *kind, struct sim_node *waiter_at, struct slice idempotency_key)
{
    object++;
    if (!is_queue(kind)) ask(&holder, leader(), take_call(kind));
    struct call *call = take_call(kind);
    if (idempotency_key.size) call_guard(call, idempotency_key, (struct slice){0}, 0);
    connection_ask_at(&waiter.connection, waiter_at, call);
    run_for(QUIET_MS);
    CHECK(waiter.connection.call);
}

/* A wait.take is proposed only after the freeing entry is applied. So a response with a later revision than
 * that entry has waited for a second commit. */
static int commits_of_handoff(const struct kind *kind, size_t giver_place, size_t waiter_place, bool busy)
{
    contend(kind, node_at(waiter_place), (struct slice){0});
    if (busy) read_at(node_at(giver_place));
    ask(&holder, node_at(giver_place), give_call(kind));
    await_success(&waiter);
    return waiter.revision == holder.revision ? 1 : 2;
}

/* In an idle cluster, a heartbeat can happen to save the second commit of a handoff that is not predicted. */
static void count_commits(bool busy)
{
    for (const struct kind *kind = kinds; kind < kinds + sizeof kinds / sizeof *kinds; kind++)
        for (size_t places = 0; places < (size_t)NODES * NODES; places++) {
            size_t giver = places / NODES, taker = places % NODES;
            bool confirmed = kind->predicted || taker == 0 || taker == giver;
            int expected = confirmed ? 1 : 2;
            int commits = commits_of_handoff(kind, giver, taker, busy);
            /* A slow client can send its command too long after the read. */
            for (int retry = 0; retry < 3 && busy && !kind->predicted && commits > expected; retry++)
                commits = commits_of_handoff(kind, giver, taker, busy);
            if (commits != expected && (busy || kind->predicted))
                sim_fail("%s at place %zu to a waiter at place %zu took %d commits instead of %d", kind->give,
                         giver, taker, commits, expected);
        }
}

/* --- clients and nodes that vanish --- */

static const struct kind *const named_lock = &kinds[1];

static void expect_held(unsigned lock, bool held, const char *situation)
{
    char line[32];
    snprintf(line, sizeof line, "name=o%u", lock);
    const struct answer *answer = judge_ask("lock.get", line);
    if ((view_list(answer->shape, answer->data, "holders").count > 0) != held)
        sim_fail("the lock is %s after %s", held ? "free" : "held", situation);
}

/* The node stays down until its session has expired. */
static void crash(struct sim_node *sim)
{
    sim_died(sim, DEATH_CRASH);
    sim->up_at_ms = world.now_ms + SESSION_OVER_MS;
}

static void await_restart(void)
{
    run_for(SESSION_OVER_MS);
    await_cluster();
}

/* With an idempotency key, a final grant would be kept for a retry, so only the log can free the lock. */
static void contend_with_key(struct sim_node *waiter_at)
{
    char key[16];
    snprintf(key, sizeof key, "k%u", object);
    contend(named_lock, waiter_at, slice_text(key));
}

static void waiter_leaves_with_the_release(size_t giver_place, size_t waiter_place)
{
    contend_with_key(node_at(waiter_place));
    connection_part(&waiter.connection, PARTING_CLOSED);
    ask(&holder, node_at(giver_place), give_call(named_lock));
    run_for(QUIET_MS);
    expect_held(object, false, "its waiter disconnected");
}

static void node_dies_before_the_release(void)
{
    contend(named_lock, node_at(1), (struct slice){0});
    crash(node_at(1));
    ask(&holder, leader(), give_call(named_lock));
    await_restart();
    expect_held(object, false, "its waiter's node died");
}

static void node_dies_after_the_response(size_t waiter_place)
{
    commits_of_handoff(named_lock, 0, waiter_place, false);
    crash(node_at(waiter_place));
    await_restart();
    expect_held(object, true, "its holder's node died");
}

static void cut_links_to(const struct sim_node *sim, bool cut)
{
    for (size_t n = 1; n <= NODES; n++) nodes[n].cut[sim->number] = cut;
}

/* The node can still pass the release on, but it never learns of the grant. */
static void node_stops_receiving_before_the_release(size_t place)
{
    struct sim_node *sim = node_at(place);
    contend(named_lock, sim, (struct slice){0});
    read_at(sim);
    cut_links_to(sim, true);
    run_for(MOMENT_MS);
    connection_ask_at(&holder.connection, sim, give_call(named_lock));
    run_for(QUIET_MS);
    crash(sim);
    cut_links_to(sim, false);
    await_restart();
    expect_held(object, false, "its waiter's node stopped receiving and died");
}

/* Freezes the leader, and leaves a confirmation of the follower in its input. */
static void confirm_to_frozen_leader(struct sim_node *follower)
{
    for (int attempt = 0; attempt < 20; attempt++) {
        read_at(follower);
        leader()->paused_until_ms = world.now_ms + QUIET_MS;
        connection_ask_at(&other.connection, follower, call_of("lease.create", "ttl=1h"));
        while (follower->calls.first) sim_step();
        if (follower->node->request.presence.announced) return;
        await_success(&other);
    }
    sim_fail("the follower does not confirm its presence with its commands");
}

static void node_dies_after_an_earlier_confirmation(size_t giver_place)
{
    contend(named_lock, node_at(1), (struct slice){0});
    confirm_to_frozen_leader(node_at(1));
    crash(node_at(1));
    ask(&holder, node_at(giver_place), give_call(named_lock));
    await_restart();
    expect_held(object, false, "its waiter's node confirmed its presence and died");
}

/* The leader requests a confirmation for one lock, and receives it together with the release of another. */
static void node_dies_after_a_delayed_reply(size_t giver_place)
{
    struct sim_node *follower = node_at(1);
    contend(named_lock, follower, (struct slice){0});
    struct call *later_release = give_call(named_lock);
    unsigned later_object = object++;
    ask(&holder, leader(), take_call(named_lock));
    connection_ask_at(&other.connection, follower, take_call(named_lock));
    run_for(QUIET_MS);
    follower->clogged_until_ms[leader()->number] = world.now_ms + 3 * (uint64_t)MOMENT_MS;
    ask(&holder, leader(), give_call(named_lock));
    leader()->paused_until_ms = world.now_ms + QUIET_MS;
    run_for(MOMENT_MS);
    crash(follower);
    ask(&holder, node_at(giver_place), later_release);
    await_restart();
    expect_held(later_object, false, "its waiter's node died with a reply in flight");
}

static void waiter_leaves_after_an_earlier_confirmation(size_t giver_place)
{
    contend_with_key(node_at(1));
    confirm_to_frozen_leader(node_at(1));
    node_at(1)->paused_until_ms = world.now_ms + MOMENT_MS; /* The release then precedes the wait.cancel. */
    connection_part(&waiter.connection, PARTING_CLOSED);
    ask(&holder, node_at(giver_place), give_call(named_lock));
    run_for(QUIET_MS);
    expect_held(object, false, "its waiter's node confirmed its presence and the waiter disconnected");
}

/* The release waits for the follower only briefly, and the handoff falls back to wait.take. The next one
 * finds the follower responsive again, so that the one after it can wait for its confirmation. */
static void follower_is_slow(void)
{
    contend(named_lock, node_at(1), (struct slice){0});
    node_at(1)->paused_until_ms = world.now_ms + QUIET_MS;
    ask(&holder, leader(), give_call(named_lock));
    if (world.now_ms >= node_at(1)->paused_until_ms) sim_fail("a release waited for a frozen follower");
    await_success(&waiter);
    CHECK(waiter.revision > holder.revision);
    CHECK(commits_of_handoff(named_lock, 0, 1, false) == 2);
    CHECK(commits_of_handoff(named_lock, 0, 1, false) == 1);
}

/* --- waits that move --- */

enum old_node { OLD_NODE_RUNS, OLD_NODE_FREEZES, OLD_CLIENT_LEAVES, OLD_NODE_DIES, OLD_NODE_FATES };
enum grant_time {
    GRANT_BEFORE_RETRY,
    GRANT_WITH_RETRY,
    GRANT_AFTER_RETRY,
    GRANT_AFTER_OLD_NODE,
    GRANT_TIMES
};

static struct actor retrier, rival;

static struct call *next_attempt(const struct call *call)
{
    struct call *again = call_again(call);
    call_number_attempt(again);
    return again;
}

/* The object is freed once. The retry must get it, although a rival has waited since before the retry was sent.
 * An attempt between the first one and the retry is stuck in the old node, and reaches the log late. */
static void wait_moves(const struct kind *kind, enum old_node fate, enum grant_time time)
{
    struct sim_node *old = node_at(1);
    char key[16];
    snprintf(key, sizeof key, "k%u", object);
    contend(kind, old, slice_text(key));
    connection_ask_at(&rival.connection, leader(), take_call(kind));
    run_for(QUIET_MS);
    if (fate == OLD_NODE_FREEZES || fate == OLD_CLIENT_LEAVES) {
        old->paused_until_ms = world.now_ms + 3 * (uint64_t)QUIET_MS;
        connection_ask_at(&other.connection, old, next_attempt(waiter.connection.call));
    }
    struct call *retry = next_attempt(waiter.connection.call);
    if (fate == OLD_CLIENT_LEAVES) {
        connection_part(&waiter.connection, PARTING_CLOSED);
        connection_part(&other.connection, PARTING_CLOSED);
    }
    if (fate == OLD_NODE_DIES) crash(old);

    if (time == GRANT_BEFORE_RETRY) ask(&holder, leader(), give_call(kind));
    connection_ask_at(&retrier.connection, node_at(2), retry);
    if (time == GRANT_WITH_RETRY) ask(&holder, node_at(2), give_call(kind));
    run_for(QUIET_MS);
    if (time == GRANT_AFTER_RETRY) ask(&holder, leader(), give_call(kind));
    run_for(fate == OLD_NODE_DIES ? SESSION_OVER_MS : 3 * QUIET_MS);
    await_cluster();
    if (time == GRANT_AFTER_OLD_NODE) ask(&holder, leader(), give_call(kind));
    run_for(QUIET_MS);

    if (retrier.connection.call || !outcome_is_good(retrier.outcome) || !retrier.token ||
        !rival.connection.call)
        sim_fail("the retry of %s has lost its grant (fate %d, time %d)", kind->take, (int)fate, (int)time);
    if (waiter.connection.call || (outcome_is_good(waiter.outcome) && waiter.token != retrier.token))
        sim_fail("the old attempt of %s still waits, or has a grant of its own", kind->take);
    connection_part(&rival.connection, PARTING_CLOSED);
}

static void waits_move(void)
{
    open_actor(&retrier);
    open_actor(&rival);
    for (const struct kind *kind = kinds; kind < kinds + sizeof kinds / sizeof *kinds; kind++)
        for (enum old_node fate = 0; fate < OLD_NODE_FATES; fate++)
            for (enum grant_time time = 0; time < GRANT_TIMES; time++) wait_moves(kind, fate, time);
}

void handoffs_run(void)
{
    open_actor(&holder);
    open_actor(&waiter);
    open_actor(&other);
    await_cluster();
    count_commits(true);
    world.rise_ms = 0;
    schemes_step(); /* This upgrades the nodes. */
    await_cluster();
    count_commits(false);
    count_commits(true);
    for (size_t places = 0; places < (size_t)NODES * NODES; places++)
        waiter_leaves_with_the_release(places / NODES, places % NODES);
    follower_is_slow();
    node_dies_before_the_release();
    for (size_t place = 0; place < NODES; place++) {
        waiter_leaves_after_an_earlier_confirmation(place);
        if (place != 2) node_stops_receiving_before_the_release(place);
        if (place != 1) node_dies_after_an_earlier_confirmation(place);
        if (place != 1) node_dies_after_a_delayed_reply(place);
    }
    node_dies_after_the_response(0);
    node_dies_after_the_response(1);
    waits_move();
}
