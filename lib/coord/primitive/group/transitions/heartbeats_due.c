#include "coord/primitive/group/transitions/heartbeats_due.h"

#include "coord/primitive/group/rows/heartbeats_state.h"
#include "coord/primitive/group/transitions/heartbeats_deadline.h"

enum {
    EARLY_TIMERS_MAX = 512 /* The most timers of members that are not silent which one call sets again. */
};

uint64_t heartbeats_next_ms(struct heartbeats *heartbeats)
{
    struct timer *first;
    if (heartbeats->wanting.first) return 0;
    for (size_t early = 0; (first = heap_first(&heartbeats->deadlines)) && first->at_ms <= heartbeats->now_ms;
         early++) {
        struct heartbeat *heartbeat = CONTAINER_OF(first, struct heartbeat, deadline);
        uint64_t deadline_ms = heartbeat_deadline_ms(heartbeats, heartbeat);
        if (deadline_ms <= first->at_ms || early == EARLY_TIMERS_MAX) break;
        heap_set(&heartbeats->deadlines, first, deadline_ms);
    }
    return first ? first->at_ms : UINT64_MAX;
}

static struct observe_item item_of(const struct heartbeat *heartbeat, enum observed what, uint64_t value)
{
    return (struct observe_item){heartbeat->member_status.lease, heartbeat->member_status.token, what, value};
}

/* Removes and returns one of the member's pending proposals. */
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
    size_t count = 0, early = 0;
    while (count < max && heartbeats->wanting.first)
        items[count++] = take_wish(heartbeats, heartbeats->wanting.first);
    for (struct timer *first;
         count < max && (first = heap_first(&heartbeats->deadlines)) && first->at_ms <= by_ms;) {
        struct heartbeat *heartbeat = CONTAINER_OF(first, struct heartbeat, deadline);
        uint64_t deadline_ms = heartbeat_deadline_ms(heartbeats, heartbeat);
        bool silent = deadline_ms <= by_ms;
        if (!silent && early++ == EARLY_TIMERS_MAX) break;
        if (silent) items[count++] = item_of(heartbeat, OBSERVED_SILENT, 0);
        /* The member leaves the heap when it becomes suspect. If the proposal is ignored, it is due again
         * later. */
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
        if (!heartbeat) continue; /* The membership has ended. */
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
