/* See script.h. */
#include "tests/sim/clients/script.h"

#include "coord/level.h"
#include "tests/sim/clients/init_commands.h"
#include "tests/sim/world/schemes.h"

#include <stdarg.h>
#include <stdio.h>

/* --- requests --- */

static void told(struct connection *connection, const struct call *call)
{
    struct actor *actor = connection->owner;
    actor->outcome = call->response.outcome;
    actor->revision = call->response.revision;
    actor->can_stop = call->response.shape == operation_cluster_can_stop->result &&
                      view_bool(call->response.shape, call->response.result, "can_stop");
    actor->token =
        call->response.shape ? record_number(call->response.shape, call->response.result, "token") : 0;
    actor->lease =
        call->response.shape ? record_number(call->response.shape, call->response.result, "lease") : 0;
}

static void lost(struct connection *connection)
{
    ((struct actor *)connection->owner)->outcome = OUTCOME_OUTCOME_UNKNOWN;
}

void open_actor(struct actor *actor)
{
    actor->connection = (struct connection){.who = new_name(), .told = told, .lost = lost, .owner = actor};
    connection_open(&actor->connection);
}

struct call *call_of(const char *operation, const char *format, ...)
{
    char line[200];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    struct call *call = make_call(operation, line);
    if (call->request.operation->flags & OPERATION_WAITS)
        call->request.wait_ms = operation_wait_ms(call->request.operation, call->request.args);
    return call;
}

void run_for(uint64_t duration_ms)
{
    for (uint64_t until_ms = world.now_ms + duration_ms; world.now_ms < until_ms;) sim_step();
}

void await_success(const struct actor *actor)
{
    while (actor->connection.call) sim_step();
    if (!outcome_is_good(actor->outcome)) sim_fail("a request failed with outcome %d", (int)actor->outcome);
}

void ask(struct actor *actor, struct sim_node *at, struct call *call)
{
    connection_ask_at(&actor->connection, at, call);
    await_success(actor);
}

/* --- the cluster --- */

struct sim_node *leader(void)
{
    for (size_t n = 1; n <= world.node_count; n++)
        if (nodes[n].node && nodes[n].node->leader.term) return &nodes[n];
    return NULL;
}

struct sim_node *node_at(size_t place)
{
    return &nodes[1 + (leader()->number - 1 + place) % world.node_count];
}

static bool is_ready(void)
{
    bool ready = init_commands_succeeded() && leader() && level_of(judge_rows()) == schemes_level(&nodes[1]);
    for (size_t n = 1; n <= world.node_count; n++)
        ready &= nodes[n].node && nodes[n].node->request.session.id;
    return ready;
}

void await_cluster(void)
{
    for (uint64_t limit_ms = world.now_ms + LIMIT_MS; !is_ready(); sim_step())
        if (world.now_ms >= limit_ms) sim_fail("the cluster does not become ready");
    run_for(QUIET_MS);
}
