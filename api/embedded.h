/* Files that are built into the program. embed_files() of deploy/embed.cmake defines the tables. */
#ifndef COORDD_API_EMBEDDED_H
#define COORDD_API_EMBEDDED_H

#include <stddef.h>

/* A table of files ends with an entry whose name is NULL. */
struct embedded_file {
    const char *name;  /* relative to the base directory, such as "reference/lock.md" */
    const char *bytes; /* followed by a null byte, which size does not count */
    size_t size;
};

#endif
