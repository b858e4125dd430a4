/* See batching.h. */
#include "coordd/node/request/handoffs/batching.h"

#include "coord/txn/txn.h"
#include "coordd/node/context.h"
#include "coordd/node/request/writes/follower_streams.h"
#include "coordd/node/request/handoffs/presence.h"
#include "coordd/node/request/writes/proposals.h"

enum {
    JOIN_DELAY_MS = 2,    /* How long commands that only join a wait queue may be postponed. */
    ARGS_BYTES_MAX = 4096 /* A larger command of a follower is not worth decoding twice. */
};

/* Returns the client's command, without its guard. */
static struct batched_command unguarded(const struct operation *operation, const void *args, uint64_t origin)
{
    const struct guarded_args *guard = operation == operation_guarded ? args : NULL;
    const struct operation_item *item = guard && guard->operation.count ? guard->operation.items : NULL;
    return item ? (struct batched_command){item->operation, item->args, origin}
                : (struct batched_command){operation, args, origin};
}

/* Returns true if the command would only join a wait queue. If it would hand an object to a waiter instead,
 * this requests the presence of the waiter's node. Both are predictions from the applied state. */
static bool inspect(struct node *node, struct batched_command command)
{
    struct batching *batching = &node->request.batching;
    const struct operation *operation = command.operation;
    struct apply apply;
    if (!operation->queues && !operation->successor) return false;
    if (operation->queues && operation_wait_ms(operation, command.args) < JOIN_DELAY_MS) return false;
    apply_begin(&apply, node->rows, &node->arena, node->apply.index, node->apply.term, 0);
    bool queues = operation->queues && operation->queues(&apply, command.args);
    uint64_t successor = 0;
    if (operation->successor && !node_is_alone(node)) successor = operation->successor(&apply, command.args);
    arena_reset(&node->arena);
    if (successor && !batching->hands_over) presence_request(node, successor, command.origin);
    batching->hands_over |= successor != 0;
    return queues;
}

static bool may_postpone(const struct node *node)
{
    return node->leader.term && !node->request.batching.closed && !raft_transferring(node->raft);
}

/* Passes the postponed frames on, and postpones nothing more in this turn. */
static void close_batch(struct node *node)
{
    struct batching *batching = &node->request.batching;
    for (size_t i = 0; i < batching->frame_count; i++)
        follower_streams_receive(node, batching->frames[i].from, batching->frames[i].propose);
    arena_reset(&batching->arena);
    batching->frame_count = batching->command_count = 0;
    batching->since_ms = 0;
    batching->hands_over = false;
    batching->closed = true;
    presence_stop_waiting(node);
}

/* --- the frames of followers --- */

/* Returns true if the frame fits into the batch, and either the batch waits already or one of the frame's
 * commands may be a reason to wait. Most frames fail this test without being decoded. */
static bool is_candidate(const struct batching *batching, const struct wire_propose *propose)
{
    const struct wire_proposal *items = propose->proposals.items;
    size_t count = propose->proposals.count;
    bool matters = batching->frame_count || batching->since_ms;
    if (!count || batching->command_count + count > POSTPONED_COMMANDS_MAX) return false;
    for (size_t i = 0; i < count; i++) {
        const struct operation *operation = operation_by_code(items[i].code);
        if (!operation || operation->kind != OPERATION_COMMAND || items[i].args.size > ARGS_BYTES_MAX)
            return false;
        matters |= operation->queues || operation->successor || operation == operation_guarded;
    }
    return matters;
}

/* Copies the frame into the batch. Returns false if one of its commands cannot be decoded. */
static bool keep_frame(struct batching *batching, uint64_t from, const struct wire_propose *frame)
{
    const struct wire_propose *propose =
        record_copy(wire_record(WIRE_PROPOSE), frame, &batching->arena, NULL, NULL);
    const struct wire_proposal *items = propose->proposals.items;
    for (size_t i = 0; i < propose->proposals.count; i++) {
        const struct operation *operation = operation_by_code(items[i].code);
        void *args = arena_alloc(&batching->arena, operation->args->size);
        if (!record_decode(operation->args, args, items[i].args, &batching->arena)) return false;
        batching->commands[batching->command_count++] = unguarded(operation, args, propose->session);
    }
    batching->frames[batching->frame_count++] = (struct postponed_frame){from, propose};
    return true;
}

void batching_receive(struct node *node, uint64_t from, const struct wire_propose *propose)
{
    struct batching *batching = &node->request.batching;
    if (may_postpone(node) && is_candidate(batching, propose) && keep_frame(batching, from, propose)) return;
    close_batch(node);
    follower_streams_receive(node, from, propose);
}

/* --- deciding --- */

/* Returns true if the batch has a reason to wait. The commands are inspected again in every turn, because
 * the state may have changed. */
static bool should_wait(struct node *node)
{
    const struct batching *batching = &node->request.batching;
    size_t count = batching->command_count;
    CHAIN_EACH (at, &node->request.proposals.queued, link)
        if (++count > POSTPONED_COMMANDS_MAX) break;
    if (!count || count > POSTPONED_COMMANDS_MAX) return false;
    bool all_join = true;
    for (size_t i = 0; i < batching->command_count; i++) all_join &= inspect(node, batching->commands[i]);
    CHAIN_EACH (at, &node->request.proposals.queued, link)
        all_join &= inspect(node, unguarded(at->operation, at->args, node->request.session.id));
    return all_join || presence_awaited_until_ms(node);
}

bool batching_postpones(struct node *node)
{
    struct batching *batching = &node->request.batching;
    presence_check_round(node);
    if (!batching->since_ms) batching->since_ms = node->now_ms;
    if (may_postpone(node) && should_wait(node) && node->now_ms < batching_until_ms(node)) return true;
    close_batch(node);
    batching->closed = false; /* The next frame belongs to the next turn. */
    return false;
}

uint64_t batching_until_ms(const struct node *node)
{
    uint64_t since_ms = node->request.batching.since_ms, awaited_ms = presence_awaited_until_ms(node);
    if (awaited_ms) return awaited_ms;
    return since_ms ? since_ms + JOIN_DELAY_MS : 0;
}

void batching_free(struct node *node)
{
    arena_free(&node->request.batching.arena);
}
