#include "coord/primitive/group/rows/group_past.h"

#include "base/buffer.h"
#include "base/check.h"
#include "coord/wall_time.h"

enum { DAY_MS = 24 * 3600 * 1000 };

static const struct field transition_fields[] = {
    FIELD(1, UINT, transition, at_ms, "at_ms"),
    FIELD(2, UINT, transition, from, "from"),
    FIELD(3, UINT, transition, to, "to"),
    FIELD(4, CHOICE, transition, reason, "reason", .choices = member_reason_choices),
};
static const struct record transition_record = RECORD("transition_row", transition, transition_fields);

static const struct field day_fields[] = {
    FIELD(1, UINT, member_day, day, "day"),
    FIELD(2, UINT, member_day, up_ms, "up_ms"),
    FIELD(3, UINT, member_day, down_ms, "down_ms"),
    FIELD(4, UINT, member_day, failures, "failures"),
};
static const struct record day_record = RECORD("member_day_row", member_day, day_fields);

struct kept {
    struct member_past sums;                 /* Its lists are not set. */
    struct slice transitions, changes, days; /* newest first, each item behind its size */
};
static const struct field kept_fields[] = {
    FIELD(1, UINT, kept, sums.first_ms, "first_ms"),
    FIELD(2, UINT, kept, sums.up_ms, "up_ms"),
    FIELD(3, UINT, kept, sums.down_ms, "down_ms"),
    FIELD(4, UINT, kept, sums.guarded_ms, "guarded_ms"),
    FIELD(5, UINT, kept, sums.failures, "failures"),
    FIELD(6, UINT, kept, sums.recoveries, "recoveries"),
    FIELD(7, UINT, kept, sums.longest_down_ms, "longest_down_ms"),
    FIELD(8, BYTES, kept, transitions, "transitions"),
    FIELD(9, BYTES, kept, days, "days"),
    FIELD(10, BYTES, kept, changes, "changes", .level = 3),
};
static const struct record kept_record = RECORD("member_past_row", kept, kept_fields);

static struct key past_key(const struct group *group, struct slice id)
{
    struct key key = key_named(KEY_MEMBER_PAST, group->name);
    key_bytes(&key, id);
    return key;
}

static struct kept kept_of(struct group *group, struct slice id)
{
    struct kept kept;
    struct key key = past_key(group, id);
    return row_get(group->apply, key_slice(&key), &kept_record, &kept) ? kept : (struct kept){0};
}

/* --- lists --- */

static struct slice take_item(struct slice *items)
{
    struct slice item;
    if (!take_sized(items, &item))
        fatal("the state is damaged: a row of a member's history cannot be read; restore this node from the "
              "others");
    return item;
}

static void take(struct apply *apply, struct slice *items, const struct record *record, void *data)
{
    if (!record_decode(record, data, take_item(items), apply->arena))
        fatal("the state is damaged: a row of kind '%c' is no %s; restore this node from the others",
              KEY_MEMBER_PAST, record->name);
}

static void add(struct buffer *items, const struct record *record, const void *data)
{
    struct buffer item = {0};
    record_encode(record, data, &item);
    buffer_add_sized(items, buffer_slice(&item));
    buffer_free(&item);
}

/* The first of the items, `max` at most. */
static struct slice newest(struct slice items, size_t max)
{
    struct slice rest = items;
    while (max-- && rest.size) take_item(&rest);
    return slice_of(items.data, items.size - rest.size);
}

/* In the arena, as what the row is written from. */
static struct slice closed(struct apply *apply, struct buffer *items, struct slice older)
{
    buffer_add_slice(items, older);
    struct slice all = arena_copy(apply->arena, buffer_slice(items));
    buffer_free(items);
    return all;
}

static struct list list_of(struct apply *apply, struct slice items, const struct record *record)
{
    struct list list = {NULL, 0};
    for (struct slice rest = items; rest.size; list.count++) take_item(&rest);
    char *places = list.items = arena_alloc(apply->arena, list.count * record->size);
    for (size_t i = 0; i < list.count; i++) take(apply, &items, record, places + i * record->size);
    return list;
}

/* --- changes --- */

/* Up is up, suspect or not. */
static uint64_t standing_of(uint64_t state)
{
    return state == MEMBER_SUSPECT ? MEMBER_ALIVE : state;
}

static void add_change(struct buffer *items, uint64_t at_ms, uint64_t to)
{
    add(items, &transition_record, &(struct transition){.at_ms = at_ms, .to = standing_of(to)});
}

/* The oldest of the transitions says how it was from then on. */
static struct slice changes_of(struct apply *apply, const struct kept *kept)
{
    struct buffer items = {0};
    struct slice rest = kept->transitions;
    struct transition at, before;
    if (kept->changes.size || !rest.size) return kept->changes;
    for (take(apply, &rest, &transition_record, &at); rest.size; at = before) {
        take(apply, &rest, &transition_record, &before);
        if (standing_of(at.to) != standing_of(before.to)) add_change(&items, at.at_ms, at.to);
    }
    add_change(&items, at.at_ms, at.to);
    return closed(apply, &items, slice_of(NULL, 0));
}

void member_past_get(struct group *group, struct slice id, struct member_past *past)
{
    struct kept kept = kept_of(group, id);
    *past = kept.sums;
    past->transitions = list_of(group->apply, kept.transitions, &transition_record);
    past->changes = list_of(group->apply, changes_of(group->apply, &kept), &transition_record);
    past->days = list_of(group->apply, kept.days, &day_record);
    past->ahead_ms = wall_time_ahead_ms(group->apply->rows);
}

/* --- days --- */

/* Those that a transition writes, oldest first: the newest of before, and all that came since. */
struct days {
    struct member_day items[GROUP_DAYS_KEPT + 2];
    size_t count;
};

static struct member_day *day_of(struct days *days, uint64_t day)
{
    if (!days->count || days->items[days->count - 1].day < day) {
        CHECK(days->count < sizeof days->items / sizeof days->items[0]);
        days->items[days->count++] = (struct member_day){.day = day};
    }
    return &days->items[days->count - 1];
}

/* A stretch of being up or down is over; it is told to the days in which it lay, of which the last are kept.
 * Days are those of the clock, which is ahead by so much. */
static void close_stretch(const struct member *member, uint64_t now_ms, uint64_t ahead_ms,
                          struct member_past *sums, struct days *days)
{
    uint64_t from_ms = member->since_ms, span_ms = now_ms - from_ms;
    bool up = member->state == MEMBER_ALIVE || member->state == MEMBER_SUSPECT;
    if (!up && member->state != MEMBER_FAILED) return;
    *(up ? &sums->up_ms : &sums->down_ms) += span_ms;
    if (!up && span_ms > sums->longest_down_ms) sums->longest_down_ms = span_ms;
    if (member->guarded) sums->guarded_ms += span_ms;
    from_ms += ahead_ms;
    now_ms += ahead_ms;
    if (from_ms + (uint64_t)GROUP_DAYS_KEPT * DAY_MS < now_ms)
        from_ms = now_ms - (uint64_t)GROUP_DAYS_KEPT * DAY_MS;
    while (from_ms < now_ms) {
        uint64_t day = from_ms / DAY_MS, end_ms = (day + 1) * DAY_MS < now_ms ? (day + 1) * DAY_MS : now_ms;
        struct member_day *told = day_of(days, day);
        *(up ? &told->up_ms : &told->down_ms) += end_ms - from_ms;
        from_ms = end_ms;
    }
}

static struct slice days_put(struct apply *apply, const struct days *days, struct slice older)
{
    struct buffer items = {0};
    size_t first = days->count > GROUP_DAYS_KEPT ? days->count - GROUP_DAYS_KEPT : 0;
    for (size_t i = days->count; i > first; i--) add(&items, &day_record, &days->items[i - 1]);
    return closed(apply, &items, newest(older, GROUP_DAYS_KEPT - (days->count - first)));
}

void member_remember(struct group *group, const struct member *member, uint64_t to, enum member_reason reason)
{
    struct apply *apply = group->apply;
    struct kept kept = kept_of(group, member->id);
    struct member_past *sums = &kept.sums;
    struct days days;
    struct buffer moves = {0}, changes = {0};
    days.count = 0;
    if (kept.days.size) take(apply, &kept.days, &day_record, &days.items[days.count++]);
    if (!sums->first_ms) sums->first_ms = apply->time_ms;
    uint64_t ahead_ms = wall_time_ahead_ms(apply->rows);
    if (member->state) close_stretch(member, apply->time_ms, ahead_ms, sums, &days);
    if (to == MEMBER_FAILED) {
        sums->failures++;
        day_of(&days, (apply->time_ms + ahead_ms) / DAY_MS)->failures++;
    }
    sums->recoveries += member->state == MEMBER_FAILED && to == MEMBER_ALIVE;
    kept.days = days_put(apply, &days, kept.days);
    kept.changes = changes_of(apply, &kept);
    if (standing_of(member->state) != standing_of(to)) {
        add_change(&changes, apply->time_ms, to);
        kept.changes = closed(apply, &changes, newest(kept.changes, GROUP_TRANSITIONS_KEPT - 1));
    }
    add(&moves, &transition_record, &(struct transition){apply->time_ms, member->state, to, reason});
    kept.transitions = closed(apply, &moves, newest(kept.transitions, GROUP_TRANSITIONS_KEPT - 1));
    struct key key = past_key(group, member->id);
    row_put(apply, key_slice(&key), &kept_record, &kept);
}
