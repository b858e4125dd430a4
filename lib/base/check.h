/* Assertions that stay enabled in production. A failed assertion means that the node can no longer keep
 * its guarantees, so the process reports the location and aborts. The rest of the cluster continues
 * without it. */
#ifndef COORDD_BASE_CHECK_H
#define COORDD_BASE_CHECK_H

_Noreturn void check_failed(const char *file, int line, const char *condition);

/* Prints one line to standard error and aborts. Use it for errors that no caller can recover from, such as
 * corrupted rows or running out of memory. */
_Noreturn void fatal(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Makes fatal pass its message to this function, normally the program's logger, instead of printing it. */
void fatal_tell(void (*tell)(const char *reason));
/* Returns the message with which this thread is aborting, or NULL. */
const char *fatal_reason(void);

#define CHECK(condition)                                                                                     \
    do {                                                                                                     \
        if (__builtin_expect(!(condition), 0)) check_failed(__FILE__, __LINE__, #condition);                 \
    } while (0)

#endif
