#include "coord/primitive/group/operations/group_owners.h"

#include "coord/primitive/group/contract/group_arguments.h"
#include "coord/primitive/group/contract/group_results.h"
#include "coord/primitive/group/operations/group_response.h"
#include "coord/primitive/group/rows/heartbeats_members.h"
#include "coord/primitive/group/rows/member_list.h"
#include "coord/primitive/group/rows/rendezvous.h"

/* Like shards, keys belong only to healthy members that have a weight. */
static size_t find_owners(const struct member_list *list, const struct group_owners_args *args,
                          struct scored *highest)
{
    enum standing best = list->ends[STANDING_FIT] ? STANDING_FIT : STANDING_PROBATION;
    size_t start = member_list_start(list, best);
    return group_highest(list->seats + start, list->ends[best] - start, args->key, highest, args->n);
}

void group_owners(struct apply *apply, const void *arguments)
{
    const struct group_owners_args *args = arguments;
    struct group group;
    if (!group_require(&group, apply, args->group)) return;
    if (!apply->heartbeats) {
        group_refuse(&group, NULL, OUTCOME_SENSELESS,
                     SLICE("only the Raft leader can compute owners; omit consistency=stale"));
        return;
    }
    const struct member_list *member_list = heartbeats_members(apply->heartbeats, args->group);
    struct scored *highest = arena_alloc(apply->arena, args->n * sizeof *highest);
    size_t count = member_list ? find_owners(member_list, args, highest) : 0;
    struct group_owner *owners = arena_alloc(apply->arena, count * sizeof *owners);
    struct slice *ids = arena_alloc(apply->arena, count * sizeof *ids);
    for (size_t i = 0; i < count; i++) {
        const struct member_status *status = highest[i].seat->status;
        owners[i] = (struct group_owner){status->id, status->address, status->token};
        ids[i] = status->id;
    }
    struct group_owners *result = arena_alloc(apply->arena, sizeof *result);
    *result = (struct group_owners){
        .key = args->key, .owners = {ids, count}, .members = {owners, count}, .revision = group.row.version};
    apply_answer(apply, OUTCOME_OK, &group_owners_record, result);
}
