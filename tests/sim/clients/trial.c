/* Whether a request would succeed now: tried on the judge's replica, whose rows are put back. So clients ask
 * for what makes sense, whatever makes sense of each operation. */
#include "tests/sim/clients/clients.h"

#include "coord/txn/txn.h"
#include "tests/support/rows_memory.h"

static struct arena arena;

static void begin(struct apply *apply)
{
    apply_begin(apply, judge_rows(), &arena, judge_last() + 1, 1, judge_time_ms());
}

/* No answer yet: it waits. */
static bool is_good(const struct apply *apply)
{
    for (const struct answer *answer = apply->answers.first; answer; answer = answer->link.next)
        if (answer->to_index == apply->index) return outcome_facts(answer->outcome)->status < 300;
    return true;
}

static bool command_succeeds(const struct operation *operation, const void *args)
{
    struct apply apply;
    begin(&apply);
    apply.in_txn = !(operation->flags & OPERATION_WAITS); /* it takes nothing back by itself */
    rows_savepoint(apply.rows);
    operation->apply(&apply, args);
    rows_savepoint_end(apply.rows, false);
    return is_good(&apply);
}

static bool txn_succeeds(const struct operation *operation, const void *args)
{
    struct apply apply;
    begin(&apply);
    apply.rows = rows_memory_clone(apply.rows);
    operation->apply(&apply, args);
    rows_memory_free(apply.rows);
    return is_good(&apply);
}

static bool renewal_succeeds(const struct operation *operation, const void *args)
{
    struct apply apply;
    begin(&apply);
    operation->renews(&apply, args);
    return apply.renewal_count > 0;
}

bool trial_succeeds(const struct operation *operation, const void *args)
{
    bool good = true;
    if (operation == &txn_primitive.operations[0]) {
        good = txn_succeeds(operation, args);
    } else if (operation->kind == OPERATION_COMMAND) {
        good = command_succeeds(operation, args);
    } else if (operation->kind == OPERATION_RENEWAL) {
        good = renewal_succeeds(operation, args);
    } else if (operation->kind == OPERATION_QUERY && !(operation->flags & OPERATION_AT_LEADER)) {
        struct apply apply;
        begin(&apply);
        coord_query(&apply, operation, args);
        good = is_good(&apply);
    }
    arena_reset(&arena);
    return good;
}
