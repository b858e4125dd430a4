#include "coord/coord.h"

#include "base/check.h"
#include "coord/access/access.h"
#include "coord/event.h"
#include "coord/grant/offer.h"
#include "coord/legacy/details.h"
#include "coord/store/key.h"
#include "coord/journal/journal.h"
#include "coord/lease/lease.h"
#include "coord/txn/txn.h"
#include "coord/grant/blocked_request.h"
#include "coord/background/due.h"

size_t command_args_max(const struct operation *operation, const void *args)
{
    const struct operation_item *inner =
        operation == operation_guarded ? operation_part(operation, args, 0) : NULL;
    if (inner) operation = inner->operation;
    return operation->flags & OPERATION_LARGE ? LARGE_COMMAND_ARGS_MAX : COMMAND_ARGS_MAX;
}

bool command_fits(const struct operation *operation, const void *args, const struct arena *arena)
{
    enum { GROWTH_MAX = 8 }; /* A boolean grows the most when it is encoded, from one byte to three. */
    if (arena_size(arena) <= COMMAND_ARGS_MAX / GROWTH_MAX) return true;
    struct buffer bytes = {0};
    record_encode(operation->args, args, &bytes);
    bool fits = bytes.size <= command_args_max(operation, args);
    buffer_free(&bytes);
    return fits;
}

enum { CODE_PRESENT = 0 }; /* No operation has this code. */

static void encode_present(struct list present, struct buffer *out)
{
    const uint64_t *sessions = present.items;
    buffer_add_varint(out, CODE_PRESENT);
    buffer_add_varint(out, present.count);
    for (size_t i = 0; i < present.count; i++) buffer_add_varint(out, sessions[i]);
}

static bool decode_present(struct slice *payload, struct arena *arena, struct list *present)
{
    uint64_t count;
    if (!take_varint(payload, &count) || !count || count > payload->size) return false;
    uint64_t *sessions = arena_alloc(arena, count * sizeof *sessions);
    for (size_t i = 0; i < count; i++)
        if (!take_varint(payload, &sessions[i])) return false;
    *present = (struct list){sessions, count};
    return true;
}

void command_encode_at(const struct command *command, uint64_t level, struct buffer *out)
{
    buffer_add_varint(out, command->time_ms);
    if (command->present.count) encode_present(command->present, out);
    buffer_add_varint(out, command->operation->code);
    buffer_add_varint(out, command->origin);
    buffer_add_varint(out, command->request);
    record_encode_at(command->operation->args, command->args, level, out);
}

void command_encode(const struct command *command, struct buffer *out)
{
    command_encode_at(command, UINT64_MAX, out);
}

bool command_decode(struct slice payload, struct arena *arena, struct command *command)
{
    uint64_t code;
    *command = (struct command){0};
    if (!take_varint(&payload, &command->time_ms) || !take_varint(&payload, &code)) return false;
    if (code == CODE_PRESENT &&
        (!decode_present(&payload, arena, &command->present) || !take_varint(&payload, &code)))
        return false;
    if (!take_varint(&payload, &command->origin) || !take_varint(&payload, &command->request)) return false;
    command->operation = operation_by_code(code);
    if (!command->operation || command->operation->kind != OPERATION_COMMAND) return false;
    void *args = arena_alloc(arena, command->operation->args->size);
    command->args = args;
    return record_decode(command->operation->args, args, payload, arena);
}

/* The node that has the client did not say who asks: it had not heard yet that access control is on. */
static bool hides_its_caller(const struct apply *apply, const struct command *command)
{
    const struct guarded_args *guard = command->operation == operation_guarded ? command->args : NULL;
    static const struct caller possible = {.via_etcd = true};
    bool asked = command->request && command->request < COMMAND_OWN;
    return asked && !(guard && guard->by) && access_applies(apply->rows, &possible);
}

void coord_apply(struct apply *apply, const struct command *command)
{
    apply->origin = command->origin;
    apply->is_entry = true;
    if (hides_its_caller(apply, command))
        apply_answer(apply, OUTCOME_ACCESS_BEGINS, NULL, NULL);
    else
        apply_run(apply, command->operation, command->args);
    CHECK(apply->settled);
    if (apply->postponed_passes) blocked_request_run_postponed(apply);
    if (command->present.count) offer_accept_present(apply, command->present);
    retry_answered(apply);
    events_keep(apply);
    if (apply->moves_horizon) due_move_horizon(apply);
}

void coord_query(struct apply *apply, const struct operation *operation, const void *args)
{
    CHECK(operation->kind == OPERATION_QUERY);
    if (access_admits(apply, operation, args)) {
        access_begin(apply, operation);
        operation->apply(apply, args);
    }
    CHECK(apply->answers.first);
}

void coord_skip_revisions(struct apply *apply, uint64_t gap)
{
    events_mark_lost(apply, apply->index - gap);
    for (size_t p = 0; primitives[p]; p++)
        if (primitives[p]->new_cluster) primitives[p]->new_cluster(apply, gap);
}

void coord_force_new_cluster(struct apply *apply, uint64_t gap)
{
    coord_skip_revisions(apply, gap);
    events_reset(apply, apply->index - gap);
    lease_reset_all(apply);
    journal_add(apply,
                &(struct journal_entry){
                    .kind = JOURNAL_BACKUP,
                    .path = SLICE("/cluster"),
                    .reason = SLICE("begun_anew"),
                    .detail = slice_text(DETAIL(
                        apply, OLD_NEW_CLUSTER,
                        "a new cluster was created from a backup or from the data of a surviving node"))});
}

void coord_check(struct rows *rows, struct arena *arena)
{
    for (size_t p = 0; primitives[p]; p++)
        if (primitives[p]->check) primitives[p]->check(rows, arena);
    events_check(rows, arena);
}
