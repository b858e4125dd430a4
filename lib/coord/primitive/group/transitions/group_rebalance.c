#include "coord/primitive/group/transitions/group_rebalance.h"

#include "base/check.h"
#include "base/hash.h"
#include "coord/budget.h"
#include "coord/level.h"
#include "coord/primitive/group/rows/group_formers.h"
#include "coord/primitive/group/rows/group_row.h"
#include "coord/primitive/group/rows/member_row.h"
#include "coord/primitive/group/rows/ranking.h"
#include "coord/primitive/group/rows/shard_row.h"
#include "coord/primitive/group/transitions/group_shard.h"
#include "coord/thresholds.h"

enum {
    SCANNED_MAX = 10000, /* members among whom those that have shares are looked for */
    SLOTS = 2 * GROUP_SHARD_MEMBERS_MAX,
    NEXT_ENTRY_MS = 1, /* a timer of the entry's own time would come in the same entry */
};

struct share {
    struct slice id;
    uint64_t weight, quota, had, has;
    bool rounded_up;
};

struct piece {
    struct shard shard;
    struct share *share; /* of its holder; NULL: that one is not eligible */
    bool moves;
    bool
        is_blocked; /* It is free, but its former owner may still be working. It counts for its likely next owner. */
};

struct sharing {
    struct share shares[GROUP_SHARD_MEMBERS_MAX];
    struct share *slots[SLOTS]; /* a hash table by ID, with linear probing */
    size_t count, hint;         /* hint: nobody before it has room */
    uint64_t weight, changes;
    struct piece *pieces;
    bool makeshift; /* nobody is eligible: the shares are of those that are alive */
    bool denied;    /* A member was left out because it has lost its rights. */
    struct moves {  /* under way; from those that are to stay, and from those that are to go */
        uint64_t count;
        bool held_up; /* others, by the limit */
    } moves[2];
    uint64_t forgets_ms; /* when the first of them does not count any more; 0: none */
};

/* --- quotas --- */

static struct share **slot_of(struct sharing *sharing, struct slice id)
{
    size_t at = hash_bytes(HASH_BEGIN, id) % SLOTS;
    while (sharing->slots[at] && !slice_equal(sharing->slots[at]->id, id)) at = (at + 1) % SLOTS;
    return &sharing->slots[at];
}

/* May it have shards at all? */
static bool is_able(const struct member *member)
{
    return member->state == MEMBER_ALIVE && !member->draining && member->weight &&
           member->health != HEALTH_FAIL;
}

static void gather_members(struct group *group, struct sharing *sharing, enum standing worst)
{
    struct key from = member_first(group->name, MEMBER_ALIVE, slice_of(NULL, 0));
    struct member member;
    struct arena *arena = group->apply->arena, mark = *arena;
    for (int scanned = 0; scanned < SCANNED_MAX && sharing->count < GROUP_SHARD_MEMBERS_MAX &&
                          member_next(group, MEMBER_ALIVE, &from, &member);
         scanned++, arena_rewind(arena, mark)) {
        if (!is_able(&member)) continue;
        if (member_standing(&member, group->apply->time_ms) > worst) continue;
        if (!member_has_rights(group, &member)) {
            sharing->denied = true;
            continue;
        }
        *slot_of(sharing, member.id) = &sharing->shares[sharing->count];
        sharing->shares[sharing->count++] = (struct share){.id = member.id, .weight = member.weight};
        sharing->weight += member.weight;
        mark = *arena;
    }
}

static void gather(struct group *group, struct sharing *sharing)
{
    bool ranked = rule_holds(group->apply, RULE_MEMBERS_RANKED);
    if (group->row.eligible) gather_members(group, sharing, STANDING_FIT);
    bool nobody = !sharing->count && (ranked || !group->row.eligible || sharing->denied);
    sharing->makeshift = nobody && rule_holds(group->apply, RULE_SHARD_FALLBACK);
    if (sharing->makeshift && group->row.withheld) gather_members(group, sharing, STANDING_PROBATION);
    if (sharing->makeshift && !sharing->count) gather_members(group, sharing, STANDING_UP);
}

static struct share *share_of(struct sharing *sharing, struct slice id)
{
    return *slot_of(sharing, id);
}

/* Who has it, or gets it as soon as it is let go of. */
static struct slice holder_of(const struct shard *shard)
{
    return shard->state == SHARD_REVOKING ? shard->next : shard->owner;
}

static void load(struct group *group, struct sharing *sharing)
{
    budget_move(group->apply, group->row.shards * MOVED_INSPECTED);
    sharing->pieces = arena_alloc(group->apply->arena, group->row.shards * sizeof *sharing->pieces);
    for (uint64_t number = 0; number < group->row.shards; number++) {
        struct piece *piece = &sharing->pieces[number];
        CHECK(shard_get(group, number, &piece->shard));
        piece->is_blocked = piece->shard.state == SHARD_FREE && shard_former_wait(group, number);
        piece->share = share_of(sharing, piece->is_blocked ? piece->shard.last : holder_of(&piece->shard));
        if (piece->share) piece->share->had++;
    }
}

/* By weight, rounded down. What is left over goes one each to those that have more than that anyway, so that
 * nothing moves for its sake, then to the first. */
static void set_quotas(const struct group *group, struct sharing *sharing)
{
    uint64_t left = group->row.shards;
    for (size_t i = 0; i < sharing->count; i++) {
        struct share *share = &sharing->shares[i];
        share->quota = group->row.shards * share->weight / sharing->weight;
        left -= share->quota;
    }
    for (int round = 0; round < 2; round++)
        for (size_t i = 0; left && i < sharing->count; i++) {
            struct share *share = &sharing->shares[i];
            if (share->rounded_up || (round == 0 && share->had <= share->quota)) continue;
            share->rounded_up = true;
            share->quota++;
            left--;
        }
}

static struct share *with_room(struct sharing *sharing)
{
    for (; sharing->hint < sharing->count; sharing->hint++) {
        struct share *share = &sharing->shares[sharing->hint];
        if (share->has < share->quota) return share;
    }
    return NULL;
}

/* --- moves --- */

/* Its owner is up but is not to have it: it drains, is unhealthy, or has a weight of 0. */
static bool is_to_go(struct group *group, struct slice owner)
{
    struct member member;
    struct arena mark = *group->apply->arena;
    bool goes = !member_get(group, owner, &member) || member.draining || !member.weight ||
                (member.health == HEALTH_FAIL && rule_holds(group->apply, RULE_MEMBERS_RANKED));
    arena_rewind(group->apply->arena, mark);
    return goes;
}

/* What stays where it is fills the quotas first; false: this one is to move. */
static bool stays(struct group *group, const struct piece *piece, bool makeshift)
{
    const struct shard *shard = &piece->shard;
    struct share *share = piece->share;
    if (piece->is_blocked && share) share->has++;
    if (shard->state == SHARD_FREE) return piece->is_blocked;
    if (!share) return shard->state == SHARD_OWNED && !is_to_go(group, shard->owner);
    if (share->has >= share->quota && !makeshift) return false;
    share->has++;
    return true;
}

static struct share *choose(struct sharing *sharing, const struct shard *shard)
{
    struct share *last = share_of(sharing, shard->state == SHARD_REVOKING ? shard->owner : shard->last);
    return last && last->has < last->quota ? last : with_room(sharing);
}

/* Nobody is eligible: rather the one that had it, on probation as it may be, than nobody. */
static bool give_back(struct group *group, struct shard *shard)
{
    struct member last;
    bool can = member_get(group, shard->last, &last) && is_able(&last) && member_has_rights(group, &last);
    if (can) shard_give(group, shard, last.id);
    return can;
}

static void give_free(struct group *group, struct sharing *sharing, struct shard *shard)
{
    uint64_t waits_ms = shard_waits_until_ms(group, shard);
    struct share *share = waits_ms ? NULL : choose(sharing, shard);
    if (waits_ms) {
        shards_sooner(group, waits_ms);
    } else if (share) {
        share->has++;
        sharing->changes++;
        shard_give(group, shard, share->id);
    } else if (!sharing->count) {
        sharing->changes += give_back(group, shard);
    }
}

/* One token is one decision: what this very entry gave is asked for, or given back, by the next one. */
static bool is_fresh(struct group *group, const struct shard *shard)
{
    if (!rule_holds(group->apply, RULE_SHARD_ONCE_PER_ENTRY) || shard->token != group->apply->index)
        return false;
    shards_sooner(group, group->apply->time_ms + NEXT_ENTRY_MS);
    return true;
}

static struct moves *moves_of(struct group *group, struct sharing *sharing, const struct shard *shard)
{
    bool apart = rule_holds(group->apply, RULE_SHARD_MOVES_SPLIT);
    return &sharing->moves[apart && is_to_go(group, shard->owner)];
}

/* False: it was asked for so long ago that it does not. */
static bool counts(struct group *group, struct sharing *sharing, const struct shard *shard)
{
    uint64_t until_ms = shard->since_ms + group->config.ttl_ms;
    if (shard->state != SHARD_REVOKING) return false;
    if (!rule_holds(group->apply, RULE_SHARD_MOVES_EXPIRE)) return true;
    if (until_ms <= group->apply->time_ms) return false;
    if (!sharing->forgets_ms || until_ms < sharing->forgets_ms) sharing->forgets_ms = until_ms;
    return true;
}

static void count_moves(struct group *group, struct sharing *sharing)
{
    for (uint64_t number = 0; number < group->row.shards; number++) {
        const struct shard *shard = &sharing->pieces[number].shard;
        if (counts(group, sharing, shard)) moves_of(group, sharing, shard)->count++;
    }
}

static void ask_back(struct group *group, struct sharing *sharing, struct shard *shard)
{
    bool asked = shard->state == SHARD_REVOKING;
    struct moves *moves = moves_of(group, sharing, shard);
    if (is_fresh(group, shard)) return;
    if (!asked && moves->count >= group->config.move_limit) {
        moves->held_up = true;
        return;
    }
    struct share *share = choose(sharing, shard);
    if (!share) return;
    share->has++;
    sharing->changes++;
    moves->count -= counts(group, sharing, shard);
    if (asked && slice_equal(share->id, shard->owner))
        shard_return_to(group, shard);
    else
        shard_revoke(group, shard, share->id);
    moves->count += counts(group, sharing, shard);
}

static void move_all(struct group *group, struct sharing *sharing)
{
    for (uint64_t number = 0; number < group->row.shards && sharing->changes < thresholds.shard_moves;
         number++) {
        struct piece *piece = &sharing->pieces[number];
        if (!piece->moves) continue;
        if (piece->shard.state == SHARD_FREE)
            give_free(group, sharing, &piece->shard);
        else
            ask_back(group, sharing, &piece->shard);
    }
    /* The rest: also what the limit held up before some need not move after all. */
    bool more = sharing->changes == thresholds.shard_moves;
    for (int i = 0; i < 2; i++) {
        const struct moves *moves = &sharing->moves[i];
        more |= moves->held_up && moves->count < group->config.move_limit;
        if (moves->held_up && sharing->forgets_ms) shards_sooner(group, sharing->forgets_ms);
    }
    if (more) shards_sooner(group, group->apply->time_ms + NEXT_ENTRY_MS);
}

void group_shards_timer(struct apply *apply, struct slice name)
{
    struct group group;
    struct sharing *sharing = arena_alloc(apply->arena, sizeof *sharing);
    *sharing = (struct sharing){.count = 0};
    group_load(&group, apply, name);
    group.row.shards_timer_ms = 0;
    group.changed = true;
    shards_index_heirs(&group);
    gather(&group, sharing);
    load(&group, sharing);
    set_quotas(&group, sharing);
    count_moves(&group, sharing);
    for (uint64_t number = 0; number < group.row.shards; number++)
        sharing->pieces[number].moves = !stays(&group, &sharing->pieces[number], sharing->makeshift);
    move_all(&group, sharing);
    /* No entry tells the group when rights return. */
    if (sharing->denied && !sharing->count) shards_sooner(&group, apply->time_ms + GROUP_RECHECK_MS);
    group_save(&group);
}
