#include "base/check.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

void check_failed(const char *file, int line, const char *condition)
{
    fatal("invariant broken at %s:%d: %s", file, line, condition);
}

static void (*told)(const char *reason);
static _Thread_local const char *volatile last_reason;

const char *fatal_reason(void)
{
    return last_reason;
}

void fatal_tell(void (*tell)(const char *reason))
{
    told = tell;
}

void fatal(const char *format, ...)
{
    char reason[1024];
    void (*tell)(const char *) = told;
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(reason, sizeof reason, format, arguments);
    va_end(arguments);
    told = NULL; /* it may fail itself */
    if (tell)
        tell(reason);
    else
        fprintf(stderr, "coordd: fatal: %s\n", reason);
    last_reason = reason;
    abort();
}
