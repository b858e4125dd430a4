/* The simulator's main loop and command line:
 *
 *   sim [-v | -c | --digest] [--handoffs | --largest | --membership | --availability | --links | --tasks]
 *       [SEED [COUNT [FAILURES [JOBS]]]]
 *
 * It runs COUNT seeds from SEED on, each in its own process, until FAILURES of them have failed, and prints
 * the command that replays each failure. The exit status is 1 if a seed failed, or if 1,000 or more seeds
 * never reached one of the marks. -v prints the trace. -c lists the operations and options with which no
 * client succeeded, and fails if an operation is among them. --digest prints only the digest of each run.
 * --handoffs, --largest and --membership replace the random clients and faults with the script of that name in clients/.
 * --availability and --links run the checker in availability/. A batch that checks the operations or the marks includes one
 * such run and one membership script for every five seeds. --tasks runs a history of the checker in tasks/, without a cluster. */
#include "tests/sim/availability/availability.h"
#include "tests/sim/clients/init_commands.h"
#include "tests/sim/clients/largest.h"
#include "tests/sim/clients/membership.h"
#include "tests/sim/judges/believers.h"
#include "tests/sim/clients/clients.h"
#include "tests/sim/digest.h"
#include "tests/sim/judges/judge_calls.h"
#include "tests/sim/judges/judge_size.h"
#include "tests/sim/tasks/history.h"
#include "tests/sim/world/damage.h"
#include "tests/sim/world/old_release.h"
#include "tests/sim/world/schemes.h"

#include "base/check.h"
#include "base/memory.h"
#include "base/min_max.h"
#include "coordd/config/config_node.h"
#include "tests/sim/world/short_history.h"
#include "tests/support/small_slices.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    SPARED_MS = 10000,
    SAFETY_MS = 30000,
    CALM_MS = 40000,
    SWEEP_MS = 60000,
    MARKS_FROM = 1000,
    SEEDS_PER_SCRIPT = 5,
    RECOVERY_MS = 5000,
    GUARD_MS = 400000
};

struct world world;
struct sim_node nodes[NODES_MAX + 1], *sim_current;
uint64_t marks[MARK_COUNT];

const char *const fault_names[FAULT_KINDS] = {"lost",
                                              "doubled",
                                              "delayed",
                                              "crash",
                                              "crash in disk",
                                              "torn write",
                                              "EIO",
                                              "slow disk",
                                              "full disk",
                                              "pause",
                                              "partition",
                                              "wall clock",
                                              "change",
                                              "client left",
                                              "disk lost",
                                              "bit rot",
                                              "misdirected write",
                                              "hung disk",
                                              "clogged link",
                                              "clocks beyond the bound",
                                              "disk that went back",
                                              "flapping link"};
static const char *const mark_names[] = {
#define X(name) #name,
    MARKS(X)
#undef X
};

/* --- chance, words --- */

uint64_t draw(uint64_t below)
{
    world.random ^= world.random << 13;
    world.random ^= world.random >> 7;
    world.random ^= world.random << 17;
    return below ? (world.random >> 11) % below : 0;
}

bool chance(unsigned of_10000)
{
    return of_10000 && !world.calm && !world.is_spared && draw(10000) < of_10000;
}

void mark(enum mark which)
{
    marks[which]++;
}

void sim_trace(const char *format, ...)
{
    va_list arguments;
    if (world.digests) {
        char line[4096];
        va_start(arguments, format);
        vsnprintf(line, sizeof line, format, arguments);
        va_end(arguments);
        digest_add(slice_of(line, strlen(line)));
    }
    if (!world.verbose) return;
    va_start(arguments, format);
    printf("%8llu ", (unsigned long long)(sim_current ? sim_local_ms(sim_current) : world.now_ms));
    vprintf(format, arguments);
    putchar('\n');
    va_end(arguments);
}

void sim_fail(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    fflush(stdout);
    fprintf(stderr, "seed %llu, at %llu ms: ", (unsigned long long)world.seed,
            (unsigned long long)world.now_ms);
    if (world.scenario) fprintf(stderr, "[%s] ", world.scenario);
    vfprintf(stderr, format, arguments);
    fputc('\n', stderr);
    va_end(arguments);
    quick_exit(1);
}

/* --- nodes --- */

const struct raft_config *sim_config(void)
{
    for (size_t n = 1; n <= world.node_count; n++)
        if (nodes[n].node && nodes[n].node->leader.term) return raft_config_in_force(nodes[n].node->raft);
    return NULL;
}

bool sim_is_member(const struct sim_node *sim)
{
    const struct raft_config *config = sim_config();
    return config && raft_config_member(config, sim->id);
}

void sim_died(struct sim_node *sim, enum death how)
{
    bool full = sim->full_until_ms > sim_local_ms(sim) ||
                sim->foreign_until_ms > sim_local_ms(sim); /* somebody makes room and starts it again */
    sim_trace("%s is down (%d)", sim->name, (int)how);
    if (how == DEATH_EXIT && !sim->eio && !full) sim->present = false;
    clients_node_died(sim);
    streams_node_died(sim);
    witness_died(sim);
    network_died(sim);
    sim->node = NULL;                      /* its memory is gone with the process: not given back here */
    uint64_t lived_ms = sim_local_ms(sim); /* a turn that took long has written until its end */
    if (lived_ms < sim->busy_until_ms) lived_ms = sim->busy_until_ms;
    sim->died_ms = lived_ms;
    sim->up_at_ms = lived_ms + 20 + draw(world.calm ? 200 : world.faults.restart_ms);
    sim->lag_ms = 0;
    sim->eio = sim->seen_leader = false;
    network_forget(sim);
    mailbox_crash(sim);
    disk_crash(sim);
    store_crash(sim);
    if (how != DEATH_EXIT || !sim->went_back) return;
    sim_wipe(sim); /* as it said */
    sim->present = true;
}

void sim_wipe(struct sim_node *sim)
{
    disk_wipe(sim);
    store_wipe(sim);
    sim_forget_member(sim);
}

void sim_forget_member(struct sim_node *sim)
{
    witness_wiped(sim);
    if (sim->id) sim->former_id = sim->id;
    sim->id = 0;
    sim->rotten = sim->went_back = sim->state_damaged = sim->lost_tail = false;
    sim->damaged[0] = sim->report[0] = 0;
    sim->lost_term = 0;
    sim->seen_applied = sim->seen_term = sim->seen_base = sim->seen_change = 0;
}

/* A node whose disk has just failed may be able to start the next time. */
static void refused(struct sim_node *sim, const char *error)
{
    if (!sim->eio) sim_fail("%s refused to start: %s", sim->name, error);
    sim_died(sim, DEATH_FATAL);
}

/* As somebody writes it who knows where all are now; those who started before have it as it was then. */
static void write_command_line(struct sim_node *sim)
{
    size_t size = 0, first = draw(world.initial_count);
    const struct sim_node *other = &nodes[1 + (sim->number + draw(world.node_count - 1)) % world.node_count];
    for (size_t n = 1; n <= world.node_count && !other->present; n++)
        if (n != sim->number) other = &nodes[n];
    for (size_t i = 0; i < world.initial_count; i++) {
        const struct sim_node *listed = &nodes[1 + (first + i) % world.initial_count];
        size += (size_t)snprintf(sim->initial_cluster + size, sizeof sim->initial_cluster - size, "%s%s=%s",
                                 i ? "," : "", listed->name, listed->address);
    }
    memcpy(sim->join, other->address, sizeof sim->join);
}

/* Only listed nodes move, because no command line names the others. A first start uses the listed address. */
static void move(struct sim_node *sim)
{
    if (!world.faults.moves || sim->joins || !sim->process || world.calm || draw(2)) return;
    snprintf(sim->address, sizeof sim->address, "n%u:%u", sim->number, 7401 + ++sim->moves);
    sim_trace("-- %s is at %s", sim->name, sim->address);
}

static void start(struct sim_node *sim)
{
    char error[600] = "";
    move(sim);
    write_command_line(sim);
    struct node_settings settings = config_node_defaults();
    settings.data_dir = sim->data_dir;
    settings.name = sim->name;
    settings.damage = sim->report[0] ? sim->report : NULL;
    settings.level = schemes_level(sim);
    settings.admin = callers_admin();
    settings.observer = sim->observes;
    settings.log_keep_bytes = world.faults.log_keep_bytes;
    settings.mailbox = (struct mailbox *)sim;
    settings.initial_cluster = sim->joins ? NULL : sim->initial_cluster;
    settings.join = sim->joins ? sim->join : NULL;
    sim_current = sim;
    sim->lag_ms = 0;
    judge_size_begin_turn();
    int how = setjmp(sim->death);
    if (how == DEATH_NONE) {
        sim->offset_ms = draw(1000000) + 1000;
        sim->node = node_open(&settings, error, sizeof error);
        if (!sim->node) {
            refused(sim, error);
            sim_current = NULL;
            return;
        }
        damage_after_start(sim);
        if (sim->seen_applied) mark(MARK_RESTARTED);
        sim->seen_applied =
            sim->node->apply.index < sim->seen_applied ? sim->node->apply.index : sim->seen_applied;
        sim->run_at_ms = sim->busy_until_ms = sim_local_ms(sim);
        sim->lag_ms = 0;
        judge_node(sim);
    } else {
        sim_died(sim, (enum death)how);
    }
    sim_current = NULL;
}

static void turn(struct sim_node *sim)
{
    sim_current = sim;
    sim->lag_ms = 0;
    judge_size_begin_turn();
    int how = setjmp(sim->death);
    if (how == DEATH_NONE) {
        if (!node_turn(sim->node)) sim_fail("%s stopped by itself", sim->name);
        short_history_step(sim);
        damage_after_turn(sim);
        judge_node(sim);
        judge_calls_held(sim);
        sim->busy_until_ms = sim_local_ms(sim) + (draw(3) == 0);
        sim->lag_ms = 0;
    } else {
        sim_died(sim, (enum death)how);
    }
    sim_current = NULL;
}

static uint64_t runs_at_ms(const struct sim_node *sim)
{
    uint64_t at_ms = sim->run_at_ms;
    if (at_ms < sim->busy_until_ms) at_ms = sim->busy_until_ms;
    return at_ms < sim->paused_until_ms ? sim->paused_until_ms : at_ms;
}

static bool is_awaited(const struct sim_node *sim)
{
    for (size_t n = 1; n <= world.node_count; n++) {
        const struct node *node = nodes[n].node;
        if (node && node->raft && raft_config_member(raft_config_in_force(node->raft), sim->id)) return true;
    }
    return false;
}

/* A removed member's machine is switched off and emptied, unless it has become a member again meanwhile. Only a leader
 * can tell, and its election may need that very machine. */
static void switch_off(struct sim_node *sim)
{
    if (!sim_config()) {
        sim->present = world.calm && is_awaited(sim);
        sim->up_at_ms = world.now_ms + 500;
    } else if (sim_is_member(sim)) {
        sim->present = true;
    } else {
        if (sim->node) sim_died(sim, DEATH_CRASH);
        sim_wipe(sim);
    }
}

static void nodes_step(void)
{
    for (size_t n = 1; n <= world.node_count; n++) {
        struct sim_node *sim = &nodes[n];
        if (!sim->present && sim->id && world.now_ms >= sim->up_at_ms) switch_off(sim);
        if (sim->present && !sim->node && world.now_ms >= sim->up_at_ms) start(sim);
        if (sim->node && world.now_ms >= runs_at_ms(sim)) turn(sim);
        if (sim->node && sim->node->raft) changes_turn(sim);
        if (sim->node && sim->seen_leader && sim->node->disk.saving.output.entry_count &&
            chance(world.faults.hunt))
            faults_hunt(sim);
    }
}

static uint64_t nodes_next_ms(void)
{
    uint64_t next_ms = UINT64_MAX;
    for (size_t n = 1; n <= world.node_count; n++) {
        const struct sim_node *sim = &nodes[n];
        uint64_t at_ms = sim->node ? runs_at_ms(sim) : sim->present ? sim->up_at_ms : UINT64_MAX;
        if (!sim->present && sim->id && sim->up_at_ms < at_ms) at_ms = sim->up_at_ms;
        if (at_ms < next_ms) next_ms = at_ms;
    }
    return next_ms;
}

/* --- a life --- */

void sim_step_until(uint64_t limit_ms)
{
    uint64_t next_ms = lesser(limit_ms, nodes_next_ms());
    uint64_t others[] = {network_next_ms(), world.script ? connections_next_ms() : clients_next_ms(),
                         init_commands_next_ms(),
                         world.calm || world.is_spared ? UINT64_MAX : world.fault_at_ms};
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        if (others[i] < next_ms) next_ms = others[i];
    if (next_ms == UINT64_MAX) sim_fail("nothing happens any more");
    if (next_ms > world.now_ms) world.now_ms = next_ms;
    network_step();
    if (world.script)
        connections_step();
    else
        clients_step();
    init_commands_step();
    nodes_step();
    believers_step();
    if (!world.calm && !world.is_spared && world.now_ms >= world.fault_at_ms) faults_one();
}

void sim_step(void)
{
    sim_step_until(UINT64_MAX);
}

static void run_until(uint64_t until_ms)
{
    while (world.now_ms < until_ms) sim_step();
}

static bool settled(void)
{
    const struct raft_config *config = sim_config();
    if (!config) return false;
    for (size_t n = 1; n <= world.node_count; n++) {
        const struct node *node = nodes[n].node;
        bool member = node && node->raft && raft_config_member(config, nodes[n].id);
        if (member && node->apply.index != judge_last()) return false;
        if (node && node->cluster.bootstrap && !nodes[n].joins)
            return false; /* its disk was lost: it is to be replaced */
    }
    return true;
}

/* A turn that waits for its disk ends when it ends. */
static uint64_t all_turns_end_ms(void)
{
    uint64_t end_ms = world.now_ms;
    for (size_t n = 1; n <= world.node_count; n++)
        if (nodes[n].node && nodes[n].busy_until_ms > end_ms) end_ms = nodes[n].busy_until_ms;
    return end_ms;
}

/* Whatever is left in the task queues can be claimed and done. */
static void sweep(void)
{
    world.sweeping = true;
    for (uint64_t limit_ms = world.now_ms + SWEEP_MS; judge_queue_count(); sim_step()) {
        struct left_task left;
        mark(MARK_TASK_SWEPT);
        if (world.now_ms < limit_ms || !judge_queue_left(&left)) continue;
        judge_queue_trace();
        sim_fail("%zu tasks cannot be finished, such as %llu of queue %s, in state %llu", judge_queue_count(),
                 (unsigned long long)left.id, left.queue, (unsigned long long)left.state);
    }
}

/* Those that are silent are failed, also those that the guard keeps: after guard_max, one of them at least
 * every ten seconds. */
static void await_silent(void)
{
    for (uint64_t limit_ms = world.now_ms + GUARD_MS; judge_group_up(); sim_step())
        if (world.now_ms >= limit_ms) sim_fail("%zu silent members are not failed", judge_group_up());
    for (uint64_t limit_ms = world.now_ms + CALM_MS; world.now_ms < limit_ms && !settled();) sim_step();
}

/* Faults have ended: whoever asks is answered again, all come to the same state, and nothing that nobody
 * renews is left. */
static void live_on(void)
{
    faults_calm_down();
    for (size_t n = 1; n <= world.node_count; n++) store_calm_down(&nodes[n]);
    size_t before = clients_succeeded();
    world.answers_from_ms = all_turns_end_ms() + RECOVERY_MS;
    run_until(world.answers_from_ms + 8000);
    for (uint64_t limit_ms = world.now_ms + 20000; clients_succeeded() == before; sim_step())
        if (world.now_ms >= limit_ms) sim_fail("no request succeeds in the calm");
    sweep();
    init_commands_end();
    clients_stop();
    uint64_t limit_ms = world.now_ms + CALM_MS;
    while (world.now_ms < limit_ms && (judge_leases() || !clients_idle() || !settled() || !readers_arrived()))
        sim_step();
    if (!clients_idle()) sim_fail("a client got no answer");
    if (judge_leases()) sim_fail("%zu leases are left that nobody renews", judge_leases());
    await_silent();
    if (!settled()) sim_fail("the nodes do not come to the same state");
    readers_end();
    judge_end();
}

void sim_open_nodes(void)
{
    for (unsigned n = 1; n <= world.node_count; n++) {
        struct sim_node *sim = &nodes[n];
        sim->number = n;
        snprintf(sim->name, sizeof sim->name, "n%u", n);
        snprintf(sim->address, sizeof sim->address, "n%u:7401", n);
        snprintf(sim->data_dir, sizeof sim->data_dir, "d%u", n);
        sim->present = n <= world.initial_count;
        sim->joins = !sim->present;
        sim->rate_ppm = world.faults.wild_clocks ? draw(50000) : world.faults.drift ? draw(10000) : 0;
        sim->up_at_ms = draw(500);
        network_forget(sim);
        mailbox_crash(sim);
    }
}

static void run_script(void)
{
    world.faults = (struct faults){.in_order = true, .log_keep_bytes = RAFTLOG_SEGMENT_BYTES_MIN};
    world.calm = true;
    world.initial_count = world.node_count = 3;
    world.rise_ms = UINT64_MAX;
    sim_open_nodes();
    judge_open();
    init_commands_open();
    if (strcmp(world.script, "--handoffs") == 0)
        handoffs_run();
    else if (strcmp(world.script, "--membership") == 0)
        membership_run();
    else
        largest_run();
}

static void live(void)
{
    static const size_t sizes[] = {3, 3, 2, 5, 5, 1, 4, 7};
    if (world.seed % 11 % 3 == 2) thresholds = thresholds_drawn(world.seed);
    faults_draw();
    world.initial_count = sizes[draw(8)];
    world.node_count = world.initial_count + (world.faults.changes && world.initial_count < 7);
    world.client_count = 3 + draw(CLIENTS_MAX - 2);
    world.rise_ms = faults_rise_ms();
    sim_open_nodes();
    world.counts[FAULT_WILD_CLOCKS] += world.faults.wild_clocks;
    faults_begin();
    judge_open();
    clients_open();
    old_release_open();
    init_commands_open();
    while (world.is_spared && !init_commands_succeeded() && world.now_ms < SPARED_MS) sim_step();
    world.is_spared = false;
    if (old_release_run() && anew_lived()) return;
    run_until(SAFETY_MS);
    if (!anew_lived()) live_on();
}

/* --- the campaign --- */

struct totals {
    uint64_t marks[MARK_COUNT], faults[FAULT_KINDS], covered[COVERAGE_MAX];
    uint64_t simulated_ms, succeeded, lived, failed;
};

static void add(uint64_t *sum, uint64_t number)
{
    __atomic_fetch_add(sum, number, __ATOMIC_RELAXED);
}

static void add_up(struct totals *totals)
{
    for (size_t i = 0; i < MARK_COUNT; i++) add(&totals->marks[i], marks[i]);
    for (size_t i = 0; i < FAULT_KINDS; i++) add(&totals->faults[i], world.counts[i]);
    for (size_t i = 0; i < COVERAGE_MAX; i++)
        if (coverage[i]) add(&totals->covered[i], coverage[i]);
    add(&totals->simulated_ms, world.now_ms);
    add(&totals->succeeded, clients_succeeded());
}

static void report(const struct totals *totals)
{
    printf("%llu seeds, %llu simulated seconds, %llu requests succeeded\nfaults:",
           (unsigned long long)totals->lived, (unsigned long long)totals->simulated_ms / 1000,
           (unsigned long long)totals->succeeded);
    for (size_t i = 0; i < FAULT_KINDS; i++)
        printf(" %s %llu;", fault_names[i], (unsigned long long)totals->faults[i]);
    printf("\nmarks:");
    for (size_t i = 0; i < MARK_COUNT; i++)
        printf(" %s %llu;", mark_names[i], (unsigned long long)totals->marks[i]);
    printf("\n");
}

static bool run_seed(uint64_t seed, struct totals *totals)
{
    fflush(stdout);
    pid_t child = fork();
    if (child == 0) {
        world.seed = seed;
        world.random = seed * 0x9e3779b97f4a7c15u + 0x2545f4914f6cdd1du;
        for (int i = 0; i < 8; i++) draw(2);
        if (!world.script)
            live();
        else if (strcmp(world.script, "--availability") == 0)
            availability_run();
        else if (strcmp(world.script, "--links") == 0)
            link_stories_run();
        else if (strcmp(world.script, "--tasks") == 0)
            history_run();
        else
            run_script();
        add_up(totals);
        if (world.digests) digest_print();
        fflush(stdout);
        quick_exit(0);
    }
    int status = 1;
    waitpid(child, &status, 0);
    if (status != 0)
        fprintf(stderr, "again: sim -v %s%s%llu\n", world.script ? world.script : "", world.script ? " " : "",
                (unsigned long long)seed);
    return status == 0;
}

static bool includes_scripts;

static bool run_script_seed(const char *script, uint64_t seed, struct totals *totals)
{
    world.script = script;
    bool passed = run_seed(seed, totals);
    world.script = NULL;
    return passed;
}

/* A job lives every jobs-th seed. */
static void run_job(uint64_t from, uint64_t end, uint64_t most, uint64_t step, struct totals *totals)
{
    for (uint64_t seed = from; seed < end && __atomic_load_n(&totals->failed, __ATOMIC_RELAXED) < most;
         seed += step) {
        if (!run_seed(seed, totals)) add(&totals->failed, 1);
        if (includes_scripts && seed % SEEDS_PER_SCRIPT == 0) {
            add(&totals->failed, !run_script_seed("--availability", seed / SEEDS_PER_SCRIPT, totals));
            add(&totals->failed, !run_script_seed("--membership", seed / SEEDS_PER_SCRIPT, totals));
        }
        add(&totals->lived, 1);
    }
}

static bool every_mark_seen(const struct totals *totals)
{
    bool all = true;
    for (size_t i = 0; i < MARK_COUNT; i++) {
        if (totals->marks[i]) continue;
        fprintf(stderr, "never seen: %s\n", mark_names[i]);
        all = false;
    }
    return all;
}

static uint64_t number(int argc, char **argv, int place, uint64_t otherwise)
{
    return argc > place ? strtoull(argv[place], NULL, 10) : otherwise;
}

int main(int argc, char **argv)
{
    damage_set_handler(damage_reported);
    bool names_gaps = argc > 1 && strcmp(argv[1], "-c") == 0;
    world.verbose = argc > 1 && strcmp(argv[1], "-v") == 0;
    world.digests = argc > 1 && strcmp(argv[1], "--digest") == 0;
    if (names_gaps || world.verbose || world.digests) {
        argc--;
        argv++;
    }
    if (argc > 1 && (strcmp(argv[1], "--handoffs") == 0 || strcmp(argv[1], "--largest") == 0 ||
                     strcmp(argv[1], "--membership") == 0 || strcmp(argv[1], "--availability") == 0 ||
                     strcmp(argv[1], "--links") == 0 || strcmp(argv[1], "--tasks") == 0)) {
        world.script = argv[1];
        argc--;
        argv++;
    }
    uint64_t from = number(argc, argv, 1, 1), count = number(argc, argv, 2, 1),
             most = number(argc, argv, 3, 1);
    uint64_t jobs = number(argc, argv, 4, 1);
    includes_scripts = !world.script && (names_gaps || count >= MARKS_FROM);
    struct totals *totals =
        mmap(NULL, sizeof *totals, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    for (uint64_t job = 1; job < jobs; job++) {
        if (fork()) continue;
        run_job(from + job, from + count, most, jobs, totals);
        quick_exit(0);
    }
    run_job(from, from + count, most, jobs, totals);
    while (wait(NULL) > 0) {
    }
    if (!world.digests) report(totals);
    bool complete = !names_gaps || coverage_complete(totals->covered);
    return totals->failed || !complete ||
           (!world.script && totals->lived >= MARKS_FROM && !every_mark_seen(totals));
}
