/* Files that are built into the program. deploy/embed.cmake defines the tables. */
#ifndef COORDD_API_EMBEDDED_H
#define COORDD_API_EMBEDDED_H

#include "base/slice.h"

/* A table of files ends with an entry whose name is NULL. */
struct embedded_file {
    const char *name;  /* relative to the base directory, such as "reference/lock.md" */
    const char *bytes; /* followed by a null byte, which size does not count */
    size_t size;
    uint64_t digest; /* 52 bits of a hash of the bytes, which the build computes */
};

/* Returns the file at a URL path, or NULL. The table is served under `base`, such as "/ui/", and a directory
 * yields its file with the name `index`. */
const struct embedded_file *embedded_find(const struct embedded_file *files, struct slice path,
                                          const char *base, const char *index);
/* Returns the Content-Type. The file's name must have an extension. */
const char *embedded_type(const struct embedded_file *file);
/* Whether an If-None-Match header matches the file's ETag, which is its digest. */
bool embedded_is_unchanged(const struct embedded_file *file, struct slice if_none_match);

#endif
