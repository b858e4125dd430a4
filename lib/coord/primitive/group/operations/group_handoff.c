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

#include <stdlib.h>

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

static int compare_numbers(const void *a, const void *b)
{
    uint64_t first = *(const uint64_t *)a, second = *(const uint64_t *)b;
    return (first > second) - (first < second);
}

/* Returns the numbers of the shards that can match the request, in increasing order. */
static struct list candidates(struct group *group, const struct group_shards_args *args)
{
    struct arena *arena = group->apply->arena;
    if (!group->row.shards) return (struct list){0};
    if (args->key.size) {
        uint64_t *number = arena_alloc(arena, sizeof *number);
        *number = group_draw(args->key, slice_of(NULL, 0)) % group->row.shards;
        return (struct list){number, 1};
    }
    if (!args->member.size) {
        uint64_t *all = arena_alloc(arena, group->row.shards * sizeof *all);
        for (uint64_t number = 0; number < group->row.shards; number++) all[number] = number;
        return (struct list){all, group->row.shards};
    }
    struct list owned = shards_owned_by(group, args->member), meant = {0};
    if (group->row.shards_moving) meant = shards_meant_for(group, args->member);
    if (!meant.count) return owned;
    uint64_t *both = arena_alloc(arena, (owned.count + meant.count) * sizeof *both);
    if (owned.count) memcpy(both, owned.items, owned.count * sizeof *both);
    memcpy(both + owned.count, meant.items, meant.count * sizeof *both);
    qsort(both, owned.count + meant.count, sizeof *both, compare_numbers);
    return (struct list){both, owned.count + meant.count};
}

void group_shards(struct apply *apply, const void *arguments)
{
    const struct group_shards_args *args = arguments;
    struct group group;
    struct shard shard;
    if (!group_require(&group, apply, args->group)) return;
    struct list numbers = candidates(&group, args);
    struct group_shards *result = arena_alloc(apply->arena, sizeof *result);
    struct group_shard_view *views = arena_alloc(apply->arena, numbers.count * sizeof *views);
    *result = (struct group_shards){.group = args->group,
                                    .shards = {views, 0},
                                    .free = group.row.shards_free,
                                    .moving = group.row.shards_moving,
                                    .version = group.row.version,
                                    .revision = apply->index};
    for (size_t i = 0; i < numbers.count; i++) {
        CHECK(shard_get(&group, ((const uint64_t *)numbers.items)[i], &shard));
        if (!args->member.size || slice_equal(shard.owner, args->member) ||
            slice_equal(shard.next, args->member))
            views[result->shards.count++] = view_of(&group, &shard);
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
