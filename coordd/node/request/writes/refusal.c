#include "coordd/node/request/writes/refusal.h"

#include "coordd/node/context.h"
#include "coordd/node/disk/space.h"
#include "coordd/node/leader/lease_capacity.h"

enum outcome refusal_of_leader(struct node *node, const struct operation *operation, const void *args,
                               const char **shortage)
{
    if (suspension_covers(node, operation, args)) return OUTCOME_OPERATION_SUSPENDED;
    *shortage = space_refusal(node, operation, args);
    if (*shortage) return OUTCOME_STORAGE_FULL;
    return lease_capacity_rejects(node, operation, args) ? OUTCOME_OVERLOADED : OUTCOME_OK;
}
