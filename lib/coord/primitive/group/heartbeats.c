/* When members heartbeat, who falls silent, and what the leader is to propose of it.
 *
 * A heartbeat does not touch the heap: a timer that fires early looks how late it really is. So heartbeats
 * cost a look in a map, and a member moves in the heap once in a while of silence that would make it suspect.
 */
#include "coord/primitive/group/heartbeats.h"

#include "base/check.h"
#include "base/memory.h"
#include "coord/primitive/group/heartbeats_internal.h"

enum {
    EWMA = 16,            /* an average forgets a sixteenth with each heartbeat */
    INTERVALS_ENOUGH = 8, /* before that, the fixed rule */
    SIGMA_MIN_MS = 100,
    SUSPECT_MARGIN_MS = 500
};

static const struct field note_fields[] = {
    FIELD(1, BOOL, heartbeat_note, said, "said"),
    FIELD(2, UINT, heartbeat_note, load, "load", .flags = FIELD_FRACTION, .max = 1000000000),
    FIELD(3, UINT, heartbeat_note, inflight, "inflight", .flags = FIELD_FRACTION, .max = 1000000000),
    FIELD(4, UINT, heartbeat_note, capacity, "capacity", .flags = FIELD_FRACTION, .max = 1000000000),
    FIELD(5, CHOICE, heartbeat_note, health, "health", .choices = member_health_choices),
    FIELD(6, JSON, heartbeat_note, metrics, "metrics"),
    FIELD(7, BOOL, heartbeat_note, stalled, "stalled", .level = 7),
    FIELD(8, TEXT, heartbeat_note, health_reason, "health_reason", .level = 8),
};
const struct record heartbeat_note_record = RECORD("beat_note", heartbeat_note, note_fields);

/* --- leadership --- */

struct heartbeats *heartbeats_new(void)
{
    return memory_new(sizeof(struct heartbeats));
}

void heartbeats_free(struct heartbeats *heartbeats)
{
    heartbeats_forget_all(heartbeats);
    free(heartbeats);
}

void heartbeats_start_leading(struct heartbeats *heartbeats)
{
    CHECK(!heartbeats->leading);
    heartbeats->leading = true;
    heartbeats->from = key_of(KEY_MEMBER);
}

void heartbeats_stop_leading(struct heartbeats *heartbeats)
{
    heartbeats_forget_all(heartbeats);
    heartbeats->leading = heartbeats->ready = false;
    heartbeats->gap_count = 0;
}

bool heartbeats_load(struct heartbeats *heartbeats, struct rows *rows, struct arena *arena, uint64_t now_ms,
                     size_t max)
{
    struct apply reading = {.rows = rows, .arena = arena, .time_ms = heartbeats->time_ms};
    struct group group = {0};
    struct slice name;
    struct member member;
    while (heartbeats->leading && !heartbeats->ready && max--) {
        heartbeats->ready = !member_next_of_all(&reading, &heartbeats->from, &name, &member);
        if (heartbeats->ready) break;
        if (member.state != MEMBER_ALIVE && member.state != MEMBER_SUSPECT) continue;
        if (!group.apply || !slice_equal(name, group.name)) group_load(&group, &reading, name);
        heartbeats_load_member(heartbeats, &group, &member, now_ms);
    }
    return heartbeats->ready;
}

void heartbeats_set_last_contact(struct heartbeats *heartbeats, uint64_t lease, int64_t at_ms)
{
    struct heartbeat *heartbeat = map_get(&heartbeats->by_lease, lease);
    if (!heartbeat || heartbeat->heard_ms || at_ms >= (int64_t)heartbeat->contact_ms) return;
    heartbeat->contact_ms = at_ms > 0 ? (uint64_t)at_ms : 0;
    heartbeat_schedule(heartbeats, heartbeat);
}

void heartbeats_age(struct heartbeats *heartbeats, uint64_t lease, uint64_t by_ms)
{
    struct heartbeat *heartbeat = map_get(&heartbeats->by_lease, lease);
    if (!heartbeat) return;
    heartbeat->contact_ms = heartbeat->contact_ms > by_ms ? heartbeat->contact_ms - by_ms : 0;
    heartbeat_schedule(heartbeats, heartbeat);
}

bool heartbeats_ready(const struct heartbeats *heartbeats)
{
    return heartbeats->ready;
}

void heartbeats_clock(struct heartbeats *heartbeats, uint64_t now_ms, uint64_t time_ms)
{
    heartbeats->now_ms = now_ms;
    heartbeats->time_ms = time_ms;
}

uint64_t heartbeats_now_ms(const struct heartbeats *heartbeats)
{
    return heartbeats->now_ms;
}

/* --- following the log --- */

/* Names may hold slashes, so "/groups/a/members/b/members/c" may be of three things: all are read again. */
static void follow_path(struct heartbeats *heartbeats, struct apply *reading, struct slice path,
                        uint64_t now_ms)
{
    const struct slice before = SLICE("/groups/"), between = SLICE("/members/");
    if (!slice_starts_with(path, before)) return;
    path = slice_skip(path, before.size);
    heartbeats_read_group(heartbeats, reading, path);
    for (size_t at = 1; at + between.size < path.size; at++)
        if (slice_starts_with(slice_skip(path, at), between))
            heartbeats_read_member(heartbeats, reading, slice_of(path.data, at),
                                   slice_skip(path, at + between.size), now_ms);
}

void heartbeats_follow(struct heartbeats *heartbeats, struct rows *rows, struct arena *arena,
                       const struct event *events, const struct lease_change *changes, uint64_t now_ms)
{
    if (!heartbeats->leading) return;
    for (const struct event *event = events; event; event = event->link.next) {
        if (event->primitive->code != GROUP_CODE) continue;
        struct apply reading = {.rows = rows, .arena = arena, .time_ms = event->time_ms};
        follow_path(heartbeats, &reading, event->path, now_ms);
    }
    for (; changes; changes = changes->link.next)
        if (changes->ttl_ms && changes->generation != changes->lease >> LEASE_ENTRY_BITS)
            heartbeats_hear(heartbeats, changes->lease, now_ms, slice_of(NULL, 0));
}

/* --- deadlines --- */

static uint64_t root(uint64_t square)
{
    uint64_t at = square, next = (square + 1) / 2;
    while (next < at) {
        at = next;
        next = (at + square / at) / 2;
    }
    return at;
}

/* How many thousandths of sigma a heartbeat may be late until the chance of that is 10^-phi, for a whole phi.
 */
static uint64_t thousandths_of_sigma(uint64_t phi10)
{
    static const uint16_t at[] = {0,    1282, 2326, 3090, 3719, 4265, 4753, 5199, 5612,
                                  5998, 6361, 6706, 7035, 7349, 7651, 7941, 8222};
    enum { LAST = sizeof at / sizeof *at - 1 };
    uint64_t whole = phi10 / 10;
    if (whole >= LAST) return at[LAST];
    return at[whole] + (at[whole + 1] - at[whole]) * (phi10 % 10) / 10;
}

uint64_t heartbeat_span_ms(const struct heartbeat *heartbeat)
{
    const struct group_config *config = &heartbeat->live_group->member_list.config;
    if (config->detector == DETECTOR_PHI && heartbeat->intervals >= INTERVALS_ENOUGH) {
        uint64_t sigma_ms = root(heartbeat->variance16 / EWMA);
        if (sigma_ms < SIGMA_MIN_MS) sigma_ms = SIGMA_MIN_MS;
        return heartbeat->mean16 / EWMA + sigma_ms * thousandths_of_sigma(config->phi) / 1000;
    }
    return config->suspect_ms ? config->suspect_ms
                              : heartbeat->member_status.ttl_ms * 2 / 3 + SUSPECT_MARGIN_MS;
}

/* The longest gap that ended since then. */
static uint64_t longest_gap_ms(const struct heartbeats *heartbeats, uint64_t since_ms)
{
    for (size_t i = 0; i < heartbeats->gap_count; i++)
        if (heartbeats->gaps[i].at_ms >= since_ms) return heartbeats->gaps[i].length_ms;
    return 0;
}

uint64_t heartbeat_deadline_ms(const struct heartbeats *heartbeats, const struct heartbeat *heartbeat)
{
    uint64_t span_ms = heartbeat_span_ms(heartbeat);
    if (span_ms < heartbeat->granted_ms) span_ms = heartbeat->granted_ms;
    return heartbeat->contact_ms + span_ms + longest_gap_ms(heartbeats, heartbeat->contact_ms);
}

void heartbeat_schedule(struct heartbeats *heartbeats, struct heartbeat *heartbeat)
{
    heartbeat->reported_silent = false;
    if (heartbeat->member_status.state != MEMBER_ALIVE)
        heap_remove(&heartbeats->deadlines, &heartbeat->deadline);
    else
        heap_set(&heartbeats->deadlines, &heartbeat->deadline, heartbeat_deadline_ms(heartbeats, heartbeat));
}

/* Of gaps, each that is followed by a longer one is none to remember. Too many: the two oldest become one. */
void heartbeats_gap(struct heartbeats *heartbeats, uint64_t gap_ms, uint64_t now_ms)
{
    if (!heartbeats->leading) return;
    while (heartbeats->gap_count && heartbeats->gaps[heartbeats->gap_count - 1].length_ms <= gap_ms)
        heartbeats->gap_count--;
    if (heartbeats->gap_count == GAPS_KEPT) {
        heartbeats->gaps[1].length_ms = heartbeats->gaps[0].length_ms;
        memmove(&heartbeats->gaps[0], &heartbeats->gaps[1],
                --heartbeats->gap_count * sizeof heartbeats->gaps[0]);
    }
    heartbeats->gaps[heartbeats->gap_count++] = (struct gap){now_ms, gap_ms};
}

/* --- what is to be proposed --- */

void heartbeat_want(struct heartbeats *heartbeats, struct heartbeat *heartbeat, enum wanted what)
{
    if (!heartbeat->wants) CHAIN_APPEND(&heartbeats->wanting, heartbeat, wanting);
    heartbeat->wants |= what;
}

void heartbeat_want_no_more(struct heartbeats *heartbeats, struct heartbeat *heartbeat, unsigned what)
{
    if (!heartbeat->wants) return;
    heartbeat->wants &= ~what;
    if (heartbeat->wants) return;
    CHAIN_REMOVE(&heartbeats->wanting, heartbeat, wanting);
}

/* --- hearing --- */

static void keep_copy(struct slice *copy, struct slice text)
{
    if (slice_equal(*copy, text)) return;
    uint8_t *kept = text.size ? memory_new(text.size) : NULL;
    if (kept) memcpy(kept, text.data, text.size);
    free((void *)(uintptr_t)copy->data);
    *copy = slice_of(kept, text.size);
}

void heartbeat_begin(struct heartbeats *heartbeats, struct heartbeat *heartbeat, uint64_t now_ms)
{
    struct member_status *member_status = &heartbeat->member_status;
    heartbeat_want_no_more(heartbeats, heartbeat, ~0u);
    heartbeat_acquit(heartbeat);
    heartbeat->reported_silent = false;
    heartbeat->contact_ms = now_ms;
    heartbeat->heard_ms = heartbeat->granted_ms = 0;
    heartbeat->intervals = heartbeat->mean16 = heartbeat->variance16 = heartbeat->streak = 0;
    member_status->reported_ms = member_status->load = member_status->inflight = member_status->capacity =
        member_status->health = member_status->picks = 0;
    member_status->calls = (struct member_calls){0};
    keep_copy(&member_status->metrics, (struct slice){0});
    keep_copy(&member_status->health_reason, (struct slice){0});
}

/* A suspicion may have been on its way when it was heard. */
void heartbeat_look(struct heartbeats *heartbeats, struct heartbeat *heartbeat, uint64_t now_ms)
{
    const struct member_status *member_status = &heartbeat->member_status;
    if (member_status->state == MEMBER_ALIVE)
        heartbeat_want_no_more(heartbeats, heartbeat, WANTS_HEARD);
    else if (heartbeat->heard_ms && now_ms < heartbeat_deadline_ms(heartbeats, heartbeat))
        heartbeat_want(heartbeats, heartbeat, WANTS_HEARD);
    if (member_status->health == member_status->logged_health) {
        heartbeat->streak = 0;
        heartbeat_want_no_more(heartbeats, heartbeat, WANTS_HEALTH);
    }
    bool timed = heartbeat->reported_silent ||
                 heartbeat->deadline.at_ms <= heartbeat_deadline_ms(heartbeats, heartbeat);
    if (member_status->state != MEMBER_ALIVE || !heartbeat->deadline.place || !timed)
        heartbeat_schedule(heartbeats, heartbeat);
}

static void count_interval(struct heartbeat *heartbeat, uint64_t interval_ms)
{
    if (!heartbeat->intervals++) {
        heartbeat->mean16 = interval_ms * EWMA;
        return;
    }
    uint64_t mean_ms = heartbeat->mean16 / EWMA;
    uint64_t off_ms = interval_ms > mean_ms ? interval_ms - mean_ms : mean_ms - interval_ms;
    heartbeat->mean16 += interval_ms - mean_ms;
    heartbeat->variance16 += off_ms * off_ms - heartbeat->variance16 / EWMA;
}

static void hear_health(struct heartbeats *heartbeats, struct heartbeat *heartbeat, uint64_t health)
{
    const struct group_config *config = &heartbeat->live_group->member_list.config;
    struct member_status *member_status = &heartbeat->member_status;
    bool keeps_failing = health >= HEALTH_FAIL && member_status->health >= HEALTH_FAIL;
    heartbeat->streak = health == member_status->health || keeps_failing ? heartbeat->streak + 1 : 1;
    member_status->health = health;
    if (health == member_status->logged_health) {
        heartbeat->streak = 0;
        heartbeat_want_no_more(heartbeats, heartbeat, WANTS_HEALTH);
        return;
    }
    bool better = health < member_status->logged_health;
    if (heartbeat->streak >= (better ? config->rise : config->fall))
        heartbeat_want(heartbeats, heartbeat, WANTS_HEALTH);
    else
        heartbeat_want_no_more(heartbeats, heartbeat, WANTS_HEALTH);
}

/* From another node of another version, it may be one that cannot be read: then it says nothing. */
static void take_note(struct heartbeats *heartbeats, struct heartbeat *heartbeat, uint64_t arrived_ms,
                      struct slice bytes)
{
    struct heartbeat_note note;
    struct arena none = {0};
    bool read = record_decode(&heartbeat_note_record, &note, bytes, &none);
    arena_free(&none);
    if (!read) return;
    struct member_status *member_status = &heartbeat->member_status;
    uint64_t ago_ms = heartbeats->now_ms > arrived_ms ? heartbeats->now_ms - arrived_ms : 0;
    member_status->reported_ms = heartbeats->time_ms > ago_ms ? heartbeats->time_ms - ago_ms : 0;
    member_status->picks = 0;
    member_status->load = note.load;
    member_status->inflight = note.inflight;
    member_status->capacity = note.capacity;
    keep_copy(&member_status->metrics, note.metrics);
    if (note.stalled) note.health = HEALTH_STALLED;
    if (note.health || note.health_reason.size) keep_copy(&member_status->health_reason, note.health_reason);
    if (note.health) hear_health(heartbeats, heartbeat, note.health);
}

void heartbeats_hear(struct heartbeats *heartbeats, uint64_t lease, uint64_t arrived_ms, struct slice note)
{
    struct heartbeat *heartbeat = lease ? map_get(&heartbeats->by_lease, lease) : NULL;
    if (!heartbeat) return;
    heartbeat->granted_ms = 0;
    if (heartbeat->heard_ms && arrived_ms > heartbeat->heard_ms)
        count_interval(heartbeat, arrived_ms - heartbeat->heard_ms);
    if (arrived_ms > heartbeat->heard_ms) heartbeat->heard_ms = arrived_ms;
    if (arrived_ms > heartbeat->contact_ms) heartbeat->contact_ms = arrived_ms;
    if (heartbeat->member_status.state == MEMBER_SUSPECT)
        heartbeat_want(heartbeats, heartbeat, WANTS_HEARD);
    else if (heartbeat_deadline_ms(heartbeats, heartbeat) <
             heartbeat->deadline.at_ms) /* it heartbeats faster than it did (phi) */
        heartbeat_schedule(heartbeats, heartbeat);
    if (note.size) take_note(heartbeats, heartbeat, arrived_ms, note);
}

/* --- what is due --- */

uint64_t heartbeats_next_ms(struct heartbeats *heartbeats)
{
    struct timer *first;
    if (heartbeats->wanting.first) return 0;
    while ((first = heap_first(&heartbeats->deadlines)) && first->at_ms <= heartbeats->now_ms) {
        struct heartbeat *heartbeat = CONTAINER_OF(first, struct heartbeat, deadline);
        uint64_t deadline_ms = heartbeat_deadline_ms(heartbeats, heartbeat);
        if (deadline_ms <= first->at_ms) break;
        heap_set(&heartbeats->deadlines, first, deadline_ms);
    }
    return first ? first->at_ms : UINT64_MAX;
}

static struct observe_item item_of(const struct heartbeat *heartbeat, enum observed what, uint64_t value)
{
    return (struct observe_item){heartbeat->member_status.lease, heartbeat->member_status.token, what, value};
}

/* One of what it wants. */
static struct observe_item take_wish(struct heartbeats *heartbeats, struct heartbeat *heartbeat)
{
    enum wanted what = heartbeat->wants & WANTS_HEARD     ? WANTS_HEARD
                       : heartbeat->wants & WANTS_HEALTH  ? WANTS_HEALTH
                       : heartbeat->wants & WANTS_CLOSING ? WANTS_CLOSING
                                                          : WANTS_EJECTION;
    heartbeat_want_no_more(heartbeats, heartbeat, what);
    switch (what) {
    case WANTS_HEARD:
        return item_of(heartbeat, OBSERVED_HEARD, 0);
    case WANTS_HEALTH:
        return item_of(heartbeat, OBSERVED_HEALTH, heartbeat->member_status.health);
    case WANTS_CLOSING:
        return item_of(heartbeat, OBSERVED_GOOD, heartbeat->member_status.half_open_ms);
    case WANTS_EJECTION:
        break;
    }
    return item_of(heartbeat, OBSERVED_BAD, heartbeat->member_status.half_open_ms);
}

size_t heartbeats_due(struct heartbeats *heartbeats, uint64_t by_ms, struct observe_item *items, size_t max)
{
    size_t count = 0;
    while (count < max && heartbeats->wanting.first)
        items[count++] = take_wish(heartbeats, heartbeats->wanting.first);
    for (struct timer *first;
         count < max && (first = heap_first(&heartbeats->deadlines)) && first->at_ms <= by_ms;) {
        struct heartbeat *heartbeat = CONTAINER_OF(first, struct heartbeat, deadline);
        uint64_t deadline_ms = heartbeat_deadline_ms(heartbeats, heartbeat);
        bool silent = deadline_ms <= by_ms;
        if (silent) items[count++] = item_of(heartbeat, OBSERVED_SILENT, 0);
        /* Suspected, it leaves the heap; else (the log thought otherwise) it is due again some time later. */
        heap_set(&heartbeats->deadlines, first,
                 silent ? by_ms + 1 + heartbeat_span_ms(heartbeat) : deadline_ms);
        heartbeat->reported_silent = silent;
    }
    return count;
}

void heartbeats_not_proposed(struct heartbeats *heartbeats, const struct observe_item *items, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct heartbeat *heartbeat = items[i].lease ? map_get(&heartbeats->by_lease, items[i].lease) : NULL;
        if (!heartbeat) continue; /* the member has another lease by now */
        if (items[i].what == OBSERVED_HEARD) heartbeat_want(heartbeats, heartbeat, WANTS_HEARD);
        if (items[i].what == OBSERVED_HEALTH) heartbeat_want(heartbeats, heartbeat, WANTS_HEALTH);
        bool same_trial =
            items[i].value == heartbeat->member_status.half_open_ms && !heartbeat->member_status.ejected_ms;
        if (items[i].what == OBSERVED_BAD && same_trial)
            heartbeat_want(heartbeats, heartbeat, WANTS_EJECTION);
        if (items[i].what == OBSERVED_GOOD && same_trial)
            heartbeat_want(heartbeats, heartbeat, WANTS_CLOSING);
        if (items[i].what == OBSERVED_SILENT) heartbeat_schedule(heartbeats, heartbeat);
    }
}
