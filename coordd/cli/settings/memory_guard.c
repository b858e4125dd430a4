#include "coordd/cli/settings/memory_guard.h"

#include "base/check.h"
#include "coordd/cli/cli_args.h"
#include "coordd/process/limits.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

/* A container also pays for the program's code, and for a page table entry for each page. */
enum { PROGRAM_BYTES = 4 << 20, PAGE_TABLE_RATIO = 512 };

static struct rlimit original;
static bool capped;

static void report_fatal(const char *reason)
{
    if (strstr(reason, "out of memory")) {
        fputs("coordd apply: the input is too large for the available memory, so nothing was "
              "changed; " MEMORY_GUARD_ADVICE "\n",
              stderr);
        _exit(EXIT_USAGE);
    }
    fprintf(stderr, "coordd: fatal: %s\n", reason);
}

void memory_guard_begin(void)
{
    fatal_tell(report_fatal);
}

void memory_guard_end(void)
{
    fatal_tell(NULL);
}

/* Returns a size from /proc/self/status, or 0 if it is unknown. */
static uint64_t status_bytes(const char *label)
{
    char line[256];
    uint64_t kib = 0;
    FILE *file = fopen("/proc/self/status", "re");
    if (!file) return 0;
    while (fgets(line, sizeof line, file))
        if (strncmp(line, label, strlen(label)) == 0) kib = strtoull(line + strlen(label), NULL, 10);
    fclose(file);
    return kib * 1024;
}

void memory_guard_cap(void)
{
    uint64_t limit = limits_of_command_memory(), mapped = status_bytes("VmData:");
    uint64_t used = status_bytes("RssAnon:") + PROGRAM_BYTES + limit / PAGE_TABLE_RATIO;
    if (!mapped || used >= limit || getrlimit(RLIMIT_DATA, &original) != 0 || original.rlim_cur <= limit)
        return;
    struct rlimit cap = {lesser(original.rlim_cur, mapped + limit - used), original.rlim_max};
    capped = setrlimit(RLIMIT_DATA, &cap) == 0;
}

void memory_guard_uncap(void)
{
    if (capped) setrlimit(RLIMIT_DATA, &original);
    capped = false;
}
