/* Schedules that random faults hardly ever meet, each of which once gave a lock to two or to nobody, or left
 * somebody without an answer:
 *
 *     SNAPSHOT  a follower that has a session is cut off while the others write more than the log keeps
 *     LATE      a node is cut off just when its session opens, nearly as long as the session lasts
 *     HANG      a disk hangs from just before the session is to be renewed nearly until the watchdog acts
 *     DEATH     a node dies with requests that wait
 *     OFFER     a node dies just when the others know that what its client waited for is granted or, with an
 *               odd seed, just after it has sent that grant to its client
 *     REFUSAL   the leader's disk is full, and who is refused does not hear of it; also just before the calm
 *     STALE     a follower gets the leader's answers only when it has lost the leader and found it again
 *     BRIEF     as LATE; then the node is there for a moment, in which its session is not renewed
 *     HELD      as HANG, to a follower by whose connections something is held, or is just being taken; and
 *               questions for a session come late, when the first of them was answered long ago
 *     NEST      clients that take a lock again and again (nesters.c)
 *     UPGRADE   the cluster is created at LEVEL_FLOOR, and one node is upgraded long after the others
 *     UNTAKEN   a client leaves just before it is told of a lock, and its node is cut off when it gives that
 *               back, until its session is over; the client's lease lives on
 *
 * While one is under way the other faults pause. */
#include "tests/sim/world/schemes.h"

#include "coord/level.h"
#include "coord/lease/lease.h"
#include "coordd/node/request/pending.h"
#include "tests/sim/clients/init_commands.h"
#include "tests/sim/judges/ledger.h"
#include "tests/sim/world/old_release.h"

enum scheme { NONE, SNAPSHOT, LATE, HANG, DEATH, OFFER, REFUSAL, STALE, BRIEF, HELD, NEST, UPGRADE, UNTAKEN };
enum {
    HANG_MS = 9500,
    RENEWED_MS = 2300,
    AGAIN_MS = 8000,
    JUDGED_MS = 16000, /* until it would show that something is kept for nobody */
    APART_MS = 4000,
    LAST_MS = 20000,
    OLD_ANSWER_MS = 150, /* after the leader was found again */
    LATE_QUESTION_MS = 3000
};

static enum scheme scheme;
static unsigned island; /* number of the node that is cut off; 0: none */
static uint64_t island_until_ms, next_ms;
static unsigned victim; /* of the later schemes; 0: none */
static uint64_t victim_until_ms;
static struct sim_node *granter; /* It has just delivered a grant that its client waited for. */

/* So that the others have the same leader all the while that one of them hears nothing, or not in time. */
static void be_gentle(struct faults *faults)
{
    faults->lost = faults->crash = faults->eio = faults->slow = faults->hunt = faults->delayed = 0;
    faults->sluggish_ms = 0;
    faults->changes = false;
}

void schemes_draw(struct faults *faults)
{
    scheme = draw(4) ? (enum scheme)(1 + draw(UNTAKEN)) : NONE;
    next_ms = 4000 + draw(4000);
    if (scheme == SNAPSHOT) {
        faults->log_keep_bytes = 0;
        faults->fat = 1000;
    }
    if (scheme == UPGRADE) next_ms += AGAIN_MS;
    if (scheme == LATE || scheme == DEATH) faults->restart_ms = 300;
    if (scheme == REFUSAL || scheme == STALE || scheme == HELD || scheme == UNTAKEN) be_gentle(faults);
    if (scheme == REFUSAL) faults->fat = 1000; /* a log has room for a while, also on a full disk */
}

static void cut(unsigned one, bool off)
{
    for (unsigned n = 1; n <= world.node_count; n++)
        if (n != one) nodes[one].cut[n] = nodes[n].cut[one] = off;
}

static void isolate(const struct sim_node *sim, uint64_t for_ms)
{
    world.counts[FAULT_PARTITION]++;
    sim_trace("-- %s is cut off for %llu ms", sim->name, (unsigned long long)for_ms);
    island = sim->number;
    island_until_ms = world.now_ms + for_ms;
    next_ms = island_until_ms + draw(AGAIN_MS);
    world.fault_at_ms = island_until_ms + 2000;
    cut(island, true);
}

static void hang(struct sim_node *sim)
{
    world.counts[FAULT_HUNG]++;
    sim_trace("-- the disk of %s hangs", sim->name);
    sim->lag_ms += HANG_MS;
    next_ms = world.now_ms + HANG_MS + draw(AGAIN_MS);
    world.fault_at_ms = world.now_ms + HANG_MS;
}

/* By a connection of that node, and told so. */
static bool has_hold(const struct sim_node *sim)
{
    uint64_t session = sim->node->request.session.id;
    for (const struct grant *grant = ledger_held(); session && grant; grant = grant->next_held)
        if (grant->lease == session && grant->asked && grant->asked->told) return true;
    return false;
}

void schemes_session(const struct sim_node *sim)
{
    bool open = !island && !world.calm && !sim->seen_leader && sim->node && !sim->node->request.session.id;
    bool other = !island && !world.calm && sim->node && sim->node->request.session.id && has_hold(sim);
    if (other) isolate(sim, APART_MS); /* it does not hear that it has lost what it holds */
    if (scheme == LATE && open && world.now_ms >= next_ms) isolate(sim, HANG_MS - draw(1000));
    if (scheme != BRIEF || !open) return;
    victim = sim->number;
    isolate(sim, HANG_MS - draw(1000));
    victim_until_ms = world.now_ms + SESSION_TTL_MS;
}

/* --- the later ones --- */

static struct sim_node *leader(void)
{
    for (unsigned n = 1; n <= world.node_count; n++)
        if (nodes[n].node && nodes[n].node->leader.term) return &nodes[n];
    return NULL;
}

/* A follower that has not heard yet of what its client was given. */
static struct sim_node *unaware(void)
{
    for (const struct grant *grant = ledger_held(); grant; grant = grant->next_held) {
        const struct asked *asked = grant->asked;
        if (!asked || !asked->lease || asked->index == grant->index || asked->told || asked->gone_ms)
            continue;
        struct sim_node *sim = ledger_node(asked->session);
        if (sim && sim->node && !sim->seen_leader && sim->node->apply.index < grant->index) return sim;
    }
    return NULL;
}

static void fill_disk(void)
{
    struct sim_node *sim = leader();
    if (!sim) return;
    world.counts[FAULT_FULL]++;
    bool last = world.now_ms >= LAST_MS; /* the same leader and sessions go on into the calm */
    sim->full_until_ms = world.now_ms + 500 + draw(last ? 1500 : 2500);
    next_ms = sim->full_until_ms + draw(last ? 300 : AGAIN_MS / 2);
    if (next_ms > LAST_MS && !last) next_ms = LAST_MS;
    if (last) world.fault_at_ms = UINT64_MAX;
    sim_trace("-- the disk of %s is full", sim->name);
}

void schemes_granted(struct sim_node *sim)
{
    if (scheme == OFFER && world.seed % 2 && world.now_ms >= next_ms) granter = sim;
}

static void kill_at_grant(void)
{
    struct sim_node *sim = world.seed % 2 ? granter : unaware();
    granter = NULL;
    if (!sim || !sim->node) return;
    if (world.seed % 2) mark(MARK_NODE_DIED_AFTER_HANDOFF);
    world.counts[FAULT_CRASH]++;
    next_ms = world.now_ms + AGAIN_MS;
    world.fault_at_ms = world.now_ms + JUDGED_MS;
    sim_died(sim, DEATH_CRASH);
}

static bool is_upgraded_last(const struct sim_node *sim)
{
    return scheme == UPGRADE && sim->number == 1 + world.seed % world.initial_count;
}

/* One that is of an older version alone starts again; when all are, they only know more from then on. */
static void upgrade(void)
{
    for (unsigned n = 1; n <= world.node_count; n++) {
        struct node *node = nodes[n].node;
        if (!node || node->settings.level == schemes_level(&nodes[n])) continue;
        if (is_upgraded_last(&nodes[n]))
            sim_died(&nodes[n], DEATH_CRASH);
        else
            node->settings.level = LEVEL_NEWEST;
    }
}

void schemes_step(void)
{
    upgrade();
    if (world.calm || world.is_spared) return;
    if (scheme == OFFER && world.now_ms >= next_ms) kill_at_grant();
    if (scheme == REFUSAL && world.now_ms >= next_ms) fill_disk();
}

static bool renews(struct slice frame)
{
    struct wire_read_index ask = {0};
    struct arena arena = {0};
    bool read = wire_take_kind(&frame) == WIRE_READ_INDEX &&
                record_decode(wire_record(WIRE_READ_INDEX), &ask, frame, &arena);
    arena_free(&arena);
    return read && ask.renews;
}

static bool is_read_index_reply(uint8_t kind)
{
    return kind == WIRE_READ_INDEX_REPLY || kind == WIRE_RENEWAL_REPLY;
}

bool schemes_lose(unsigned from, unsigned to, struct slice frame)
{
    uint8_t kind = frame.size ? frame.data[0] : 0;
    if (world.calm) return false;
    if (scheme == REFUSAL) return kind == WIRE_REFUSE;
    if (scheme == STALE) return to == victim && world.now_ms < victim_until_ms && !is_read_index_reply(kind);
    return scheme == BRIEF && from == victim && renews(frame);
}

uint64_t schemes_delay_ms(unsigned to, uint8_t kind)
{
    if (scheme == HELD && kind == WIRE_SESSION && !world.calm) return draw(LATE_QUESTION_MS);
    bool late = scheme == STALE && to == victim && is_read_index_reply(kind);
    if (!late || world.now_ms > victim_until_ms + OLD_ANSWER_MS) return 0;
    return (world.now_ms < victim_until_ms ? victim_until_ms - world.now_ms : OLD_ANSWER_MS) + OLD_ANSWER_MS;
}

uint64_t schemes_level(const struct sim_node *sim)
{
    if (old_release_level()) return old_release_level();
    bool waits = is_upgraded_last(sim) || !init_commands_succeeded();
    bool old = scheme == UPGRADE ? waits && world.now_ms < next_ms : world.now_ms < world.rise_ms;
    return old ? LEVEL_FLOOR : LEVEL_NEWEST;
}

struct sim_node *schemes_place(void)
{
    bool some = (scheme == BRIEF || scheme == HELD) && victim && nodes[victim].node;
    return some && !world.calm ? &nodes[victim] : NULL;
}

unsigned schemes_hold(void)
{
    return scheme == BRIEF ? 12 : scheme == HELD ? 2 : 0;
}

bool schemes_nest(void)
{
    return scheme == NEST || scheme == OFFER || scheme == STALE || scheme == UNTAKEN;
}

bool schemes_leave(const struct sim_node *at)
{
    return scheme == UNTAKEN && !world.calm && !island && world.now_ms >= next_ms && !at->seen_leader;
}

bool schemes_wait(void)
{
    return scheme == STALE;
}

/* The client of one of its requests waits to be told how long its lease lasts. */
static bool is_asking(const struct node *node)
{
    CHAIN_EACH (question, &node->request.questions.all, link)
        if (question->kind->wait == CALL_AWAITS_TTLS && question->state == QUESTION_SENT) return true;
    return false;
}

/* It will be in the log that something is held by a connection there, and the node does not know it yet. */
static bool is_taking(const struct node *node)
{
    CHAIN_EACH (at, &node->request.proposals.sent, link)
        if (at->call ? at->call->work.hold != NULL : at->operation == operation_wait_take) return true;
    return false;
}

/* Until then the others can end the session, and meanwhile nothing else goes wrong. */
static void hang_held(struct sim_node *sim)
{
    uint64_t renewed_ago_ms = sim->node->now_ms - sim->node->request.session.renewed_ms;
    if (!victim || !nodes[victim].node || nodes[victim].seen_leader) victim = sim->number;
    if (victim != sim->number) return;
    for (unsigned n = 1; n <= world.node_count; n++) cut(n, false);
    world.fault_at_ms = world.now_ms + 1000;
    if (!(renewed_ago_ms >= RENEWED_MS && has_hold(sim)) &&
        !(renewed_ago_ms >= RENEWED_MS / 2 && is_taking(sim->node)))
        return;
    hang(sim);
    next_ms = world.now_ms + HANG_MS + draw(AGAIN_MS / 4);
}

/* What was granted and reached nobody is on its way back. */
static bool gives_back(const struct node *node)
{
    CHAIN_EACH (at, &node->request.proposals.sent, link)
        if (!at->call && at->operation != operation_wait_take && at->operation != operation_wait_cancel)
            return true;
    return false;
}

static void turn_later(struct sim_node *sim)
{
    if (sim->seen_leader || world.now_ms < next_ms) return;
    if (scheme == HELD) {
        hang_held(sim);
    } else if (scheme == UNTAKEN && gives_back(sim->node)) {
        isolate(sim, SESSION_TTL_MS + 3000);
    } else if (scheme == STALE && is_asking(sim->node)) {
        victim = sim->number;
        victim_until_ms = world.now_ms + 1500 + draw(1200);
        next_ms = victim_until_ms + 1000 + draw(AGAIN_MS / 4);
        world.fault_at_ms = next_ms;
        sim_trace("-- %s hears old answers", sim->name);
    }
}

static void end_island(void)
{
    cut(island, false);
    island = 0;
}

void schemes_turn(struct sim_node *sim)
{
    const struct node *node = sim->node;
    if (island && world.now_ms >= island_until_ms) end_island();
    if (world.calm || world.is_spared || !scheme || island) return;
    if (scheme == BRIEF && sim->number == victim && world.now_ms < victim_until_ms && has_hold(sim)) {
        victim_until_ms = 0;
        isolate(sim, APART_MS);
        return;
    }
    if (world.now_ms < next_ms || !node->request.session.id) return;
    if (scheme > DEATH) {
        turn_later(sim);
    } else if (scheme == SNAPSHOT && !sim->seen_leader) {
        isolate(sim, 2000 + draw(3000));
    } else if (scheme == HANG && node->now_ms >= node->request.session.renewed_ms + RENEWED_MS) {
        hang(sim);
    } else if ((scheme == DEATH && pending_waiting(node->pending)) || (scheme == LATE && !sim->seen_leader)) {
        world.counts[FAULT_CRASH]++;
        next_ms = world.now_ms + (scheme == DEATH ? draw(AGAIN_MS) : 0);
        sim_die(DEATH_CRASH);
    }
}
