#include "coordd/node/disk/space.h"

#include "coord/codec/record_field.h"
#include "coordd/node/context.h"
#include "coordd/node/disk/space_recovery.h"
#include "storage/log/raftlog.h"

static const char map_detail[] =
    "the memory map of the state is full and cannot grow; delete data, raise the node's "
    "limit on address space, or wait for a running backup or snapshot to finish";

/* A failed commit releases the ballast, so the free space alone can hide the shortage. */
bool space_is_short(const struct node *node)
{
    return node->disk.committing.failed || raftlog_short(node->contents.log);
}

static bool has_flag(const struct operation *operation, const void *args, enum operation_flag flag)
{
    const struct operation_item *part;
    if (operation->flags & flag) return true;
    for (size_t i = 0; (part = operation_part(operation, args, i)); i++)
        if (has_flag(part->operation, part->args, flag)) return true;
    return false;
}

bool space_is_needed(const struct operation *operation, const void *args)
{
    return has_flag(operation, args, OPERATION_GROWS);
}

/* A request with an idempotency key or a fence is wrapped in an internal command. The commands of ZooKeeper
 * sessions have no HTTP route, and need no permission. */
static bool is_client_request(const struct operation *operation, const void *args)
{
    const struct operation_item *first = operation_part(operation, args, 0);
    return operation->method || operation->may == MAY_ANYBODY ||
           (first && is_client_request(first->operation, first->args));
}

/* Like has_flag, but the actions of on_expire do not count, because they are part of a grant. */
static bool has_flag_now(const struct operation *operation, const void *args, enum operation_flag flag)
{
    const struct operation_item *part;
    if (operation->flags & flag) return true;
    if (record_field(operation->args, SLICE("on_expire"))) return false;
    for (size_t i = 0; (part = operation_part(operation, args, i)); i++)
        if (has_flag_now(part->operation, part->args, flag)) return true;
    return false;
}

/* A transaction that completes a task may use the reserve for the task's successors. */
static bool adds_work(const struct operation *operation, const void *args)
{
    return has_flag_now(operation, args, OPERATION_ADDS_TASKS) &&
           !has_flag_now(operation, args, OPERATION_COMPLETES_TASK);
}

/* A `queue.next` without a claim only reports tasks. */
static bool claims_tasks(const struct operation *operation, const void *args)
{
    const struct operation_item *part;
    if (operation->flags & OPERATION_STARTS_WORK) {
        const struct field *claim = record_field(operation->args, SLICE("claim"));
        return !claim || pointer_at(claim, args);
    }
    for (size_t i = 0; (part = operation_part(operation, args, i)); i++)
        if (claims_tasks(part->operation, part->args)) return true;
    return false;
}

/* Workers may finish their tasks in a full store, although results and dead-letter copies need space. A node
 * therefore stops dispatching tasks before the end of its map, and before the results of a backlog fill its disk. */
static const char *shortage(const struct node *node, const struct operation *operation, const void *args)
{
    const struct ledger *ledger = &node->disk.ledger;
    if (ledger->map_critical && has_flag(operation, args, OPERATION_STARTS_WORK)) return map_detail;
    if (ledger->lacks_result_room && claims_tasks(operation, args))
        return "the disk has no space for more results; purge done tasks, lower retain_done, or enlarge the "
               "disks";
    if (space_is_exhausted(node) && is_client_request(operation, args))
        return "the disk is too full even to store deletes; enlarge it, or remove other files from it";
    if (!space_is_needed(operation, args)) return NULL;
    if (ledger->level == SPACE_FULL) return ledger->disk_full ? SPACE_DISK_DETAIL : map_detail;
    /* Voters that are full soon cannot append to their logs. Without a quorum, not even deletes would commit. */
    if (ledger->quorum_level == SPACE_FULL)
        return "too many voters have a full disk; delete data, or enlarge their disks";
    if (ledger->lacks_task_room && adds_work(operation, args))
        return "the remaining disk space is reserved for grants and results; purge tasks, delete other data, "
               "or enlarge the disks";
    return NULL;
}

const char *space_refusal(struct node *node, const struct operation *operation, const void *args)
{
    return ledger_awaits_successor(node) ? NULL : shortage(node, operation, args);
}

bool space_admits(struct node *node, const struct operation *operation, const void *args)
{
    bool is_held = ledger_awaits_successor(node) && shortage(node, operation, args);
    if (!is_held && space_recovery_admits(node, operation, args)) return true;
    space_recovery_note_delay(node);
    return false;
}
