/* See history_trim.h. */
#include "coord/history/history_trim.h"

#include "coord/history/event_row.h"

static const struct field trim_fields[] = {
    FIELD(1, UINT, history_trim_args, kept_bytes, "kept_bytes",
          .about = "Size of the newest history that must remain."),
};
const struct record history_trim_record = RECORD("history_trim", history_trim_args, trim_fields);

/* Watchers get no grace period here, because writes cannot resume before the space is free. */
void history_trim(struct apply *apply, const void *arguments)
{
    const struct history_trim_args *args = arguments;
    struct event_row oldest, newest;
    apply_answer(apply, OUTCOME_OK, NULL, NULL);
    if (!event_row_from(apply->rows, 0, 0, &oldest) || !event_row_last(apply->rows, UINT64_MAX, &newest))
        return;
    for (uint64_t first_total = oldest.total; newest.total - oldest.total > args->kept_bytes &&
                                              oldest.total - first_total <= HISTORY_TRIM_BYTES;) {
        event_row_drop(apply, &oldest);
        if (!event_row_from(apply->rows, 0, 0, &oldest)) event_row_damaged();
    }
}

uint64_t history_bytes(struct rows *rows)
{
    struct event_row oldest, newest;
    if (!event_row_from(rows, 0, 0, &oldest) || !event_row_last(rows, UINT64_MAX, &newest)) return 0;
    return newest.total - oldest.total;
}
