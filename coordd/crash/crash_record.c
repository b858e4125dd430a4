#include "coordd/crash/crash_record.h"

#include "base/memory.h"
#include "coordd/crash/line.h"
#include "coordd/process/clock.h"
#include "coordd/process/log.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

/* All versions ignore the hidden files of a data directory. */
#define FILE_NAME ".crashes"
#define PROVISIONAL_NAME ".crash-provisional"

extern const char coordd_commit[];

static const struct line_field fields[] = {
    LINE_NUMBER(crash_record, time_ms), LINE_TEXT(crash_record, cause),
    LINE_TEXT(crash_record, during),    LINE_NUMBER(crash_record, index),
    LINE_NUMBER(crash_record, term),    LINE_TEXT(crash_record, operation),
    LINE_TEXT(crash_record, parts),     LINE_TEXT(crash_record, primitive),
    LINE_TEXT(crash_record, caller),    LINE_NUMBER(crash_record, loop_s),
    LINE_TEXT(crash_record, command),   LINE_TEXT(crash_record, thread),
    LINE_TEXT(crash_record, version),   LINE_TEXT(crash_record, commit),
    LINE_TEXT(crash_record, stack),     {0}};

static bool repeats(const struct crash_record *a, const struct crash_record *b)
{
    return a->index == b->index && strcmp(a->operation, b->operation) == 0 &&
           strcmp(a->parts, b->parts) == 0 && strcmp(a->cause, b->cause) == 0 &&
           strcmp(a->command, b->command) == 0 && strcmp(a->version, b->version) == 0 &&
           strcmp(a->commit, b->commit) == 0;
}

static void drop(struct crash_records *records, size_t at)
{
    records->count--;
    memmove(records->items + at, records->items + at + 1, (records->count - at) * sizeof *records->items);
}

/* A crash loop keeps its first record and its last two, so that it does not displace the others. */
static void add(struct crash_records *records, const struct crash_record *record)
{
    size_t run = 0;
    while (run < records->count && repeats(&records->items[records->count - 1 - run], record)) run++;
    if (run >= 3) drop(records, records->count - 2);
    if (records->count == CRASH_RECORDS_MAX) drop(records, 0);
    records->items[records->count++] = *record;
}

struct crash_records *crash_records_read(const char *data_dir)
{
    struct crash_records *records = memory_new(sizeof *records);
    struct buffer lines = {0};
    line_load(data_dir, FILE_NAME, &lines);
    for (struct slice rest = buffer_slice(&lines); rest.size;) {
        struct crash_record record = {0};
        if (line_parse(fields, &record, slice_take_until(&rest, '\n'))) add(records, &record);
    }
    buffer_free(&lines);
    return records;
}

void crash_records_trim(const char *data_dir, const struct crash_records *records)
{
    struct buffer old = {0}, lines = {0};
    char from[PATH_MAX], to[PATH_MAX];
    for (size_t i = 0; i < records->count; i++) {
        struct crash_record record = records->items[i];
        line_format(fields, &record, &lines);
    }
    snprintf(from, sizeof from, "%s/" FILE_NAME ".new", data_dir);
    snprintf(to, sizeof to, "%s/" FILE_NAME, data_dir);
    line_load(data_dir, FILE_NAME, &old);
    if (old.size != lines.size &&
        line_store(data_dir, FILE_NAME ".new", O_TRUNC | O_DSYNC, buffer_slice(&lines)))
        rename(from, to);
    buffer_free(&old);
    buffer_free(&lines);
}

bool crash_record_is_of_this_program(const struct crash_record *record)
{
    return strcmp(record->version, COORDD_VERSION) == 0 &&
           strncmp(record->commit, coordd_commit, sizeof record->commit - 1) == 0;
}

void crash_record_describe(const struct crash_record *record, char *text, size_t size)
{
    struct buffer out = {0};
    buffer_printf(&out, "restarted after a crash: %.140s; thread %s", record->cause, record->thread);
    if (record->index) buffer_printf(&out, "; entry %llu", (unsigned long long)record->index);
    if (record->operation[0]) buffer_printf(&out, "; operation %s", record->operation);
    if (record->parts[0]) buffer_printf(&out, " with %.60s", record->parts);
    if (record->primitive[0]) buffer_printf(&out, " for %s", record->primitive);
    if (record->caller[0]) buffer_printf(&out, "; caller %.70s", record->caller);
    buffer_printf(&out, "; version %s", record->version);
    if (record->commit[0]) buffer_printf(&out, " (%s)", record->commit);
    buffer_printf(&out, "; stack %s", record->stack);
    while (out.size >= size) /* Half an address would mislead. */
        do out.size--;
        while (out.size && out.data[out.size] != ' ');
    snprintf(text, size, "%.*s", SLICE_ARGS(buffer_slice(&out)));
    buffer_free(&out);
}

static void stamp(struct crash_record *record)
{
    record->time_ms = wallclock_ms();
    snprintf(record->version, sizeof record->version, "%s", COORDD_VERSION);
    snprintf(record->commit, sizeof record->commit, "%s", coordd_commit);
}

static void publish(struct crash_record *record, const char *data_dir)
{
    uint8_t space[LINE_SIZE];
    struct buffer line = BUFFER_ON(space);
    struct log_pair pairs[sizeof fields / sizeof *fields] = {{"", ""}};
    unsigned count = 1;
    line_format(fields, record, &line);
    for (const struct line_field *field = fields + 1; field->name; field++) { /* The log adds the time. */
        const void *value = (const char *)record + field->offset;
        if (field->text_size ? *(const char *)value != 0 : *(const uint64_t *)value != 0)
            pairs[count++] = (struct log_pair){
                field->name, field->text_size ? value : log_number(*(const uint64_t *)value)};
    }
    log_pairs(LOG_ERROR, "crashed", pairs, count);
    line_store(data_dir, FILE_NAME, O_APPEND, buffer_slice(&line));
    crash_record_withdraw_provisional(data_dir);
}

void crash_record_publish(struct crash_record *record, const char *data_dir)
{
    stamp(record);
    publish(record, data_dir);
}

void crash_record_store_provisional(struct crash_record *record, const char *data_dir)
{
    uint8_t space[LINE_SIZE];
    struct buffer line = BUFFER_ON(space);
    stamp(record);
    line_format(fields, record, &line);
    line_store(data_dir, PROVISIONAL_NAME, O_TRUNC, buffer_slice(&line));
}

void crash_record_withdraw_provisional(const char *data_dir)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/" PROVISIONAL_NAME, data_dir);
    unlink(path);
}

bool crash_record_publish_provisional(struct crash_record *record, const char *data_dir)
{
    struct buffer line = {0};
    *record = (struct crash_record){0};
    bool found =
        line_load(data_dir, PROVISIONAL_NAME, &line) && line_parse(fields, record, buffer_slice(&line));
    buffer_free(&line);
    if (found) publish(record, data_dir);
    return found;
}
