/* Structured logging to standard error, as logfmt or JSON. A line has a message (the field `fact`) and
 * key-value pairs, and is written with a single write call. */
#ifndef COORDD_LOG_H
#define COORDD_LOG_H

#include <stdbool.h>
#include <stdint.h>

enum log_level { LOG_DEBUG, LOG_INFO, LOG_WARN, LOG_ERROR };

struct log_pair {
    const char *key, *value;
};

/* Sets the minimum level ("debug", "info", "warn" or "error") and the format ("text" or "json"). Any
 * thread may call this at any time. It also sends fatal errors (base/check.h) to the log. */
void log_configure(const char *min_level, const char *format);
void log_pairs(enum log_level level, const char *fact, const struct log_pair *pairs, unsigned count);

/* Example: LOG(INFO, "ready", {"listen", address}, {"term", log_number(term)}). Every value is a string
 * and is escaped, except that a result of log_number appears as a number in JSON. */
#define LOG(level, fact, ...)                                                                                \
    log_pairs(LOG_##level, fact, (const struct log_pair[]){{"", ""}, __VA_ARGS__},                           \
              sizeof((const struct log_pair[]){{"", ""}, __VA_ARGS__}) / sizeof(struct log_pair))

/* Logs a message without pairs. */
#define LOG_FACT(level, fact) log_pairs(LOG_##level, fact, NULL, 0)

/* Formats a number. The string stays valid until this thread has called log_number 32 more times. */
const char *log_number(uint64_t number);

/* Formats a number in hexadecimal. The string stays valid until the end of the enclosing block. */
#define log_hex(n) (log_hexadecimal((n), (char[24]){0}))
const char *log_hexadecimal(uint64_t number, char text[24]);

#endif
