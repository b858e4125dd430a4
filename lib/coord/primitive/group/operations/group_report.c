#include "coord/primitive/group/operations/group_report.h"

#include "coord/primitive/group/contract/group_arguments.h"
#include "coord/primitive/group/contract/group_results.h"
#include "coord/primitive/group/operations/group_response.h"
#include "coord/primitive/group/rows/heartbeats.h"
#include "coord/primitive/group/rows/heartbeats_state.h"
#include "coord/primitive/group/rows/member_list.h"
#include "coord/primitive/group/transitions/heartbeats_report.h"

static bool count_calls(struct apply *apply, const struct group_report_args *args,
                        const struct group_call_results *result)
{
    struct heartbeats *heartbeats = apply->writable_heartbeats;
    struct member_calls calls = {
        .ok = (uint32_t)result->ok, .failed = (uint32_t)result->failed, .slow = (uint32_t)result->slow};
    if (!heartbeats_report(heartbeats, args->group, result->id, args->reporter, result->ok,
                           result->failed + result->slow, heartbeats_now_ms(heartbeats)))
        return false;
    heartbeats_called(heartbeats, args->group, result->id, &calls);
    return true;
}

void group_report(struct apply *apply, const void *arguments)
{
    const struct group_report_args *args = arguments;
    const struct group_call_results *results = args->results.items;
    struct group group;
    if (!apply->writable_heartbeats) {
        apply_invalid(apply, SLICE("only the Raft leader can record reports; omit consistency=stale"));
        return;
    }
    if (!group_require(&group, apply, args->group)) return;
    struct group_reported *reported = arena_alloc(apply->arena, sizeof *reported);
    struct slice *unknown = arena_alloc(apply->arena, args->results.count * sizeof *unknown);
    struct group_report_refused *refused = arena_alloc(apply->arena, args->results.count * sizeof *refused);
    *reported = (struct group_reported){args->group, 0, {unknown, 0}, {refused, 0}};
    for (size_t i = 0; i < args->results.count; i++)
        if (results[i].complaint.size)
            refused[reported->refused.count++] =
                (struct group_report_refused){results[i].id, results[i].complaint};
        else if (count_calls(apply, args, &results[i]))
            reported->taken++;
        else
            unknown[reported->unknown.count++] = results[i].id;
    apply_answer(apply, OUTCOME_OK, &group_reported_record, reported);
}
