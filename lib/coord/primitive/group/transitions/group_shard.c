#include "coord/primitive/group/transitions/group_shard.h"

#include "base/check.h"
#include "coord/lease/lease.h"
#include "coord/level.h"
#include "coord/primitive/group/contract/group_events.h"
#include "coord/primitive/group/rows/group_formers.h"
#include "coord/primitive/group/rows/group_tags.h"
#include "coord/primitive/group/rows/member_condition.h"
#include "coord/primitive/group/rows/member_row.h"
#include "coord/primitive/group/rows/ranking.h"

enum { ACK_PACE_MS = 100 /* Acknowledgments arrive in bursts, and one rebalance handles them all. */ };

bool member_may_resume(const struct group *group, const struct member *member)
{
    struct member steady = *member;
    if (member_flaps(member, group->apply->time_ms) <= 1) steady.probation_ms = 0;
    return member->weight && member_is_eligible(&steady, group->apply->time_ms);
}

uint64_t shard_waits_until_ms(struct group *group, const struct shard *shard)
{
    struct member last;
    uint64_t now_ms = group->apply->time_ms, until_ms = shard->since_ms + group->config.rebalance_ms;
    if (!shard->last.size || until_ms <= now_ms || !member_get(group, shard->last, &last)) return 0;
    bool keeps_failing = group->config.probation_ms && member_flaps(&last, now_ms) > 0;
    return last.state == MEMBER_FAILED && !keeps_failing ? until_ms : 0;
}

static void emit(struct group *group, const struct shard *shard, const struct shard *before)
{
    static const enum group_event events[] = {[SHARD_FREE] = GROUP_SHARD_FREE,
                                              [SHARD_OWNED] = GROUP_SHARD_OWNED,
                                              [SHARD_REVOKING] = GROUP_SHARD_REVOKING};
    struct apply *apply = group->apply;
    struct group_shard_event *told = arena_alloc(apply->arena, sizeof *told);
    *told = (struct group_shard_event){group->name,  shard->owner,  shard->next, shard->number,
                                       shard->token, before->owner, before->next};
    event_add(apply, primitive_by_code(GROUP_CODE), (uint8_t)events[shard->state],
              arena_printf(apply->arena, "/groups/%.*s/shards/%llu", SLICE_ARGS(group->name),
                           (unsigned long long)shard->number),
              told, 0);
}

static void change(struct group *group, struct shard *shard, const struct shard *before)
{
    shard_put(group, shard, before);
    emit(group, shard, before);
}

/* `last` is the preferred next owner. */
static void set_free(struct group *group, struct shard *shard, struct slice last)
{
    struct shard before = *shard;
    shard->last = last;
    shard->owner = shard->next = slice_of(NULL, 0);
    shard->state = SHARD_FREE;
    change(group, shard, &before);
}

void shard_give(struct group *group, struct shard *shard, struct slice owner)
{
    struct shard before = *shard;
    shard->owner = owner;
    shard->next = shard->last = slice_of(NULL, 0);
    shard->state = SHARD_OWNED;
    shard->token = group->apply->index;
    change(group, shard, &before);
}

void shard_revoke(struct group *group, struct shard *shard, struct slice next)
{
    struct shard before = *shard;
    shard->next = next;
    shard->state = SHARD_REVOKING;
    change(group, shard, &before);
}

void shard_return_to(struct group *group, struct shard *shard)
{
    struct shard before = *shard;
    shard->next = slice_of(NULL, 0);
    shard->state = SHARD_OWNED;
    if (rule_holds(group->apply, RULE_SHARD_RETURNS)) shard->token = group->apply->index;
    change(group, shard, &before);
}

/* A new process has taken over the owner's ID. The shard keeps its state and gets a new token. */
static void renew(struct group *group, struct shard *shard)
{
    struct shard before = *shard;
    shard->token = group->apply->index;
    change(group, shard, &before);
}

void shards_sooner(struct group *group, uint64_t at_ms)
{
    if (!group->row.shards_timer_ms || at_ms < group->row.shards_timer_ms)
        group_set_timer(group, GROUP_WORK_SHARDS, at_ms);
}

/* Free shards that are no longer reserved are assigned immediately. */
void group_shards_look(struct group *group)
{
    uint64_t now_ms = group->apply->time_ms;
    if (!group->config.shards) return;
    bool fresh = !group->row.shards;
    if (fresh) shards_create(group);
    bool idle = group->row.shards_free && !group->row.shards_timer_ms;
    shards_sooner(group, fresh || idle ? now_ms : now_ms + group->config.rebalance_ms);
}

/* A revoking shard is meant for its next owner, and any other is reserved for a failed member. */
void group_shards_let_go(struct group *group, const struct member *member)
{
    struct key prefix = shard_owner_key(group->name, member->id);
    struct slice key, value;
    struct shard shard;
    uint64_t number, now_ms = group->apply->time_ms;
    if (!group->row.shards) return;
    while (rows_seek(group->apply->rows, key_slice(&prefix), &key, &value) &&
           slice_starts_with(key, key_slice(&prefix))) {
        key = slice_skip(key, prefix.size);
        CHECK(take_u64be(&key, &number) && shard_get(group, number, &shard));
        set_free(group, &shard, shard.state == SHARD_REVOKING ? shard.next : shard.owner);
        uint64_t waits_ms = shard_waits_until_ms(group, &shard);
        if (group->config.shards) shards_sooner(group, waits_ms ? waits_ms : now_ms);
    }
}

void group_shards_announce_end(struct group *group)
{
    struct shard shard;
    if (!rule_holds(group->apply, RULE_SHARDS_INDEXED)) return;
    for (uint64_t number = 0; number < group->row.shards; number++) {
        CHECK(shard_get(group, number, &shard));
        if (shard.state != SHARD_FREE)
            emit(group, &(struct shard){.number = number, .token = shard.token, .state = SHARD_FREE}, &shard);
    }
}

/* A shard that got its token in this entry cannot get another, so it stays free until the next entry. */
void group_shards_pass_on(struct group *group, const struct member *member)
{
    struct key from = shard_owner_key(group->name, member->id);
    const size_t head = from.size;
    struct slice key, value;
    struct shard shard;
    uint64_t number, now_ms = group->apply->time_ms;
    if (!group->row.shards) return;
    while (rows_next(group->apply->rows, &from, head, &key, &value)) {
        key = slice_skip(key, head);
        CHECK(take_u64be(&key, &number) && shard_get(group, number, &shard));
        if (shard.token == group->apply->index) {
            set_free(group, &shard, member->id);
            shards_sooner(group, now_ms);
        } else {
            renew(group, &shard);
        }
    }
}

void group_shards_return(struct group *group, const struct member *member)
{
    struct shard shard;
    if (!group->row.shards_free || !member_may_resume(group, member)) return;
    struct list meant = shards_meant_for(group, member->id);
    for (size_t i = 0; i < meant.count; i++) {
        CHECK(shard_get(group, ((const uint64_t *)meant.items)[i], &shard));
        if (shard.state == SHARD_FREE && shard.token != group->apply->index &&
            !shard_former_wait(group, shard.number))
            shard_give(group, &shard, member->id);
    }
}

void shard_pass_on(struct group *group, uint64_t number, struct slice id)
{
    struct shard shard;
    struct member heir;
    struct lease_row lease;
    CHECK(shard_get(group, number, &shard) && shard.state == SHARD_FREE);
    if (slice_equal(shard.last, id) && shard.token != group->apply->index && member_get(group, id, &heir) &&
        lease_get(group->apply, heir.lease, &lease) && !heir.draining && member_has_rights(group, &heir))
        shard_give(group, &shard, heir.id);
    shards_sooner(group, group->apply->time_ms);
}

void shard_hand_over(struct group *group, struct shard *shard)
{
    struct member next;
    uint64_t now_ms = group->apply->time_ms;
    bool there = member_get(group, shard->next, &next) && next.weight && member_may_work(group, &next) &&
                 member_has_rights(group, &next);
    if (there && shard->token != group->apply->index)
        shard_give(group, shard, next.id);
    else
        set_free(group, shard, slice_of(NULL, 0));
    bool more = shard->state == SHARD_OWNED && group->row.shards_moving;
    shards_sooner(group, more ? now_ms + ACK_PACE_MS : now_ms);
}
