/* coordd backup --validate: unpacks a backup and checks its records, as `coordd restore` does. */
#ifndef COORDD_CLI_COMMANDS_BACKUP_VALIDATE_H
#define COORDD_CLI_COMMANDS_BACKUP_VALIDATE_H

#include <stddef.h>

enum validation {
    VALIDATION_PASSED,
    VALIDATION_FAILED,    /* A check has failed, or the command was interrupted. */
    VALIDATION_IMPOSSIBLE /* This machine cannot run the checks, for example for lack of space or memory. */
};

/* Writes the cause to `error` unless the backup passes. No other process may validate `path` at the same time. */
enum validation backup_validate(const char *path, char *error, size_t error_size);

#endif
