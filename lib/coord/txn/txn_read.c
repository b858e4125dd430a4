/* See txn_read.h. */
#include "coord/txn/txn_read.h"

#include "base/check.h"

static bool has_only_queries(const void *args)
{
    const struct operation_item *part;
    for (size_t i = 0; (part = operation_part(operation_txn, args, i)); i++) {
        bool nested = part->operation == operation_txn;
        if (nested ? !has_only_queries(part->args) : part->operation->kind != OPERATION_QUERY) return false;
    }
    return true;
}

bool txn_is_read_only(const struct operation *operation, const void *args, const struct guarded_args *guard)
{
    return operation == operation_txn && !(guard && guard->retry_key.size) && has_only_queries(args) &&
           !operation_has_audited(operation, args);
}

void txn_read(struct apply *apply, void *args, const struct guarded_args *guard)
{
    struct operation_item item = {operation_txn, args};
    struct guarded_args guarded = guard ? *guard : (struct guarded_args){.by = NULL};
    uint64_t digest = rows_digest(apply->rows);
    guarded.operation = (struct list){&item, 1};
    guarded.by = apply->caller;
    apply->reads_only = true;
    guarded_apply(apply, &guarded);
    apply->requested = NULL;
    CHECK(apply->answers.first && rows_digest(apply->rows) == digest);
}
