/* See delegation.h. */
#include "coordd/node/request/reads/delegation.h"

#include "coord/access/access.h"
#include "coord/level.h"
#include "coordd/node/context.h"

enum { RESPONSE_BYTES_MAX = 256 * 1024 }; /* A larger response would hold up the urgent lane. */

/* The error of an invalid item of a batch is not part of the encoded arguments. */
static bool has_invalid_item(const struct record *record, const void *args)
{
    for (size_t i = 0; i < record->field_count; i++) {
        const struct field *field = &record->fields[i];
        struct list list;
        struct slice error;
        if (field->type != FIELD_LIST || !(field->flags & FIELD_EACH)) continue;
        memcpy(&list, (const char *)args + field->offset, sizeof list);
        for (size_t k = 0; k < list.count; k++) {
            memcpy(&error, (const char *)list.items + k * field->record->size, sizeof error);
            if (error.size) return true;
        }
    }
    return false;
}

/* Both nodes then have the same records. */
static bool leader_supports_it(const struct node *node)
{
    return peer_info_level(node, node->status.leader) == LEVEL_NEWEST;
}

bool delegation_is_possible(const struct node *node, const struct call *call)
{
    return leader_supports_it(node) && call->request.size <= RESPONSE_BYTES_MAX &&
           !has_invalid_item(call->work.operation->args, call->work.args);
}

/* The renewals of the session show that the leader hears this node. */
bool delegation_covers(const struct node *node, const struct call *call)
{
    uint64_t replied_ms = node->request.questions.replied_ms;
    return call->work.operation->kind == OPERATION_RENEWAL && !node->disk.saving.blocked && replied_ms &&
           node->now_ms < replied_ms + SESSION_TTL_MS * 3 / 4 && leader_supports_it(node);
}

void delegation_send(struct node *node, uint64_t number, const struct call *call, bool counted)
{
    struct wire_renew wire = {number, call->work.operation->code,
                              node_encode_args(node, call->work.operation, call->work.args),
                              call->work.caller, counted};
    node_send(node, node->status.leader, WIRE_RENEW, &wire);
}

static void decline(struct node *node, uint64_t to, uint64_t number, uint64_t denied_at)
{
    node_send(node, to, WIRE_RENEWED,
              &(struct wire_renewed){.answer = {.number = number, .revision = denied_at}});
}

struct call *delegation_decode(struct node *node, uint64_t from, const struct wire_renew *wire,
                               struct arena *arena)
{
    const struct operation *operation = operation_by_code(wire->code);
    void *args =
        operation && operation->kind == OPERATION_RENEWAL ? arena_alloc(arena, operation->args->size) : NULL;
    if (!args || suspension_covers(node, operation, NULL) ||
        !record_decode(operation->args, args, arena_copy(arena, wire->args), arena)) {
        decline(node, from, wire->number, 0);
        return NULL;
    }
    struct call *call = arena_alloc(arena, sizeof *call);
    *call = (struct call){.request.size = wire->args.size,
                          .work = {.operation = operation, .args = args, .arrived_ms = node->now_ms}};
    if (wire->caller) call->work.caller = record_copy(&caller_record, wire->caller, arena, NULL, NULL);
    return call;
}

/* The follower decides a denial itself, because it may have to verify a JWT again with newer keys. */
void delegation_respond(struct node *node, uint64_t to, uint64_t number, const struct operation *operation,
                        const struct answer *answer)
{
    struct buffer data = {0};
    struct wire_renewed wire = {.answer = {.number = number,
                                           .outcome = answer->outcome,
                                           .revision = node->apply.index,
                                           .detail = answer->detail},
                                .leases = known_ttls_leases_of(answer, &node->arena)};
    bool denied = answer->outcome == OUTCOME_UNAUTHENTICATED || answer->outcome == OUTCOME_FORBIDDEN;
    bool known_shape =
        !answer->shape || answer->shape == operation->result || answer->shape == operation->refusal;
    wire.remaining_ms = known_ttls_remaining(node, wire.leases);
    if (answer->shape) {
        wire.answer.shape = answer->shape == operation->result ? WIRE_RESULT : WIRE_REFUSAL;
        record_encode(answer->shape, answer->data, &data);
        wire.answer.data = buffer_slice(&data);
    }
    if (denied || !known_shape || data.size > RESPONSE_BYTES_MAX)
        decline(node, to, number, denied ? node->apply.index : 0);
    else
        node_send(node, to, WIRE_RENEWED, &wire);
    buffer_free(&data);
}
