/* See cluster.h. The fake node provides the clock and the API threads, and this file connects the nodes. */
#include "tests/scale/cluster.h"

#include "api/call/body.h"
#include "api/metrics/node_view.h"
#include "base/min_max.h"
#include "coordd/config/config_node.h"
#include "coordd/node/disk/snapshot_sender.h"
#include "coordd/node/wakeup.h"
#include "coordd/offline/survivor.h"
#include "coordd/watch/watch.h"
#include "tests/scale/meter.h"
#include "tests/support/calls.h"
#include "tests/unit/node/fake/node.h"
#include "tests/unit/node/fake/wrap.h"

#include <limits.h>
#include <stdio.h>
#include <unistd.h>

enum {
    PAUSE_MS = 4,     /* Each millisecond of writes is a batch, and a pause makes several due in one turn. */
    SETTLE_MS = 6000, /* The state is committed within this time. */
    PATIENCE_MS = 3600 * 1000
};

static struct host {
    const char *name, *address; /* Nothing listens at the address, and nothing connects to it. */
    char directory[PATH_MAX];
    struct node *node;
    struct peer_frame_chain inbox;
    struct arena frames;
} hosts[NODES] = {{.name = "n1", .address = "127.0.0.1:1"}, {.name = "n2", .address = "127.0.0.1:2"}};

static struct host *current;
static const char *top;
static uint64_t first_index, longest_turn;

/* The data need not survive a power loss. */
int fdatasync(int file) // NOLINT(readability-inconsistent-declaration-parameter-name): those are reserved
{
    (void)file;
    return 0;
}

/* --- the network --- */

static struct host *other_host(void)
{
    return current == hosts ? hosts + 1 : hosts;
}

static struct peer_frame *post(const struct host *from, struct host *to, struct slice body)
{
    struct peer_frame *frame = arena_alloc(&to->frames, sizeof *frame);
    *frame = (struct peer_frame){.from = from->node->identity.node,
                                 .cluster = from->node->identity.cluster,
                                 .process = 1,
                                 .name = from->name,
                                 .address = from->address,
                                 .body = arena_copy(&to->frames, body)};
    CHAIN_APPEND(&to->inbox, frame, link);
    return frame;
}

static void greet(void)
{
    struct peer_frame *to_joiner = post(&hosts[0], &hosts[1], SLICE(""));
    to_joiner->greeting = to_joiner->is_at_named_address = true;
    post(&hosts[1], &hosts[0], SLICE(""))->greeting = true;
}

FAKE(bool, peers_send_on, struct peers *peers, uint64_t to, enum peer_lane lane, struct slice body)
{
    (void)peers, (void)to, (void)lane;
    if (other_host()->node) post(current, other_host(), body);
    return true;
}

/* The fake node keeps the frames of node_send without their first byte. */
static void post_sent_frames(void)
{
    for (size_t i = 0; other_host()->node && i < fake.network.count; i++) {
        struct buffer bytes = {0};
        buffer_add_byte(&bytes, (uint8_t)fake.network.frames[i].kind);
        buffer_add_slice(&bytes, fake.network.frames[i].body);
        post(current, other_host(), buffer_slice(&bytes));
        buffer_free(&bytes);
    }
    fake.network.count = 0;
    arena_free(&fake.arena);
}

/* --- turns --- */

static void select_host(struct host *host)
{
    current = host;
    meter_select_node((size_t)(host - hosts));
}

static void run_turn(struct host *host)
{
    uint64_t cluster = host->node->identity.cluster, before = meter_steps();
    select_host(host);
    host->node->disk.scrubbing.next_ms = UINT64_MAX; /* A scrub holds buffers for a real time. */
    fake.network.arrived = host->inbox.first;
    node_turn(host->node);
    longest_turn = larger(longest_turn, meter_steps() - before);
    host->inbox = (struct peer_frame_chain){0};
    arena_free(&host->frames);
    post_sent_frames();
    if (host->node->identity.cluster != cluster && other_host()->node) greet();
}

/* Returns when the nodes have work. It first waits for their threads, so that a busy machine causes no timeouts. */
static uint64_t next_turn_ms(void)
{
    uint64_t next_ms = fake.clock.now_ms + PAUSE_MS;
    for (struct host *host = hosts; host < hosts + NODES && host->node; host++) {
        struct node *node = host->node;
        select_host(host);
        bool commits = node->raft && state_committing(node->contents.state);
        while (commits && !state_commit_is_done(node->contents.state)) usleep(100);
        bool streams = node->raft && snapshot_sender_reads_state(node);
        if (streams && !host->inbox.first) mailbox_wait(node->settings.mailbox, 10);
        if (commits || streams || host->inbox.first) next_ms = 0;
        if (node->raft) next_ms = lesser(next_ms, wakeup_next_ms(node));
    }
    return larger(next_ms, fake.clock.now_ms + 1);
}

/* Gives each node a turn. Returns true if they have more to do immediately. */
static bool run_round(uint64_t began_ms, const char *what)
{
    if (fake.clock.now_ms > began_ms + PATIENCE_MS) fatal("timed out waiting until %s", what);
    for (struct host *host = hosts; host < hosts + NODES && host->node; host++) run_turn(host);
    uint64_t last_ms = fake.clock.now_ms;
    fake.clock.now_ms = next_turn_ms();
    return fake.clock.now_ms == last_ms + 1;
}

#define RUN_UNTIL(condition)                                                                                 \
    for (uint64_t began_ms = fake.clock.now_ms; !(condition);) run_round(began_ms, #condition)

int64_t cluster_uncounted_bytes(void)
{
    int64_t bytes = meter_uncounted_bytes();
    for (struct host *host = hosts; host < hosts + NODES && host->node; host++) {
        const struct map *copy = &host->node->leader.contacts.times;
        if (copy->count <= CONTACTS_MAX) bytes -= (int64_t)(copy->capacity * sizeof *copy->slots);
    }
    return bytes;
}

uint64_t cluster_take_longest_turn(void)
{
    uint64_t steps = longest_turn;
    longest_turn = 0;
    return steps;
}

/* --- calls --- */

struct call *cluster_new_call(const char *operation, struct slice json)
{
    struct call *call = call_new();
    struct call_request *request = &call->request;
    *request =
        (struct call_request){.operation = operation_by_name(slice_text(operation)), .size = json.size};
    const struct record *shape = request->operation->args;
    request->args = arena_alloc(&call->arena, shape->size);
    struct problem problem = {0};
    struct argument argument = {.setting = {.record = shape, .data = request->args, .arena = &call->arena},
                                .problem = &problem};
    if (!body_parse(arena_copy(&call->arena, json), &argument) || !argument_done(&argument))
        fatal("%s %.*s: %.*s", operation, SLICE_ARGS(json), SLICE_ARGS(problem.detail));
    struct slice secret = arena_printf(&call->arena, "%032llu", (unsigned long long)call->number);
    for (size_t i = 0; i < shape->field_count; i++)
        if (shape->fields[i].flags & FIELD_SECRET)
            memcpy((char *)request->args + shape->fields[i].offset, &secret, sizeof secret);
    return call;
}

static size_t count_calls(const struct call_chain *calls)
{
    size_t count = 0;
    CHAIN_EACH (call, calls, link) count++;
    return count;
}

struct call_chain cluster_call(struct call_chain calls)
{
    size_t count = count_calls(&calls);
    for (struct call *call = calls.first; call; call = call->link.next)
        call->request.arrived_ms = fake.clock.now_ms;
    mailbox_submit(hosts[0].node->settings.mailbox, calls);
    RUN_UNTIL(count_calls(&fake.delivered) == count);
    return fake_take_responses(hosts[0].node->pending);
}

uint64_t cluster_applied(void)
{
    return hosts[0].node->apply.index - first_index;
}

uint64_t cluster_count_rows(void)
{
    uint64_t count = 0;
    for (int kind = 1; kind <= UINT8_MAX; kind++)
        if (kind != KEY_EVENT) count += rows_count(hosts[0].node->rows, key_of((enum key_kind)kind));
    return count;
}

/* --- events --- */

static void open_node(struct host *host)
{
    char error[512] = "";
    snprintf(host->directory, sizeof host->directory, "%s/%s", top, host->name);
    struct node_settings settings = config_node_defaults();
    settings.data_dir = host->directory;
    settings.name = host->name;
    settings.peer_listen = "127.0.0.1:0";
    settings.advertise_peer = host->address;
    settings.join = host == hosts ? NULL : hosts[0].address;
    settings.mailbox = mailbox_new();
    select_host(host);
    uint64_t before = meter_steps();
    host->node = node_open(&settings, error, sizeof error);
    if (!host->node) fatal("%s", error);
    longest_turn = larger(longest_turn, meter_steps() - before);
}

static bool is_ready(const struct host *host)
{
    return mailbox_view(host->node->settings.mailbox).ready;
}

static void create_cluster(void)
{
    struct call *call = cluster_new_call("cluster.init", SLICE("{}"));
    cluster_call(one_call(call));
    CHECK(call->response.outcome == OUTCOME_STARTING);
    call_free(call);
    RUN_UNTIL(hosts[0].node->raft);
    first_index = hosts[0].node->apply.index;
}

void cluster_start(const char *directory)
{
    top = directory;
    open_node(&hosts[0]);
    if (!hosts[0].node->raft) create_cluster();
    RUN_UNTIL(is_ready(&hosts[0]) && level_of(hosts[0].node->rows) == LEVEL_NEWEST);
}

void cluster_stop_and_drop_log(void)
{
    char error[OFFLINE_ERROR] = "";
    struct arena arena = {0};
    struct datadir_contents contents;
    struct survivor_result result;
    fake_node_stop(hosts[0].node);
    struct datadir *directory = datadir_take(hosts[0].directory, error, sizeof error);
    if (!directory ||
        !datadir_open(directory, &(struct datadir_settings){0}, &arena, &contents, error, sizeof error) ||
        !survivor_recover(directory, &contents, 0, fake_true_ms(), &result, error))
        fatal("%s", error);
    state_close(contents.state);
    raftlog_close(contents.log);
    datadir_close(directory);
    arena_free(&arena);
}

static bool votes(const struct node *node)
{
    const struct raft_member *self = node->raft ? node_member(node, node->identity.node) : NULL;
    return self && self->membership == RAFT_VOTER;
}

void cluster_join(void)
{
    open_node(&hosts[1]);
    greet();
    RUN_UNTIL(votes(hosts[1].node) && is_ready(&hosts[1]));
    CHECK(hosts[1].node->view.snapshots == 1);
}

void cluster_transfer(void)
{
    struct call *call = cluster_new_call("cluster.transfer", SLICE("{\"to\":\"n2\"}"));
    cluster_call(one_call(call));
    CHECK(call->response.outcome == OUTCOME_OK);
    call_free(call);
    RUN_UNTIL(hosts[1].node->leader.term);
}

void cluster_stall(void)
{
    fake.clock.now_ms += FAKE_ELECTION_MS / 2;
}

void cluster_settle(void)
{
    uint64_t began_ms = fake.clock.now_ms;
    while (run_round(began_ms, "the nodes are idle") || fake.clock.now_ms < began_ms + SETTLE_MS) continue;
    for (struct host *host = hosts; host < hosts + NODES && host->node; host++) {
        /* These have fixed limits, which a small cluster does not reach. */
        buffer_free(&host->node->payload);
        arena_free(&host->node->turn);
        watches_switched(host->node->watches); /* It drops the recent changes of group members. */
    }
}
