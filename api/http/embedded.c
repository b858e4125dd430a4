#include "api/embedded.h"

#include <stdio.h>

const struct embedded_file *embedded_find(const struct embedded_file *files, struct slice path,
                                          const char *base, const char *index)
{
    if (!slice_starts_with(path, slice_text(base))) return NULL;
    struct slice wanted = slice_skip(path, strlen(base));
    bool directory = path.data[path.size - 1] == '/';
    for (const struct embedded_file *file = files; file->name; file++) {
        struct slice name = slice_text(file->name);
        if (slice_starts_with(name, wanted) &&
            slice_is(slice_skip(name, wanted.size), directory ? index : ""))
            return file;
    }
    return NULL;
}

const char *embedded_type(const struct embedded_file *file)
{
    const char *extension = strrchr(file->name, '.');
    if (strcmp(extension, ".html") == 0) return "text/html; charset=utf-8";
    if (strcmp(extension, ".js") == 0) return "text/javascript; charset=utf-8";
    if (strcmp(extension, ".css") == 0) return "text/css; charset=utf-8";
    if (strcmp(extension, ".md") == 0) return "text/markdown; charset=utf-8";
    if (strcmp(extension, ".svg") == 0) return "image/svg+xml";
    if (strcmp(extension, ".png") == 0) return "image/png";
    return "text/plain; charset=utf-8";
}

/* The header may list several tags, and a proxy that compresses responses marks them as weak (W/). */
bool embedded_is_unchanged(const struct embedded_file *file, struct slice if_none_match)
{
    char quoted[24];
    int size = snprintf(quoted, sizeof quoted, "\"%llu\"", (unsigned long long)file->digest);
    if (!if_none_match.size) return false;
    return slice_is(if_none_match, "*") ||
           memmem(if_none_match.data, if_none_match.size, quoted, (size_t)size);
}
