#include "coord/primitive/group/operations/group_config.h"

#include "coord/legacy/details.h"
#include "coord/legacy/legacy.h"
#include "coord/level.h"
#include "coord/primitive/group/contract/group_arguments.h"
#include "coord/primitive/group/contract/group_results.h"
#include "coord/primitive/group/contract/group_settings.h"
#include "coord/primitive/group/contract/group_views.h"
#include "coord/primitive/group/operations/group_response.h"
#include "coord/primitive/group/operations/group_view.h"
#include "coord/primitive/group/rows/group_row.h"
#include "coord/primitive/group/rows/group_tags.h"
#include "coord/primitive/group/rows/member_row.h"
#include "coord/primitive/group/rows/shard_row.h"
#include "coord/primitive/group/transitions/group_broadcast.h"
#include "coord/primitive/group/transitions/group_event.h"
#include "coord/primitive/group/transitions/group_forget.h"
#include "coord/primitive/group/transitions/group_former.h"
#include "coord/primitive/group/transitions/group_guard.h"
#include "coord/primitive/group/transitions/group_guard_rounds.h"
#include "coord/primitive/group/transitions/group_leader.h"
#include "coord/primitive/group/transitions/group_shard.h"
#include "coord/primitive/group/transitions/group_state.h"
#include "coord/thresholds.h"

enum { DELETED_MAX = 1000 };

void group_put(struct apply *apply, const void *arguments)
{
    const struct group_put_args *args = arguments;
    struct group group;
    group_load(&group, apply, args->group);
    bool made = !group.exists, deals_anew = args->config.shards != group.config.shards;
    if (!object_settings_match(apply, args->if_match, group.row.set_revision, group.row.revision)) return;
    bool in_use = group.row.shards != group.row.shards_free ||
                  (deals_anew && group.row.shards && group_former_wait(&group, FORMER_SHARD));
    if (deals_anew && in_use) {
        group_refuse(&group, NULL, OUTCOME_GROUP_NOT_EMPTY,
                     slice_text(DETAIL(apply, OLD_SHARDS_OWNED,
                                       "shards cannot be changed while members own shards; keep the current "
                                       "number, or have all members leave first")));
        return;
    }
    if (deals_anew) group_shards_forget(&group);
    const struct group_config before = group.config;
    group.config = args->config;
    group.row.config = &args->config;
    group.row.version = group.row.set_revision = apply->index;
    group.changed = true;
    group_emit(&group, NULL, GROUP_SET);
    group_guard_set(&group, &before);
    group_guard_look(&group);
    group_leader_refresh(&group);
    group_shards_look(&group);
    group_forget_refresh(&group);
    group_save(&group);
    apply_answer(apply, made ? OUTCOME_CREATED : OUTCOME_OK, &group_view_record, group_view_of(&group));
}

void group_patch(struct apply *apply, const void *arguments)
{
    struct group_put_args *args = arena_alloc(apply->arena, sizeof *args);
    struct group group;
    *args = *(const struct group_put_args *)arguments;
    if (!group_require(&group, apply, args->group)) return;
    record_complete(&group_patch_record, args, &(struct group_put_args){args->group, .config = group.config});
    group_put(apply, args);
}

/* --- delete --- */

/* Many that are gone are forgotten in entries of their own. */
static void delete_members(struct group *group)
{
    static const enum member_state up_states[] = {MEMBER_ALIVE, MEMBER_SUSPECT};
    struct key from = member_first(group->name, 0, slice_of(NULL, 0));
    struct member member;
    for (size_t i = 0; i < 2 && group_count(&group->row) > thresholds.deleted_members; i++) {
        struct key first = member_first(group->name, up_states[i], slice_of(NULL, 0));
        while (member_next(group, up_states[i], &first, &member))
            member_enter(group, &member, MEMBER_LEFT, MEMBER_REMOVED);
    }
    if (group_count(&group->row) > thresholds.deleted_members) {
        group->row.deleted = group->apply->index;
        group_forget_refresh(group);
        return;
    }
    while (member_next(group, 0, &from, &member)) {
        if (member.state == MEMBER_ALIVE || member.state == MEMBER_SUSPECT)
            member_enter(group, &member, MEMBER_LEFT, MEMBER_REMOVED);
        member_set_timer(group, &member, 0);
        member_delete(group, &member);
    }
}

/* Rejects the request and returns true if more members are up than one entry may delete. */
static bool rejects_large_delete(struct group *group, uint64_t up)
{
    if (!rule_holds(group->apply, RULE_GONE_MEMBERS)) return group_rejects_large_delete_below_3(group);
    if (up <= DELETED_MAX) return false;
    group_refuse(group, NULL, OUTCOME_GROUP_NOT_EMPTY,
                 SLICE("a group with more than 1,000 alive or suspect members cannot be deleted; have them "
                       "leave first"));
    return true;
}

static void take_away_members(struct group *group)
{
    static const enum member_state up_states[] = {MEMBER_ALIVE, MEMBER_SUSPECT};
    struct member member;
    for (size_t i = 0; i < 2; i++) {
        struct key from = member_first(group->name, up_states[i], slice_of(NULL, 0));
        while (member_next(group, up_states[i], &from, &member))
            member_take_away(group, &member, END_RELEASED);
    }
}

/* Responds to a deletion, and ends the waits if the request declares the members dead. */
static void answer_deletion(struct group *group, const struct group_delete_args *args)
{
    if (former_is_declared_dead(group->apply, args->assume_dead))
        former_processes_end(group->apply, (struct former_processes){.group = group->name});
    struct former_object all = {.primitive = GROUP_CODE, .name = group->name};
    former_answer(group->apply, former_wait(group->apply, all), slice_of(NULL, 0));
}

void group_delete(struct apply *apply, const void *arguments)
{
    const struct group_delete_args *args = arguments;
    struct group group;
    group_load(&group, apply, args->group);
    if (!group.exists && args->assume_dead == ASSUME_DEAD && group_former_wait(&group, FORMER_MEMBER)) {
        answer_deletion(&group, args);
        return;
    }
    if (!group.exists) {
        group_refuse(&group, NULL, OUTCOME_GROUP_NOT_FOUND, slice_of(NULL, 0));
        return;
    }
    uint64_t up = group.row.counts[MEMBER_ALIVE] + group.row.counts[MEMBER_SUSPECT];
    if (!args->force && up) {
        group_refuse(&group, NULL, OUTCOME_GROUP_NOT_EMPTY, slice_of(NULL, 0));
    } else if (!rejects_large_delete(&group, up)) {
        if (former_must_wait(apply, args->assume_dead)) take_away_members(&group);
        group.config.leader = false;
        group.config.shards = 0;
        group_shards_announce_end(&group);
        group_shards_forget(&group);
        delete_members(&group);
        group_set_timer(&group, GROUP_WORK_LEADER, 0);
        group_broadcasts_forget(&group);
        group_emit(&group, NULL, GROUP_REMOVED);
        group_remove(&group);
        answer_deletion(&group, args);
    }
}

/* --- force --- */

void group_force(struct apply *apply, const void *arguments)
{
    const struct group_name_args *args = arguments;
    struct group group;
    if (!group_require(&group, apply, args->group)) return;
    struct group_forced *result = arena_alloc(apply->arena, sizeof *result);
    *result = (struct group_forced){.group = args->group, .failed = group_force_guarded(&group)};
    result->left = group.row.guarded;
    apply_answer(apply, OUTCOME_OK, &group_forced_record, result);
    group_save(&group);
}
