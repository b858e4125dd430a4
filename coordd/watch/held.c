#include "coordd/watch/held.h"

#include "base/check.h"
#include "base/memory.h"
#include "coord/grant/offer.h"

bool held_prepare(struct call *call)
{
    if (call->work.operation->kind != OPERATION_STREAM || !(call->work.operation->flags & OPERATION_WAITS))
        return false;
    struct watch_request *hold = arena_alloc(&call->arena, sizeof *hold);
    call->work.operation->watch(&call->arena, call->work.args, hold);
    CHECK(hold->first && hold->scope_count == 1);
    call->work.args = arena_alloc(&call->arena, hold->first->args->size);
    memcpy(call->work.args, hold->first_args, hold->first->args->size);
    call->work.operation = hold->first;
    call->work.hold = hold;
    return true;
}

bool held_granted(struct call *call)
{
    bool granted = outcome_facts(call->response.outcome)->status < 300;
    call->work.operation = call->request.operation;
    return granted;
}

struct held *held_new(struct call *call)
{
    struct held *held = memory_new(sizeof *held);
    const struct watch_request *request = call->work.hold;
    struct watch_scope *scope = &held->request.scopes[0];
    const struct grant_kind *kind = request->first->grant;
    const void *result = call->response.result;
    struct operation_item undo = grant_undo(&call->arena, request->first, result, 0);
    held->kind = kind;
    held->undo = undo.operation;
    held->undo_args = record_copy(held->undo->args, undo.args, &held->arena, NULL, NULL);
    held->token = grant_number(result, kind->token);
    held->arrived_ms = call->work.arrived_ms;
    uint64_t left_ms = grant_number(result, kind->max_hold_left_ms);
    held->max_hold_until_ms = left_ms ? call->work.ttls_from_ms + left_ms : UINT64_MAX;
    held->request.scope_count = 1;
    *scope = (struct watch_scope){.path = arena_copy(&held->arena, request->scopes[0].path)};
    struct slice *ends = arena_alloc(&held->arena, request->ends.count * sizeof *ends);
    struct slice *types = arena_alloc(&held->arena, request->types.count * sizeof *types);
    memcpy(ends, request->ends.items, request->ends.count * sizeof *ends);
    memcpy(types, request->types.items, request->types.count * sizeof *types);
    held->request.ends = (struct list){ends, request->ends.count};
    held->request.types = (struct list){types, request->types.count};
    return held;
}

struct held *held_dropped(const struct held *held)
{
    struct held *copy = memory_new(sizeof *copy);
    char *args = record_copy(held->undo->args, held->undo_args, &copy->arena, NULL, NULL);
    *(bool *)(args + held->kind->dropped - 1) = true;
    copy->undo = held->undo;
    copy->undo_args = args;
    return copy;
}

void held_free(struct held *held)
{
    if (!held) return;
    arena_free(&held->arena);
    free(held);
}

static bool is_an_end(const struct held *held, const struct event *event)
{
    const struct slice *ends = held->request.ends.items;
    for (size_t i = 0; i < held->request.ends.count; i++)
        if (slice_is(ends[i], event->kind->name)) return true;
    return false;
}

bool held_ends(const struct held *held, const struct event *event)
{
    return is_an_end(held, event) && record_number(event->shape, event->data, "token") == held->token;
}

bool held_concerns(const struct held *held, const struct event *event)
{
    return !is_an_end(held, event) || held_ends(held, event);
}
