/* coordd backup --validate: unpacks a backup and checks its records, as `coordd restore` does. */
#ifndef COORDD_CLIENT_COMMANDS_BACKUP_VALIDATE_H
#define COORDD_CLIENT_COMMANDS_BACKUP_VALIDATE_H

#include <stdbool.h>
#include <stddef.h>

/* Returns false, with the cause in `error`, if the backup is invalid or the checks could not finish. No other
 * process may validate `path` at the same time. */
bool backup_validate(const char *path, char *error, size_t error_size);

#endif
