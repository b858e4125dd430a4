#include "coordd/process/suspending.h"

#include "base/check.h"
#include "base/min_max.h"
#include "coordd/config/suspend_list.h"
#include "coordd/crash/crash_record.h"
#include "coordd/crash/line.h"
#include "coordd/node/request/writes/suspension.h"
#include "coordd/process/clock.h"
#include "coordd/process/log.h"

#include <fcntl.h>
#include <stdlib.h>

enum { SUSPENSION_MS = 3600 * 1000 };

/* Each line identifies the last crash of a read that SIGHUP has resumed, so that a restart does not suspend it again. */
#define RESUMED_FILE ".crashes-resumed"
static const struct line_field resumed_fields[] = {
    LINE_NUMBER(crash_record, time_ms), LINE_TEXT(crash_record, operation), {0}};

static struct suspension_causes causes;
static uint64_t
    resume_ms[CRASH_RECORDS_MAX]; /* The boottime_ms at which each item of causes.crashed resumes. */

/* Returns the read in which this version has crashed, or NULL. */
static const struct operation *read_of(const struct crash_record *record)
{
    if (strcmp(record->during, "read") != 0 || !crash_record_is_of_this_program(record)) return NULL;
    const struct operation *operation = operation_by_name(slice_text(record->operation));
    return operation && suspend_list_may_imply(operation) ? operation : NULL;
}

/* Returns the last crash in that read, or NULL if there were fewer than two. Earlier crashes count however old they are,
 * so a read that has resumed is suspended again after one more crash. */
static struct crash_record *repeated_crash(struct crash_records *records, const struct operation *read)
{
    struct crash_record *last = NULL;
    size_t count = 0;
    for (size_t i = 0; i < records->count; i++) {
        if (read_of(&records->items[i]) != read) continue;
        count++;
        last = &records->items[i];
    }
    return count >= 2 ? last : NULL;
}

static bool was_resumed(const char *data_dir, const struct crash_record *crash)
{
    struct buffer lines = {0};
    bool found = false;
    line_load(data_dir, RESUMED_FILE, &lines);
    for (struct slice rest = buffer_slice(&lines); rest.size && !found;) {
        struct crash_record resumed = {0};
        found = line_parse(resumed_fields, &resumed, slice_take_until(&rest, '\n')) &&
                resumed.time_ms == crash->time_ms;
    }
    buffer_free(&lines);
    return found;
}

static uint64_t remaining_ms(const char *data_dir, const struct crash_record *crash)
{
    if (!crash || was_resumed(data_dir, crash)) return 0;
    uint64_t now_ms = wallclock_ms();
    uint64_t age_ms = now_ms - lesser(crash->time_ms, now_ms); /* The clock may have been set back. */
    return age_ms < SUSPENSION_MS ? SUSPENSION_MS - age_ms : 0;
}

void suspending_begin(struct node *node, const struct config *config)
{
    struct crash_records *records = crash_records_read(config->data_dir);
    for (size_t i = 0; i < records->count; i++) {
        const struct operation *read = read_of(&records->items[i]);
        uint64_t left_ms = read ? remaining_ms(config->data_dir, repeated_crash(records, read)) : 0;
        if (!left_ms || operation_set_has(&causes.crashed, read)) continue;
        resume_ms[causes.crashed.count] = boottime_ms() + left_ms;
        operation_set_add(&causes.crashed, read);
        LOG(WARN, "suspended a read in which this node has crashed twice", {"operation", read->name},
            {"for_s", log_number(left_ms / 1000)});
    }
    free(records);
    suspending_configure(node, config);
}

void suspending_tick(struct node *node)
{
    struct operation_set *crashed = &causes.crashed;
    for (size_t i = crashed->count; i--;) {
        if (boottime_ms() < resume_ms[i]) continue;
        LOG(INFO, "resumed a read an hour after its last crash", {"operation", crashed->items[i]->name});
        crashed->count--;
        crashed->items[i] = crashed->items[crashed->count];
        resume_ms[i] = resume_ms[crashed->count];
        suspension_replace(node, &causes);
    }
}

void suspending_resume_reads(struct node *node, const char *data_dir)
{
    if (!causes.crashed.count) return;
    struct crash_records *records = crash_records_read(data_dir);
    struct buffer lines = {0};
    for (size_t i = 0; i < causes.crashed.count; i++) {
        struct crash_record *crash = repeated_crash(records, causes.crashed.items[i]);
        if (crash) line_format(resumed_fields, crash, &lines);
        LOG(INFO, "resumed a suspended read because of SIGHUP", {"operation", causes.crashed.items[i]->name});
    }
    if (!line_store(data_dir, RESUMED_FILE, O_APPEND, buffer_slice(&lines)))
        LOG_FACT(WARN, "cannot write " RESUMED_FILE ": a restart will suspend these reads again");
    buffer_free(&lines);
    free(records);
    causes.crashed.count = 0;
    suspension_replace(node, &causes);
}

void suspending_configure(struct node *node, const struct config *config)
{
    struct arena arena = {0};
    bool had_any = causes.configured.count;
    causes.configured.count = 0;
    CHECK(suspend_list_read(config->suspend, &causes.configured, NULL, 0));
    suspension_replace(node, &causes);
    if (causes.configured.count)
        LOG(WARN, "operations are suspended by --suspend",
            {"operations", operation_set_names(&causes.configured, &arena)});
    else if (had_any)
        LOG_FACT(INFO, "--suspend is now empty: its operations run again");
    arena_free(&arena);
}
