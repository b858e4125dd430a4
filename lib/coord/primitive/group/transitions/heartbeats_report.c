#include "coord/primitive/group/transitions/heartbeats_report.h"

#include "base/memory.h"
#include "coord/primitive/group/rows/heartbeats_bytes.h"
#include "coord/primitive/group/rows/heartbeats_members.h"
#include "coord/primitive/group/rows/heartbeats_state.h"

static struct trial *trial_of(struct heartbeat *heartbeat, uint64_t now_ms)
{
    if (!heartbeat->trial) heartbeat->trial = memory_new(sizeof *heartbeat->trial);
    struct trial *trial = heartbeat->trial;
    if (!trial->began_ms || now_ms >= trial->began_ms + GROUP_REPORT_WINDOW_MS) {
        trial_forget_reporters(trial);
        *trial = (struct trial){.began_ms = now_ms};
    }
    return trial;
}

/* All that it reported in the window counts, in however many reports: one bad call in forty is none in one.
 * `percent` may be another than last time. */
static void hear_reporter(struct trial *trial, struct slice name, uint64_t ok, uint64_t failed,
                          uint64_t percent)
{
    uint64_t hashed = heartbeats_hash(name, slice_of(NULL, 0));
    struct reporter *reporter = map_get(&trial->reporters, hashed);
    if (!reporter) {
        if (trial->reporters.count == REPORTERS_KEPT) return;
        reporter = memory_new(sizeof *reporter);
        map_put(&trial->reporters, hashed, reporter);
    }
    trial->accusers -= reporter->accuses;
    reporter->ok += ok;
    reporter->failed += failed;
    reporter->accuses = reporter->failed * 100 >= percent * (reporter->ok + reporter->failed);
    trial->accusers += reporter->accuses;
}

/* How many must agree that a half-open member fails. It was condemned by eject_reporters of them before, and
 * its few probes may not come from as many: so no more than there can be when just the share of the probes
 * that condemns it fails, each with another caller. But two at least, where the group wants two and there are
 * two probes: one bad caller condemns nobody. */
static uint64_t reporters_of_a_trial(const struct group_config *config)
{
    uint64_t most = (config->eject_probes * config->eject_percent + 99) / 100;
    if (most < 2) most = config->eject_probes < 2 ? 1 : 2;
    return config->eject_reporters < most ? config->eject_reporters : most;
}

/* Once a window: a member that must not be ejected, since too many are, is not proposed with each report. */
static void judge(struct heartbeats *heartbeats, struct heartbeat *heartbeat)
{
    const struct group_config *config = &heartbeat->live_group->member_list.config;
    struct trial *trial = heartbeat->trial;
    bool half_open = heartbeat->member_status.half_open_ms > 0;
    uint64_t calls = trial->ok + trial->failed;
    uint64_t reporters = half_open ? reporters_of_a_trial(config) : config->eject_reporters;
    if (trial->judged || heartbeat->member_status.state != MEMBER_ALIVE) return;
    if (calls < (half_open ? config->eject_probes : config->eject_requests)) return;
    bool bad = trial->failed * 100 >= config->eject_percent * calls;
    if (bad ? trial->accusers < reporters : !half_open) return;
    trial->judged = true;
    heartbeat_want(heartbeats, heartbeat, bad ? WANTS_EJECTION : WANTS_CLOSING);
}

bool heartbeats_report(struct heartbeats *heartbeats, struct slice group, struct slice id,
                       struct slice reporter, uint64_t ok, uint64_t failed, uint64_t now_ms)
{
    struct heartbeat *heartbeat = heartbeats_find(heartbeats, group, id);
    if (!heartbeat) return false;
    const struct group_config *config = &heartbeat->live_group->member_list.config;
    if (!config->eject_percent || !(ok + failed) || heartbeat->member_status.ejected_ms) return true;
    struct trial *trial = trial_of(heartbeat, now_ms);
    trial->ok += ok;
    trial->failed += failed;
    hear_reporter(trial, reporter, ok, failed, config->eject_percent);
    judge(heartbeats, heartbeat);
    heartbeat_count_bytes(heartbeats, heartbeat);
    return true;
}

void heartbeats_called(struct heartbeats *heartbeats, struct slice group, struct slice id,
                       const struct member_calls *calls)
{
    struct heartbeat *heartbeat = heartbeats_find(heartbeats, group, id);
    if (!heartbeat) return;
    struct member_calls *sums = &heartbeat->member_status.calls;
    sums->ok += calls->ok;
    sums->failed += calls->failed;
    sums->slow += calls->slow;
}

/* What was reported was of another time; so were the probes. */
void heartbeat_turned(struct heartbeats *heartbeats, struct heartbeat *heartbeat)
{
    heartbeat_acquit(heartbeat);
    heartbeat_want_no_more(heartbeats, heartbeat, WANTS_EJECTION | WANTS_CLOSING);
    heartbeat->probing_ms = heartbeat->probes = 0;
}

/* --- probes --- */

enum { PROBE_EVERY = 10 };

static struct live_group *live_group_of(const struct heartbeats *heartbeats, struct slice group)
{
    const struct member_list *member_list = heartbeats_members(heartbeats, group);
    return member_list ? CONTAINER_OF(member_list, struct live_group, member_list) : NULL;
}

bool heartbeats_probe_is_due(const struct heartbeats *heartbeats, struct slice group)
{
    const struct live_group *live_group = live_group_of(heartbeats, group);
    return live_group && live_group->turn >= live_group->probe_turn;
}

size_t heartbeats_probe_from(const struct heartbeats *heartbeats, struct slice group)
{
    const struct live_group *live_group = live_group_of(heartbeats, group);
    return live_group ? live_group->probe_from : 0;
}

static bool in_window(const struct heartbeats *heartbeats, const struct heartbeat *heartbeat)
{
    return heartbeat->probes && heartbeats->now_ms < heartbeat->probing_ms + GROUP_REPORT_WINDOW_MS;
}

bool heartbeats_has_probe(const struct heartbeats *heartbeats, const struct member_status *member_status)
{
    const struct heartbeat *heartbeat = CONTAINER_OF(member_status, struct heartbeat, member_status);
    return member_status->standing == STANDING_TRIAL &&
           (!in_window(heartbeats, heartbeat) ||
            heartbeat->probes < heartbeat->live_group->member_list.config.eject_probes);
}

void heartbeats_probe(struct heartbeats *heartbeats, const struct member_status *member_status, size_t others)
{
    struct heartbeat *heartbeat = CONTAINER_OF(member_status, struct heartbeat, member_status);
    struct live_group *live_group = heartbeat->live_group;
    if (!in_window(heartbeats, heartbeat)) {
        heartbeat->probing_ms = heartbeats->now_ms;
        heartbeat->probes = 0;
    }
    heartbeat->probes++;
    live_group->probe_turn = live_group->turn + (others < PROBE_EVERY ? others : PROBE_EVERY - 1);
    live_group->probe_from = heartbeat->place - live_group->member_list.ends[STANDING_FIT] + 1;
}
