/* See reads.h. */
#include "coordd/node/request/reads/reads.h"

#include "base/check.h"
#include "base/memory.h"
#include "coord/activity.h"
#include "coord/coord.h"
#include "coord/primitive/backup.h"
#include "coord/txn/txn_read.h"
#include "coordd/process/clock.h"
#include "coordd/node/context.h"
#include "coordd/node/disk/backups.h"
#include "coordd/node/request/writes/costs.h"
#include "coordd/node/request/access/jwt_callers.h"
#include "coordd/node/request/pending.h"
#include "coordd/peers/peers.h"
#include "coordd/watch/watch.h"

#include <stdlib.h>

#ifndef READS_PER_TURN          /* The simulator defines a limit, because its turns take no time. */
#define READS_PER_TURN SIZE_MAX /* The most reads that one turn runs. */
#endif

struct queued_read {
    struct fair_item item;
    struct cost_class class;
    const struct operation *operation;
    const void *args;
    struct call *call; /* NULL for the query of a follower. */
    bool confirmed;
    uint64_t term;         /* If only the leader can run the query, the term of its round; otherwise 0. */
    uint64_t from, number; /* The follower, and its number for the query. */
    struct arena arena;    /* The arguments of a follower's query. */
};

/* --- queuing --- */

/* A client's lists and ranges have a separate flow, so that its reads of single objects overtake them. */
static void enqueue(struct node *node, struct queued_read *read, uint64_t client)
{
    if (read->confirmed && (read->operation->flags & OPERATION_AT_LEADER)) read->term = node->leader.term;
    read->class = costs_of_read(read->operation, read->args, client);
    read->item.cost_us = costs_estimate_us(node, &read->class);
    fair_add(&node->request.reads.queue, read->class.heavy ? ~client : client, &read->item);
}

/* The access check for a page has a separate flow, so that an overloaded node can be monitored. */
void reads_add(struct node *node, struct call *call, bool confirmed)
{
    struct queued_read *read = memory_new(sizeof *read);
    read->operation = call->work.operation;
    read->args = call->work.args;
    call->work.wait = CALL_AWAITS_READ_TIME;
    call_time_set(&call->times.ready_ms, node->now_ms);
    read->call = call;
    read->confirmed = confirmed;
    read->item.vital = call->request.page != NULL;
    read->item.continues = call->request.continues || call->work.skipped_pages;
    enqueue(node, read, call->request.page ? node->identity.node : call->request.client);
}

static uint64_t remote_key(uint64_t from, uint64_t number)
{
    return (from ^ number) << 1 | 1;
}

/* A follower limits the number of its queries, so the leader rejects none. */
void reads_add_remote(struct node *node, uint64_t from, uint64_t number, const struct operation *operation,
                      const void *args, struct arena *arena)
{
    struct queued_read *read = memory_new(sizeof *read);
    *read = (struct queued_read){.item.vital = true,
                                 .operation = operation,
                                 .args = args,
                                 .confirmed = true,
                                 .from = from,
                                 .number = number,
                                 .arena = *arena};
    *arena = (struct arena){0};
    map_put(&node->request.reads.remote, remote_key(from, number), read);
    enqueue(node, read, from);
}

bool reads_has_remote(const struct node *node, uint64_t from, uint64_t number)
{
    const struct queued_read *read = map_get(&node->request.reads.remote, remote_key(from, number));
    if (read && read->from == from && read->number == number) return true;
    for (size_t i = 0; i < READS_RESPONSES_KEPT; i++)
        if (node->request.reads.responses[i].number == number && node->request.reads.responses[i].to == from)
            return peers_is_busy(node->peers, from, PEER_BULK);
    return false;
}

void reads_forget_responses(struct node *node, uint64_t to)
{
    for (size_t i = 0; i < READS_RESPONSES_KEPT; i++)
        if (node->request.reads.responses[i].to == to) node->request.reads.responses[i].to = 0;
}

static struct queued_read *read_of(struct fair_item *item)
{
    return item ? CONTAINER_OF(item, struct queued_read, item) : NULL;
}

static void discard(struct node *node, struct queued_read *read)
{
    if (!read->call) map_remove(&node->request.reads.remote, remote_key(read->from, read->number));
    arena_free(&read->arena);
    free(read);
}

/* --- running one read --- */

static void query(struct node *node, const struct queued_read *read, struct apply *apply)
{
    struct state_mark mark = state_mark(node->contents.state);
    apply_begin(apply, node->rows, &node->arena, node->apply.index, mark.term, node_read_time_ms(node));
    if (read->term) apply->heartbeats = apply->writable_heartbeats = node->heartbeats;
    if (read->call) apply->caller = read->call->work.caller;
    activity_begin(&(struct activity){.kind = ACTIVITY_READ,
                                      .apply = apply,
                                      .operation = read->operation,
                                      .args = read->args,
                                      .address = read->call ? read->call->request.address : SLICE("")});
    if (read->call && read->call->request.read_only)
        txn_read(apply, read->call->work.args, read->call->work.guard);
    else
        coord_query(apply, read->operation, read->args);
    activity_end();
}

bool reads_preview(struct node *node, struct call *call, struct apply *apply)
{
    struct queued_read read = {.operation = call->work.operation, .args = call->work.args, .call = call};
    if (read.operation == operation_backup || costs_of_read(read.operation, read.args, 0).heavy) return false;
    query(node, &read, apply);
    return apply->answers.first;
}

static void serve_remote(struct node *node, const struct queued_read *read)
{
    struct apply apply;
    struct buffer data = {0};
    query(node, read, &apply);
    const struct answer *answer = apply.answers.first;
    struct wire_answer wire = {.number = read->number,
                               .outcome = answer->outcome,
                               .revision = node->apply.index,
                               .detail = answer->detail};
    if (answer->shape) {
        wire.shape = answer->shape == read->operation->result ? WIRE_RESULT : WIRE_REFUSAL;
        CHECK(wire.shape == WIRE_RESULT || answer->shape == read->operation->refusal);
        record_encode_at(answer->shape, answer->data, node_level(node), &data);
        wire.data = buffer_slice(&data);
    }
    if (node_send(node, read->from, WIRE_ANSWER, &wire) && data.size > PEERS_BUSY_BYTES) {
        size_t slot = node->request.reads.response_count++ % READS_RESPONSES_KEPT;
        node->request.reads.responses[slot].to = read->from;
        node->request.reads.responses[slot].number = read->number;
    }
    buffer_free(&data);
}

/* Returns an upper bound on how stale the local state is. */
static uint64_t age_ms(const struct node *node)
{
    if (node->leader.term && node_is_alone(node)) return 0;
    return node->now_ms > node->apply.current_ms ? node->now_ms - node->apply.current_ms : 0;
}

static void serve_call(struct node *node, const struct queued_read *read)
{
    struct call *call = read->call;
    struct apply apply;
    struct answer answer;
    if (!read->confirmed) call->response.age_ms = age_ms(node);
    query(node, read, &apply);
    history_care_reading(node, apply.continues_at);
    if (watches_keep(node->watches, call, &apply, &answer)) return;
    if (read->confirmed)
        pending_reply(node->pending, call, &answer, node->apply.index);
    else
        pending_reply_stale(node->pending, call, &answer, node->apply.index);
}

bool reads_drop_abandoned(struct node *node, struct call *call)
{
    if (!call->abandoned) return false;
    pending_overloaded(node->pending, call, RESOURCE_READ_QUEUE);
    return true;
}

/* Returns true if the read was passed on or dropped, so that it must not run. A query that needs the leader
 * starts again after a change of leadership, and a follower repeats its own. */
static bool is_diverted(struct node *node, const struct queued_read *read, struct call_chain *again)
{
    struct call *call = read->call;
    if (read->term && read->term != node->leader.term) {
        if (call) CHAIN_APPEND(again, call, link);
        node_run_again(node);
        return true;
    }
    return call && (reads_drop_abandoned(node, call) || (read->confirmed && jwt_callers_retry(node, call)) ||
                    backups_take(node, call));
}

/* --- the turn --- */

void reads_begin_turn(struct node *node)
{
    node->request.reads.spent_us = node->request.reads.served = 0;
}

bool reads_are_slow(const struct node *node)
{
    return node->request.reads.queue.queued_us >= READS_BUDGET_US / 10;
}

static void reject(struct node *node, struct queued_read *read, enum outcome outcome, const char *detail)
{
    if (read->call) pending_refuse(node->pending, read->call, outcome, detail);
    discard(node, read);
}

static void reject_excess(struct node *node)
{
    struct fair_queue *queue = &node->request.reads.queue;
    for (struct fair_item *item; fair_has_excess(queue) && (item = fair_victim(queue));) {
        fair_remove(queue, item);
        struct queued_read *read = read_of(item);
        if (read->call) pending_overloaded(node->pending, read->call, RESOURCE_READ_QUEUE);
        discard(node, read);
    }
}

struct call_chain reads_serve(struct node *node)
{
    struct reads *reads = &node->request.reads;
    struct call_chain again = {0};
    if (!reads->queue.count || node->request.renewals.pause_until_ms) return again;
    uint64_t began_us = steady_us();
    while (reads->queue.count && reads->spent_us < READS_BUDGET_US && reads->served < READS_PER_TURN &&
           !node_is_crowded(node)) {
        struct queued_read *read = read_of(fair_take(&reads->queue));
        if (!is_diverted(node, read, &again)) {
            if (read->call)
                serve_call(node, read);
            else
                serve_remote(node, read);
            arena_reset(&node->arena);
            uint64_t took_us = steady_us() - began_us;
            costs_measured(node, &read->class, took_us);
            fair_measured(&reads->queue, &read->item, took_us);
            began_us += took_us;
            reads->spent_us += took_us;
            reads->served++;
        }
        discard(node, read);
    }
    reject_excess(node);
    return again;
}

void reads_reject_all(struct node *node, enum outcome outcome, const char *detail)
{
    for (struct fair_item *item; (item = fair_take(&node->request.reads.queue));)
        reject(node, read_of(item), outcome, detail);
}

void reads_free(struct node *node)
{
    for (struct fair_item *item; (item = fair_take(&node->request.reads.queue));)
        discard(node, read_of(item));
    fair_free(&node->request.reads.queue);
    map_free(&node->request.reads.remote);
}
