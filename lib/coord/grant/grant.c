#include "coord/grant/grant.h"

#include "base/check.h"
#include "coord/codec/record_field.h"
#include "coord/lease/lease.h"
#include "coord/txn/txn.h"

uint64_t grant_number(const void *result, uint16_t position)
{
    uint64_t number = 0;
    if (position) memcpy(&number, (const char *)result + position - 1, sizeof number);
    return number;
}

/* Returns the field with the results of a transaction's operations, or NULL. */
static const struct field *nested_results(const struct record *shape)
{
    for (size_t i = 0; shape && i < shape->field_count; i++)
        if (shape->fields[i].type == FIELD_RESULTS) return &shape->fields[i];
    return NULL;
}

bool grant_may_need_undo(const struct operation *operation)
{
    return grant_has_undo(operation) || nested_results(operation->result);
}

struct operation_item grant_undo(struct arena *arena, const struct operation *operation, const void *result,
                                 uint64_t request)
{
    const struct operation *undo = operation_by_code(operation->grant->undo);
    void *args = arena_alloc(arena, undo->args->size);
    operation->grant->undo_args(args, result, request);
    return (struct operation_item){undo, args};
}

bool grant_starts_lease(const struct operation *operation, const void *args)
{
    const struct operation_item *part;
    for (size_t i = 0; (part = operation_part(operation, args, i)); i++)
        if (grant_starts_lease(part->operation, part->args)) return true;
    return operation->starts_lease && operation->starts_lease(args);
}

/* Without an undo, only a response that creates something is a grant. The others report an existing one. */
static bool is_grant(const struct operation_result *result)
{
    const struct operation *operation = result->operation;
    if (!result->shape || !operation->grant || result->shape != operation->result) return false;
    return operation->grant->undo ? outcome_facts(result->outcome)->status < 300
                                  : result->outcome == OUTCOME_CREATED;
}

bool grant_find(const struct operation_result *result,
                bool (*visit)(const struct operation_result *grant, void *context), void *context)
{
    const struct field *nested = nested_results(result->shape);
    if (!nested) return is_grant(result) && visit(result, context);
    struct list parts = list_at(nested, result->data);
    for (size_t i = 0; i < parts.count; i++)
        if (grant_find(&((const struct operation_result *)parts.items)[i], visit, context)) return true;
    return false;
}

struct inquiry {
    struct apply *apply;
    bool for_retry;
};

static bool has_ended(const struct operation_result *grant, void *context)
{
    const struct inquiry *inquiry = context;
    const struct grant_kind *kind = grant->operation->grant;
    uint64_t lease = grant_number(grant->data, kind->lease);
    struct lease_row row;
    if (lease && !lease_get(inquiry->apply, lease, &row)) return true;
    return kind->is_current && !kind->is_current(inquiry->apply, grant->data, inquiry->for_retry);
}

bool grant_has_ended(struct apply *apply, const struct operation_result *result, bool for_retry)
{
    return grant_find(result, has_ended, &(struct inquiry){apply, for_retry});
}

struct operation_result grant_run(struct apply *apply, uint16_t code, void *args)
{
    struct operation_result result;
    bool settled = apply->settled, replayed;
    CHECK(txn_run(apply, &(struct operation_item){operation_by_code(code), args}, &result, &replayed));
    apply->settled = settled;
    return result;
}

bool grant_passes(struct apply *apply, uint16_t code, void *args)
{
    return outcome_facts(grant_run(apply, code, args).outcome)->status < 400;
}
