/* Reads the files and directories that the operands of coordd apply name. */
#ifndef COORDD_CLI_SETTINGS_FILES_H
#define COORDD_CLI_SETTINGS_FILES_H

#include "coordd/cli/settings/declarations.h"

struct files {
    const struct cli_args *args;
    struct arena *arena;
    const char *empty; /* The name of a file or a directory operand that has no content, or NULL. */
    size_t count;
    struct declarations declarations;
};

/* The caller sets the first two members. Prints an error and returns false at the first invalid file. */
bool files_read(struct files *files);

#endif
