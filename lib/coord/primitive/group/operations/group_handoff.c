#include "coord/primitive/group/operations/group_handoff.h"

#include "base/check.h"
#include "coord/level.h"
#include "coord/primitive/group/contract/group_arguments.h"
#include "coord/primitive/group/contract/group_views.h"
#include "coord/primitive/group/operations/group_response.h"
#include "coord/primitive/group/operations/group_view.h"
#include "coord/primitive/group/rows/group_row.h"
#include "coord/primitive/group/rows/member_row.h"
#include "coord/primitive/group/rows/rendezvous.h"
#include "coord/primitive/group/rows/shard_row.h"
#include "coord/primitive/group/transitions/group_former.h"
#include "coord/primitive/group/transitions/group_leader.h"
#include "coord/primitive/group/transitions/group_shard.h"

/* Handles the acknowledgment of a process whose membership was taken away. */
static void note_former_stop(struct group *group, struct former_object object, uint64_t token)
{
    struct former former;
    if (!former_reports_stop(group->apply, object, token, &former)) return;
    group_former_gone(group, &former);
    group_save(group);
}

/* A late or repeated acknowledgement changes nothing, because that term has already ended. The current
 * leader's is rejected: it was not asked to stop, and would be chosen again. */
void group_leader_ack(struct apply *apply, const void *arguments)
{
    const struct group_leader_ack_args *args = arguments;
    struct group group;
    if (!group_require(&group, apply, args->group)) return;
    if (group.row.leader.size && args->token == group.row.leader_token) {
        group_refuse(&group, NULL, OUTCOME_SENSELESS,
                     SLICE("token belongs to the current group leader, which has not been asked to stop; "
                           "drain the member first, or have it leave"));
    } else {
        if (group.row.former.size && args->token == group.row.former_token) {
            if (!group_speaks_for(&group, group.row.former)) return;
            group_former_stopped(&group);
            group_save(&group);
        }
        note_former_stop(&group, group_formers(apply, args->group, FORMER_LEADER), args->token);
        apply_answer(apply, OUTCOME_OK, &group_view_record, group_view_of(&group));
    }
}

static struct group_shard_view view_of(const struct group *group, const struct shard *shard)
{
    return (struct group_shard_view){
        .owner = shard->owner,
        .next = shard->next,
        .number = shard->number,
        .token = shard->token,
        .state = shard->state,
        .since_ms = shard->since_ms,
        .former_wait = shard->state == SHARD_FREE ? shard_former_wait(group, shard->number) : 0};
}

static bool is_wanted(const struct group *group, const struct group_shards_args *args,
                      const struct shard *shard)
{
    bool its = slice_equal(shard->owner, args->member) || slice_equal(shard->next, args->member);
    if (args->member.size && !its) return false;
    return !args->key.size || group_draw(args->key, slice_of(NULL, 0)) % group->row.shards == shard->number;
}

void group_shards(struct apply *apply, const void *arguments)
{
    const struct group_shards_args *args = arguments;
    struct group group;
    struct shard shard;
    if (!group_require(&group, apply, args->group)) return;
    struct group_shards *result = arena_alloc(apply->arena, sizeof *result);
    struct group_shard_view *views = arena_alloc(apply->arena, group.row.shards * sizeof *views);
    *result = (struct group_shards){.group = args->group,
                                    .shards = {views, 0},
                                    .free = group.row.shards_free,
                                    .moving = group.row.shards_moving,
                                    .version = group.row.version,
                                    .revision = apply->index};
    for (uint64_t number = 0; number < group.row.shards; number++) {
        CHECK(shard_get(&group, number, &shard));
        if (is_wanted(&group, args, &shard)) views[result->shards.count++] = view_of(&group, &shard);
    }
    apply_answer(apply, OUTCOME_OK, &group_shards_record, result);
}

/* The acknowledgment is late or repeated, and the sender may even own the shard again. The error names the
 * owner. */
static void refuse_ack(struct group *group, const struct shard *shard)
{
    struct member owner;
    struct slice detail = {0};
    bool tells = rule_holds(group->apply, RULE_SHARD_OWNER_REPORTED) && shard->owner.size;
    if (tells)
        detail = arena_printf(group->apply->arena, "the shard is owned by %.*s with token %llu",
                              SLICE_ARGS(shard->owner), (unsigned long long)shard->token);
    group_refuse(group, tells && member_get(group, shard->owner, &owner) ? &owner : NULL,
                 OUTCOME_SHARD_NOT_OWNED, detail);
}

void group_shard_ack(struct apply *apply, const void *arguments)
{
    const struct group_shard_ack_args *args = arguments;
    struct group group;
    struct shard shard;
    if (!group_require(&group, apply, args->group)) return;
    if (args->number >= group.row.shards) {
        group_refuse(&group, NULL, OUTCOME_SHARD_NOT_FOUND, slice_of(NULL, 0));
    } else {
        note_former_stop(&group, shard_formers(apply, args->group, args->number), args->token);
        CHECK(shard_get(&group, args->number, &shard));
        if (shard.state != SHARD_REVOKING || shard.token != args->token) {
            refuse_ack(&group, &shard);
            return;
        }
        if (!group_speaks_for(&group, shard.owner)) return;
        shard_hand_over(&group, &shard);
        struct group_shard_view *view = arena_alloc(apply->arena, sizeof *view);
        *view = view_of(&group, &shard);
        apply_answer(apply, OUTCOME_OK, &group_shard_record, view);
        group_save(&group);
    }
}
