/* See judge_level.h. */
#include "tests/sim/judges/judge_level.h"

#include "base/check.h"
#include "coord/lease/lease.h"
#include "coord/level.h"
#include "coord/primitive/backup.h"
#include "coord/primitive/cluster.h"
#include "tests/sim/world/old_release.h"
#include "tests/sim/world/schemes.h"

typedef unsigned long long number;

enum { IDLE_TURNS_MAX = 32 };

static struct {
    uint64_t process, applied; /* as of its last turn */
    unsigned
        idle_turns; /* Consecutive turns that did not wait, although they had no input and applied nothing. */
    uint64_t raised_term; /* The last term in which this process has proposed a raise. */
} seen[NODES_MAX + 1];

static uint64_t last_old_term;  /* The newest term in which the old release has proposed a command, or 0. */
static uint64_t last_old_index; /* The newest committed command of the old release, or 0. */

static bool is_below_floor(const struct node *node)
{
    return node && node->rows && level_of(node->rows) < sim_level_floor();
}

static bool is_upgraded(void)
{
    return last_old_term && !old_release_level();
}

/* Returns 0 for any other command. */
static uint64_t raised_level(const struct command *command)
{
    bool raises = command->operation == operation_cluster_raise;
    return raises ? ((const struct level_raise_args *)command->args)->level : 0;
}

/* --- proposals --- */

/* Returns the name of a member that is down or does not support the level, or NULL. */
static const char *unready_member(const struct raft *raft, uint64_t level)
{
    const struct raft_config *config = raft_config_in_force(raft);
    for (size_t i = 0; i < config->member_count; i++) {
        bool ready = false;
        for (size_t n = 1; n <= world.node_count; n++)
            ready |= nodes[n].id == config->members[i].node && nodes[n].node &&
                     nodes[n].node->settings.level >= level;
        if (!ready) return config->members[i].name;
    }
    return NULL;
}

static void check_proposal(const struct sim_node *sim, const struct command *command)
{
    const struct node *node = sim->node;
    uint64_t level = raised_level(command), term = raft_status(node->raft).term;
    if (old_release_level() && term > last_old_term) last_old_term = term;
    if (is_below_floor(node) && level < sim_level_floor())
        sim_fail("%s proposes %s below the floor, and not a raise to the floor", sim->name,
                 command->operation->name);
    if (!level) return;
    if (node->apply.term != term) sim_fail("%s proposes a raise before it has applied its log", sim->name);
    const char *unready = unready_member(node->raft, level);
    if (unready && level > sim_level_floor())
        sim_fail("%s proposes level %llu without the support of %s", sim->name, (number)level, unready);
    if (unready && is_upgraded() && is_below_floor(node)) mark(MARK_FLOOR_REACHED_WITHOUT_MEMBER);
    seen[sim->number].raised_term = term;
}

// NOLINTBEGIN(bugprone-reserved-identifier): the linker chooses these names
uint64_t __real_raft_propose(struct raft *raft, enum raft_entry_kind kind, struct slice payload);
uint64_t __wrap_raft_propose(struct raft *raft, enum raft_entry_kind kind, struct slice payload);

uint64_t __wrap_raft_propose(struct raft *raft, enum raft_entry_kind kind, struct slice payload)
{
    struct arena arena = {0};
    struct command command;
    if (kind == RAFT_COMMAND) {
        CHECK(command_decode(payload, &arena, &command));
        check_proposal(sim_current, &command);
        arena_free(&arena);
    }
    return __real_raft_propose(raft, kind, payload);
}
// NOLINTEND(bugprone-reserved-identifier)

/* --- entries --- */

/* A member may have joined since the proposal. */
void judge_level_entry(const struct raft_entry *entry, const struct command *command)
{
    uint64_t level = raised_level(command);
    for (size_t n = 1; level && n <= world.node_count; n++)
        if (sim_is_member(&nodes[n]) && schemes_level(&nodes[n]) < level)
            sim_fail("the cluster's level rises to %llu although %s does not know it", (number)level,
                     nodes[n].name);
    if (level || entry->term > last_old_term || level_of(judge_rows()) >= LEVEL_FLOOR) return;
    last_old_index = entry->index;
    if (is_upgraded()) mark(MARK_OLD_ENTRY_COMMITTED_LATE);
}

/* --- turns --- */

static void note_start(const struct node *node)
{
    static struct node_position previous;
    struct node_position position = node_position(node);
    if (previous.node && previous.node != position.node && previous.applied != position.applied &&
        previous.last != position.last && position.applied < last_old_index)
        mark(MARK_OLD_TAILS_DIFFER);
    previous = position;
}

void judge_level_turn(const struct sim_node *sim)
{
    const struct node *node = sim->node;
    const struct raft_output *output = &node->disk.saving.output;
    bool starts = seen[sim->number].process != sim->process;
    uint64_t applied = seen[sim->number].applied;
    if (starts) seen[sim->number].raised_term = 0;
    seen[sim->number].process = sim->process;
    seen[sim->number].applied = node->apply.index;
    if (is_upgraded() && !starts && applied < last_old_index && applied + 1 < node->view.first_index)
        mark(MARK_OLD_STATE_SKIPPED_BY_SNAPSHOT);
    if (!is_below_floor(node)) return;
    if (node->request.session.id) sim_fail("%s has a session below the floor", sim->name);
    bool is_idle =
        !starts && !sim->took_input && node->apply.index == applied && sim->run_at_ms <= world.now_ms;
    seen[sim->number].idle_turns = is_idle ? seen[sim->number].idle_turns + 1 : 0;
    if (seen[sim->number].idle_turns > IDLE_TURNS_MAX)
        sim_fail("%s is in a busy loop below the floor", sim->name);
    bool has_led = node->leader.term && node->leader.term == sim->seen_leadership;
    if (has_led && !node->disk.saving.blocked && seen[sim->number].raised_term != node->leader.term)
        sim_fail("%s has led for a whole turn below the floor, and has not proposed a raise", sim->name);
    if (!is_upgraded()) return;
    if (starts) note_start(node);
    if (output->truncates && output->entry_count) mark(MARK_OLD_TAIL_REPLACED);
}

/* --- responses --- */

static bool is_served_below_floor(const struct call_request *request)
{
    if (request->operation->kind == OPERATION_CLUSTER || request->operation == operation_backup) return true;
    return request->stale && strcmp(request->operation->name, "auth.me") == 0;
}

static void note_renewal(const struct call *call)
{
    if (strcmp(call->request.operation->name, "lease.renew") != 0 || call->response.outcome != OUTCOME_OK)
        return;
    uint64_t lease = record_number(call->request.operation->args, call->request.args, "id");
    if (lease && lease >> LEASE_ENTRY_BITS <= last_old_index) mark(MARK_OLD_LEASE_RENEWED);
}

void judge_level_responses(const struct sim_node *sim, struct call_chain calls)
{
    CHAIN_EACH (call, &calls, link) {
        if (is_upgraded()) note_renewal(call);
        if (!is_below_floor(sim->node) || is_served_below_floor(&call->request)) continue;
        /* A postponed call whose client has left ends with this bare outcome, which reaches no client. */
        if (call->response.outcome == OUTCOME_CLUSTER_LEVEL && !call->response.shape) continue;
        const struct outcome_facts *facts = outcome_facts(call->response.outcome);
        if (facts->status != 503 || !facts->retryable)
            sim_fail("%s responds to %s with outcome %d below the floor", sim->name,
                     call->request.operation->name, (int)call->response.outcome);
        if (is_upgraded()) mark(MARK_REJECTED_BELOW_FLOOR);
    }
}
