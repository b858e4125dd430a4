#include "coordd/node/disk/space.h"

#include "coordd/node/cluster/peer_info.h"
#include "coordd/node/context.h"
#include "coordd/node/disk/space_recovery.h"
#include "storage/log/raftlog.h"

enum space space_of(struct node *node)
{
    if (node->disk.committing.blocked || raftlog_full(node->contents.log, node->now_ms))
        return SPACE_DISK_FULL;
    return node->disk.health.map_full ? SPACE_MAP_FULL : SPACE_AVAILABLE;
}

/* A failed commit releases the ballast, so the free space alone can hide the shortage. */
bool space_is_short(const struct node *node)
{
    return node->disk.committing.failed || raftlog_short(node->contents.log);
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

/* A request with an idempotency key or a fence is wrapped in an internal command. */
static bool is_client_request(const struct operation *operation, const void *args)
{
    const struct operation_item *first = operation_part(operation, args, 0);
    return operation->method || (first && is_client_request(first->operation, first->args));
}

/* Voters that are full soon cannot append to their logs. Without a quorum, not even deletes would commit. */
static bool quorum_has_space(const struct node *node)
{
    const struct raft_config *config = raft_config_in_force(node->raft);
    size_t voters = 0, full = 0;
    for (size_t i = 0; i < config->member_count; i++) {
        if (config->members[i].membership != RAFT_VOTER) continue;
        voters++;
        full += config->members[i].node != node->identity.node &&
                peer_info_is_full(node, config->members[i].node);
    }
    return 2 * full < voters;
}

/* Workers may finish their tasks in a full store, although results and dead-letter copies need space. A node
 * survives the end of its disk but not the end of its map, so it stops dispatching tasks before that. */
const char *space_refusal(struct node *node, const struct operation *operation, const void *args)
{
    if (node->disk.health.map_critical && has_flag(operation, args, OPERATION_STARTS_WORK))
        return space_detail(SPACE_MAP_FULL);
    if (space_is_exhausted(node) && is_client_request(operation, args))
        return "the disk is too full even to store deletes; enlarge it, or remove other files from it";
    if (!space_is_needed(operation, args)) return NULL;
    enum space space = space_of(node);
    if (space != SPACE_AVAILABLE) return space_detail(space);
    return quorum_has_space(node) ? NULL
                                  : "too many voters have a full disk; delete data, or enlarge their disks";
}
