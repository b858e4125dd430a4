#include "coordd/process/run_marker.h"

#include "coord/journal/journal.h"
#include "coordd/crash/crash_record.h"
#include "coordd/crash/line.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static char running[PATH_MAX], crashed[PATH_MAX];
static atomic_bool unreported;

static const char *describe_latest(const char *data_dir)
{
    static char text[JOURNAL_TEXT_MAX] = "restarted without a clean shutdown";
    if (!unreported) return text;
    struct crash_records *records = crash_records_read(data_dir);
    for (size_t i = 0; i < records->count; i++)
        if (strcmp(records->items[i].command, "serve") == 0)
            crash_record_describe(&records->items[i], text, sizeof text);
    free(records);
    return text;
}

/* All versions ignore the hidden files of a data directory. */
const char *run_marker_create(const char *data_dir)
{
    snprintf(running, sizeof running, "%s/.running", data_dir);
    snprintf(crashed, sizeof crashed, "%s/.crashed", data_dir);
    unreported = access(crashed, F_OK) == 0;
    int file = open(running, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    bool existed = file < 0 && errno == EEXIST;
    if (file >= 0) close(file);
    return existed || unreported ? describe_latest(data_dir) : NULL;
}

void run_marker_remove(void)
{
    unlink(running);
}

void run_marker_set_crashed(const char *data_dir)
{
    unreported = false;
    line_store(data_dir, ".crashed", 0, SLICE(""));
    unlink(running);
}

void run_marker_set_reported(void)
{
    if (atomic_exchange(&unreported, false)) unlink(crashed);
}
