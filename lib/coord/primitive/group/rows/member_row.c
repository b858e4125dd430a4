#include "coord/primitive/group/rows/member_row.h"

#include "base/check.h"
#include "coord/access/access_later.h"
#include "coord/budget.h"
#include "coord/level.h"
#include "coord/primitive/group/rows/member_condition.h"
#include "coord/primitive/group/rows/ranking.h"

static const struct field member_fields[] = {
    FIELD(1, TEXT, member, id, "id"),
    FIELD(2, TEXT, member, address, "address"),
    FIELD(3, TEXT, member, zone, "zone"),
    FIELD(4, TEXT, member, version, "version"),
    FIELD(5, JSON, member, meta, "meta"),
    FIELD(6, TEXTS, member, tags, "tags"),
    FIELD(7, UINT, member, weight, "weight"),
    FIELD(8, UINT, member, ttl_ms, "ttl_ms"),
    FIELD(9, UINT, member, state, "state"),
    FIELD(10, UINT, member, order, "order"),
    FIELD(11, UINT, member, token, "token"),
    FIELD(12, UINT, member, lease, "lease"),
    FIELD(13, UINT, member, joined_ms, "joined_ms"),
    FIELD(14, UINT, member, since_ms, "since_ms"),
    FIELD(15, CHOICE, member, health, "health", .choices = member_health_choices),
    FIELD(16, BOOL, member, draining, "draining"),
    FIELD(17, BOOL, member, guarded, "guarded"),
    FIELD(18, UINT, member, flaps, "flaps"),
    FIELD(19, UINT, member, flap_ms, "flap_ms"),
    FIELD(20, UINT, member, probation_ms, "probation_ms"),
    FIELD(21, UINT, member, ejected_ms, "ejected_ms"),
    FIELD(22, UINT, member, ejections, "ejections"),
    FIELD(23, UINT, member, timer_ms, "timer_ms"),
    FIELD(24, UINT, member, ejected_last_ms, "ejected_last_ms"),
    FIELD(25, UINT, member, half_open_ms, "half_open_ms"),
    FIELD(26, BOOL, member, eligible, "eligible"),
    FIELD(27, UINT, member, heard, "heard", .level = 3),
    FIELD(28, RECORD, member, caller, "caller", .record = &caller_record, .level = 5),
    FIELD(29, BOOL, member, withheld, "withheld", .level = 7),
    FIELD(30, BOOL, member, starting, "starting", .level = 7),
    FIELD(31, BOOL, member, stalled, "stalled", .level = 7),
    FIELD(32, UINT, member, sticky, "sticky", .level = 7),
    FIELD(33, LEASE, member, former_wait, "former_wait", .level = FORMER_LEVEL),
};
static const struct record member_record = RECORD("member_row", member, member_fields);

static struct key member_key(enum key_kind kind, struct slice group, struct slice id)
{
    struct key key = key_named(kind, group);
    key_bytes(&key, id);
    return key;
}

struct key member_state_key(struct slice group, const struct member *member)
{
    struct key key = key_named(KEY_MEMBER_STATE, group);
    key_byte(&key, (uint8_t)member->state);
    /* Departed members are deleted in this order, and those with a sticky drain are kept longest. */
    bool is_last = member->sticky && !member_is_up(member->state);
    key_number(&key, is_last ? member->order | 1ull << 63 : member->order);
    key_bytes(&key, member->id);
    return key;
}

static bool is_draining(const struct member *member)
{
    return member->state == MEMBER_ALIVE && member->draining;
}

bool member_get(struct group *group, struct slice id, struct member *member)
{
    struct key key = member_key(KEY_MEMBER, group->name, id);
    if (!row_get(group->apply, key_slice(&key), &member_record, member)) return false;
    member->counted_draining = is_draining(member);
    return true;
}

bool member_find(struct group *group, struct slice id, struct member *member)
{
    return member_get(group, id, member) && !member_is_forgotten(group, member);
}

bool member_brief(struct apply *apply, struct slice group, struct slice id, struct member *member)
{
    static const uint8_t fields[] = {8, 11, 12}; /* The numbers in member_fields. */
    uint64_t numbers[3];
    struct key key = member_key(KEY_MEMBER, group, id);
    struct slice row;
    if (!rows_get(apply->rows, key_slice(&key), &row)) return false;
    if (!record_numbers(row, fields, numbers, 3))
        fatal("the state is damaged: a row of a member cannot be read; restore this node from the others");
    *member = (struct member){.id = id, .ttl_ms = numbers[0], .token = numbers[1], .lease = numbers[2]};
    return true;
}

void member_put(struct group *group, struct member *member)
{
    struct key key = member_key(KEY_MEMBER, group->name, member->id);
    group->row.draining += is_draining(member);
    group->row.draining -= member->counted_draining;
    member->counted_draining = is_draining(member);
    group->row.eligible -= member->eligible;
    member->eligible = member_is_eligible(member, group->apply->time_ms);
    group->row.eligible += member->eligible;
    group->row.withheld -= member->withheld;
    member->withheld =
        member_is_withheld(member, group->apply->time_ms) && rule_holds(group->apply, RULE_MEMBERS_RANKED);
    group->row.withheld += member->withheld;
    group->changed = true;
    row_put(group->apply, key_slice(&key), &member_record, member);
}

void member_delete(struct group *group, struct member *member)
{
    struct key rows[] = {member_key(KEY_MEMBER, group->name, member->id),
                         member_key(KEY_MEMBER_PAST, group->name, member->id),
                         member_state_key(group->name, member)};
    CHECK(!member->lease && !member->timer_ms && group->row.counts[member->state]);
    for (size_t i = 0; i < 3; i++) CHECK(row_delete(group->apply, key_slice(&rows[i])));
    group->row.counts[member->state]--;
    group->changed = true;
}

struct key member_first(struct slice group, uint64_t state, struct slice cursor)
{
    struct key key = key_named(state ? KEY_MEMBER_STATE : KEY_MEMBER, group);
    if (state) key_byte(&key, (uint8_t)state);
    key_bytes(&key, cursor);
    return cursor.size ? key_after(key_slice(&key)) : key;
}

enum { ORDER_SIZE = 8 };

bool member_next_id(struct group *group, uint64_t state, struct key *from, struct slice *id)
{
    const size_t head = member_first(group->name, state, slice_of(NULL, 0)).size;
    struct slice key, value;
    if (!rows_next(group->apply->rows, from, head, &key, &value)) return false;
    *id = slice_skip(key, head + (state ? ORDER_SIZE : 0));
    return true;
}

bool member_next(struct group *group, uint64_t state, struct key *from, struct member *member)
{
    struct slice id;
    if (!member_next_id(group, state, from, &id)) return false;
    CHECK(member_get(group, arena_copy(group->apply->arena, id), member));
    budget_move(group->apply, MOVED_INSPECTED);
    return true;
}

bool member_next_of_all(struct apply *apply, struct key *from, struct slice *group, struct member *member)
{
    struct slice key;
    if (!row_next(apply, from, 1, &key, &member_record, member)) return false;
    key = arena_copy(apply->arena, slice_skip(key, 1));
    *group = slice_of(key.data, strnlen((const char *)key.data, key.size));
    return true;
}

struct slice member_path(struct apply *apply, struct slice group, struct slice id)
{
    uint8_t room[600];
    struct buffer path = BUFFER_ON(room);
    buffer_add_slice(&path, SLICE("/groups/"));
    buffer_add_slice(&path, group);
    buffer_add_slice(&path, SLICE("/members/"));
    buffer_add_slice(&path, id);
    struct slice copy = arena_copy(apply->arena, buffer_slice(&path));
    buffer_free(&path);
    return copy;
}

bool member_has_rights(const struct group *group, const struct member *member)
{
    if (!member->caller) return true;
    struct slice path = member_path(group->apply, group->name, member->id);
    struct caller caller = *member->caller;
    caller.refreshed = true;
    return !access_recheck(group->apply, &caller, MAY_USE, (struct list){&path, 1});
}
