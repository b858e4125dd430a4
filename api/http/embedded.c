#include "api/embedded.h"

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
