#include "coord/primitive/group/operations/group_response.h"

#include "coord/primitive/group/contract/group_results.h"
#include "coord/primitive/group/rows/member_condition.h"
#include "coord/primitive/group/rows/member_row.h"

void group_refuse(struct group *group, const struct member *member, enum outcome outcome, struct slice detail)
{
    struct group_refused *facts = arena_alloc(group->apply->arena, sizeof *facts);
    *facts = (struct group_refused){
        .group = group->name,
        .members = group->row.counts[MEMBER_ALIVE] + group->row.counts[MEMBER_SUSPECT],
    };
    if (member) {
        facts->id = member->id;
        facts->state = member_shown(member, group->apply->time_ms);
        facts->token = member->token;
        facts->since_ms = member->since_ms;
    }
    apply_answer_detail(group->apply, outcome, &group_refused_record, facts, detail);
}

bool group_member_is(struct group *group, struct slice id, uint64_t token, struct member *member)
{
    if (!group->exists)
        group_refuse(group, NULL, OUTCOME_GROUP_NOT_FOUND, slice_of(NULL, 0));
    else if (!member_find(group, id, member))
        group_refuse(group, &(struct member){.id = id}, OUTCOME_MEMBER_UNKNOWN, slice_of(NULL, 0));
    else if (!member->lease)
        group_refuse(group, member, OUTCOME_MEMBER_GONE, slice_of(NULL, 0));
    else if (member->token != token)
        group_refuse(group, member, OUTCOME_MEMBER_FENCED, slice_of(NULL, 0));
    else
        return true;
    return false;
}

bool group_member_holds(struct group *group, struct slice id, uint64_t token, struct member *member)
{
    return group_member_is(group, id, token, member) && lease_is_own(group->apply, member->lease);
}

bool group_speaks_for(struct group *group, struct slice id)
{
    struct member member;
    return !group->apply->restricted || !member_get(group, id, &member) ||
           lease_is_own(group->apply, member.lease);
}

void group_answer_text(struct apply *apply, struct buffer *buffer)
{
    struct group_text *text = arena_alloc(apply->arena, sizeof *text);
    text->value = arena_copy(apply->arena, buffer_slice(buffer));
    buffer_free(buffer);
    apply_answer(apply, OUTCOME_OK, &group_text_record, text);
}
