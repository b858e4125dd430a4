/* Runs the command of `coordd backup --pipe`. */
#ifndef COORDD_CLI_BACKUP_PIPE_H
#define COORDD_CLI_BACKUP_PIPE_H

#include <stdbool.h>
#include <stddef.h>

/* Runs `command` with the file at `path` as its standard input, and with `name` in COORDD_BACKUP_NAME. Returns true
 * only if the command has read the whole file and all of its programs have succeeded. */
bool backup_pipe(const char *command, const char *path, const char *name, char *error, size_t error_size);

#endif
