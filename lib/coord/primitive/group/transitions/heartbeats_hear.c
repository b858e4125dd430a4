#include "coord/primitive/group/transitions/heartbeats_hear.h"

#include "base/memory.h"
#include "coord/primitive/group/contract/group_arguments.h"
#include "coord/primitive/group/rows/heartbeats_bytes.h"
#include "coord/primitive/group/rows/heartbeats_members.h"
#include "coord/primitive/group/rows/heartbeats_state.h"
#include "coord/primitive/group/rows/member_list.h"
#include "coord/primitive/group/transitions/heartbeats_deadline.h"

static void keep_copy(struct slice *copy, struct slice text)
{
    if (slice_equal(*copy, text)) return;
    uint8_t *kept = text.size ? memory_new(text.size) : NULL;
    if (kept) memcpy(kept, text.data, text.size);
    free((void *)copy->data);
    *copy = slice_of(kept, text.size);
}

void heartbeat_begin(struct heartbeats *heartbeats, struct heartbeat *heartbeat, uint64_t now_ms)
{
    struct member_status *member_status = &heartbeat->member_status;
    heartbeat_want_no_more(heartbeats, heartbeat, ~0u);
    heartbeat_acquit(heartbeat);
    heartbeat->reported_silent = false;
    heartbeat->contact_ms = now_ms;
    heartbeat->heard_ms = 0;
    heartbeat->version = heartbeat->live_group->version;
    heartbeat->intervals = heartbeat->streak = 0;
    heartbeat->mean16 = heartbeat->variance16 = 0;
    member_status->reported_ms = member_status->load = member_status->inflight = member_status->capacity =
        member_status->picks = 0;
    member_status->health = 0;
    member_status->calls = (struct member_calls){0};
    keep_copy(&member_status->metrics, (struct slice){0});
    keep_copy(&member_status->health_reason, (struct slice){0});
}

/* The member's heartbeat may have arrived while its suspicion was being committed. */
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
        heartbeat->mean16 = interval_ms * HEARTBEAT_EWMA;
        return;
    }
    uint64_t mean_ms = heartbeat->mean16 / HEARTBEAT_EWMA;
    uint64_t off_ms = interval_ms > mean_ms ? interval_ms - mean_ms : mean_ms - interval_ms;
    heartbeat->mean16 += interval_ms - mean_ms;
    heartbeat->variance16 += off_ms * off_ms - heartbeat->variance16 / HEARTBEAT_EWMA;
}

static void hear_health(struct heartbeats *heartbeats, struct heartbeat *heartbeat, uint64_t health)
{
    const struct group_config *config = &heartbeat->live_group->member_list.config;
    struct member_status *member_status = &heartbeat->member_status;
    bool keeps_failing = health >= HEALTH_FAIL && member_status->health >= HEALTH_FAIL;
    heartbeat->streak = health == member_status->health || keeps_failing ? heartbeat->streak + 1 : 1;
    member_status->health = (uint8_t)health;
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

/* A note from a node with a different version may be unreadable, and is then ignored. */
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
    heartbeat_count_bytes(heartbeats, heartbeat);
}

void heartbeats_hear(struct heartbeats *heartbeats, uint64_t lease, uint64_t arrived_ms, struct slice note)
{
    struct heartbeat *heartbeat = lease ? map_get(&heartbeats->by_lease, lease) : NULL;
    if (!heartbeat) return;
    heartbeat->version = heartbeat->live_group->version;
    if (heartbeat->heard_ms && arrived_ms > heartbeat->heard_ms)
        count_interval(heartbeat, arrived_ms - heartbeat->heard_ms);
    if (arrived_ms > heartbeat->heard_ms) heartbeat->heard_ms = arrived_ms;
    if (arrived_ms > heartbeat->contact_ms) heartbeat->contact_ms = arrived_ms;
    if (heartbeat->member_status.state == MEMBER_SUSPECT)
        heartbeat_want(heartbeats, heartbeat, WANTS_HEARD);
    else if (heartbeat_deadline_ms(heartbeats, heartbeat) < heartbeat->deadline.at_ms)
        heartbeat_schedule(heartbeats, heartbeat); /* With `phi`, the deadline can move closer. */
    if (note.size) take_note(heartbeats, heartbeat, arrived_ms, note);
}
