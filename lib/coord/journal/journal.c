/* Adds entries to the journal and lists them. The operation codes are 380 to 399. */
#include "coord/journal/journal.h"

#include "base/check.h"
#include "coord/access/access.h"
#include "coord/event.h"
#include "coord/gap/gap_denial.h"
#include "coord/level.h"
#include "coord/legacy/details.h"
#include "coord/codec/number_text.h"
#include "coord/journal/journal_rows.h"
#include "coord/thresholds.h"
#include "coord/wall_time.h"
#include "coord/watch/watch.h"

enum {
    DUPLICATE_SEARCH_MAX =
        1000,               /* the number of recent entries that are searched for a duplicate of a note */
    PAGE_BYTES = 256 * 1024 /* A page ends when the arguments of its entries have reached this size. */
};

static const char *const kind_choices[] = {"leader", "member", "level", "disk", "backup", "action", NULL};

/* The arguments of journal.note are all of these fields except the first. */
static const struct field entry_fields[] = {
    FIELD(1, UINT, journal_entry, revision, "revision",
          .about = "The revision at which the event was recorded."),
    FIELD(2, TIME, journal_entry, time_ms, "time",
          .about =
              "When the event happened. If the cluster had no leader then, the event was recorded later."),
    FIELD(3, CHOICE, journal_entry, kind, "kind", .choices = kind_choices,
          .about = "The category of the event."),
    FIELD(4, BYTES, journal_entry, path, "path", .max = EVENT_PATH_MAX,
          .about =
              "The path of the affected object, such as /locks/deploy, /cluster/members/n1 or /cluster."),
    FIELD(5, TEXT, journal_entry, operation, "operation", .flags = FIELD_NULL,
          .about = "The name of the operation that a client requested, such as lock.break."),
    FIELD(6, TEXT, journal_entry, by, "by", .flags = FIELD_NULL,
          .about = "The identity of the client that made the request."),
    FIELD(7, TEXT, journal_entry, address, "address", .flags = FIELD_NULL,
          .about = "The network address of the client."),
    FIELD(8, TEXT, journal_entry, reason, "reason", .flags = FIELD_NULL,
          .about = "The reason that the client gave, or a machine-readable cause such as disk_full."),
    FIELD(9, TEXT, journal_entry, request, "request", .flags = FIELD_NULL,
          .about = "The ID of the request, for finding it in logs and traces."),
    FIELD(10, TEXT, journal_entry, detail, "detail", .flags = FIELD_NULL,
          .about = "A human-readable description of the event."),
    FIELD(11, UINT, journal_entry, noted_ms, "noted_ms", .flags = FIELD_HIDDEN),
    FIELD(12, JSON, journal_entry, arguments, "arguments", .level = 5,
          .about = "The arguments of an action, such as the rules of a policy, without secrets and payloads. "
                   "Durations are in milliseconds."),
    FIELD(13, UINT, journal_entry, account, "account", .flags = FIELD_HIDDEN, .level = 5),
};
const struct record journal_entry_record = RECORD("journal_entry", journal_entry, entry_fields);
static const struct record note_record = {"journal_note", sizeof(struct journal_entry), entry_fields + 1,
                                          sizeof entry_fields / sizeof *entry_fields - 1};

/* --- writing --- */

static struct slice truncated(struct slice text)
{
    return text.size > JOURNAL_TEXT_MAX
               ? slice_of(text.data, utf8_size(slice_of(text.data, JOURNAL_TEXT_MAX)))
               : text;
}

static struct slice path_of(const struct apply *apply, const struct journal_entry *entry)
{
    if (entry->path.size <= JOURNAL_TEXT_MAX) return entry->path;
    size_t max = rule_holds(apply, RULE_LONG_JOURNAL_PATHS) ? (size_t)EVENT_PATH_MAX : JOURNAL_TEXT_MAX;
    return slice_of(entry->path.data, entry->path.size < max ? entry->path.size : max);
}

static struct slice arguments_of(struct apply *apply, const struct journal_entry *entry)
{
    if (!rule_holds(apply, RULE_AUDIT_TRAIL)) return (struct slice){0};
    if (entry->arguments.size <= JOURNAL_ARGUMENTS_MAX) return entry->arguments;
    return arena_printf(apply->arena, "{\"omitted_bytes\":%zu}", entry->arguments.size);
}

void journal_add(struct apply *apply, const struct journal_entry *entry)
{
    if (level_of(apply->rows) < operation_journal_note->level) return;
    struct journal_entry *kept = arena_alloc(apply->arena, sizeof *kept);
    uint64_t time_ms = entry->time_ms && entry->time_ms < apply->time_ms ? entry->time_ms : apply->time_ms;
    CHECK(entry->kind && entry->kind <= JOURNAL_KINDS);
    *kept = (struct journal_entry){.kind = entry->kind,
                                   .path = path_of(apply, entry),
                                   .operation = truncated(entry->operation),
                                   .by = truncated(entry->by),
                                   .address = truncated(entry->address),
                                   .reason = truncated(entry->reason),
                                   .request = truncated(entry->request),
                                   .detail = truncated(entry->detail),
                                   .revision = apply->index,
                                   .time_ms = time_ms,
                                   .noted_ms = entry->time_ms,
                                   .account = entry->account,
                                   .arguments = arguments_of(apply, entry)};
    journal_store(apply, kept);
    event_add(apply, &journal_primitive, 1,
              arena_printf(apply->arena, "/events/%s", kind_choices[entry->kind - 1]), kept, 0);
}

void journal_access_enabled(struct apply *apply)
{
    if (!rule_holds(apply, RULE_AUTH_BEGIN_AUDITED)) return;
    journal_add(apply, &(struct journal_entry){.kind = JOURNAL_ACTION,
                                               .path = SLICE("/auth"),
                                               .operation = SLICE("auth.begin"),
                                               .by = SLICE(ACCESS_ADMIN),
                                               .detail = SLICE("a node started with an admin token")});
}

/* Returns whether the journal already has this entry. After a leader change, a node may not know whether
 * its note was committed, so it proposes the note again. */
static bool is_duplicate(struct apply *apply, const struct journal_entry *entry)
{
    uint64_t number = UINT64_MAX;
    struct journal_entry kept;
    enum journal_history history = journal_history_of(apply, entry);
    for (int i = 0; entry->time_ms && i < DUPLICATE_SEARCH_MAX; i++) {
        number = journal_number_before(apply->rows, history, number);
        if (!number) break;
        journal_load(apply, history, number, &kept);
        if (kept.noted_ms == entry->time_ms && kept.kind == entry->kind &&
            slice_equal(kept.path, path_of(apply, entry)) &&
            slice_equal(kept.operation, truncated(entry->operation)) &&
            slice_equal(kept.by, truncated(entry->by)) &&
            slice_equal(kept.address, truncated(entry->address)) &&
            slice_equal(kept.reason, truncated(entry->reason)) &&
            slice_equal(kept.request, truncated(entry->request)) &&
            slice_equal(kept.detail, truncated(entry->detail)))
            return true;
    }
    return false;
}

static void note(struct apply *apply, const void *arguments)
{
    const struct journal_entry *entry = arguments;
    if (entry->kind && entry->kind <= JOURNAL_KINDS && !is_duplicate(apply, entry)) journal_add(apply, entry);
    apply_answer(apply, OUTCOME_OK, NULL, NULL);
}

struct backup_report {
    bool failed;
    struct slice detail;
};
static const struct field backup_report_fields[] = {
    FIELD(1, BOOL, backup_report, failed, "failed", .about = "Whether the backup could not be stored."),
    FIELD(2, TEXT, backup_report, detail, "detail", .max = JOURNAL_TEXT_MAX,
          .about = "The cause of the failure, or a description of the backup."),
};
static const struct record backup_report_record =
    RECORD("backup_report_args", backup_report, backup_report_fields);

static void report_backup(struct apply *apply, const void *arguments)
{
    const struct backup_report *report = arguments;
    journal_add(apply, &(struct journal_entry){.kind = JOURNAL_BACKUP,
                                               .path = SLICE("/cluster/backup"),
                                               .reason = slice_text(report->failed ? "failed" : "taken"),
                                               .detail = report->detail});
    apply_answer(apply, OUTCOME_NOTHING, NULL, NULL);
}

/* --- reading --- */

struct list_args {
    uint64_t since, since_time_ms, until_time_ms, kind, limit, wait_ms;
    struct slice cursor, path;
};
static const struct field list_args_fields[] = {
    FIELD(1, UINT, list_args, since, "since", .about = "Returns only the events after this revision."),
    FIELD(2, CHOICE, list_args, kind, "kind", .choices = kind_choices,
          .about = "Returns only the events of this category."),
    FIELD(3, UINT, list_args, limit, "limit", .min = 1, .max = 1000, .initial = 100,
          .about = "The maximum number of events to return."),
    FIELD(4, TEXT, list_args, cursor, "cursor", .max = 20, .about = "The cursor from the previous page."),
    FIELD(5, DURATION, list_args, wait_ms, "wait", .max = 600000,
          .about = "How long to wait for an event after the revision in since."),
    FIELD(6, TIME, list_args, since_time_ms, "since_time", .flags = FIELD_WALL_TIME, .min = 1, .level = 6,
          .about = "Like `since`, but with a time."),
    FIELD(7, TIME, list_args, until_time_ms, "until_time", .flags = FIELD_WALL_TIME, .min = 1, .level = 6,
          .about = "Returns only the events at or before this time."),
    FIELD(8, TEXT, list_args, path, "path", .max = EVENT_PATH_MAX, .level = 6,
          .about = "Returns only the events of the object with this path and of the objects below it, such "
                   "as /locks/deploy or /cluster/members."),
};
static const struct record list_args_record = RECORD("journal_list_args", list_args, list_args_fields);

struct journal {
    struct list events;
    struct slice cursor;
    uint64_t revision;
};
static const struct field journal_fields[] = {
    FIELD(1, LIST, journal, events, "events", .record = &journal_entry_record,
          .about = "The events, newest first."),
    FIELD(2, TEXT, journal, cursor, "cursor", .flags = FIELD_NULL,
          .about = "The cursor for the next page, or null on the last page. With a filter, even an empty "
                   "page can have one."),
    FIELD(3, UINT, journal, revision, "revision", .about = "The revision of the state that was read."),
};
static const struct record journal_record = RECORD("journal", journal, journal_fields);

/* Merges the histories, newest entry first. */
struct reader {
    uint64_t next[HISTORY_COUNT]; /* the number of the next entry of each history, or 0 at its end */
    uint64_t last;                /* the number of the entry that was inspected last */
    uint64_t allowance;           /* how many more entries the page may inspect */
    bool is_cut_short;            /* The allowance has ended before the entries. */
};

static struct reader reader_before(struct apply *apply, const struct list_args *args, uint64_t number)
{
    /* A log entry does what it did in its release. Its transaction pays for a whole page (budget.h). */
    struct reader reader = {.allowance = apply->is_entry ? UINT64_MAX : thresholds.page_names};
    for (enum journal_history history = 0; history < HISTORY_COUNT; history++)
        if (history == HISTORY_RING || !args->kind || args->kind == JOURNAL_ACTION)
            reader.next[history] = journal_number_before(apply->rows, history, number);
    return reader;
}

static bool is_within(struct slice path, struct slice root)
{
    if (!root.size) return true;
    return slice_starts_with(path, root) &&
           (path.size == root.size || path.data[root.size] == '/' || root.data[root.size - 1] == '/');
}

/* Loads the next entry that the request selects and returns its number, or 0 if the page has no more. */
static uint64_t read_older(struct apply *apply, const struct list_args *args, struct reader *reader,
                           struct journal_entry *entry)
{
    uint64_t ahead_ms = args->since_time_ms || args->until_time_ms ? wall_time_ahead_ms(apply->rows) : 0;
    for (;;) {
        enum journal_history newest = 0;
        for (enum journal_history history = 1; history < HISTORY_COUNT; history++)
            if (reader->next[history] > reader->next[newest]) newest = history;
        uint64_t number = reader->next[newest];
        reader->is_cut_short = number && !reader->allowance--;
        if (!number || reader->is_cut_short) return 0;
        reader->last = number;
        reader->next[newest] = journal_number_before(apply->rows, newest, number);
        journal_peek(apply->rows, newest, number, entry);
        bool too_old = args->since_time_ms && entry->time_ms + ahead_ms <= args->since_time_ms;
        bool too_new = args->until_time_ms && entry->time_ms + ahead_ms > args->until_time_ms;
        /* A node may record an event late, after entries with newer times. */
        if (entry->revision <= args->since || (too_old && !entry->noted_ms)) return 0;
        if (too_old || too_new || (args->kind && entry->kind != args->kind) ||
            !is_within(entry->path, args->path) ||
            (entry->kind == JOURNAL_ACTION &&
             gap_hides(gap_of_caller(apply->rows, apply->caller), entry->path)))
            continue;
        journal_load(apply, newest, number, entry);
        return number;
    }
}

static void list(struct apply *apply, const void *arguments)
{
    const struct list_args *args = arguments;
    struct journal *journal = arena_alloc(apply->arena, sizeof *journal);
    struct journal_entry *events = arena_alloc(apply->arena, args->limit * sizeof *events), next;
    uint64_t number = UINT64_MAX, last = 0;
    if (args->cursor.size && !number_from_text(args->cursor, &number)) {
        apply_invalid(apply, slice_text(DETAIL(apply, OLD_JOURNAL_CURSOR,
                                               "cursor is invalid; use the cursor from the previous page")));
        return;
    }
    if (args->since && args->since_time_ms) {
        apply_invalid(apply, SLICE("since and since_time cannot be combined; set only one of them"));
        return;
    }
    if (args->until_time_ms && args->until_time_ms < args->since_time_ms) {
        apply_invalid(apply, SLICE("until_time is before since_time; swap them"));
        return;
    }
    if (args->path.size && args->path.data[0] != '/') {
        apply_invalid(apply, SLICE("path must begin with a slash, such as /locks/deploy"));
        return;
    }
    *journal = (struct journal){{events, 0}, {0}, apply->index};
    struct reader reader = reader_before(apply, args, number);
    for (size_t bytes = 0; (number = read_older(apply, args, &reader, &next)); bytes += next.arguments.size) {
        if (journal->events.count == args->limit || bytes >= PAGE_BYTES) {
            journal->cursor = arena_printf(apply->arena, "%llu", (unsigned long long)last);
            break;
        }
        events[journal->events.count++] = next;
        last = number;
    }
    if (reader.is_cut_short)
        journal->cursor = arena_printf(apply->arena, "%llu", (unsigned long long)reader.last);
    bool changed = journal->events.count || (!args->since && !args->since_time_ms) || args->cursor.size ||
                   journal->cursor.size;
    apply_answer(apply, changed ? OUTCOME_OK : OUTCOME_UNCHANGED, &journal_record, journal);
}

static void list_watch(struct arena *arena, const void *arguments, struct watch_request *request)
{
    const struct list_args *args = arguments;
    struct slice kind = args->kind ? slice_text(kind_choices[args->kind - 1]) : (struct slice){0};
    watch_scope_add(request, arena, "/events/", kind, !args->kind);
}

/* --- table --- */

/* Positions in the table of operations, up to the last row that other code refers to. */
enum { OP_NOTE };

static const struct operation operations[] = {
    [OP_NOTE] = {.code = 380,
                 .name = "journal.note",
                 .kind = OPERATION_COMMAND,
                 .level = 3,
                 .args = &note_record,
                 .apply = note,
                 .about = "Records an event that a node reports about itself or the cluster."},
    {.code = 381,
     .name = "journal.list",
     .may = MAY_READ,
     .on = "/events",
     .method = "GET",
     .path = "/v1/events",
     .kind = OPERATION_QUERY,
     .flags = OPERATION_WAITS,
     .level = 3,
     .page = "events",
     .args = &list_args_record,
     .result = &journal_record,
     .apply = list,
     .watch = list_watch,
     .object = "/events/*",
     .plain = "events: time\tkind\tpath\toperation\tby\treason\tdetail",
     .about = "Lists the cluster's events and its audit trail.",
     .description =
         "The events include leader changes, membership changes, disk problems, backups and administrative "
         "actions. If since is set and there is no newer event, the response is 304.",
     .outcomes = "ok unchanged senseless"},
    {.code = 382,
     .name = "backup.report",
     .may = MAY_OPERATE,
     .on = "/cluster",
     .method = "POST",
     .path = "/v1/snapshot/outcome",
     .kind = OPERATION_COMMAND,
     .level = 7,
     .effect = EFFECT_NEUTRAL,
     .args = &backup_report_record,
     .apply = report_backup,
     .about = "Records whether a backup was stored.",
     .description = "The time of the last backup and the problem backup_failed come from this report. "
                    "`coordd backup` sends it.",
     .outcomes = "nothing"},
};
const struct operation *const operation_journal_note = &operations[OP_NOTE];

static const struct event_kind events[] = {{.code = 1, .name = "noted", .kept = &journal_entry_record}};

const struct primitive journal_primitive = {
    .name = "journal",
    .code = JOURNAL_CODE,
    .operations = operations,
    .operation_count = sizeof operations / sizeof *operations,
    .events = events,
    .event_count = 1,
    .check = journal_check,
};
