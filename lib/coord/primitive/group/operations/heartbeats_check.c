#include "coord/primitive/group/operations/heartbeats_check.h"

#include "base/check.h"
#include "coord/primitive/group/rows/heartbeats_bytes.h"
#include "coord/primitive/group/rows/heartbeats_members.h"
#include "coord/primitive/group/rows/heartbeats_state.h"
#include "coord/primitive/group/rows/member_list.h"
#include "coord/primitive/group/transitions/heartbeats_deadline.h"

static void check_live_group(const struct heartbeats *heartbeats, const struct live_group *live_group)
{
    const struct member_list *member_list = &live_group->member_list;
    CHECK(member_list->count && member_list->ends[STANDINGS - 1] == member_list->count);
    for (size_t i = 0; i < live_group->member_list.count; i++) {
        const struct heartbeat *heartbeat = heartbeat_at(live_group, i);
        enum standing standing = heartbeat->member_status.standing;
        size_t begins = standing ? member_list->ends[standing - 1] : 0;
        CHECK(heartbeat->place == i && heartbeat->live_group == live_group && i >= begins &&
              i < member_list->ends[standing]);
        CHECK(heartbeats_find(heartbeats, live_group->member_list.group, heartbeat->member_status.id) ==
              heartbeat);
        CHECK(!heartbeat->member_status.lease ||
              map_get(&heartbeats->by_lease, heartbeat->member_status.lease) == heartbeat);
        CHECK((heartbeat->deadline.place != 0) == (heartbeat->member_status.state == MEMBER_ALIVE));
        CHECK(!heartbeat->deadline.place || heartbeat->reported_silent ||
              heartbeat->deadline.at_ms <= heartbeat_deadline_ms(heartbeats, heartbeat));
    }
}

void heartbeats_check(const struct heartbeats *heartbeats)
{
    size_t alive = 0, wanting = 0, chained = 0, bytes = 0;
    CHECK(heartbeats->leading || (!heartbeats->live_groups.count && !heartbeats->ready));
    CHAIN_EACH (live_group, &heartbeats->groups, link) {
        check_live_group(heartbeats, live_group);
        bytes += live_group_bytes(live_group);
        for (size_t k = 0; k < live_group->member_list.count; k++) {
            alive += heartbeat_at(live_group, k)->member_status.state == MEMBER_ALIVE;
            wanting += heartbeat_at(live_group, k)->wants != 0;
            bytes += heartbeat_at(live_group, k)->bytes;
        }
    }
    CHAIN_EACH (heartbeat, &heartbeats->wanting, wanting) chained++;
    CHECK(alive == heartbeats->deadlines.count && wanting == chained);
    CHECK(heartbeats->forgotten.first || bytes == heartbeats->bytes);
}
