#include "coord/primitive/group/transitions/member_timer.h"

#include "base/check.h"
#include "coord/primitive/group/rows/group_row.h"
#include "coord/primitive/group/rows/member_row.h"
#include "coord/primitive/group/transitions/group_breaker.h"
#include "coord/primitive/group/transitions/group_forget.h"
#include "coord/primitive/group/transitions/group_state.h"

void member_timer(struct apply *apply, struct slice name, struct slice id, uint64_t at_ms)
{
    struct group group;
    struct member member;
    uint64_t now_ms = apply->time_ms;
    group_load(&group, apply, name);
    CHECK(member_get(&group, id, &member) && member.timer_ms == at_ms);
    member.timer_ms = 0;
    if (!member_is_up(member.state)) {
        if (member_forget_due(&group, &member)) group_refresh(&group);
    } else {
        bool steady = member.probation_ms && member.probation_ms <= now_ms;
        if (steady) {
            member.probation_ms = 0;
            member_store(&group, &member, GROUP_STEADY);
        }
        bool turned = group_breaker_turn(&group, &member);
        CHECK(steady || turned);
    }
    group_save_forgotten(&group);
}
