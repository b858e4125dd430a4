/* See init_commands.h. */
#include "tests/sim/clients/init_commands.h"

#include "base/min_max.h"
#include "coord/access/access.h"
#include "coord/primitive/cluster.h"
#include "tests/sim/clients/clients.h"
#include "tests/sim/judges/judge_creation.h"
#include "tests/sim/world/old_release.h"

enum { PAUSE_MS = 100, START_SPREAD_MS = 2500, REPEAT_SPREAD_MS = 4000, FINISH_MS = 20000 };

static struct init_command {
    struct connection connection;
    bool is_running;
    bool only_waits; /* A response has shown that a cluster exists. */
    uint64_t next_ms;
} commands[NODES_MAX + 1]; /* by the number of the node */

static bool has_succeeded;
static uint64_t repeat_ms = UINT64_MAX;

static void lost(struct connection *connection)
{
    ((struct init_command *)connection->owner)->next_ms = world.now_ms + PAUSE_MS;
}

static void told(struct connection *connection, const struct call *call)
{
    struct init_command *command = connection->owner;
    enum outcome outcome = call->response.outcome;
    command->next_ms = world.now_ms + PAUSE_MS;
    command->only_waits |= outcome == OUTCOME_NO_LEADER;
    if (call->response.shape == operation_cluster_init->refusal)
        command->only_waits |= view_bool(call->response.shape, call->response.result, "cluster_exists");
    if (outcome_facts(outcome)->status == 503) return;
    command->is_running = false;
    if (outcome == OUTCOME_CHANGE_REFUSED && connection->at->joins) return;
    if (outcome != OUTCOME_OK) sim_fail("cluster.init fails with %s", outcome_facts(outcome)->code);
    judge_creation_response(connection->at, call->response.result);
    has_succeeded = true;
}

static void start(size_t number, uint64_t at_ms)
{
    struct init_command *command = &commands[number];
    if (command->is_running) return;
    if (!command->connection.owner) {
        command->connection =
            (struct connection){.who = new_name(), .told = told, .lost = lost, .owner = command};
        connection_open(&command->connection);
    }
    command->is_running = true;
    command->only_waits = false;
    command->next_ms = at_ms;
}

void init_commands_open(void)
{
    if (!world.script && draw(3) == 0) repeat_ms = START_SPREAD_MS + draw(REPEAT_SPREAD_MS);
    has_succeeded = judge_creation_has_cluster();
    if (has_succeeded) return;
    start(1 + draw(world.initial_count), draw(START_SPREAD_MS));
    if (draw(2)) return;
    bool starts_all = draw(2);
    for (size_t n = 1; n <= world.initial_count; n++)
        if (starts_all || draw(2)) start(n, draw(START_SPREAD_MS));
}

static void repeat(void)
{
    size_t number = 1 + draw(world.node_count);
    for (size_t n = 1; n <= world.node_count; n++)
        if (nodes[n].present && !nodes[n].seen_applied && draw(4)) number = n;
    repeat_ms = world.calm ? UINT64_MAX : world.now_ms + draw(REPEAT_SPREAD_MS);
    if (!old_release_level()) start(number, world.now_ms);
}

void init_commands_step(void)
{
    static const struct caller admin = {.kind = CALLER_ADMIN};
    if (world.now_ms >= repeat_ms) repeat();
    for (size_t n = 1; n <= world.node_count; n++) {
        struct init_command *command = &commands[n];
        if (!command->is_running || command->connection.call || world.now_ms < command->next_ms) continue;
        command->next_ms = world.now_ms + PAUSE_MS;
        command->is_running = nodes[n].present; /* The operator gives up on a machine that is switched off. */
        if (!command->is_running || !nodes[n].node) continue;
        struct call *call = make_call("cluster.init", command->only_waits ? "only_wait=true" : "");
        call->request.caller = &admin;
        connection_ask_at(&command->connection, &nodes[n], call);
    }
}

uint64_t init_commands_next_ms(void)
{
    uint64_t next_ms = repeat_ms;
    for (size_t n = 1; n <= world.node_count; n++)
        if (commands[n].is_running && !commands[n].connection.call)
            next_ms = lesser(next_ms, commands[n].next_ms);
    return next_ms;
}

bool init_commands_succeeded(void)
{
    return has_succeeded;
}

/* The creator waits for all listed nodes, even if another operator has removed one of them meanwhile. */
static bool must_finish(const struct sim_node *sim)
{
    for (size_t n = 1; judge_creation_is_creator(sim) && n <= world.initial_count; n++)
        if (!sim_is_member(&nodes[n])) return false;
    return sim_is_member(sim);
}

void init_commands_end(void)
{
    uint64_t limit_ms = world.now_ms + FINISH_MS;
    for (size_t n = 1; n <= world.node_count; n++)
        for (; commands[n].is_running && must_finish(&nodes[n]); sim_step())
            if (world.now_ms >= limit_ms) sim_fail("coordd init does not finish on %s", nodes[n].name);
}
