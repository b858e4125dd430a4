#include "base/memory.h"

#include "base/check.h"
#include "base/memory_alarm.h"

static struct memory_alarm configured;
static _Thread_local size_t bytes_until_alarm;

void memory_alarm_configure(struct memory_alarm settings)
{
    configured = settings;
}

void memory_alarm_begin(void)
{
    bytes_until_alarm = configured.bytes;
}

void memory_alarm_end(void)
{
    if (configured.bytes && !bytes_until_alarm) configured.clear();
    bytes_until_alarm = 0;
}

static void count(size_t size)
{
    if (!bytes_until_alarm) return;
    bytes_until_alarm = size < bytes_until_alarm ? bytes_until_alarm - size : 0;
    if (!bytes_until_alarm) configured.raise();
}

void *memory_new(size_t size)
{
    count(size);
    void *memory = calloc(1, size ? size : 1);
    if (!memory) fatal("out of memory (%zu bytes)", size);
    return memory;
}

void *memory_resize(void *old, size_t size)
{
    count(size);
    void *memory = realloc(old, size ? size : 1);
    if (!memory) fatal("out of memory (%zu bytes)", size);
    return memory;
}
