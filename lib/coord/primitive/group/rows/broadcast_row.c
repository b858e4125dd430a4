#include "coord/primitive/group/rows/broadcast_row.h"

#include "base/check.h"
#include "coord/primitive/group/rows/group_tags.h"

static const struct field row_fields[] = {
    FIELD(1, TEXT, broadcast, name, "name"),
    FIELD(2, JSON, broadcast, payload, "payload"),
    FIELD(3, TEXT, broadcast, zone, "zone"),
    FIELD(4, TEXT, broadcast, tag, "tag"),
    FIELD(5, UINT, broadcast, number, "number"),
    FIELD(6, CHOICE, broadcast, state, "state", .choices = broadcast_state_choices),
    FIELD(7, UINT, broadcast, sent_ms, "sent_ms"),
    FIELD(8, UINT, broadcast, ends_ms, "ends_ms"),
    FIELD(9, UINT, broadcast, done_ms, "done_ms"),
    FIELD(10, UINT, broadcast, targeted, "targeted"),
    FIELD(11, UINT, broadcast, wanted, "wanted"),
    FIELD(12, UINT, broadcast, acked, "acked"),
};
static const struct record row_record = RECORD("broadcast_row", broadcast, row_fields);

static const struct field ack_fields[] = {
    FIELD(1, UINT, broadcast_ack, at_ms, "at_ms"),
    FIELD(2, JSON, broadcast_ack, response, "response"),
};
static const struct record ack_record = RECORD("broadcast_ack_row", broadcast_ack, ack_fields);

struct key broadcast_key(enum key_kind kind, struct slice group, uint64_t number)
{
    struct key key = key_named(kind, group);
    key_number(&key, number);
    return key;
}

static struct key ack_key(struct slice group, uint64_t number, struct slice id)
{
    struct key key = broadcast_key(KEY_BROADCAST_ACK, group, number);
    key_bytes(&key, id);
    return key;
}

bool broadcast_get(struct group *group, uint64_t number, struct broadcast *broadcast)
{
    struct key key = broadcast_key(KEY_BROADCAST, group->name, number);
    return row_get(group->apply, key_slice(&key), &row_record, broadcast);
}

bool broadcast_ack_get(struct group *group, uint64_t number, struct slice id, struct broadcast_ack *ack)
{
    struct key key = ack_key(group->name, number, id);
    return row_get(group->apply, key_slice(&key), &ack_record, ack);
}

void broadcast_put(struct group *group, const struct broadcast *broadcast)
{
    struct key key = broadcast_key(KEY_BROADCAST, group->name, broadcast->number);
    row_put(group->apply, key_slice(&key), &row_record, broadcast);
}

void broadcast_ack_put(struct group *group, uint64_t number, struct slice id, const struct broadcast_ack *ack)
{
    struct key key = ack_key(group->name, number, id);
    row_put(group->apply, key_slice(&key), &ack_record, ack);
}

bool broadcast_next(struct group *group, struct key *from, struct broadcast *broadcast)
{
    const size_t head = key_named(KEY_BROADCAST, group->name).size;
    struct slice key;
    return row_next(group->apply, from, head, &key, &row_record, broadcast);
}

bool broadcast_next_ack(struct group *group, uint64_t number, struct key *from, struct slice *id,
                        struct broadcast_ack *ack)
{
    const size_t head = broadcast_key(KEY_BROADCAST_ACK, group->name, number).size;
    struct slice key;
    if (!row_next(group->apply, from, head, &key, &ack_record, ack)) return false;
    *id = arena_copy(group->apply->arena, slice_skip(key, head));
    return true;
}

bool broadcast_waits_for(struct group *group, uint64_t number, struct slice id)
{
    struct broadcast_ack ack;
    return broadcast_ack_get(group, number, id, &ack) && !ack.at_ms;
}

bool broadcast_asks_next(struct group *group, const struct member *member, uint64_t *number)
{
    struct key from = broadcast_key(KEY_BROADCAST, group->name, *number);
    const size_t head = from.size - sizeof *number;
    struct slice key, value;
    struct broadcast broadcast;
    while (rows_next(group->apply->rows, &from, head, &key, &value)) {
        struct slice rest = slice_skip(key, head);
        CHECK(take_u64be(&rest, number));
        if (broadcast_waits_for(group, *number, member->id) && broadcast_get(group, *number, &broadcast) &&
            broadcast.ends_ms > group->apply->time_ms)
            return true;
        ++*number;
    }
    return false;
}

uint64_t group_broadcasts_open(struct group *group, const struct member *member)
{
    uint64_t open = 0, number = member->heard;
    if (!group->row.broadcasts || group->row.broadcasts_end_ms <= group->apply->time_ms) return 0;
    for (; broadcast_asks_next(group, member, &number); number++) open++;
    return open;
}

struct slice broadcast_timer_tag(struct group *group, uint64_t number)
{
    struct key rest;
    rest.size = 0;
    key_number(&rest, number);
    return group_work_tag(group->apply, GROUP_WORK_BROADCAST, group->name, key_slice(&rest));
}

void broadcast_delete(struct group *group, const struct broadcast *broadcast)
{
    struct key from = broadcast_key(KEY_BROADCAST_ACK, group->name, broadcast->number),
               row = broadcast_key(KEY_BROADCAST, group->name, broadcast->number);
    struct slice id;
    struct broadcast_ack ack;
    struct arena mark = *group->apply->arena;
    while (broadcast_next_ack(group, broadcast->number, &from, &id, &ack)) {
        struct key key = ack_key(group->name, broadcast->number, id);
        CHECK(row_delete(group->apply, key_slice(&key)));
        arena_rewind(group->apply->arena, mark);
    }
    CHECK(row_delete(group->apply, key_slice(&row)) && group->row.broadcasts);
    group->row.broadcasts--;
    group->row.targets -= broadcast->targeted;
    group->changed = true;
}
