/* See oversized.h. The note is an empty file whose name has the index and the term of the entry. */
#include "coordd/node/disk/oversized.h"

#include "base/check.h"
#include "base/resource.h"
#include "coord/store/stored.h"
#include "storage/disk.h"

#include <stdio.h>
#include <stdlib.h>

#define NOTE_PREFIX "oversized-"

enum {
    MEMORY_DIVISOR = 3, /* A commit needs the memory of the changes a second time. */
    PATH_SIZE = 1024
};

static void path_of(const struct oversized_note *note, char path[PATH_SIZE])
{
    snprintf(path, PATH_SIZE, "%s/" NOTE_PREFIX "%llu-%llu", note->directory, note->index, note->term);
}

static void note_and_exit(void *context)
{
    const struct oversized_note *note = context;
    char path[PATH_SIZE];
    path_of(note, path);
    int file = disk_open(path, true), error = file < 0 ? file : disk_sync_directory(note->directory);
    if (error)
        fatal("log entry %llu changes more data than fits into memory, and %s cannot be created (%s); start "
              "the node with a higher memory limit",
              note->index, path, strerror(-error));
    fatal("log entry %llu changes more data than fits into memory; no data is lost: start the node again, "
          "and it applies the entry on disk",
          note->index);
}

void oversized_note_if_needed(struct rows *rows, struct oversized_note *note)
{
    rows_limit_buffer(rows, rows_buffered(rows) + memory_limit() / MEMORY_DIVISOR, note_and_exit, note);
}

static void read_name(void *context, const char *name)
{
    struct oversized_note *note = context;
    char *end;
    if (!slice_starts_with(slice_text(name), SLICE(NOTE_PREFIX))) return;
    note->index = strtoull(name + strlen(NOTE_PREFIX), &end, 10);
    note->term = *end ? strtoull(end + 1, NULL, 10) : 0;
}

bool oversized_note_find(struct oversized_note *note)
{
    disk_list(note->directory, read_name, note);
    return note->index;
}

void oversized_note_remove(const struct oversized_note *note)
{
    char path[PATH_SIZE];
    path_of(note, path);
    disk_remove(path);
}
