#include "coordd/node/disk/space.h"

#include "coordd/node/context.h"
#include "storage/raftlog.h"

enum space space_of(struct node *node)
{
    if (node->disk.committing.blocked || raftlog_full(node->contents.log, node->now_ms))
        return SPACE_DISK_FULL;
    return node->disk.health.map_full ? SPACE_MAP_FULL : SPACE_AVAILABLE;
}

const char *space_detail(enum space space)
{
    if (space == SPACE_MAP_FULL)
        return "the memory map of the state is full and cannot grow; delete data, raise the node's limit on "
               "address space, or wait for a running backup or snapshot to finish";
    return "free some space on the disk of the data directory; no restart is needed";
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

/* Workers may finish their tasks in a full store, although results and dead-letter copies need space. A node
 * survives the end of its disk but not the end of its map, so it stops dispatching tasks before that. */
const char *space_refusal(struct node *node, const struct operation *operation, const void *args)
{
    if (node->disk.health.map_critical && has_flag(operation, args, OPERATION_STARTS_WORK))
        return space_detail(SPACE_MAP_FULL);
    if (!space_is_needed(operation, args)) return NULL;
    enum space space = space_of(node);
    return space == SPACE_AVAILABLE ? NULL : space_detail(space);
}
