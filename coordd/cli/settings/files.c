#include "coordd/cli/settings/files.h"

#include "coordd/cli/settings/memory_guard.h"

#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/stat.h>

enum { DIRECTORY_DEPTH_MAX = 32 };

static bool read_file(struct files *files, const char *path)
{
    struct document *document = arena_alloc(files->arena, sizeof *document);
    *document = (struct document){.args = files->args, .name = path, .arena = files->arena};
    struct slice text;
    if (!document_read(document, &text)) return false;
    memory_guard_cap();
    bool valid = document_parse(document, text) && declarations_read(document, &files->declarations);
    memory_guard_uncap();
    if (!document->root) files->empty = path;
    files->count++;
    return valid;
}

static bool is_directory(const char *path)
{
    struct stat status;
    return strcmp(path, "-") != 0 && stat(path, &status) == 0 && S_ISDIR(status.st_mode);
}

/* This skips .git, the lock files of editors, and the second copy of each file in a mounted ConfigMap. */
static int is_visible(const struct dirent *entry)
{
    return entry->d_name[0] != '.';
}

static bool has_settings_extension(const char *name)
{
    const char *dot = strrchr(name, '.');
    return dot &&
           (strcasecmp(dot, ".yaml") == 0 || strcasecmp(dot, ".yml") == 0 || strcasecmp(dot, ".json") == 0);
}

static bool report_unreadable(const struct files *files, const char *path, const char *why)
{
    cli_message(files->args, "cannot read %s: %s", path, why);
    return false;
}

static bool read_directory(struct files *files, const char *directory, unsigned depth)
{
    if (depth > DIRECTORY_DEPTH_MAX)
        return report_unreadable(files, directory,
                                 "it is nested too deeply; check for a loop of symbolic links");
    struct dirent **entries;
    int count = scandir(directory, &entries, is_visible, alphasort);
    if (count < 0) return report_unreadable(files, directory, strerror(errno));
    const char *separator = directory[strlen(directory) - 1] == '/' ? "" : "/";
    bool read = true;
    for (int i = 0; read && i < count; i++) {
        const char *name = entries[i]->d_name;
        const char *path =
            (const char *)arena_printf(files->arena, "%s%s%s", directory, separator, name).data;
        struct stat status;
        if (stat(path, &status) != 0)
            read = report_unreadable(files, path, strerror(errno));
        else if (S_ISDIR(status.st_mode))
            read = read_directory(files, path, depth + 1);
        else if (S_ISREG(status.st_mode) && has_settings_extension(name))
            read = read_file(files, path);
    }
    for (int i = 0; i < count; i++) free(entries[i]);
    free((void *)entries);
    return read;
}

bool files_read(struct files *files)
{
    for (size_t i = 0; i < OPERANDS_MAX && files->args->operands[i]; i++) {
        const char *path = files->args->operands[i];
        size_t before = files->count;
        if (!(is_directory(path) ? read_directory(files, path, 0) : read_file(files, path))) return false;
        if (files->count == before) files->empty = path;
    }
    return true;
}
