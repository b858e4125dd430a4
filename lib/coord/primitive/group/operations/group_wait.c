#include "coord/primitive/group/operations/group_wait.h"

#include "coord/primitive/group/contract/group_arguments.h"
#include "coord/primitive/group/contract/group_results.h"
#include "coord/primitive/group/rows/group_row.h"
#include "coord/primitive/group/rows/ranking.h"
#include "coord/watch/watch.h"

void group_wait(struct apply *apply, const void *arguments)
{
    const struct group_wait_args *args = arguments;
    struct group group;
    group_load(&group, apply, args->group);
    struct group_waited *result = arena_alloc(apply->arena, sizeof *result);
    *result =
        (struct group_waited){.group = args->group, .version = group.row.version, .revision = apply->index};
    result->count = args->state == COUNT_ALIVE ? group.row.counts[MEMBER_ALIVE] : group_eligible(&group.row);
    bool there = result->count >= args->count;
    apply_answer(apply, there ? OUTCOME_OK : OUTCOME_UNCHANGED, &group_wait_record, result);
}

void group_watch(struct arena *arena, const void *arguments, struct watch_request *request)
{
    const struct group_wait_args *args = arguments;
    watch_scope_add(request, arena, "/groups/", arena_printf(arena, "%.*s/members/", SLICE_ARGS(args->group)),
                    true);
}
