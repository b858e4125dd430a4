/* Requests on their way to a node, and their answers back. Whoever asks may leave at any moment: before the
 * answer is made, while it is on its way, seen by the node or not; and a node may die before. */
#include "tests/sim/clients/clients.h"

#include "base/check.h"
#include "base/memory.h"
#include "coord/grant/grant.h"
#include "coord/txn/txn_read.h"
#include "coord/access/access.h"
#include "coord/txn/txn.h"
#include "tests/sim/judges/believers.h"
#include "tests/sim/judges/ledger.h"
#include "tests/sim/judges/promises.h"
#include "tests/sim/world/schemes.h"
#include "tests/support/calls.h"

#include <stdlib.h>

enum { CONNECTIONS = 64 + NODES_MAX };

struct due { /* an answer on its way to its client */
    struct timer at;
    struct call *call;
    struct sim_node *from;
    struct node *process;
};

static struct connection *connections[CONNECTIONS];
static size_t connection_count;
static struct connection nobody; /* at the other end of what nobody reads */
static struct heap answers;
static size_t succeeded;

void connection_open(struct connection *connection)
{
    CHECK(connection_count < CONNECTIONS);
    connections[connection_count++] = connection;
}

size_t clients_succeeded(void)
{
    return succeeded;
}

bool outcome_is_good(enum outcome outcome)
{
    return outcome == OUTCOME_OK || outcome == OUTCOME_CREATED || outcome == OUTCOME_NOTHING;
}

/* --- calls --- */

void call_guard(struct call *call, struct slice key, struct slice fence_lock, uint64_t fence_token)
{
    struct operation_item *item = arena_alloc(&call->arena, sizeof *item);
    struct guarded_args *guard = arena_alloc(&call->arena, sizeof *guard);
    *item = (struct operation_item){call->request.operation, call->request.args};
    guard->retry_key = arena_copy(&call->arena, key);
    guard->fence_lock = arena_copy(&call->arena, fence_lock);
    guard->fence_token = fence_token;
    guard->operation = (struct list){item, 1};
    call->request.guard = guard;
}

struct call *call_again(const struct call *call)
{
    struct call *again = call_new();
    const struct guarded_args *guard = call->request.guard;
    again->request.operation = call->request.operation;
    again->request.args =
        record_copy(call->request.operation->args, call->request.args, &again->arena, NULL, NULL);
    again->request.caller = call->request.caller; /* static, or none */
    again->request.wait_ms = call->request.wait_ms;
    again->request.stale = call->request.stale;
    again->request.min_revision = call->request.min_revision;
    again->request.since_given = call->request.since_given;
    again->request.since = call->request.since;
    if (guard) call_guard(again, guard->retry_key, guard->fence_lock, guard->fence_token);
    return again;
}

/* --- asking --- */

struct sim_node *connection_node(void)
{
    struct sim_node *up[NODES_MAX];
    size_t count = 0;
    if (schemes_place() && draw(2)) return schemes_place();
    for (size_t n = 1; n <= world.node_count; n++)
        if (nodes[n].node) up[count++] = &nodes[n];
    return count ? up[draw(count)] : NULL;
}

bool connection_ask(struct connection *connection, struct call *call)
{
    struct sim_node *at = connection_node();
    if (at)
        connection_ask_at(connection, at, call);
    else
        call_free(call);
    return at != NULL;
}

/* The encoded arguments stand in for the body, by whose size a node admits a command. */
static size_t body_size(const struct call *call)
{
    static struct buffer bytes;
    bytes.size = 0;
    record_encode(call->request.operation->args, call->request.args, &bytes);
    return bytes.size;
}

/* A retry is created after its earlier attempts, so the numbers of their calls increase. */
void call_number_attempt(struct call *call)
{
    if (!call->request.guard || !call->request.wait_ms) return;
    struct guarded_args *guard = arena_alloc(&call->arena, sizeof *guard);
    *guard = *(const struct guarded_args *)call->request.guard;
    guard->attempt = guard->retry_key.size ? call->number : 0;
    call->request.guard = guard;
}

void connection_ask_at(struct connection *connection, struct sim_node *at, struct call *call)
{
    if (!world.script && world.seed % 8 >= 6) call_number_attempt(call);
    callers_name(call);
    call->request.arrived_ms = node_clock_ms(at);
    call->request.size = body_size(call);
    call->exchange = connection;
    connection->call = call;
    connection->at = at;
    connection->answered = false;
    connection->number = call->number;
    connection->since = call->request.since;
    connection->sent_ms = world.now_ms;
    connection->give_up_ms = world.now_ms + call->request.wait_ms + PATIENCE_MS;
    connection->acked_before = judge_last();
    connection->term_before = at->seen_term;
    sim_trace("c%u -> %s: %s (%llu)", connection->who, at->name, call->request.operation->name,
              (unsigned long long)call->number);
    call->request.client = connection->who;
    call->request.read_only =
        txn_is_read_only(call->request.operation, call->request.args, call->request.guard);
    believers_ask(connection->who, call);
    mailbox_submit((struct mailbox *)at, one_call(call));
}

/* --- parting --- */

static void let_go(struct connection *connection, enum parting how)
{
    if (how == PARTING_SILENT)
        believers_vanished(connection->who, connection->call);
    else
        believers_left(connection->who, connection->call);
    connection->lost(connection);
    connection->call = NULL;
}

void connection_part(struct connection *connection, enum parting how)
{
    struct call *call = connection->call;
    if (!call) return;
    sim_trace("c%u leaves (%llu)%s", connection->who, (unsigned long long)call->number,
              how == PARTING_SILENT ? ", and nobody sees it" : "");
    world.counts[FAULT_LEFT]++;
    mark(MARK_CLIENT_LEFT);
    let_go(connection, how);
    call->exchange = how == PARTING_SILENT ? &nobody : NULL;
    call->abandoned = how != PARTING_SILENT;
    if (!call->request.wait_ms || how == PARTING_SILENT) return;
    struct notice *notice = memory_new(sizeof *notice);
    *notice = (struct notice){.kind = NOTICE_GONE, .number = connection->number};
    mailbox_notify((struct mailbox *)connection->at, notice);
}

static void give_up(struct connection *connection)
{
    enum { SKIPPED_PAGE_MS = 300 }; /* With tiny pages, a list can need a hundred rounds of reads. */
    const struct call *call = connection->call;
    uint64_t due_ms = connection->sent_ms + call->request.wait_ms + PATIENCE_MS;
    if (world.answers_from_ms && connection->sent_ms >= world.answers_from_ms &&
        sim_is_member(connection->at) && world.now_ms >= due_ms) {
        connection->give_up_ms = due_ms + (uint64_t)call->work.skipped_pages * SKIPPED_PAGE_MS;
        if (world.now_ms < connection->give_up_ms) return;
        sim_fail("request %llu got no answer in the calm", (unsigned long long)call->number);
    }
    connection_part(connection, PARTING_CLOSED);
}

void clients_node_died(struct sim_node *sim)
{
    for (size_t i = 0; i < connection_count; i++)
        if (connections[i]->call && connections[i]->at == sim && !connections[i]->answered)
            let_go(connections[i], PARTING_CLOSED); /* whatever becomes of it */
}

/* --- what answers promise --- */

/* Counted from when the request was sent; what was waited for counts from the answer. */
static void promised(const struct record *shape, const void *data, uint64_t from_ms)
{
    uint64_t lease = record_number(shape, data, "lease"),
             left_ms = record_number(shape, data, "expires_in_ms");
    if (lease && left_ms) judge_promise(lease, from_ms + left_ms - left_ms / 50 - (left_ms > 2 ? 2 : 0));
    for (size_t i = 0; i < shape->field_count; i++) {
        const struct field *field = &shape->fields[i];
        if (field->type != FIELD_LIST || (field->flags & FIELD_HIDDEN)) continue;
        struct list items = view_list(shape, data, field->name);
        for (size_t k = 0; k < items.count; k++)
            promised(field->record, (const char *)items.items + k * field->record->size, from_ms);
    }
}

/* A lease that the request itself began or renewed lives for its whole time. */
static void believe(const struct connection *connection, const struct call *call)
{
    if (!call->response.shape || call->request.operation->kind == OPERATION_QUERY) return;
    bool later =
        call->work.index != call->response.revision && call->request.operation->kind == OPERATION_COMMAND;
    uint64_t lease = record_number(call->response.shape, call->response.result, "lease"),
             ttl_ms = record_number(call->request.operation->args, call->request.args, "ttl");
    if (call->request.operation->kind == OPERATION_RENEWAL)
        ttl_ms = record_number(call->response.shape, call->response.result, "ttl_ms");
    promised(call->response.shape, call->response.result, later ? world.now_ms : connection->sent_ms);
    if (lease && ttl_ms && !later && !call->response.replayed)
        judge_promise(lease, connection->sent_ms + ttl_ms);
}

/* --- answers --- */

static bool is_denial(enum outcome outcome)
{
    return outcome == OUTCOME_NO_LEADER || outcome == OUTCOME_NO_QUORUM || outcome == OUTCOME_OVERLOADED ||
           outcome == OUTCOME_SHUTTING_DOWN || outcome == OUTCOME_STARTING ||
           outcome == OUTCOME_NODE_UNAVAILABLE || outcome == OUTCOME_STORAGE_FULL ||
           outcome == OUTCOME_MIN_REVISION_AHEAD || outcome == OUTCOME_CLUSTER_LEVEL;
}

static void note_outcome(const struct call *call)
{
    if (call->response.outcome == OUTCOME_NO_LEADER) mark(MARK_NO_LEADER_ANSWERED);
    if (call->response.outcome == OUTCOME_OUTCOME_UNKNOWN) mark(MARK_OUTCOME_UNKNOWN);
    if (call->response.outcome == OUTCOME_STORAGE_FULL) mark(MARK_DISK_FULL_SURVIVED);
    if (call->response.outcome == OUTCOME_LOCK_HELD && call->request.wait_ms) mark(MARK_WAIT_TIMED_OUT);
    if (call->response.outcome == OUTCOME_NO_QUORUM) mark(MARK_RENEWAL_REFUSED);
    if (call->response.outcome == OUTCOME_RETRY_IN_FLIGHT && call->times.waited) mark(MARK_WAIT_MOVED);
    if (call->response.replayed) mark(MARK_ANSWER_REPLAYED);
}

static void note_success(const struct connection *connection, const struct call *call)
{
    enum operation_kind kind = call->request.operation->kind;
    succeeded++;
    coverage_note(call);
    if (kind == OPERATION_RENEWAL && connection->follower) mark(MARK_RENEWED_ON_FOLLOWER);
    if (kind == OPERATION_QUERY && call->request.stale) mark(MARK_READ_STALE);
    if (kind == OPERATION_QUERY && !call->request.stale && connection->follower) mark(MARK_READ_ON_FOLLOWER);
    bool named = record_number(call->request.operation->args, call->request.args, "lease") != 0;
    if (grant_has_undo(call->request.operation) && named && call->work.index != call->response.revision)
        schemes_granted(connection->at);
    if (!grant_has_undo(call->request.operation) || !call->request.wait_ms ||
        world.now_ms < connection->sent_ms + 100)
        return;
    mark(MARK_GRANT_AFTER_WAIT);
    if (connection->at->seen_term > connection->term_before) mark(MARK_WAIT_SURVIVED_FAILOVER);
}

static void judge_answer(struct connection *connection, const struct call *call)
{
    connection->known = false;
    note_outcome(call);
    bool future_time = call->response.outcome == OUTCOME_REVISION_AHEAD && !call->response.shape;
    if (is_denial(call->response.outcome) || future_time) {
        if (call->request.operation->kind == OPERATION_COMMAND) judge_denied(call->number);
        return;
    }
    if (call->response.outcome == OUTCOME_OUTCOME_UNKNOWN) return;
    connection->known = true;
    if (call->request.operation->kind != OPERATION_CLUSTER) {
        judge_told(call->number, call, connection->acked_before);
        if (!call->request.stale && call->response.revision > world.acked)
            world.acked = call->response.revision;
    }
    if (call->response.shape) promises_add_response(call, connection->sent_ms);
    if (!outcome_is_good(call->response.outcome)) return;
    note_success(connection, call);
    believe(connection, call);
}

/* What was answered leaves when the turn has come so far. */
void clients_answer(struct call *call)
{
    struct due *due = memory_new(sizeof *due);
    struct connection *connection = call->exchange;
    *due = (struct due){.call = call, .from = sim_current, .process = sim_current->node};
    if (connection) connection->answered = true;
    if (call->response.revision) judge_query(call, node_read_time_ms(sim_current->node));
    if (connection && connection != &nobody) judge_unchanged(call, connection->since);
    heap_set(&answers, &due->at, sim_local_ms(sim_current));
    sim_trace("%s answers %llu", sim_current->name, (unsigned long long)call->number);
}

/* The api hands back what it could not deliver. */
static void hand_back(const struct due *due)
{
    struct asked *asked = ledger_asked(due->call->number);
    if (due->from->node != due->process) return;
    if (asked && due->call->response.shape)
        asked->returned_to = due->process; /* else it does not know the grant */
    struct notice *notice = memory_new(sizeof *notice);
    *notice = (struct notice){.kind = NOTICE_UNDELIVERED, .call = due->call};
    if (due->call->response.shape && grant_has_undo(due->call->request.operation) &&
        record_number(due->call->response.shape, due->call->response.result, "token"))
        mark(MARK_GRANT_TAKEN_BACK);
    mailbox_notify((struct mailbox *)due->from, notice);
}

static void arrive(struct due *due)
{
    struct call *call = due->call;
    struct connection *connection = call->exchange;
    if (!connection) {
        hand_back(due);
        return;
    }
    if (connection != &nobody) {
        sim_trace("c%u <- %s: %s %d at %llu (%llu)", connection->who, connection->at->name,
                  call->request.operation->name, (int)call->response.outcome,
                  (unsigned long long)call->response.revision, (unsigned long long)call->number);
        connection->follower = !connection->at->seen_leader;
        connection->call = NULL;
        believers_told(connection->who, call, connection->sent_ms);
        judge_answer(connection, call);
        connection->told(connection, call);
    }
    call_free(call);
}

void connections_step(void)
{
    for (struct timer *first; (first = heap_first(&answers)) && first->at_ms <= world.now_ms;) {
        struct due *due = CONTAINER_OF(first, struct due, at);
        heap_remove(&answers, first);
        arrive(due);
        free(due);
    }
    for (size_t i = 0; i < connection_count; i++)
        if (connections[i]->call && world.now_ms >= connections[i]->give_up_ms) give_up(connections[i]);
}

uint64_t connections_next_ms(void)
{
    const struct timer *first = heap_first(&answers);
    uint64_t next_ms = first ? first->at_ms : UINT64_MAX;
    for (size_t i = 0; i < connection_count; i++)
        if (connections[i]->call && connections[i]->give_up_ms < next_ms)
            next_ms = connections[i]->give_up_ms;
    return next_ms;
}

bool connections_idle(void)
{
    for (size_t i = 0; i < connection_count; i++)
        if (connections[i]->call) return false;
    return true;
}
