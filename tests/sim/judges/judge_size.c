/* Bounds the work of every entry, read and turn of a node, from the level on at which entries are bounded.
 *
 * The linker puts these functions in place of the state machine's entry points. They measure at the arena and
 * at the store, independently of the count in coord/budget.h. The work also costs the node simulated time, so
 * that its time budgets take effect. */
#include "tests/sim/judges/judge_size.h"

#include "coord/coord.h"
#include "coord/level.h"
#include "coord/txn/txn_read.h"
#include "coord/store/stored.h"
#include "tests/support/rows_memory.h"

enum {
    MIB = 1024 * 1024,
    CHANGE_BYTES = 4096, /* rows_changes counts one for each row and one for each 4 KiB. */
    MS_PER_MIB = 4,
    ALLOCATED_MAX = 32 * MIB,
    READ_MAX = 72 * MIB,
    CHANGES_MAX = 20 * MIB / CHANGE_BYTES,
    SEEKS_MAX = 150000,
    /* A turn may apply entries for half an election timeout, and then runs one more entry and some reads. */
    TURN_MS_MAX = 800,
    READS_MS_MAX = 12 /* No read begins after the reads of its turn have taken this long. */
};

struct work {
    size_t allocated, read, changes, seeks;
};

static uint64_t turn_ms, reads_ms;

static struct work work_so_far(const struct apply *apply)
{
    return (struct work){arena_size(apply->arena), rows_memory_bytes_read, rows_changes(apply->rows),
                         rows_memory_seeks};
}

static void check(const struct apply *apply, const char *operation, const char *measure, size_t amount,
                  size_t max)
{
    if (amount > max)
        sim_fail("%s at index %llu has %zu %s, but the limit is %zu", operation,
                 (unsigned long long)apply->index, amount, measure, max);
}

static void judge_work(const struct apply *apply, const char *operation, struct work before)
{
    struct work now = work_so_far(apply);
    size_t allocated = now.allocated > before.allocated ? now.allocated - before.allocated : 0;
    size_t read = now.read - before.read, changes = now.changes - before.changes;
    if (!rule_holds(apply, RULE_ENTRY_BYTES)) return;
    check(apply, operation, "bytes allocated", allocated, ALLOCATED_MAX);
    check(apply, operation, "bytes read", read, READ_MAX);
    check(apply, operation, "rows or pages changed", changes, CHANGES_MAX);
    check(apply, operation, "rows sought", now.seeks - before.seeks, SEEKS_MAX);

    if (!sim_current || !sim_current->node || apply->rows != sim_current->node->rows) return;
    uint64_t took_ms = (read + changes * CHANGE_BYTES) / MIB * MS_PER_MIB;
    sim_current->lag_ms += took_ms;
    turn_ms += took_ms;
    if (took_ms) mark(MARK_LARGE_WORK);
    check(apply, operation, "ms of work behind it in one turn", turn_ms, TURN_MS_MAX);
}

static void judge_read(const struct apply *apply, const char *operation, struct work before)
{
    uint64_t began_ms = turn_ms;
    judge_work(apply, operation, before);
    if (turn_ms == began_ms) return;
    check(apply, operation, "ms of reads before it in one turn", reads_ms, READS_MS_MAX);
    reads_ms += turn_ms - began_ms;
}

void judge_size_begin_turn(void)
{
    turn_ms = reads_ms = 0;
}

uint64_t judge_size_turn_ms(void)
{
    return turn_ms;
}

void __real_coord_apply(struct apply *apply, const struct command *command);
void __wrap_coord_apply(struct apply *apply, const struct command *command);
void __real_coord_query(struct apply *apply, const struct operation *operation, const void *args);
void __wrap_coord_query(struct apply *apply, const struct operation *operation, const void *args);
void __real_txn_read(struct apply *apply, void *args, const struct guarded_args *guard);
void __wrap_txn_read(struct apply *apply, void *args, const struct guarded_args *guard);

void __wrap_coord_apply(struct apply *apply, const struct command *command)
{
    struct work before = work_so_far(apply);
    __real_coord_apply(apply, command);
    judge_work(apply, command->operation->name, before);
}

void __wrap_coord_query(struct apply *apply, const struct operation *operation, const void *args)
{
    struct work before = work_so_far(apply);
    __real_coord_query(apply, operation, args);
    judge_read(apply, operation->name, before);
}

void __wrap_txn_read(struct apply *apply, void *args, const struct guarded_args *guard)
{
    struct work before = work_so_far(apply);
    __real_txn_read(apply, args, guard);
    judge_read(apply, "txn", before);
}
