#include "coord/primitive/group/transitions/group_leader.h"

#include "coord/level.h"
#include "coord/primitive/group/rows/group_formers.h"
#include "coord/primitive/group/rows/group_row.h"
#include "coord/primitive/group/rows/group_tags.h"
#include "coord/primitive/group/rows/member_row.h"
#include "coord/primitive/group/rows/ranking.h"
#include "coord/primitive/group/transitions/group_event.h"
#include "coord/thresholds.h"

enum { SEARCH_MAX_OF_LEVEL_1 = 256, NEXT_ENTRY_MS = 1 };

/* The lease is checked because, when several end in one entry, all are deleted before the first member is
 * updated. */
static bool may_lead(struct group *group, const struct member *member)
{
    struct lease_row lease;
    return member->state == MEMBER_ALIVE && !member->draining &&
           lease_get(group->apply, member->lease, &lease) && member_has_rights(group, member);
}

static bool is_outranked(const struct group *group, const struct member *member)
{
    if (!rule_holds(group->apply, RULE_MEMBERS_RANKED)) return false;
    return member->starting || (group_eligible(&group->row) && !member_may_work(group, member));
}

/* A suspect member keeps leading, because its lease has not expired and it may still be working. */
static bool stays_leader(const struct member *member)
{
    return member->lease && !member->draining;
}

static void forget_former(struct group *group)
{
    struct group_row *row = &group->row;
    lease_detach(group->apply, row->former_lease, GROUP_CODE, group_former_tag(group));
    row->former = slice_of(NULL, 0);
    row->former_token = row->former_lease = 0;
    group->changed = true;
}

/* Makes the outgoing leader the former leader, unless it has stopped or a new process has taken over its
 * ID. */
static void retire(struct group *group, struct slice leader)
{
    struct apply *apply = group->apply;
    struct group_row *row = &group->row;
    struct member member;
    if (!rule_holds(apply, RULE_GROUP_LEADERS)) return;
    if (!member_get(group, leader, &member) || !member.lease || member.token > row->leader_token) return;
    row->former = member.id;
    row->former_token = row->leader_token;
    row->former_lease =
        lease_start(apply, LEASE_DELAY, member.ttl_ms, SLICE("group-leader"), slice_of(NULL, 0));
    lease_attach(apply, row->former_lease, GROUP_CODE, group_former_tag(group));
}

void group_former_stopped(struct group *group)
{
    forget_former(group);
    group_leader_refresh(group);
}

static void rewind_search(struct group *group)
{
    group->row.drained = group->row.rescan_ms = 0;
    group->changed = true;
}

/* Finds the member that has been alive longest and is not draining. A whole fleet may be draining ahead of
 * its replacements, so the search is bounded. *more means that it hit the bound and the next call
 * continues. */
static bool find_oldest(struct group *group, struct member *member, bool *more)
{
    struct key order = {.size = 0};
    struct group_row *row = &group->row;
    bool resumable = rule_holds(group->apply, RULE_LEADERS_FOUND);
    uint32_t limit =
        rule_holds(group->apply, RULE_LEADER_SEARCH_LIMIT) ? thresholds.leader_search : SEARCH_MAX_OF_LEVEL_1;
    if (row->rescan_ms && row->rescan_ms <= group->apply->time_ms) rewind_search(group);
    if (row->draining == row->counts[MEMBER_ALIVE]) return false;
    if (row->drained) key_number(&order, row->drained);
    struct key from = member_first(group->name, MEMBER_ALIVE, key_slice(&order));
    struct arena mark = *group->apply->arena;
    for (uint32_t visited = 0; member_next(group, MEMBER_ALIVE, &from, member); visited++) {
        *more = visited == limit && resumable;
        bool outranked = is_outranked(group, member);
        if (visited == limit || (!outranked && may_lead(group, member))) return visited < limit;
        if ((member->caller || outranked) && !member->draining && !row->rescan_ms)
            row->rescan_ms = group->apply->time_ms + GROUP_RECHECK_MS;
        if (resumable) row->drained = member->order;
        group->changed |= resumable;
        arena_rewind(group->apply->arena, mark);
    }
    return false;
}

/* `before` is the ID of the member that led until now. */
static bool find_next(struct group *group, struct slice before, struct member *member, bool *more)
{
    struct slice incumbent = group->row.former.size ? group->row.former : before;
    if (!group->config.leader || group_former_wait(group, FORMER_LEADER)) return false;
    if (rule_holds(group->apply, RULE_LEADER_REJOINS) && incumbent.size &&
        member_get(group, incumbent, member) && may_lead(group, member))
        return true;
    return !group->row.former.size && find_oldest(group, member, more);
}

static void appoint(struct group *group, const struct member *member)
{
    struct group_row *row = &group->row;
    if (member && row->former.size) forget_former(group);
    if (member && row->rescan_ms) rewind_search(group);
    row->leader = member ? member->id : slice_of(NULL, 0);
    /* The token increases even if there is no leader. */
    row->leader_token = row->version = group->apply->index;
    group->changed = true;
    group_emit(group, member, GROUP_LEADER);
}

/* Each leader needs its own token, so a second leader in one entry is appointed by a later entry. `heir` is the ID of
 * a member that is preferred if the group has no leader, or empty. */
static void refresh(struct group *group, struct slice heir)
{
    struct member member;
    struct slice before = group->row.leader;
    if (group->row.former.size && (!member_get(group, group->row.former, &member) || !member.lease))
        forget_former(group);
    if (!group->config.leader && !before.size) {
        group_set_timer(group, GROUP_WORK_LEADER, 0);
        return;
    }
    bool stays = group->config.leader && before.size && member_get(group, before, &member) &&
                 stays_leader(&member) && member.token <= group->row.leader_token;
    if (stays) return;
    if (before.size) retire(group, before);
    bool more = false, found = find_next(group, before.size ? before : heir, &member, &more);
    bool later = more || (found && group->row.leader_token == group->apply->index);
    bool vacant = !found && group->config.leader && !group->row.former.size;
    uint64_t retry_ms = vacant ? group->row.rescan_ms : 0;
    group_set_timer(group, GROUP_WORK_LEADER, later ? group->apply->time_ms + NEXT_ENTRY_MS : retry_ms);
    if ((found && !later) || before.size) appoint(group, found && !later ? &member : NULL);
}

void group_leader_refresh(struct group *group)
{
    refresh(group, slice_of(NULL, 0));
}

void group_leader_pass_on(struct group *group, struct slice id)
{
    refresh(group, id);
}

void group_leader_timer(struct apply *apply, struct slice name)
{
    struct group group;
    group_load(&group, apply, name);
    group.row.leader_timer_ms = 0;
    group.changed = true;
    group_leader_refresh(&group);
    group_save(&group);
}
