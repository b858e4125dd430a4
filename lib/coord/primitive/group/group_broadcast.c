/* Broadcasts: something is told to the members that are up, and each acknowledges it. To whom it goes is
 * decided when it is sent. Members hear of it by watching the group, or by asking for what they have not
 * acknowledged; so it is delivered at least once, in order. The last GROUP_BROADCASTS_KEPT of a group are
 * kept, fewer when they were for very many members.
 *
 * Invariants: 1. a broadcast has as many KEY_BROADCAST_ACK rows as `targeted` says, `acked` of them with a
 * time. 2. one that is open has its timer. 3. the group's row counts the broadcasts and the targets of all.
 */
#include "base/check.h"
#include "coord/legacy/details.h"
#include "coord/level.h"
#include "coord/primitive/group/group_broadcast.h"
#include "coord/background/due.h"

enum {
    TARGETS_MAX = 10000,
    TARGETS_KEPT_MAX = 3 * TARGETS_MAX, /* rows of acknowledgements of a group: they go in one entry */
    PERCENT = 100,
    TIMEOUT_MAX_MS = 24 * 3600 * 1000,
    TIMEOUT_MS = 60 * 1000
};
const char *const broadcast_state_choices[] = {"open", "satisfied", "partial", "expired", NULL};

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

/* --- rows --- */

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

/* Reads the row of one recipient. Returns false if the member is not a recipient. */
static bool broadcast_ack_get(struct group *group, uint64_t number, struct slice id,
                              struct broadcast_ack *ack)
{
    struct key key = ack_key(group->name, number, id);
    return row_get(group->apply, key_slice(&key), &ack_record, ack);
}

static void broadcast_put(struct group *group, const struct broadcast *broadcast)
{
    struct key key = broadcast_key(KEY_BROADCAST, group->name, broadcast->number);
    row_put(group->apply, key_slice(&key), &row_record, broadcast);
}

static void broadcast_ack_put(struct group *group, uint64_t number, struct slice id,
                              const struct broadcast_ack *ack)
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

static struct slice broadcast_timer_tag(struct group *group, uint64_t number)
{
    struct key rest;
    rest.size = 0;
    key_number(&rest, number);
    return group_work_tag(group->apply, GROUP_WORK_BROADCAST, group->name, key_slice(&rest));
}

/* --- events --- */

struct broadcast_event {
    struct slice group, name, payload, zone, tag;
    uint64_t number, state, targeted, acked;
};
static const struct field event_fields[] = {
    FIELD(1, TEXT, broadcast_event, group, "group", .about = "Name of the group."),
    FIELD(2, UINT, broadcast_event, number, "number", .about = "Number of the broadcast."),
    FIELD(3, TEXT, broadcast_event, name, "name",
          .about = "Name of the broadcast, which tells members what it is about."),
    FIELD(4, JSON, broadcast_event, payload, "payload", .about = "Any JSON value for the recipients."),
    FIELD(5, TEXT, broadcast_event, zone, "zone", .flags = FIELD_NULL,
          .about = "Zone to which the broadcast is restricted."),
    FIELD(6, TEXT, broadcast_event, tag, "tag", .flags = FIELD_NULL,
          .about = "Tag that a member must have to receive the broadcast."),
    FIELD(7, CHOICE, broadcast_event, state, "state", .choices = broadcast_state_choices,
          .about = "Current state of the broadcast."),
    FIELD(8, UINT, broadcast_event, targeted, "targeted", .about = "Number of recipients."),
    FIELD(9, UINT, broadcast_event, acked, "acked",
          .about = "Number of recipients that have acknowledged the broadcast."),
};
const struct record group_broadcast_event_record =
    RECORD("group_broadcast_event", broadcast_event, event_fields);

static void emit(struct group *group, const struct broadcast *broadcast, enum group_event event)
{
    struct apply *apply = group->apply;
    struct broadcast_event *told = arena_alloc(apply->arena, sizeof *told);
    *told = (struct broadcast_event){.group = group->name,
                                     .name = broadcast->name,
                                     .zone = broadcast->zone,
                                     .tag = broadcast->tag,
                                     .number = broadcast->number,
                                     .state = broadcast->state,
                                     .targeted = broadcast->targeted,
                                     .acked = broadcast->acked};
    if (event == GROUP_BROADCAST_SENT) told->payload = broadcast->payload;
    event_add(apply, primitive_by_code(GROUP_CODE), (uint8_t)event,
              arena_printf(apply->arena, "/groups/%.*s/broadcasts/%llu", SLICE_ARGS(group->name),
                           (unsigned long long)broadcast->number),
              told, 0);
}

/* --- sending --- */

struct send_args {
    struct slice group, name, payload, zone, tag;
    uint64_t timeout_ms, percent, count;
};
static const struct field send_fields[] = {
    FIELD(1, NAME, send_args, group, "group", .flags = FIELD_REQUIRED, .max = 255,
          .about = "Name of the group."),
    FIELD(2, NAME, send_args, name, "name", .flags = FIELD_REQUIRED, .max = 255,
          .about = "Name of the broadcast, which tells members what it is about."),
    FIELD(3, JSON, send_args, payload, "payload", .max = GROUP_BROADCAST_MAX,
          .about = "Any JSON value for the recipients."),
    FIELD(4, TEXT, send_args, zone, "zone", .max = 64, .about = "Zone to which the broadcast is restricted."),
    FIELD(5, TEXT, send_args, tag, "tag", .max = 255,
          .about = "Tag that a member must have to receive the broadcast."),
    FIELD(6, DURATION, send_args, timeout_ms, "timeout", .min = 100, .max = TIMEOUT_MAX_MS,
          .initial = TIMEOUT_MS, .about = "How long the recipients have to acknowledge the broadcast."),
    FIELD(7, UINT, send_args, percent, "percent", .min = 1, .max = PERCENT, .initial = PERCENT,
          .about =
              "Percentage of the recipients that must acknowledge the broadcast for it to be satisfied."),
    FIELD(8, UINT, send_args, count, "count", .max = TARGETS_MAX,
          .about = "Number of acknowledgments that satisfy the broadcast. If set, it replaces `percent`."),
};
const struct record group_broadcast_record = RECORD("group_broadcast_args", send_args, send_fields);

static bool is_target(const struct member *member, const struct send_args *args)
{
    const struct slice *tags = member->tags.items;
    if (args->zone.size && !slice_equal(member->zone, args->zone)) return false;
    for (size_t i = 0; args->tag.size && i < member->tags.count; i++)
        if (slice_equal(tags[i], args->tag)) return true;
    return !args->tag.size;
}

static uint64_t add_recipients(struct group *group, const struct send_args *args, uint64_t number)
{
    static const uint64_t states[] = {MEMBER_ALIVE, MEMBER_SUSPECT};
    uint64_t targeted = 0;
    struct member member;
    for (size_t i = 0; i < 2; i++) {
        struct key from = member_first(group->name, states[i], slice_of(NULL, 0));
        for (struct arena mark = *group->apply->arena; member_next(group, states[i], &from, &member);
             arena_rewind(group->apply->arena, mark)) {
            if (!is_target(&member, args)) continue;
            broadcast_ack_put(group, number, member.id, &(struct broadcast_ack){0});
            targeted++;
        }
    }
    return targeted;
}

static void broadcast_delete(struct group *group, const struct broadcast *broadcast)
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

static void forget(struct group *group, struct broadcast *broadcast)
{
    if (broadcast->state == BROADCAST_OPEN) { /* who waits for its end need not wait longer */
        timer_clear(group->apply, broadcast->ends_ms, GROUP_CODE,
                    broadcast_timer_tag(group, broadcast->number));
        broadcast->state = broadcast->acked ? BROADCAST_PARTIAL : BROADCAST_EXPIRED;
        emit(group, broadcast, GROUP_BROADCAST_DONE);
    }
    broadcast_delete(group, broadcast);
}

static void end(struct group *group, struct broadcast *broadcast, enum broadcast_state state)
{
    broadcast->state = state;
    broadcast->done_ms = group->apply->time_ms;
    broadcast_put(group, broadcast);
    emit(group, broadcast, GROUP_BROADCAST_DONE);
}

/* Nobody is left who could acknowledge it; `count` may ask for more than there are. */
static bool is_exhausted(const struct group *group, const struct broadcast *broadcast)
{
    return broadcast->acked == broadcast->targeted && rule_holds(group->apply, RULE_BROADCASTS_END);
}

static enum broadcast_state unsatisfied(const struct broadcast *broadcast)
{
    return broadcast->acked ? BROADCAST_PARTIAL : BROADCAST_EXPIRED;
}

bool broadcast_preview(struct apply *apply, struct broadcast *broadcast)
{
    if (broadcast->state != BROADCAST_OPEN || !due_has_passed(apply, broadcast->ends_ms)) return false;
    broadcast->state = unsatisfied(broadcast);
    broadcast->done_ms = broadcast->ends_ms;
    return true;
}

static struct broadcast broadcast_send(struct group *group, const struct send_args *args)
{
    struct apply *apply = group->apply;
    struct key from = broadcast_key(KEY_BROADCAST, group->name, 0);
    struct broadcast oldest;
    struct broadcast broadcast = {.name = args->name,
                                  .payload = args->payload,
                                  .zone = args->zone,
                                  .tag = args->tag,
                                  .number = apply->index,
                                  .state = BROADCAST_OPEN,
                                  .sent_ms = apply->time_ms,
                                  .ends_ms = apply->time_ms + args->timeout_ms};
    uint64_t most = group->row.counts[MEMBER_ALIVE] + group->row.counts[MEMBER_SUSPECT];
    while ((group->row.broadcasts >= GROUP_BROADCASTS_KEPT || group->row.targets + most > TARGETS_KEPT_MAX) &&
           broadcast_next(group, &from, &oldest))
        forget(group, &oldest);
    broadcast.targeted = add_recipients(group, args, broadcast.number);
    broadcast.wanted =
        args->count ? args->count : (broadcast.targeted * args->percent + PERCENT - 1) / PERCENT;
    group->row.broadcasts++;
    group->row.targets += broadcast.targeted;
    if (broadcast.ends_ms > group->row.broadcasts_end_ms) group->row.broadcasts_end_ms = broadcast.ends_ms;
    group->changed = true;
    broadcast_put(group, &broadcast);
    emit(group, &broadcast, GROUP_BROADCAST_SENT);
    if (!broadcast.wanted)
        end(group, &broadcast, BROADCAST_SATISFIED); /* for nobody */
    else if (is_exhausted(group, &broadcast))
        end(group, &broadcast, unsatisfied(&broadcast));
    else
        timer_set(apply, broadcast.ends_ms, GROUP_CODE, broadcast_timer_tag(group, broadcast.number));
    return broadcast;
}

void group_broadcast(struct apply *apply, const void *arguments)
{
    const struct send_args *args = arguments;
    struct group group;
    struct broadcast broadcast;
    group_load(&group, apply, args->group);
    if (!group.exists) {
        group_refuse(&group, NULL, OUTCOME_GROUP_NOT_FOUND, slice_of(NULL, 0));
    } else if (group.row.counts[MEMBER_ALIVE] + group.row.counts[MEMBER_SUSPECT] > TARGETS_MAX) {
        group_refuse(
            &group, NULL, OUTCOME_SENSELESS,
            slice_text(DETAIL(apply, OLD_BROADCAST_SIZE,
                              "broadcasts are limited to groups with at most 10,000 alive or suspect "
                              "members; for a larger group, write a key that the members watch")));
    } else if (broadcast_get(&group, apply->index, &broadcast)) {
        group_refuse(&group, NULL, OUTCOME_SENSELESS,
                     slice_text(DETAIL(
                         apply, OLD_BROADCAST_TWICE,
                         "a transaction can send only one broadcast per group; send the others separately")));
    } else {
        broadcast = broadcast_send(&group, args);
        apply_answer(apply, OUTCOME_CREATED, &group_broadcast_view_record,
                     broadcast_view(&group, &broadcast, true));
    }
    group_save(&group);
}

void group_broadcasts_forget(struct group *group)
{
    struct key from = broadcast_key(KEY_BROADCAST, group->name, 0);
    struct broadcast broadcast;
    while (broadcast_next(group, &from, &broadcast)) forget(group, &broadcast);
}

void group_broadcast_timer(struct apply *apply, struct slice name, struct slice rest)
{
    struct group group;
    struct broadcast broadcast;
    uint64_t number;
    group_load(&group, apply, name);
    CHECK(take_u64be(&rest, &number) && broadcast_get(&group, number, &broadcast) &&
          broadcast.state == BROADCAST_OPEN);
    end(&group, &broadcast, unsatisfied(&broadcast));
}

void group_broadcasts_check(struct group *group, struct group_totals *totals)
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

/* --- acknowledging --- */

struct ack_args {
    struct slice group, member, response;
    uint64_t number, token;
};
static const struct field ack_args_fields[] = {
    FIELD(1, NAME, ack_args, group, "group", .flags = FIELD_REQUIRED, .max = 255,
          .about = "Name of the group."),
    FIELD(2, UINT, ack_args, number, "number", .flags = FIELD_REQUIRED, .about = "Number of the broadcast."),
    FIELD(3, NAME, ack_args, member, "member", .flags = FIELD_REQUIRED, .max = GROUP_ID_MAX,
          .about = "ID of the member that acknowledges the broadcast."),
    FIELD(4, UINT, ack_args, token, "token", .flags = FIELD_REQUIRED,
          .about = "Fencing token of the membership, as returned by the join."),
    FIELD(5, JSON, ack_args, response, "response", .max = GROUP_RESPONSE_MAX,
          .about = "Any JSON value for the sender."),
};
const struct record group_broadcast_ack_record = RECORD("group_broadcast_ack", ack_args, ack_args_fields);

static void broadcast_acknowledge(struct group *group, struct broadcast *broadcast, struct broadcast_ack *ack,
                                  const struct ack_args *args)
{
    if (broadcast_preview(group->apply, broadcast)) {
        timer_clear(group->apply, broadcast->ends_ms, GROUP_CODE,
                    broadcast_timer_tag(group, broadcast->number));
        end(group, broadcast, unsatisfied(broadcast));
    }
    if (!ack->at_ms) {
        *ack = (struct broadcast_ack){group->apply->time_ms, args->response};
        broadcast_ack_put(group, args->number, args->member, ack);
        broadcast->acked++;
        bool satisfied = broadcast->acked >= broadcast->wanted;
        if (broadcast->state == BROADCAST_OPEN && (satisfied || is_exhausted(group, broadcast))) {
            timer_clear(group->apply, broadcast->ends_ms, GROUP_CODE,
                        broadcast_timer_tag(group, broadcast->number));
            end(group, broadcast, satisfied ? BROADCAST_SATISFIED : unsatisfied(broadcast));
        } else {
            broadcast_put(group, broadcast);
        }
    }
}

/* Its heartbeats look at none before that one any more. */
static void broadcast_advance_cursor(struct group *group, struct member *member)
{
    uint64_t number = member->heard;
    if (!rule_holds(group->apply, RULE_BROADCAST_CURSOR)) return; /* the row has no place for it */
    broadcast_asks_next(group, member, &number);
    if (number == member->heard) return;
    member->heard = number;
    member_put(group, member);
}

void group_broadcast_ack(struct apply *apply, const void *arguments)
{
    const struct ack_args *args = arguments;
    struct group group;
    struct member member;
    struct broadcast broadcast;
    struct broadcast_ack ack;
    group_load(&group, apply, args->group);
    if (!group_member_holds(&group, args->member, args->token, &member)) return;
    if (!broadcast_get(&group, args->number, &broadcast)) {
        group_refuse(&group, &member, OUTCOME_BROADCAST_NOT_FOUND, slice_of(NULL, 0));
    } else if (!broadcast_ack_get(&group, args->number, args->member, &ack)) {
        group_refuse(&group, &member, OUTCOME_NOT_TARGETED, slice_of(NULL, 0));
    } else {
        broadcast_acknowledge(&group, &broadcast, &ack, args);
        apply_answer(apply, OUTCOME_OK, &group_broadcast_view_record,
                     broadcast_view(&group, &broadcast, false));
        broadcast_advance_cursor(&group, &member);
        group_save(&group);
    }
}
