/* Clients that have a trade: workers of task queues, members of groups, and operators, who change the members
 * of the cluster and move leadership. Each does one thing after another, believes what it is told, and leaves
 * when it takes too long. All others are processes (processes.c). */
#include "tests/sim/clients/clients.h"
#include "tests/sim/clients/discoverer.h"
#include "tests/sim/clients/znode_users.h"

#include "base/check.h"
#include "coord/level.h"
#include "tests/sim/clients/script.h"
#include "tests/sim/world/schemes.h"

#include <inttypes.h>
#include <stdio.h>

struct client {
    struct connection connection;
    unsigned number;
    uint64_t next_ms;
    struct call *again; /* that was under a key, and lost; NULL: nothing */
    unsigned keys;      /* that it has used */
    uint64_t ttl_ms;    /* of the claim or membership that it asks for */
    unsigned subject;   /* of the operator's work */
    bool subject_led, subject_observed;
    bool served; /* The node of its last request returned a definite result. */
};

static struct client clients[CLIENTS_MAX];
static struct connection storm; /* sends many at once, and takes what comes back */
static uint64_t storm_at_ms;
static bool stopped;

static void told(struct connection *connection, const struct call *call);

static void lost(struct connection *connection)
{
    struct client *client = connection->owner;
    client->next_ms = world.now_ms + draw(300);
    if (connection->call->request.guard) client->again = call_again(connection->call);
}

static void told_of_storm(struct connection *connection, const struct call *call)
{
    (void)connection, (void)call;
}

void clients_open(void)
{
    for (unsigned i = 0; i < world.client_count; i++) {
        clients[i] = (struct client){.number = i, .next_ms = 500 + draw(2000)};
        clients[i].connection =
            (struct connection){.who = i, .told = told, .lost = lost, .owner = &clients[i]};
        connection_open(&clients[i].connection);
    }
    storm = (struct connection){.who = CLIENTS_MAX, .told = told_of_storm};
    storm_at_ms = world.faults.storm ? 3000 + draw(30000) : UINT64_MAX;
    processes_open();
    holders_open();
    readers_open();
    nesters_open();
    relays_open();
    callers_open();
    discoverer_open();
    znode_users_open();
}

void clients_stop(void)
{
    stopped = true;
}

bool clients_stopped(void)
{
    return stopped;
}

bool clients_idle(void)
{
    return connections_idle();
}

/* While the remaining tasks must be finished in time, a worker stays with a node until that node fails, as the
 * manual tells clients to. Otherwise it would return again and again to a node that waits to join the cluster. */
static void question(struct client *client, struct call *call)
{
    bool stays = world.sweeping && client->served && client->connection.at->node;
    client->served = false;
    if (stays)
        connection_ask_at(&client->connection, client->connection.at, call);
    else if (!connection_ask(&client->connection, call))
        client->next_ms = world.now_ms + 100;
}

/* What it says of its tasks and memberships may go under a key, and is said again until it is answered. */
static void ask_once(struct client *client, struct call *call)
{
    char key[40];
    snprintf(key, sizeof key, "t-%u-%u", client->number, client->keys++);
    if (call->request.operation->kind == OPERATION_COMMAND && draw(5) == 0)
        call_guard(call, slice_text(key), (struct slice){0}, 0);
    question(client, call);
}

static void burst(void)
{
    storm_at_ms = world.now_ms + 1000;
    for (unsigned i = 0; i < world.faults.storm; i++) {
        if (!connection_ask(&storm, make_call("lease.create", "ttl=3s"))) return;
        storm.call = NULL;
    }
    storm_at_ms = UINT64_MAX;
}

/* --- the operator --- */

/* Half of the changes give an ID, which may be that of an earlier member of the name. */
static struct call *change_of(const char *operation, const struct sim_node *subject)
{
    uint64_t id = subject->former_id && draw(2) ? subject->former_id : subject->id;
    if (!id || draw(2)) return call_of(operation, "name=%s", subject->name);
    return call_of(operation, "name=%s id=%016" PRIx64, subject->name, id);
}

/* The request races with the node's own request to join, or with its automatic promotion. */
static void admit_member(struct client *client, const struct sim_node *subject)
{
    const struct raft_member *member = sim_config() ? raft_config_member(sim_config(), subject->id) : NULL;
    client->subject_observed = member && member->membership == RAFT_OBSERVER;
    if (member && draw(4))
        question(client, change_of("cluster.promote", subject));
    else if ((member || subject->node->cluster.bootstrap) && subject->node->settings.level == LEVEL_NEWEST)
        question(client,
                 call_of("cluster.add", "name=%s id=%016" PRIx64 " peer=%s observer=%s", subject->name,
                         subject->id, subject->address, subject->observes ? "true" : "false"));
}

static struct sim_node *newcomer(void)
{
    for (size_t n = 1; n <= world.node_count; n++)
        if (nodes[n].joins && nodes[n].present && nodes[n].node && nodes[n].id) return &nodes[n];
    return NULL;
}

static void remove_member(struct client *client, const struct sim_node *subject)
{
    world.counts[FAULT_CHANGE]++;
    question(client, change_of("cluster.remove", subject));
    world.removed_ms = world.now_ms;
    world.aimed = draw(3) == 0;
    if (world.aimed) world.fault_at_ms = world.now_ms + draw(20);
}

static void operate(struct client *client)
{
    char line[40];
    uint64_t dice = draw(100);
    struct sim_node *leaver = faults_voter_lost() ? NULL : changes_leaver();
    client->subject = leaver ? leaver->number : 1 + (unsigned)draw(world.node_count);
    struct sim_node *subject = &nodes[client->subject];
    client->subject_led = subject->seen_leader;
    if (leaver) {
        remove_member(client, subject);
    } else if (dice < 25 && !world.calm && newcomer() && !faults_voter_lost()) {
        admit_member(client, newcomer());
    } else if (dice < 30) {
        question(client, make_call("cluster.get", ""));
    } else if (dice < 40) {
        snprintf(line, sizeof line, "node=%s", subject->name);
        question(client, make_call("cluster.can_stop", line));
    } else if (world.calm || world.is_spared) {
        return; /* a new leader would put right what is to show now */
    } else if (dice < 65) {
        snprintf(line, sizeof line, "to=%s", subject->name);
        question(client, make_call("cluster.transfer", draw(2) ? line : ""));
    } else if (!world.faults.changes || changes_shrink()) {
        return;
    } else if (dice < 80 && subject->present && !faults_voter_lost()) {
        remove_member(client, subject);
    } else if (!subject->present) { /* a machine with an empty disk takes its place */
        world.counts[FAULT_CHANGE]++;
        subject->present = subject->joins = true;
        subject->observes = draw(3) == 0;
        subject->up_at_ms = world.now_ms;
    }
}

static void operated(const struct client *client, const struct call *call)
{
    struct sim_node *subject = &nodes[client->subject];
    const struct operation *operation = call->request.operation;
    if (call->response.outcome == OUTCOME_MEMBER_NOT_FOUND && call->response.detail.size)
        mark(MARK_REUSED_NAME_SPARED);
    if (call->response.outcome != OUTCOME_OK) return;
    if (record_field(operation->args, SLICE("id"))) {
        struct slice id = view_text(operation->args, call->request.args, "id");
        if (id.size && !slice_equal(id, view_text(operation->result, call->response.result, "id")))
            sim_fail("%s has changed a member with a different ID", operation->name);
    }
    if (operation == operation_cluster_promote && client->subject_observed) mark(MARK_OBSERVER_PROMOTED);
    if (strcmp(call->request.operation->name, "cluster.transfer") == 0) mark(MARK_TRANSFER_DONE);
    if (strcmp(call->request.operation->name, "cluster.remove") != 0) return;
    mark(MARK_MEMBER_REMOVED);
    if (client->subject_led) mark(MARK_LEADER_REMOVED);
    subject->present = false; /* its machine is switched off and emptied */
    subject->up_at_ms = world.now_ms + draw(3000);
}

/* --- what to do next --- */

static void work(struct client *client)
{
    struct call *call =
        world.sweeping ? workers_sweep(client->number) : workers_call(client->number, &client->ttl_ms);
    ask_once(client, call);
}

static void act(struct client *client)
{
    struct call *again = client->again;
    client->next_ms = world.now_ms + draw(400);
    client->again = NULL;
    if (again) {
        question(client, again);
        return;
    }
    client->ttl_ms = 0;
    if (client->number == 0 && changes_leaver())
        operate(client);
    else if (world.sweeping || draw(100) < world.faults.queues)
        work(client);
    else if (client->number < world.faults.operators && draw(4) == 0)
        operate(client);
    else if (draw(5) == 0 || draw(100) < world.faults.groups)
        ask_once(client, members_call(client->number, &client->ttl_ms));
}

static void told(struct connection *connection, const struct call *call)
{
    struct client *client = connection->owner;
    client->next_ms = world.now_ms + draw(world.sweeping ? 100 : 300);
    if (call->request.operation->kind == OPERATION_CLUSTER) {
        operated(client, call);
        return;
    }
    if (!connection->known) return;
    client->served = true;
    members_told(client->number, call, connection->sent_ms, connection->follower);
    workers_answered(client->number);
    if (!outcome_is_good(call->response.outcome)) return;
    bool later = call->work.index != call->response.revision; /* it was handed out after it had waited */
    bool whole = !later && !call->response.replayed;          /* its lease began with this request */
    workers_told(client->number, call, later ? world.now_ms : connection->sent_ms,
                 whole ? client->ttl_ms : 0);
}

uint64_t clients_next_ms(void)
{
    uint64_t next_ms = storm_at_ms;
    uint64_t others[] = {connections_next_ms(), processes_next_ms(), streams_next_ms(), holders_next_ms(),
                         readers_next_ms(),     nesters_next_ms(),   callers_next_ms(), relays_next_ms()};
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        if (others[i] < next_ms) next_ms = others[i];
    for (size_t i = 0; !stopped && i < world.client_count; i++)
        if (!clients[i].connection.call && clients[i].next_ms < next_ms) next_ms = clients[i].next_ms;
    return next_ms;
}

void clients_step(void)
{
    connections_step();
    streams_step();
    if (world.now_ms >= storm_at_ms) burst();
    for (size_t i = 0; !stopped && i < world.client_count; i++)
        if (!clients[i].connection.call && world.now_ms >= clients[i].next_ms) act(&clients[i]);
    processes_step();
    holders_step();
    readers_step();
    discoverer_step();
    znode_users_step();
    nesters_step();
    relays_step();
    callers_step();
    schemes_step();
    hasty_step();
}
