/* See release.h. */
#include "api/call/release.h"

#include "coord/txn/txn.h"

static const char *const releases[] = {
    "barrier.leave", "election.resign", "group.leave",    "group.shard_ack",
    "kv.delete",     "lease.revoke",    "lock.release",   "lock.release_many",
    "once.complete", "once.fail",       "queue.complete", "queue.fail",
    "queue.next",    "queue.progress",  "queue.release",  "queue.unclaim",
};

bool command_releases(const struct operation *operation, const void *args)
{
    if (operation != operation_txn) {
        for (size_t i = 0; i < sizeof releases / sizeof *releases; i++)
            if (strcmp(operation->name, releases[i]) == 0) return true;
        return false;
    }
    const struct operation_item *part;
    bool any = false;
    for (size_t i = 0; (part = operation_part(operation, args, i)); i++) {
        if (part->operation->kind == OPERATION_QUERY) continue;
        if (!command_releases(part->operation, part->args)) return false;
        any = true;
    }
    return any;
}
