#include "coord/primitive/group/transitions/heartbeats_follow.h"

#include "coord/lease/lease_clock.h"
#include "coord/primitive/group/rows/group_row.h"
#include "coord/primitive/group/rows/heartbeats_bytes.h"
#include "coord/primitive/group/rows/heartbeats_members.h"
#include "coord/primitive/group/rows/heartbeats_state.h"
#include "coord/primitive/group/rows/member_list.h"
#include "coord/primitive/group/rows/member_row.h"
#include "coord/primitive/group/transitions/heartbeats_deadline.h"
#include "coord/primitive/group/transitions/heartbeats_hear.h"
#include "coord/primitive/group/transitions/heartbeats_report.h"

static void heartbeats_load_member(struct heartbeats *heartbeats, struct group *group,
                                   const struct member *member, uint64_t now_ms)
{
    struct heartbeat *heartbeat = heartbeats_store(heartbeats, group, member);
    struct member_status *member_status = &heartbeat->member_status;
    bool rejoined = member_status->token != member->token;
    member_status->token = member->token;
    bool turned = member_status->ejected_ms != member->ejected_ms ||
                  member_status->half_open_ms != member->half_open_ms;
    member_status->ejected_ms = member->ejected_ms;
    member_status->half_open_ms = member->half_open_ms;
    if (turned) heartbeat_turned(heartbeats, heartbeat);
    if (rejoined) heartbeat_begin(heartbeats, heartbeat, now_ms);
    heartbeat_look(heartbeats, heartbeat, now_ms);
    heartbeat_count_bytes(heartbeats, heartbeat);
}

static void heartbeats_read_member(struct heartbeats *heartbeats, struct apply *reading,
                                   struct slice group_name, struct slice id, uint64_t now_ms)
{
    struct group group;
    struct member member;
    group_load(&group, reading, group_name);
    bool there =
        member_get(&group, id, &member) && (member.state == MEMBER_ALIVE || member.state == MEMBER_SUSPECT);
    struct heartbeat *heartbeat = there ? NULL : heartbeats_find(heartbeats, group_name, id);
    if (there) heartbeats_load_member(heartbeats, &group, &member, now_ms);
    if (heartbeat) heartbeats_forget(heartbeats, heartbeat);
}

static void heartbeats_read_group(struct heartbeats *heartbeats, struct apply *reading,
                                  struct slice group_name)
{
    struct group group;
    struct live_group *live_group = heartbeats_find_group(heartbeats, group_name);
    if (!live_group) return;
    group_load(&group, reading, group_name);
    live_group_configure(live_group, &group.config);
}

bool heartbeats_load(struct heartbeats *heartbeats, struct lease_clock *leases, struct rows *rows,
                     struct arena *arena, uint64_t now_ms, size_t max)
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
        int64_t at_ms;
        if (member.lease && lease_clock_last_contact(leases, member.lease, &at_ms))
            heartbeats_set_last_contact(heartbeats, member.lease, at_ms);
    }
    return heartbeats->ready;
}

/* Names may contain slashes, so "/groups/a/members/b/members/c" can name three objects. All are reloaded. */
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
