#include "coordd/process/log.h"

#include "base/check.h"
#include "base/json.h"
#include "coordd/process/clock.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>

static const char *const names[] = {"debug", "info", "warn", "error"}; /* by enum log_level */
static _Atomic enum log_level least_level = LOG_INFO;
static atomic_bool as_json;

/* A crash is logged from a signal handler, so its line must need no allocation. */
enum { LOG_STACK_BYTES = 4096 };

/* A value that lies in here is a number: no text that a user gave can pass for one. */
enum { NUMBERS = 32, NUMBER_SIZE = 24 };
static _Thread_local char numbers[NUMBERS][NUMBER_SIZE];
static _Thread_local unsigned next_number;

static void tell_fatal(const char *reason)
{
    LOG(ERROR, "fatal error: exiting", {"why", reason});
}

void log_configure(const char *least, const char *format)
{
    for (unsigned i = 0; i < sizeof names / sizeof *names; i++)
        if (strcmp(least, names[i]) == 0) least_level = (enum log_level)i;
    as_json = strcmp(format, "json") == 0;
    fatal_tell(tell_fatal);
}

const char *log_number(uint64_t number)
{
    char *text = numbers[next_number++ % NUMBERS];
    snprintf(text, NUMBER_SIZE, "%llu", (unsigned long long)number);
    return text;
}

static bool is_number(const char *value)
{
    return (uintptr_t)value - (uintptr_t)numbers < sizeof numbers;
}

const char *log_hexadecimal(uint64_t number, char text[24])
{
    snprintf(text, 24, "%016llx", (unsigned long long)number);
    return text;
}

static bool is_bare(struct slice text)
{
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] <= ' ' || text.data[i] == '"' || text.data[i] == '=' || text.data[i] == '\\' ||
            text.data[i] > 126)
            return false;
    return text.size > 0;
}

/* Names of files, and texts that were cut, may be no UTF-8: readers of JSON would drop the line. */
static void add_text(struct json *json, const char *value)
{
    struct buffer ascii = {0};
    if (utf8_valid(slice_text(value))) {
        json_text(json, slice_text(value));
        return;
    }
    for (; *value; value++) buffer_add_byte(&ascii, (uint8_t)*value < 0x80 ? (uint8_t)*value : '?');
    json_text(json, buffer_slice(&ascii));
    buffer_free(&ascii);
}

static void add_logfmt(struct buffer *line, const char *key, const char *value)
{
    buffer_printf(line, " %s=", key);
    if (is_bare(slice_text(value)))
        buffer_add_text(line, value);
    else
        add_text(&(struct json){line, false}, value);
}

static void add_json(struct json *json, const char *key, const char *value)
{
    json_key(json, key);
    if (is_number(value))
        json_raw(json, slice_text(value));
    else
        add_text(json, value);
}

/* Every string with a control character is in JSON quotes, in both formats. A signal can interrupt the write
 * of a long line. Other errors are ignored, because there is nowhere to report them. */
static void write_line(struct slice line)
{
    uint8_t space[LOG_STACK_BYTES];
    struct buffer escaped = BUFFER_ON(space);
    json_escape_controls(line, &escaped);
    for (struct slice rest = buffer_slice(&escaped); rest.size;) {
        ssize_t written = write(STDERR_FILENO, rest.data, rest.size);
        if (written < 0 && errno == EINTR) continue;
        if (written <= 0) break;
        rest = slice_skip(rest, (size_t)written);
    }
    buffer_free(&escaped);
}

void log_pairs(enum log_level level, const char *fact, const struct log_pair *pairs, unsigned count)
{
    if (level < least_level) return;
    uint8_t space[LOG_STACK_BYTES], time_space[64];
    struct buffer line = BUFFER_ON(space);
    struct json json = {&line, false};
    if (as_json) {
        json_open(&json, '{');
        json_key(&json, "time");
        json_time(&json, wallclock_ms());
        add_json(&json, "level", names[level]);
        add_json(&json, "fact", fact);
        for (unsigned i = 1; i < count; i++) add_json(&json, pairs[i].key, pairs[i].value);
        json_close(&json, '}');
    } else {
        buffer_add_text(&line, "time=");
        struct buffer time = BUFFER_ON(time_space);
        json_time(&(struct json){&time, false}, wallclock_ms());
        buffer_add(&line, time.data + 1, time.size - 2);
        buffer_free(&time);
        buffer_printf(&line, " level=%s", names[level]);
        add_logfmt(&line, "fact", fact);
        for (unsigned i = 1; i < count; i++) add_logfmt(&line, pairs[i].key, pairs[i].value);
    }
    buffer_add_byte(&line, '\n');
    write_line(buffer_slice(&line));
    buffer_free(&line);
}
