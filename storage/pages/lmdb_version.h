/* coordd reads and paces LMDB's data file itself (page_format.h, pacing.h), so it needs the file format of LMDB
 * 0.9. With any other version, it would report healthy data as damaged. */
#ifndef COORDD_STORAGE_LMDB_VERSION_H
#define COORDD_STORAGE_LMDB_VERSION_H

#include <stdbool.h>
#include <stddef.h>

/* Checks the library that the process has loaded, also with the machine's page size, which every new file gets. Call it
 * before anything touches a data directory. */
bool lmdb_version_check(char *error, size_t error_size);
/* Checks that the library can write pages of this size. A file keeps its page size on another machine. The message
 * begins with `owner`. */
bool lmdb_page_size_check(const char *owner, size_t page_size, char *error, size_t error_size);

#endif
