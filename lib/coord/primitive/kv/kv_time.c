#include "coord/primitive/kv/kv_time.h"

#include "coord/history/retention.h"
#include "coord/history/time_search.h"
#include "coord/primitive/kv/kv.h"
#include "coord/txn/txn.h"
#include "coord/wall_time.h"

static bool refuse(struct apply *apply, enum outcome outcome, const char *text, uint64_t entry_ms)
{
    struct kv_refusal *facts = arena_alloc(apply->arena, sizeof *facts);
    struct buffer detail = {0};
    facts->oldest = events_floor(apply->rows);
    facts->newest = apply->index;
    buffer_add_text(&detail, text);
    json_time(&(struct json){.out = &detail}, entry_ms + wall_time_ahead_ms(apply->rows));
    apply_answer_detail(apply, outcome, &kv_refusal_record, facts,
                        arena_copy(apply->arena, buffer_slice(&detail)));
    buffer_free(&detail);
    return false;
}

bool kv_resolve_time(struct apply *apply, uint64_t time_ms, uint64_t *at)
{
    if (!time_ms) return true;
    if (*at) return apply_invalid(apply, SLICE("at and at_time cannot be combined; set only one of them"));
    /* Later entries can still have the current millisecond. */
    if (time_ms >= wall_time_ms(apply))
        return refuse(apply, OUTCOME_REVISION_AHEAD, "the time has not passed yet; the cluster's time is ",
                      apply->time_ms);
    *at = history_revision_at(apply->rows, time_ms);
    if (*at) return true;
    uint64_t oldest_ms = history_oldest_ms(apply->rows);
    return refuse(apply, OUTCOME_REVISION_GONE, "the time is too old; the history begins at ",
                  oldest_ms ? oldest_ms : apply->time_ms);
}

uint64_t kv_latest_time_ms(const struct operation *operation, const void *args)
{
    const struct record *record = operation->args;
    if (record == &kv_get_args_record || record == &kv_list_args_record || record == &kv_range_args_record)
        return record_number(record, args, "at_time");
    uint64_t latest_ms = 0;
    const struct operation_item *part;
    for (size_t i = 0; operation == operation_txn && (part = operation_part(operation, args, i)); i++) {
        uint64_t time_ms = kv_latest_time_ms(part->operation, part->args);
        if (time_ms > latest_ms) latest_ms = time_ms;
    }
    return latest_ms;
}
