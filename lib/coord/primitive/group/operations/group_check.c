#include "coord/primitive/group/operations/group_check.h"

#include "base/check.h"
#include "coord/primitive/group/rows/broadcast_row.h"
#include "coord/primitive/group/rows/group_formers.h"
#include "coord/primitive/group/rows/group_row.h"
#include "coord/primitive/group/rows/group_tags.h"
#include "coord/primitive/group/rows/group_totals.h"
#include "coord/primitive/group/rows/member_condition.h"
#include "coord/primitive/group/rows/member_row.h"
#include "coord/primitive/group/rows/shard_row.h"

enum { KIND_AND_NUMBER = 9 /* of the key of a timer or an attachment: then whose it is */ };

struct group_totals { /* The numbers of rows in all groups. */
    uint64_t members, leases, formers, timers, shards, shard_marks, broadcasts, acks;
    struct group_sums sums;
};

static void check_owner(struct group *group, const struct shard *shard)
{
    struct key mark = shard_owner_key(group->name, shard->owner);
    struct member owner;
    key_number(&mark, shard->number);
    CHECK(rows_has(group->apply->rows, key_slice(&mark)));
    CHECK(member_get(group, shard->owner, &owner) && owner.state <= MEMBER_SUSPECT &&
          owner.token <= shard->token);
}

static void group_shards_check(struct group *group, struct group_totals *totals)
{
    struct shard shard;
    uint64_t free = 0, moving = 0;
    for (uint64_t number = 0; number < group->row.shards; number++) {
        CHECK(shard_get(group, number, &shard) && shard.number == number);
        CHECK((shard.owner.size == 0) == (shard.state == SHARD_FREE));
        CHECK((shard.next.size != 0) == (shard.state == SHARD_REVOKING));
        CHECK(shard.state == SHARD_FREE || !shard_former_wait(group, number));
        if (shard.owner.size) check_owner(group, &shard);
        free += shard.state == SHARD_FREE;
        moving += shard.state == SHARD_REVOKING;
    }
    CHECK(free == group->row.shards_free && moving == group->row.shards_moving);
    CHECK(moving <= group->row.shards && group->row.shards == group->config.shards);
    totals->shards += group->row.shards;
    totals->shard_marks += group->row.shards - free + shards_check_heirs(group);
}

static void group_broadcasts_check(struct group *group, struct group_totals *totals)
{
    struct key from = broadcast_key(KEY_BROADCAST, group->name, 0);
    struct broadcast broadcast;
    uint64_t count = 0, targets = 0, timers = 0;
    for (; broadcast_next(group, &from, &broadcast); count++) {
        struct key acks = broadcast_key(KEY_BROADCAST_ACK, group->name, broadcast.number);
        uint64_t targeted = 0, acked = 0;
        struct slice id;
        struct broadcast_ack ack;
        for (; broadcast_next_ack(group, broadcast.number, &acks, &id, &ack); targeted++)
            acked += ack.at_ms > 0;
        CHECK(targeted == broadcast.targeted && acked == broadcast.acked);
        targets += targeted;
        timers += broadcast.state == BROADCAST_OPEN;
        if (broadcast.state == BROADCAST_OPEN)
            CHECK(group_timer_is_set(group->apply, broadcast.ends_ms,
                                     broadcast_timer_tag(group, broadcast.number)));
    }
    CHECK(count == group->row.broadcasts && targets == group->row.targets);
    totals->broadcasts += count;
    totals->acks += targets;
    totals->timers += timers;
}

static void check_lease(struct group *group, const struct member *member)
{
    struct lease_row lease;
    CHECK((member->lease != 0) == (member_is_up(member->state) && !member->guarded));
    CHECK(!member->guarded || member->state == MEMBER_SUSPECT);
    if (!member->lease) return;
    struct key key = key_tagged(KEY_ATTACHMENT, member->lease, GROUP_CODE,
                                object_tag(group->apply, group->name, GROUP_ATTACHED_MEMBER, member->id));
    CHECK(rows_has(group->apply->rows, key_slice(&key)));
    CHECK(lease_get_stored(group->apply, member->lease, &lease) && lease.kind == LEASE_MEMBER &&
          lease.ttl_ms == member->ttl_ms);
}

static void check_member(struct group *group, const struct member *member)
{
    struct key key = member_state_key(group->name, member);
    CHECK(member->state >= MEMBER_ALIVE && member->state <= MEMBER_STATES && member->token);
    CHECK(rows_has(group->apply->rows, key_slice(&key)));
    CHECK(member_is_up(member->state) || member->timer_ms);
    uint64_t turns_ms = group_breaker_turns_ms(member);
    CHECK(!turns_ms || (member_is_up(member->state) && member->timer_ms && member->timer_ms <= turns_ms));
    CHECK(!member->ejected_ms || !member->half_open_ms);
    if (member->timer_ms)
        CHECK(group_timer_is_set(group->apply, member->timer_ms,
                                 group_work_tag(group->apply, GROUP_WORK_MEMBER, group->name, member->id)));
    CHECK(!member->sticky || member->draining);
    CHECK(member->health == HEALTH_FAIL || (!member->starting && !member->stalled));
    check_lease(group, member);
}

static uint64_t check_timer(struct group *group, uint64_t at_ms, enum group_work work)
{
    if (at_ms)
        CHECK(group_timer_is_set(group->apply, at_ms,
                                 group_work_tag(group->apply, work, group->name, slice_of(NULL, 0))));
    return at_ms > 0;
}

/* A member whose lease is ending stays alive until deferred work releases it, but it can no longer lead. */
static bool may_lead(struct group *group, const struct member *member)
{
    return member->state == MEMBER_ALIVE && !member->draining &&
           !lease_is_ending(group->apply, member->lease);
}

static void check_members(struct group *group, struct group_totals *totals)
{
    uint64_t counts[MEMBER_STATES + 1] = {0}, guarded = 0, draining = 0, eligible = 0, all = 0, ejected = 0,
                                    half_open = 0, withheld = 0;
    struct key from = member_first(group->name, 0, slice_of(NULL, 0));
    struct member member;
    for (; member_next(group, 0, &from, &member); all++) {
        check_member(group, &member);
        counts[member.state]++;
        guarded += member.guarded;
        draining += member.state == MEMBER_ALIVE && member.draining;
        CHECK(member.order >= group->row.drained || group->row.rescan_ms || !may_lead(group, &member));
        eligible += member.eligible;
        withheld += member.withheld;
        CHECK(!member.eligible || member.state == MEMBER_ALIVE);
        ejected += member_breaker(&member) == BREAKER_OPEN;
        half_open += member_breaker(&member) == BREAKER_HALF_OPEN;
        totals->leases += member.lease > 0;
        totals->timers += member.timer_ms > 0;
    }
    CHECK(memcmp(counts + 1, group->row.counts + 1, sizeof counts - sizeof *counts) == 0);
    CHECK(guarded == group->row.guarded && (!guarded || group->row.guarded_ms));
    CHECK(draining == group->row.draining && eligible == group->row.eligible &&
          withheld == group->row.withheld);
    CHECK(ejected == group->row.ejected && half_open == group->row.half_open);
    CHECK(rows_count(group->apply->rows, key_named(KEY_MEMBER_STATE, group->name)) == all);
    CHECK(rows_count(group->apply->rows, key_named(KEY_MEMBER_PAST, group->name)) == all);
    totals->members += all;
}

/* Nobody leads only when nobody may, as far as was looked, or for the rest of an entry that had a leader. */
static void check_leader(struct group *group)
{
    struct key from = member_first(group->name, MEMBER_ALIVE, slice_of(NULL, 0));
    struct member member;
    struct slice leader = group->row.leader;
    CHECK(!leader.size || group->config.leader);
    if (leader.size) {
        CHECK(member_get(group, leader, &member) && member.lease && !member.draining);
        CHECK(member.token <= group->row.leader_token);
        CHECK(!group->row.leader_timer_ms && !group_former_wait(group, FORMER_LEADER));
    } else if (group->config.leader && !group->row.leader_timer_ms && !group->row.former.size &&
               !group_former_wait(group, FORMER_LEADER) && member_next(group, MEMBER_ALIVE, &from, &member)) {
        CHECK(!may_lead(group, &member));
    }
}

/* It holds a lease of its own, as long as its membership lasts. */
static void check_former(struct group *group, struct group_totals *totals)
{
    const struct group_row *row = &group->row;
    struct member former;
    CHECK((row->former.size != 0) == (row->former_lease != 0));
    if (!row->former_lease) return;
    /* The tokens are equal if one transaction appointed the leader and retired it. */
    CHECK(!row->leader.size && row->former_token <= row->leader_token);
    CHECK(member_get(group, row->former, &former) && former.lease);
    struct key key = key_tagged(KEY_ATTACHMENT, row->former_lease, GROUP_CODE, group_former_tag(group));
    CHECK(rows_has(group->apply->rows, key_slice(&key)));
    totals->formers++;
}

static void check_group(struct apply *apply, struct slice name, struct group_totals *totals)
{
    struct group group;
    group_load(&group, apply, name);
    CHECK(group.kept);
    check_members(&group, totals);
    check_leader(&group);
    check_former(&group, totals);
    totals->timers += check_timer(&group, group.row.guard_timer_ms, GROUP_WORK_GUARD);
    totals->timers += check_timer(&group, group.row.shards_timer_ms, GROUP_WORK_SHARDS);
    totals->timers += check_timer(&group, group.row.leader_timer_ms, GROUP_WORK_LEADER);
    totals->timers += check_timer(&group, group.row.forget_timer_ms, GROUP_WORK_FORGET);
    CHECK((group.row.guarded_ms != 0) == (group.row.guard_timer_ms != 0));
    CHECK((group.row.guarded_ms != 0) == (group.row.guard_cause != 0));
    member_totals_add(&group, &totals->sums);
    group_shards_check(&group, totals);
    group_broadcasts_check(&group, totals);
}

static uint64_t count_ours(struct apply *apply, enum key_kind kind)
{
    struct long_key from;
    struct slice key, value;
    uint64_t count = 0;
    for (long_key_of(&from, kind); rows_next_long(apply->rows, &from, 1, &key, &value);)
        count += key.data[KIND_AND_NUMBER] == GROUP_CODE;
    return count;
}

/* Nothing is left of groups and members that are gone. */
static void check_totals(struct apply *apply, const struct group_totals *totals)
{
    CHECK(rows_count(apply->rows, key_of(KEY_MEMBER)) == totals->members);
    CHECK(rows_count(apply->rows, key_of(KEY_MEMBER_STATE)) == totals->members);
    CHECK(rows_count(apply->rows, key_of(KEY_MEMBER_PAST)) == totals->members);
    CHECK(rows_count(apply->rows, key_of(KEY_SHARD)) == totals->shards);
    CHECK(rows_count(apply->rows, key_of(KEY_SHARD_OF)) == totals->shard_marks);
    CHECK(rows_count(apply->rows, key_of(KEY_BROADCAST)) == totals->broadcasts);
    CHECK(rows_count(apply->rows, key_of(KEY_BROADCAST_ACK)) == totals->acks);
    CHECK(count_ours(apply, KEY_TIMER) == totals->timers);
    CHECK(count_ours(apply, KEY_ATTACHMENT) == totals->leases + totals->formers);
}

static void check_leases(struct apply *apply, uint64_t members)
{
    struct lease_row lease;
    struct key from = key_of(KEY_LEASE);
    struct slice key, name, id;
    uint64_t count = 0;
    while (row_next(apply, &from, 1, &key, lease_row_record, &lease))
        count += lease.kind == LEASE_MEMBER &&
                 ((!lease.ending && !lease.taken) || group_member_of_lease(apply, lease.id, &name, &id));
    CHECK(count == members);
}

void group_check(struct rows *rows, struct arena *arena)
{
    struct apply apply = {.rows = rows, .arena = arena};
    struct key from = key_of(KEY_GROUP);
    struct group_totals totals = {0};
    struct slice name;
    uint64_t count = 0;
    for (; object_next(&apply, &from, &name); count++) check_group(&apply, name, &totals);
    check_totals(&apply, &totals);
    member_totals_check(&apply, &totals.sums);
    check_leases(&apply, totals.leases);
    group_check_kept(rows, count);
}
