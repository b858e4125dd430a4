#include "coordd/crash/applied_mark.h"

#include "base/min_max.h"
#include "coordd/crash/line.h"

#include <fcntl.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>

#define FILE_NAME ".applied"

static const struct line_field fields[] = {LINE_NUMBER(applied_mark, node),
                                           LINE_NUMBER(applied_mark, applied),
                                           LINE_NUMBER(applied_mark, possibly_applied),
                                           LINE_NUMBER(applied_mark, crashed_at),
                                           {0}};

static const char *directory;
static struct applied_mark opened;
static _Atomic uint64_t own_node, applied;
static atomic_bool stored, closed;

/* Versions before 0.9 apply entries without removing the mark. They reveal themselves by writing a newline to this
 * byte of LOCK whenever they open the directory. */
enum { SEAL_OFFSET = 10, SEAL = ' ' };

static int open_lock(const char *data_dir)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/LOCK", data_dir);
    return open(path, O_RDWR | O_CLOEXEC | O_NOFOLLOW);
}

static bool is_sealed(const char *data_dir)
{
    char byte = 0;
    int file = open_lock(data_dir);
    if (file < 0) return false;
    bool sealed = pread(file, &byte, 1, SEAL_OFFSET) == 1 && byte == SEAL;
    close(file);
    return sealed;
}

static void seal(void)
{
    int file = open_lock(directory);
    if (file < 0) return;
    (void)!pwrite(file, &(char){SEAL}, 1, SEAL_OFFSET);
    close(file);
}

struct applied_mark applied_mark_read(const char *data_dir, uint64_t node, uint64_t state, uint64_t last)
{
    struct applied_mark mark = {0};
    struct buffer line = {0};
    bool found = line_load(data_dir, FILE_NAME, &line) && line_parse(fields, &mark, buffer_slice(&line)) &&
                 mark.node == node;
    buffer_free(&line);
    if (found && state <= mark.applied && is_sealed(data_dir)) return mark;
    uint64_t known = found ? larger(state, mark.applied) : state;
    return (struct applied_mark){.node = node, .applied = known, .possibly_applied = larger(known, last)};
}

/* If this fails, the next commit of the state invalidates the file. */
static void remove_file(void)
{
    stored = false;
    int parent = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (parent < 0) return;
    if (unlinkat(parent, FILE_NAME, 0) == 0) fsync(parent);
    close(parent);
}

/* A lost or torn file only counts as missing evidence, so it needs no flush. */
static void store(uint64_t index)
{
    uint8_t space[LINE_SIZE];
    struct buffer line = BUFFER_ON(space);
    struct applied_mark mark = {.node = own_node, .applied = applied};
    mark.possibly_applied = larger(mark.applied, opened.possibly_applied);
    if (index > mark.applied) mark.crashed_at = index;
    line_format(fields, &mark, &line);
    stored = true;
    line_store(directory, FILE_NAME, O_TRUNC, buffer_slice(&line));
}

void applied_mark_open(const char *data_dir, struct applied_mark mark)
{
    opened = mark;
    own_node = mark.node;
    applied = mark.applied;
    stored = true;
    directory = data_dir;
    if (!mark.crashed_at) remove_file();
    seal();
}

void applied_mark_advance(uint64_t node, uint64_t index)
{
    if (!directory || index <= applied) return;
    if (own_node != node) own_node = node; /* A repair changes the ID. */
    applied = index;
    /* Either a crashing thread sees the new index, or this thread sees `closed`. */
    while (closed) pause();
    if (stored) remove_file();
}

void applied_mark_checkpoint(uint64_t index)
{
    if (directory && !stored && !closed) store(index);
}

void applied_mark_close(uint64_t index)
{
    if (directory && !atomic_exchange(&closed, true) && !stored) store(index);
}
