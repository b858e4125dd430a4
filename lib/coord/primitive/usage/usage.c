/* Storage usage and quotas: the table of operations, and the hooks. */
#include "coord/primitive/usage/usage.h"

#include "coord/primitive/queue/operations/task_recount.h"

static const struct operation operations[] = {
    {.code = 480,
     .name = "usage.get",
     .level = 6,
     .may = MAY_LIST,
     .on = "/*",
     .method = "GET",
     .path = "/v1/usage",
     .kind = OPERATION_QUERY,
     .page = "children",
     .args = &usage_args_record,
     .result = &usage_record,
     .apply = usage_get,
     .about = "Returns the size and number of the objects below a path and each of its children.",
     .description =
         "A key counts with its name and value. A task counts with its payload, headers and "
         "result, plus 128 bytes and any errors above 1 KiB. Other objects count with their stored records, "
         "unless they are idle, like a free lock or a rate limit that refills within an hour. "
         "The totals cover only what the caller may read.",
     .outcomes = "ok senseless"},
    {.code = 481,
     .name = "quota.put",
     .level = 6,
     .may = MAY_MANAGE,
     .on = "/quotas/{name}",
     .method = "PUT",
     .path = "/v1/quotas/{name}",
     .kind = OPERATION_COMMAND,
     .effect = EFFECT_NEUTRAL,
     .args = &quota_put_record,
     .result = &quota_record,
     .shown = &quota_record,
     .apply = quota_put,
     .flags = OPERATION_GROWS,
     .about = "Limits the total size of the objects in a set of paths.",
     .description =
         "A request that would add data above `max_bytes` fails with 507. Some requests fail only above "
         "twice `max_bytes`: those for locks, elections, groups, barriers, rate limits, leases and small "
         "ephemeral or container znodes, transactions that complete a task, and requests whose `on_expire` "
         "would write to the quota. Scheduled runs are postponed above that size. Task results, dead "
         "letters, `on_expire` actions and transactions that free as much as they add are counted, but never "
         "rejected. A full quota deletes done, cancelled and expired tasks without a result, unless their "
         "queue sets `retain_done` or `retain_cancelled`. The caller also needs `manage` on the paths.",
     .outcomes = "ok created precondition_failed senseless"},
    {.code = 482,
     .name = "quota.get",
     .level = 6,
     .may = MAY_READ,
     .on = "/quotas/{name}",
     .method = "GET",
     .path = "/v1/quotas/{name}",
     .kind = OPERATION_QUERY,
     .args = &quota_name_record,
     .result = &quota_record,
     .apply = quota_get,
     .about = "Returns a storage quota and its current use.",
     .outcomes = "ok quota_not_found"},
    {.code = 483,
     .name = "quota.list",
     .level = 6,
     .may = MAY_LIST,
     .on = "/quotas/{prefix}*",
     .method = "GET",
     .path = "/v1/quotas",
     .kind = OPERATION_QUERY,
     .page = "quotas",
     .args = &quota_list_args_record,
     .result = &quota_list_record,
     .apply = quota_list,
     .about = "Lists the storage quotas and their current use.",
     .outcomes = "ok"},
    {.code = 484,
     .name = "quota.delete",
     .level = 6,
     .may = MAY_MANAGE,
     .on = "/quotas/{name}",
     .method = "DELETE",
     .path = "/v1/quotas/{name}",
     .kind = OPERATION_COMMAND,
     .effect = EFFECT_NEUTRAL,
     .args = &quota_name_record,
     .result = &quota_deleted_record,
     .apply = quota_delete,
     .about = "Removes a storage quota, and keeps its objects.",
     .outcomes = "ok"},
};

static void deferred(struct apply *apply, struct slice tag)
{
    struct slice rest = slice_skip(tag, 1);
    switch (tag.data[0]) {
    case USAGE_EVICT:
        quota_evict(apply, rest);
        return;
    case USAGE_RECOUNT:
        quota_recount(apply, rest);
        return;
    case USAGE_OF_TASKS:
        task_usage_migrate(apply, rest);
        return;
    case USAGE_UNPIN:
        task_usage_unpin_deferred(apply, rest);
        return;
    default:
        CHECK(tag.data[0] == USAGE_OF_QUOTA);
        quota_continue_counting(apply, rest);
    }
}

static void level_raised(struct apply *apply, uint64_t old_level)
{
    (void)old_level;
    task_usage_begin_migration(apply);
    quota_begin_recount(apply);
}

static void check(struct rows *rows, struct arena *arena)
{
    struct apply apply = {.rows = rows, .arena = arena};
    task_usage_check(&apply);
    quota_check(&apply);
}

const struct primitive usage_primitive = {
    .name = "usage",
    .code = USAGE_CODE,
    .operations = operations,
    .operation_count = sizeof operations / sizeof *operations,
    .deferred = deferred,
    .level_raised = level_raised,
    .check = check,
};
