#include "coordd/cli/supervision/descriptors.h"

#include "base/buffer.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

static struct buffer inherited; /* an array of int */

static void visit_descriptors(void (*visit)(int descriptor))
{
    DIR *directory = opendir("/proc/self/fd");
    if (!directory) return;
    for (const struct dirent *entry; (entry = readdir(directory));) {
        int descriptor = (int)strtol(entry->d_name, NULL, 10);
        if (*entry->d_name != '.' && descriptor != dirfd(directory)) visit(descriptor);
    }
    closedir(directory);
}

static void note(int descriptor)
{
    buffer_add(&inherited, &descriptor, sizeof descriptor);
}

static void hide_unless_inherited(int descriptor)
{
    for (size_t at = 0; at < inherited.size; at += sizeof descriptor)
        if (memcmp(inherited.data + at, &descriptor, sizeof descriptor) == 0) return;
    if (descriptor > STDERR_FILENO) fcntl(descriptor, F_SETFD, FD_CLOEXEC);
}

void descriptors_note_inherited(void)
{
    visit_descriptors(note);
}

void descriptors_hide_others(void)
{
    if (inherited.size) visit_descriptors(hide_unless_inherited);
}
