/* Leaders that change faster than leases end, by transfers and deaths, while the other faults pause: what
 * nobody renews ends all the same. That nothing ends early is judged always (judge_promise).
 *
 * A lease must end within an eighth of its TTL plus the time that the elections took. If restarted nodes take
 * part in an election, the new leader has only the checkpoints in the log, and a much looser bound applies.
 */
#include "tests/sim/clients/clients.h"
#include "tests/sim/judges/kept.h"

#include "coord/lease/lease.h"
#include "raft/internal.h"

enum {
    FIRST_SEED = 300,
    EVERY = 5, /* lives */
    FROM_MS = 6000,
    UNTIL_MS = 28000,
    ALONE_MS = 1500,
    TTL_MAX_MS = 4000,
    TIMES = 4, /* its time, until it must have ended */
    HEARTBEAT_MS = 100,
    EXPIRY_MS = 600, /* A new leader waits five heartbeats for renewals, and then commits the expiry. */
    TICK_MS = 10
};

static uint64_t next_ms, since_ms, led_ms; /* since_ms: there was hardly a time without a leader */

/* Makes leases and dies. */
static void told(struct connection *connection, const struct call *call)
{
    (void)connection, (void)call;
}
static void lost(struct connection *connection)
{
    (void)connection;
}
static struct connection dead = {.who = CLIENTS_MAX, .told = told, .lost = lost};

static struct sim_node *leader(void)
{
    for (size_t n = 1; n <= world.node_count; n++)
        if (nodes[n].node && nodes[n].node->leader.term) return &nodes[n];
    return NULL;
}

/* For each tick, how long the cluster has had no working leader so far. The followers can date the start of
 * an election only to the last heartbeat that a quorum acknowledged, so each change of leader counts two
 * heartbeat intervals more. */
static uint64_t leaderless_ms[UNTIL_MS / TICK_MS + 1];
/* The part of that time in which there was a leader, but no quorum responded to it. */
static uint64_t quorumless_ms[UNTIL_MS / TICK_MS + 1];

static void count_leaderless_time(const struct sim_node *sim, bool changed)
{
    static size_t tick;
    static bool worked, lacked_quorum;
    static uint64_t total_ms;
    total_ms += changed ? 2 * HEARTBEAT_MS : 0;
    while (tick < world.now_ms / TICK_MS) {
        total_ms += worked ? 0 : TICK_MS;
        leaderless_ms[++tick] = total_ms;
        quorumless_ms[tick] = quorumless_ms[tick - 1] + (lacked_quorum ? TICK_MS : 0);
    }
    /* A leader without a quorum can expire nothing. A scheme can cut off a follower, and the other one may
     * respond to heartbeats while its entries wait on a slow link. */
    uint64_t prompt_ms = 2 * (uint64_t)HEARTBEAT_MS;
    bool has_quorum = sim && sim->node->now_ms <= sim->node->status.heard_ms + prompt_ms &&
                      kept_majority_trip_ms(sim) <= prompt_ms;
    lacked_quorum = sim && !has_quorum;
    worked =
        has_quorum && sim->busy_until_ms < world.now_ms + HEARTBEAT_MS && !raft_transferring(sim->node->raft);
}

/* A node that restarts has lost its renewal times until it follows a leader again. */
static uint64_t forgotten_ms; /* The last change of leader in which such a node may have voted. */

static void note_restarts(const struct sim_node *sim, bool changed)
{
    static uint64_t following[NODES_MAX + 1]; /* The newest process of each node that has had a session. */
    for (size_t n = 1; n <= world.node_count; n++) {
        if (!nodes[n].node) continue;
        if (changed && following[n] != nodes[n].process) forgotten_ms = world.now_ms;
        if (sim && nodes[n].node->request.session.id) following[n] = nodes[n].process;
    }
}

static void check_on_time(const struct lease_row *row, uint64_t touched_ms)
{
    const struct faults *faults = &world.faults;
    if (faults->slow_disk || faults->sluggish_ms || touched_ms > world.now_ms) return;
    if (touched_ms < forgotten_ms) touched_ms = forgotten_ms;
    uint64_t elections_ms = leaderless_ms[world.now_ms / TICK_MS] - leaderless_ms[touched_ms / TICK_MS];
    uint64_t limit_ms = row->ttl_ms + row->ttl_ms / 8 + elections_ms + HEARTBEAT_MS + EXPIRY_MS;
    if (elections_ms && world.now_ms > touched_ms + row->ttl_ms) mark(MARK_LEASE_END_CHECKED);
    if (world.now_ms > touched_ms + limit_ms)
        sim_fail(
            "lease L%llx with a TTL of %llu ms is alive %llu ms after its last renewal, and elections took "
            "only %llu ms",
            (unsigned long long)row->id, (unsigned long long)row->ttl_ms,
            (unsigned long long)(world.now_ms - touched_ms), (unsigned long long)elections_ms);
}

static void look(void)
{
    struct arena arena = {0};
    struct lease_row row;
    for (uint64_t from = 0; lease_next(judge_rows(), &arena, from, &row); from = row.id) {
        uint64_t touched_ms = kept_touched_ms(row.id);
        if (touched_ms < since_ms) touched_ms = since_ms;
        bool judged = row.kind == LEASE_NAMED || row.kind == LEASE_OWN || row.kind == LEASE_DELAY;
        if (judged) check_on_time(&row, touched_ms);
        if (!judged || row.ttl_ms > TTL_MAX_MS || touched_ms > world.now_ms) continue;
        uint64_t paused_ms = quorumless_ms[world.now_ms / TICK_MS] - quorumless_ms[touched_ms / TICK_MS];
        if (world.now_ms < touched_ms + TIMES * row.ttl_ms + 3000 + paused_ms) continue;
        sim_fail(
            "lease L%llx, of %llu ms, lives on %llu ms after anybody may have renewed it, as leaders change",
            (unsigned long long)row.id, (unsigned long long)row.ttl_ms,
            (unsigned long long)(world.now_ms - touched_ms));
    }
    arena_free(&arena);
}

static bool is_hasty(void)
{
    return world.seed > FIRST_SEED && world.seed % EVERY == 2;
}

/* No others, so that there is nearly always a leader. */
void hasty_draw(struct faults *faults)
{
    if (!is_hasty()) return;
    connection_open(&dead);
    *faults = (struct faults){.in_order = true,
                              .latency_ms = 4,
                              .delay_ms = 400,
                              .restart_ms = 300,
                              .pace_ms = 4000,
                              .log_keep_bytes = faults->log_keep_bytes,
                              .doubled = faults->doubled,
                              .wall_jumps = faults->wall_jumps,
                              .drift = faults->drift,
                              .queues = faults->queues};
}

void hasty_step(void)
{
    static uint64_t term;
    if (!is_hasty() || world.calm || world.now_ms < FROM_MS) return;
    struct sim_node *sim = leader();
    if (world.now_ms > led_ms + ALONE_MS) since_ms = world.now_ms;
    if (sim && sim->busy_until_ms < world.now_ms + ALONE_MS) led_ms = world.now_ms; /* its disk may hang */
    bool changed = sim && sim->node->leader.term != term;
    if (world.now_ms <= UNTIL_MS) count_leaderless_time(sim, changed);
    note_restarts(sim, changed);
    if (changed) {
        term = sim->node->leader.term;
        next_ms = world.now_ms + 600 + draw(900);
    }
    world.fault_at_ms = world.now_ms + 1000;
    if (world.now_ms < next_ms || world.now_ms > UNTIL_MS) return;
    next_ms = world.now_ms + 600;
    look();
    if (!dead.call) connection_ask(&dead, make_call("lease.create", "ttl=2500ms"));
    if (!sim) return;
    sim_trace("-- %s is to lead no more", sim->name);
    mark(MARK_HASTY_LEADERS);
    if (world.seed % 2 && !sim->node->raft->saving && draw(3))
        raft_transfer(sim->node->raft, 0);
    else
        sim_died(sim, DEATH_CRASH);
}
