#include "coord/history/history.h"

#include "coord/event.h"
#include "coord/level.h"
#include "coord/store/key.h"

/* --- the settings --- */

struct history {
    uint64_t keep_ms, max_bytes, bytes, oldest_revision, oldest_time;
};

static const struct field put_fields[] = {
    FIELD(1, DURATION, history, keep_ms, "keep", .initial = HISTORY_KEEP_MS, .max = 366ull * 24 * 3600 * 1000,
          .shown = "keep_ms",
          .about = "How long events and old versions of keys are kept. The newest 64 MiB are kept even if "
                   "they are older."),
    FIELD(2, UINT, history, max_bytes, "max_bytes", .initial = HISTORY_MAX_BYTES,
          .min = (size_t)EVENT_BYTES_KEPT,
          .about = "Size in bytes above which the oldest history is dropped before its time."),
};
static const struct record put_record = RECORD("history_put", history, put_fields);
static const struct record get_record = {"history_get", sizeof(struct history), put_fields, 0};

static const struct field history_fields[] = {
    FIELD(1, DURATION, history, keep_ms, "keep_ms", .about = "How long the history is kept."),
    FIELD(2, UINT, history, max_bytes, "max_bytes", .about = "The largest size of the history in bytes."),
    FIELD(3, UINT, history, bytes, "bytes",
          .about = "Approximate size of the history in bytes, before compression."),
    FIELD(4, UINT, history, oldest_revision, "oldest_revision",
          .about = "The oldest revision that `at` and `since` accept, or 0 if nothing has been dropped."),
    FIELD(5, TIME, history, oldest_time, "oldest_time",
          .about = "Time since which the history is complete, or null if it is empty."),
};
static const struct record history_record = RECORD("history", history, history_fields);

static void get(struct apply *apply, const void *args)
{
    struct history *history = arena_alloc(apply->arena, sizeof *history);
    struct retention retention = retention_of(apply);
    (void)args;
    *history = (struct history){retention.keep_ms, retention.max_bytes, history_bytes(apply->rows),
                                events_floor(apply->rows), history_oldest_ms(apply->rows)};
    apply_answer(apply, OUTCOME_OK, &history_record, history);
}

static void put(struct apply *apply, const void *arguments)
{
    const struct history *args = arguments;
    struct retention retention = retention_of(apply);
    retention.keep_ms = args->keep_ms;
    retention.max_bytes = args->max_bytes;
    retention_store(apply, &retention);
    if (history_bytes(apply->rows) > (size_t)EVENT_BYTES_KEPT) retention_defer(apply);
    get(apply, NULL);
}

/* --- the commands of nodes --- */

static const struct field trim_fields[] = {
    FIELD(1, UINT, history_trim_args, kept_bytes, "kept_bytes",
          .about = "Size of the newest history that must remain."),
};
static const struct record trim_record = RECORD("history_trim", history_trim_args, trim_fields);

/* Watchers get no grace period here, because writes cannot resume before the space is free. */
static void trim(struct apply *apply, const void *arguments)
{
    const struct history_trim_args *args = arguments;
    retention_override(apply, args->kept_bytes);
    apply_answer(apply, OUTCOME_OK, NULL, NULL);
}

static const struct field limit_fields[] = {
    FIELD(1, UINT, history_limit_args, kept_bytes, "kept_bytes",
          .about = "Size of the newest history that must remain."),
    FIELD(2, BOOL, history_limit_args, keeps_pins, "keeps_pins", .level = 7,
          .about = "Whether pinned revisions and the minimum history remain, because a quorum has space."),
};
static const struct record limit_record = RECORD("history_trim", history_limit_args, limit_fields);

bool history_limit_replaces(const struct history_limit_args *args, const struct retention *retention)
{
    if (retention->limit_bytes == UINT64_MAX) return true;
    return args->keeps_pins == retention->limit_keeps_pins ? args->kept_bytes <= retention->limit_bytes
                                                           : !args->keeps_pins;
}

static void limit(struct apply *apply, const void *arguments)
{
    const struct history_limit_args *args = arguments;
    struct retention retention = retention_of(apply);
    apply_answer(apply, OUTCOME_OK, NULL, NULL);
    if (!history_limit_replaces(args, &retention)) return;
    retention.limit_bytes = args->kept_bytes;
    retention.limit_keeps_pins = args->keeps_pins;
    retention.limit_until_ms = apply->time_ms + HISTORY_LIMIT_MS;
    retention_store(apply, &retention);
    retention_defer(apply);
}

static const struct field pin_fields[] = {
    FIELD(1, UINT, history_pin_args, revision, "revision", .about = "The revision that is being read."),
};
static const struct record pin_record = RECORD("history_pin", history_pin_args, pin_fields);

static void pin(struct apply *apply, const void *arguments)
{
    const struct history_pin_args *args = arguments;
    retention_pin(apply, args->revision);
    apply_answer(apply, OUTCOME_OK, NULL, NULL);
}

static const struct field space_fields[] = {
    FIELD(1, UINT, history_space_args, node, "node", .about = "The ID of the member."),
    FIELD(2, UINT, history_space_args, free_bytes, "free_bytes", .about = "The free space of its disk."),
};
static const struct record space_record = RECORD("history_space", history_space_args, space_fields);

static void store_space(struct apply *apply, const void *arguments)
{
    const struct history_space_args *args = arguments;
    struct key key = key_numbered(KEY_FREE_SPACE, args->node);
    rows_set_number(apply->rows, key_slice(&key), args->free_bytes);
    apply_answer(apply, OUTCOME_OK, NULL, NULL);
}

uint64_t history_stored_space(struct rows *rows, uint64_t node)
{
    struct key key = key_numbered(KEY_FREE_SPACE, node);
    return rows_number(rows, key_slice(&key));
}

static const struct operation operations[] = {
    {.code = 130,
     .name = "history.get",
     .may = MAY_READ,
     .on = "/cluster",
     .method = "GET",
     .path = "/v1/cluster/history",
     .kind = OPERATION_QUERY,
     .level = HISTORY_OPS_LEVEL,
     .args = &get_record,
     .result = &history_record,
     .apply = get,
     .about = "Returns the settings, the size and the start of the history.",
     .outcomes = "ok"},
    {.code = 131,
     .name = "history.put",
     .may = MAY_OPERATE,
     .on = "/cluster",
     .method = "PUT",
     .path = "/v1/cluster/history",
     .kind = OPERATION_COMMAND,
     .level = HISTORY_OPS_LEVEL,
     .effect = EFFECT_NEUTRAL,
     .args = &put_record,
     .result = &history_record,
     .shown = &history_record,
     .apply = put,
     .about = "Sets how much history the cluster keeps.",
     .description = "A setting that is omitted returns to its default. History beyond the new settings is "
                    "dropped permanently.",
     .outcomes = "ok"},
    {.code = HISTORY_TRIM_CODE,
     .name = "history.trim",
     .level = HISTORY_OPS_LEVEL,
     .kind = OPERATION_COMMAND,
     .args = &trim_record,
     .apply = trim,
     .about = "Removes the oldest events and key versions, to free space on a full disk."},
    {.code = HISTORY_LIMIT_CODE,
     .name = "history.limit",
     .level = HISTORY_OPS_LEVEL,
     .kind = OPERATION_COMMAND,
     .args = &limit_record,
     .apply = limit,
     .about = "Limits the size of the history for a minute, because a disk runs low."},
    {.code = HISTORY_PIN_CODE,
     .name = "history.pin",
     .level = HISTORY_OPS_LEVEL,
     .kind = OPERATION_COMMAND,
     .args = &pin_record,
     .apply = pin,
     .about = "Keeps a revision readable for a minute, because a read of it is in progress."},
    {.code = HISTORY_SPACE_CODE,
     .name = "history.space",
     .level = HISTORY_OPS_LEVEL,
     .kind = OPERATION_COMMAND,
     .args = &space_record,
     .apply = store_space,
     .about = "Stores a member's free space, which limits the history while that member is absent."},
};

const struct primitive history_primitive = {
    .name = "history",
    .code = HISTORY_CODE,
    .operations = operations,
    .operation_count = sizeof operations / sizeof *operations,
};
