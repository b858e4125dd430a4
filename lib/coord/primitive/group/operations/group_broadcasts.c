#include "coord/primitive/group/operations/group_broadcasts.h"

#include "coord/legacy/details.h"
#include "coord/primitive/group/contract/group_arguments.h"
#include "coord/primitive/group/contract/group_views.h"
#include "coord/primitive/group/operations/group_response.h"
#include "coord/primitive/group/rows/broadcast_row.h"
#include "coord/primitive/group/rows/group_row.h"
#include "coord/primitive/group/transitions/group_broadcast.h"
#include "coord/watch/watch.h"

enum {
    SHOWN_MAX = 1000, /* For `acks`, and for `missing`. */
    PERCENT = 100,
};

/* --- views --- */

static struct slice percent_of(struct apply *apply, uint64_t part, uint64_t whole)
{
    uint64_t hundredths = whole ? part * PERCENT * PERCENT / whole : (uint64_t)PERCENT * PERCENT;
    return arena_printf(apply->arena, "%llu.%02llu", (unsigned long long)(hundredths / PERCENT),
                        (unsigned long long)(hundredths % PERCENT));
}

static struct group_broadcast_view view_of(struct group *group, const struct broadcast *broadcast)
{
    return (struct group_broadcast_view){.group = group->name,
                                         .coverage =
                                             percent_of(group->apply, broadcast->acked, broadcast->targeted),
                                         .sent = *broadcast,
                                         .revision = group->apply->index};
}

static void add_acks(struct group *group, struct group_broadcast_view *view)
{
    struct apply *apply = group->apply;
    struct group_broadcast_acked *acks = arena_alloc(apply->arena, SHOWN_MAX * sizeof *acks);
    struct slice *missing = arena_alloc(apply->arena, SHOWN_MAX * sizeof *missing);
    struct key from = broadcast_key(KEY_BROADCAST_ACK, group->name, view->sent.number);
    struct slice id;
    struct broadcast_ack ack;
    size_t acked = 0, missed = 0;
    while (broadcast_next_ack(group, view->sent.number, &from, &id, &ack)) {
        if (ack.at_ms && acked < SHOWN_MAX) acks[acked++] = (struct group_broadcast_acked){id, ack};
        if (!ack.at_ms && missed < SHOWN_MAX) missing[missed++] = id;
    }
    view->acks = (struct list){acks, acked};
    view->missing = (struct list){missing, missed};
}

static const void *broadcast_view(struct group *group, const struct broadcast *broadcast, bool with_acks)
{
    struct group_broadcast_view *view = arena_alloc(group->apply->arena, sizeof *view);
    *view = view_of(group, broadcast);
    if (with_acks) add_acks(group, view);
    return view;
}

/* --- operations --- */

void group_broadcast_get(struct apply *apply, const void *arguments)
{
    const struct group_broadcast_get_args *args = arguments;
    struct group group;
    struct broadcast broadcast;
    if (!group_require(&group, apply, args->group)) return;
    if (!broadcast_get(&group, args->number, &broadcast)) {
        group_refuse(&group, NULL, OUTCOME_BROADCAST_NOT_FOUND, slice_of(NULL, 0));
        return;
    }
    broadcast_preview(apply, &broadcast);
    apply_answer(apply, args->wait_ms && broadcast.state == BROADCAST_OPEN ? OUTCOME_UNCHANGED : OUTCOME_OK,
                 &group_broadcast_view_record, broadcast_view(&group, &broadcast, true));
}

void group_broadcast_watch(struct arena *arena, const void *arguments, struct watch_request *request)
{
    const struct group_broadcast_get_args *args = arguments;
    watch_scope_add(request, arena, "/groups/",
                    arena_printf(arena, "%.*s/broadcasts/%llu", SLICE_ARGS(args->group),
                                 (unsigned long long)args->number),
                    false);
}

void group_broadcasts(struct apply *apply, const void *arguments)
{
    const struct group_broadcasts_args *args = arguments;
    struct group group;
    struct broadcast broadcast;
    if (!group_require(&group, apply, args->group)) return;
    struct group_broadcasts *result = arena_alloc(apply->arena, sizeof *result);
    struct group_broadcast_view *views = arena_alloc(apply->arena, group.row.broadcasts * sizeof *views);
    struct key from = broadcast_key(KEY_BROADCAST, args->group, 0);
    *result = (struct group_broadcasts){args->group, {views, 0}, apply->index};
    while (broadcast_next(&group, &from, &broadcast)) {
        broadcast_preview(apply, &broadcast);
        if (!args->member.size || broadcast_waits_for(&group, broadcast.number, args->member))
            views[result->broadcasts.count++] = view_of(&group, &broadcast);
    }
    apply_answer(apply, OUTCOME_OK, &group_broadcasts_record, result);
}

void group_broadcast(struct apply *apply, const void *arguments)
{
    const struct group_broadcast_args *args = arguments;
    struct group group;
    struct broadcast broadcast;
    group_load(&group, apply, args->group);
    if (!group.exists) {
        group_refuse(&group, NULL, OUTCOME_GROUP_NOT_FOUND, slice_of(NULL, 0));
    } else if (group.row.counts[MEMBER_ALIVE] + group.row.counts[MEMBER_SUSPECT] > GROUP_RECIPIENTS_MAX) {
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
    } else if (!broadcast_fits(&group)) {
        group_refuse(&group, NULL, OUTCOME_GROUP_FULL,
                     SLICE("the group has too many open broadcasts; retry when one has been acknowledged or "
                           "has reached its timeout"));
    } else {
        broadcast = broadcast_send(&group, args);
        apply_answer(apply, OUTCOME_CREATED, &group_broadcast_view_record,
                     broadcast_view(&group, &broadcast, true));
    }
    group_save(&group);
}

void group_broadcast_ack(struct apply *apply, const void *arguments)
{
    const struct group_broadcast_ack_args *args = arguments;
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
