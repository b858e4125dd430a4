/* coordd reads and paces LMDB's data file itself (page_format.h, pacing.h), so it needs the file format of LMDB
 * 0.9. With any other version, it would report healthy data as damaged. */
#ifndef COORDD_STORAGE_LMDB_VERSION_H
#define COORDD_STORAGE_LMDB_VERSION_H

#include <stdbool.h>
#include <stddef.h>

/* Checks the library that the process has loaded. Call it before anything touches a data directory. */
bool lmdb_version_check(char *error, size_t error_size);

#endif
