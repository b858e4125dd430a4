#include "coord/primitive/group/operations/group_observe.h"

#include "base/check.h"
#include "coord/primitive/group/contract/group_arguments.h"
#include "coord/primitive/group/rows/group_row.h"
#include "coord/primitive/group/rows/group_tags.h"
#include "coord/primitive/group/rows/member_row.h"
#include "coord/primitive/group/transitions/group_breaker.h"
#include "coord/primitive/group/transitions/group_state.h"

static void observe_one(struct group *group, struct member *member, const struct observe_item *item)
{
    switch (item->what) {
    case OBSERVED_SILENT:
        if (member->state == MEMBER_ALIVE) member_enter(group, member, MEMBER_SUSPECT, MEMBER_SILENT);
        return;
    case OBSERVED_HEARD:
        if (member->state == MEMBER_SUSPECT) member_enter(group, member, MEMBER_ALIVE, MEMBER_HEARD);
        return;
    case OBSERVED_HEALTH:
        member_set_health(group, member, item->value);
        return;
    case OBSERVED_BAD:
        group_breaker_bad(group, member, item->value);
        return;
    case OBSERVED_GOOD:
        group_breaker_good(group, member, item->value);
        return;
    default:
        return;
    }
}

void group_observe(struct apply *apply, const void *arguments)
{
    const struct group_observe_args *args = arguments;
    const struct observe_item *items = args->items.items;
    apply_answer(apply, OUTCOME_OK, NULL, NULL);
    if (args->term != apply->term) return;
    struct group group = {0};
    for (size_t i = 0; i < args->items.count; i++) {
        struct slice name, id;
        struct member member;
        if (!group_member_of_lease(apply, items[i].lease, &name, &id)) continue;
        /* Consecutive items often belong to one group. */
        if (!group.apply || !slice_equal(group.name, name)) {
            group_save(&group);
            group_load(&group, apply, name);
        }
        CHECK(member_get(&group, id, &member));
        if (member.token == items[i].token) observe_one(&group, &member, &items[i]);
    }
    group_save(&group);
}
