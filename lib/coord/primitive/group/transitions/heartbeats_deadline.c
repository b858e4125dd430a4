#include "coord/primitive/group/transitions/heartbeats_deadline.h"

#include "base/min_max.h"
#include "coord/primitive/group/rows/heartbeats_state.h"

enum {
    INTERVALS_ENOUGH = 8, /* With fewer intervals, the fixed timeout applies. */
    SIGMA_MIN_MS = 100,
    SUSPECT_MARGIN_MS = 500,
};

static uint64_t root(uint64_t square)
{
    uint64_t at = square, next = (square + 1) / 2;
    while (next < at) {
        at = next;
        next = (at + square / at) / 2;
    }
    return at;
}

/* Returns the delay, in thousandths of a standard deviation, that a heartbeat exceeds with a probability
 * of 10^-phi. The table has the values for whole numbers. */
static uint64_t thousandths_of_sigma(uint64_t phi10)
{
    static const uint16_t at[] = {0,    1282, 2326, 3090, 3719, 4265, 4753, 5199, 5612,
                                  5998, 6361, 6706, 7035, 7349, 7651, 7941, 8222};
    enum { LAST = sizeof at / sizeof *at - 1 };
    uint64_t whole = phi10 / 10;
    if (whole >= LAST) return at[LAST];
    return at[whole] + (at[whole + 1] - at[whole]) * (phi10 % 10) / 10;
}

static struct suspicion suspicion_of(const struct group_config *config)
{
    bool is_fixed = config->detector != DETECTOR_PHI;
    return (struct suspicion){config->suspect_ms, is_fixed ? 0 : config->phi, !config->suspect_ms, is_fixed};
}

static struct suspicion longer_of(struct suspicion a, struct suspicion b)
{
    return (struct suspicion){larger(a.suspect_ms, b.suspect_ms), larger(a.phi, b.phi), a.by_ttl || b.by_ttl,
                              a.is_fixed || b.is_fixed};
}

void live_group_configure(struct live_group *live_group, const struct group_config *config)
{
    struct suspicion old = suspicion_of(&live_group->member_list.config), new = suspicion_of(config);
    live_group->member_list.config = *config;
    if (old.suspect_ms == new.suspect_ms && old.phi == new.phi) return;
    live_group->older = longer_of(live_group->older, live_group->previous);
    live_group->previous = old;
    live_group->version++;
}

/* Returns how long the member may be silent under these rules. */
static uint64_t timeout_ms(const struct heartbeat *heartbeat, struct suspicion rules)
{
    uint64_t by_ttl_ms = rules.by_ttl ? heartbeat->member_status.ttl_ms * 2 / 3 + SUSPECT_MARGIN_MS : 0;
    uint64_t fixed_ms = larger(rules.suspect_ms, by_ttl_ms);
    if (!rules.phi || heartbeat->intervals < INTERVALS_ENOUGH) return fixed_ms;
    uint64_t sigma_ms = larger(root(heartbeat->variance16 / HEARTBEAT_EWMA), SIGMA_MIN_MS);
    uint64_t phi_ms = heartbeat->mean16 / HEARTBEAT_EWMA + sigma_ms * thousandths_of_sigma(rules.phi) / 1000;
    return larger(phi_ms, rules.is_fixed ? fixed_ms : 0);
}

uint64_t heartbeat_span_ms(const struct heartbeat *heartbeat)
{
    const struct live_group *live_group = heartbeat->live_group;
    uint64_t span_ms = timeout_ms(heartbeat, suspicion_of(&live_group->member_list.config));
    uint32_t changes = live_group->version - heartbeat->version;
    if (changes > 0) span_ms = larger(span_ms, timeout_ms(heartbeat, live_group->previous));
    if (changes > 1) span_ms = larger(span_ms, timeout_ms(heartbeat, live_group->older));
    return span_ms;
}

/* Returns the longest stall that ended at since_ms or later. */
static uint64_t longest_gap_ms(const struct heartbeats *heartbeats, uint64_t since_ms)
{
    for (size_t i = 0; i < heartbeats->gap_count; i++)
        if (heartbeats->gaps[i].at_ms >= since_ms) return heartbeats->gaps[i].length_ms;
    return 0;
}

uint64_t heartbeat_deadline_ms(const struct heartbeats *heartbeats, const struct heartbeat *heartbeat)
{
    return heartbeat->contact_ms + heartbeat_span_ms(heartbeat) +
           longest_gap_ms(heartbeats, heartbeat->contact_ms);
}

void heartbeat_schedule(struct heartbeats *heartbeats, struct heartbeat *heartbeat)
{
    heartbeat->reported_silent = false;
    if (heartbeat->member_status.state != MEMBER_ALIVE)
        heap_remove(&heartbeats->deadlines, &heartbeat->deadline);
    else
        heap_set(&heartbeats->deadlines, &heartbeat->deadline, heartbeat_deadline_ms(heartbeats, heartbeat));
}

/* A stall is irrelevant once a longer one follows it. If the array is full, the two oldest are merged. */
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
