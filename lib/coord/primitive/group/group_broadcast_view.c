/* Broadcasts as shown: one, with its acknowledgements; all; how many a member has not acknowledged. */
#include "coord/primitive/group/group_broadcast.h"
#include "coord/watch/watch.h"

enum { SHOWN_MAX = 1000 /* acknowledgements, members that are missing */, PERCENT = 100 };

/* --- what is answered --- */

struct acked {
    struct slice id;
    struct broadcast_ack ack;
};
static const struct field acked_fields[] = {
    FIELD(1, TEXT, acked, id, "id", .about = "ID of the member."),
    FIELD(2, TIME, acked, ack.at_ms, "at", .about = "Time of the acknowledgment."),
    FIELD(3, JSON, acked, ack.response, "response",
          .about = "JSON value that the member sent with its acknowledgment."),
};
static const struct record acked_record = RECORD("group_broadcast_acked", acked, acked_fields);

struct view {
    struct slice group, coverage;
    struct broadcast sent;
    uint64_t revision;
    struct list acks, missing;
};
static const struct field view_fields[] = {
    FIELD(1, NAME, view, group, "group", .about = "Name of the group."),
    FIELD(2, UINT, view, sent.number, "number",
          .about = "Number of the broadcast. Later broadcasts have higher numbers."),
    FIELD(3, TEXT, view, sent.name, "name", .about = "Name of the broadcast."),
    FIELD(4, JSON, view, sent.payload, "payload", .about = "Payload of the broadcast."),
    FIELD(
        5, CHOICE, view, sent.state, "state", .choices = broadcast_state_choices,
        .about =
            "Current state of the broadcast. `satisfied` means that enough recipients have acknowledged it."),
    FIELD(6, TIME, view, sent.sent_ms, "sent", .about = "Time at which the broadcast was sent."),
    FIELD(7, TIME, view, sent.ends_ms, "ends",
          .about = "Time at which the broadcast becomes `partial` or `expired` unless it is satisfied."),
    FIELD(8, UINT, view, sent.targeted, "targeted",
          .about = "Number of recipients, which are the matching members that were alive or suspect when it "
                   "was sent."),
    FIELD(9, UINT, view, sent.wanted, "wanted",
          .about = "Number of acknowledgments that satisfy the broadcast."),
    FIELD(10, UINT, view, sent.acked, "acked",
          .about = "Number of recipients that have acknowledged the broadcast."),
    FIELD(11, JSON, view, coverage, "coverage",
          .about = "Percentage of the recipients that have acknowledged the broadcast."),
    FIELD(12, LIST, view, acks, "acks", .record = &acked_record,
          .about = "The first 1,000 acknowledgments, ordered by member ID."),
    FIELD(13, TEXTS, view, missing, "missing",
          .about = "IDs of the first 1,000 recipients that have not acknowledged the broadcast."),
    FIELD(14, UINT, view, revision, "revision", .about = "Revision of the state that was read."),
};
const struct record group_broadcast_view_record = RECORD("group_broadcast", view, view_fields);

static struct slice percent_of(struct apply *apply, uint64_t part, uint64_t whole)
{
    uint64_t hundredths = whole ? part * PERCENT * PERCENT / whole : PERCENT * PERCENT;
    return arena_printf(apply->arena, "%llu.%02llu", (unsigned long long)(hundredths / PERCENT),
                        (unsigned long long)(hundredths % PERCENT));
}

static struct view view_of(struct group *group, const struct broadcast *broadcast)
{
    return (struct view){.group = group->name,
                         .coverage = percent_of(group->apply, broadcast->acked, broadcast->targeted),
                         .sent = *broadcast,
                         .revision = group->apply->index};
}

static void add_acks(struct group *group, struct view *view)
{
    struct apply *apply = group->apply;
    struct acked *acks = arena_alloc(apply->arena, SHOWN_MAX * sizeof *acks);
    struct slice *missing = arena_alloc(apply->arena, SHOWN_MAX * sizeof *missing);
    struct key from = broadcast_key(KEY_BROADCAST_ACK, group->name, view->sent.number);
    struct slice id;
    struct broadcast_ack ack;
    size_t acked = 0, missed = 0;
    while (broadcast_next_ack(group, view->sent.number, &from, &id, &ack)) {
        if (ack.at_ms && acked < SHOWN_MAX) acks[acked++] = (struct acked){id, ack};
        if (!ack.at_ms && missed < SHOWN_MAX) missing[missed++] = id;
    }
    view->acks = (struct list){acks, acked};
    view->missing = (struct list){missing, missed};
}

const void *broadcast_view(struct group *group, const struct broadcast *broadcast, bool with_acks)
{
    struct view *view = arena_alloc(group->apply->arena, sizeof *view);
    *view = view_of(group, broadcast);
    if (with_acks) add_acks(group, view);
    return view;
}

/* --- looking --- */

struct get_args {
    struct slice group;
    uint64_t number, wait_ms;
};
static const struct field get_fields[] = {
    FIELD(1, NAME, get_args, group, "group", .flags = FIELD_REQUIRED, .max = 255,
          .about = "Name of the group."),
    FIELD(2, UINT, get_args, number, "number", .flags = FIELD_REQUIRED,
          .about = "Number of the broadcast. Later broadcasts have higher numbers."),
    FIELD(3, DURATION, get_args, wait_ms, "wait", .max = 600000,
          .about = "How long to wait until the broadcast is no longer open. If it is still open by then, the "
                   "response is 304."),
};
const struct record group_broadcast_get_record = RECORD("group_broadcast_get", get_args, get_fields);

void group_broadcast_get(struct apply *apply, const void *arguments)
{
    const struct get_args *args = arguments;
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
    const struct get_args *args = arguments;
    watch_scope_add(request, arena, "/groups/",
                    arena_printf(arena, "%.*s/broadcasts/%llu", SLICE_ARGS(args->group),
                                 (unsigned long long)args->number),
                    false);
}

struct list_args {
    struct slice group, member;
};
static const struct field list_args_fields[] = {
    FIELD(1, NAME, list_args, group, "group", .flags = FIELD_REQUIRED, .max = 255,
          .about = "Name of the group."),
    FIELD(2, TEXT, list_args, member, "member", .max = GROUP_ID_MAX,
          .about = "List only the broadcasts that this member still has to acknowledge."),
};
const struct record group_broadcasts_args_record =
    RECORD("group_broadcasts_args", list_args, list_args_fields);

struct list_result {
    struct slice group;
    struct list broadcasts;
    uint64_t revision;
};
static const struct field list_fields[] = {
    FIELD(1, NAME, list_result, group, "group", .about = "Name of the group."),
    FIELD(2, LIST, list_result, broadcasts, "broadcasts", .record = &group_broadcast_view_record,
          .about = "The broadcasts, oldest first, without the contents of `acks` and `missing`."),
    FIELD(3, UINT, list_result, revision, "revision", .about = "Revision of the state that was read."),
};
const struct record group_broadcasts_record = RECORD("group_broadcasts", list_result, list_fields);

void group_broadcasts(struct apply *apply, const void *arguments)
{
    const struct list_args *args = arguments;
    struct group group;
    struct broadcast broadcast;
    if (!group_require(&group, apply, args->group)) return;
    struct list_result *result = arena_alloc(apply->arena, sizeof *result);
    struct view *views = arena_alloc(apply->arena, group.row.broadcasts * sizeof *views);
    struct key from = broadcast_key(KEY_BROADCAST, args->group, 0);
    *result = (struct list_result){args->group, {views, 0}, apply->index};
    while (broadcast_next(&group, &from, &broadcast)) {
        broadcast_preview(apply, &broadcast);
        if (!args->member.size || broadcast_waits_for(&group, broadcast.number, args->member))
            views[result->broadcasts.count++] = view_of(&group, &broadcast);
    }
    apply_answer(apply, OUTCOME_OK, &group_broadcasts_record, result);
}

uint64_t group_broadcasts_open(struct group *group, const struct member *member)
{
    uint64_t open = 0, number = member->heard;
    if (!group->row.broadcasts || group->row.broadcasts_end_ms <= group->apply->time_ms) return 0;
    for (; broadcast_asks_next(group, member, &number); number++) open++;
    return open;
}
