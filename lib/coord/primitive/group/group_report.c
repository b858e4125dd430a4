/* What clients saw of the members that they called: told to the leader's memory
 * (coord/primitive/group/heartbeats.h), which proposes to eject those that fail. Neither rows nor log know of
 * a report. */
#include "coord/primitive/group/heartbeats.h"
#include "coord/primitive/group/group.h"

enum { RESULTS_MAX = 1000, CALLS_MAX = 1000000 };

struct result {
    struct slice complaint; /* what is wrong with it (FIELD_EACH) */
    struct slice id;
    uint64_t ok, failed, slow;
};
static const struct field result_fields[] = {
    FIELD(1, NAME, result, id, "id", .flags = FIELD_REQUIRED, .max = GROUP_ID_MAX,
          .about = "ID of the member."),
    FIELD(2, UINT, result, ok, "ok", .max = CALLS_MAX,
          .about = "Number of successful calls since the previous report."),
    FIELD(3, UINT, result, failed, "failed", .max = CALLS_MAX,
          .about = "Number of failed calls since the previous report."),
    FIELD(4, UINT, result, slow, "slow", .max = CALLS_MAX,
          .about = "Number of calls since the previous report that were too slow to be useful. They count as "
                   "failures."),
    FIELD(5, TEXT, result, complaint, "complaint", .flags = FIELD_HIDDEN, .level = 3),
};
static const struct record result_record = RECORD("group_call_results", result, result_fields);

struct report_args {
    struct slice group, reporter;
    struct list results;
};
static const struct field report_fields[] = {
    FIELD(1, NAME, report_args, group, "group", .flags = FIELD_REQUIRED, .max = 255,
          .about = "Name of the group."),
    FIELD(
        2, NAME, report_args, reporter, "reporter", .flags = FIELD_REQUIRED, .max = 255,
        .about =
            "Name of the reporting client. Several clients must report failures before a member is ejected."),
    FIELD(3, LIST, report_args, results, "results", .flags = FIELD_REQUIRED | FIELD_EACH, .max = RESULTS_MAX,
          .record = &result_record, .about = "One result for each member that the client called."),
};
const struct record group_report_record = RECORD("group_report", report_args, report_fields);

struct refused {
    struct slice id, detail;
};
static const struct field refused_fields[] = {
    FIELD(1, TEXT, refused, id, "id", .flags = FIELD_NULL,
          .about = "ID of the member, or null if the item did not specify it."),
    FIELD(2, TEXT, refused, detail, "detail",
          .about = "Description of the error, including the field that caused it."),
};
static const struct record refused_record = RECORD("group_call_results_refused", refused, refused_fields);

struct reported {
    struct slice group;
    uint64_t taken;
    struct list unknown, refused;
};
static const struct field reported_fields[] = {
    FIELD(1, NAME, reported, group, "group", .about = "Name of the group."),
    FIELD(2, UINT, reported, taken, "taken", .about = "Number of results that were recorded."),
    FIELD(3, TEXTS, reported, unknown, "unknown",
          .about = "IDs of members that are neither alive nor suspect. Their results were ignored."),
    FIELD(4, LIST, reported, refused, "refused", .level = 3, .record = &refused_record,
          .about = "The results that were ignored because they contained an invalid field."),
};
const struct record group_reported_record = RECORD("group_reported", reported, reported_fields);

static bool count_calls(struct apply *apply, const struct report_args *args, const struct result *result)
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
    const struct report_args *args = arguments;
    const struct result *results = args->results.items;
    struct group group;
    if (!apply->writable_heartbeats) {
        apply_invalid(apply, SLICE("only the Raft leader can record reports; omit consistency=stale"));
        return;
    }
    if (!group_require(&group, apply, args->group)) return;
    struct reported *reported = arena_alloc(apply->arena, sizeof *reported);
    struct slice *unknown = arena_alloc(apply->arena, args->results.count * sizeof *unknown);
    struct refused *refused = arena_alloc(apply->arena, args->results.count * sizeof *refused);
    *reported = (struct reported){args->group, 0, {unknown, 0}, {refused, 0}};
    for (size_t i = 0; i < args->results.count; i++)
        if (results[i].complaint.size)
            refused[reported->refused.count++] = (struct refused){results[i].id, results[i].complaint};
        else if (count_calls(apply, args, &results[i]))
            reported->taken++;
        else
            unknown[reported->unknown.count++] = results[i].id;
    apply_answer(apply, OUTCOME_OK, &group_reported_record, reported);
}
