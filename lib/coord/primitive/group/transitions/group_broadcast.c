#include "coord/primitive/group/transitions/group_broadcast.h"

#include "base/check.h"
#include "coord/background/due.h"
#include "coord/level.h"
#include "coord/primitive/group/contract/group_events.h"
#include "coord/primitive/group/rows/broadcast_row.h"
#include "coord/primitive/group/rows/group_row.h"
#include "coord/primitive/group/rows/member_row.h"

enum { PERCENT = 100 };
/* A group's recipient rows must be deletable in one entry. */
enum { TARGETS_KEPT_MAX = 3 * GROUP_RECIPIENTS_MAX };

static void emit(struct group *group, const struct broadcast *broadcast, enum group_event event)
{
    struct apply *apply = group->apply;
    struct group_broadcast_event *told = arena_alloc(apply->arena, sizeof *told);
    *told = (struct group_broadcast_event){.group = group->name,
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

static bool is_target(const struct member *member, const struct group_broadcast_args *args)
{
    const struct slice *tags = member->tags.items;
    if (args->zone.size && !slice_equal(member->zone, args->zone)) return false;
    for (size_t i = 0; args->tag.size && i < member->tags.count; i++)
        if (slice_equal(tags[i], args->tag)) return true;
    return !args->tag.size;
}

static uint64_t add_recipients(struct group *group, const struct group_broadcast_args *args, uint64_t number)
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

static void forget(struct group *group, struct broadcast *broadcast)
{
    if (broadcast->state == BROADCAST_OPEN) { /* Clients may be waiting for its end. */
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

/* Whether all recipients have acknowledged. `count` may exceed their number. */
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

static bool is_full(const struct group_row *row)
{
    uint64_t most = row->counts[MEMBER_ALIVE] + row->counts[MEMBER_SUSPECT];
    return row->broadcasts >= GROUP_BROADCASTS_KEPT || row->targets + most > TARGETS_KEPT_MAX;
}

static bool must_stay(struct apply *apply, const struct broadcast *broadcast)
{
    return broadcast->state == BROADCAST_OPEN && rule_holds(apply, RULE_OPEN_BROADCASTS_KEPT) &&
           !due_has_passed(apply, broadcast->ends_ms);
}

bool broadcast_fits(struct group *group)
{
    struct key from = broadcast_key(KEY_BROADCAST, group->name, 0);
    struct group_row rest = group->row;
    struct broadcast each;
    if (!rule_holds(group->apply, RULE_OPEN_BROADCASTS_KEPT)) return true;
    while (is_full(&rest) && broadcast_next(group, &from, &each)) {
        if (must_stay(group->apply, &each)) continue;
        rest.broadcasts--;
        rest.targets -= each.targeted;
    }
    return !is_full(&rest);
}

struct broadcast broadcast_send(struct group *group, const struct group_broadcast_args *args)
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
    while (is_full(&group->row) && broadcast_next(group, &from, &oldest))
        if (!must_stay(apply, &oldest)) forget(group, &oldest);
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
        end(group, &broadcast, BROADCAST_SATISFIED); /* It has no recipients. */
    else if (is_exhausted(group, &broadcast))
        end(group, &broadcast, unsatisfied(&broadcast));
    else
        timer_set(apply, broadcast.ends_ms, GROUP_CODE, broadcast_timer_tag(group, broadcast.number));
    return broadcast;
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

void broadcast_acknowledge(struct group *group, struct broadcast *broadcast, struct broadcast_ack *ack,
                           const struct group_broadcast_ack_args *args)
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

void broadcast_advance_cursor(struct group *group, struct member *member)
{
    uint64_t number = member->heard;
    if (!rule_holds(group->apply, RULE_BROADCAST_CURSOR)) return; /* The row has no field for it. */
    broadcast_asks_next(group, member, &number);
    if (number == member->heard) return;
    member->heard = number;
    member_put(group, member);
}
