#include "storage/pages/lmdb_version.h"

#include <lmdb.h>
#include <stdio.h>
#include <unistd.h>

#if MDB_VERSION_MAJOR != 0 || MDB_VERSION_MINOR != 9
#error "coordd needs LMDB 0.9, because other versions have a different file format; see deploy/lmdb/README.md"
#endif

/* Before this patch level, LMDB can fail to split a page above 4 KiB, and the transaction fails again after a restart. */
enum { LARGE_PAGES_PATCH = 30, SMALL_PAGE_BYTES = 4096 };

bool lmdb_page_size_check(const char *owner, size_t page_size, char *error, size_t error_size)
{
    int patch = 0;
    mdb_version(NULL, NULL, &patch);
    if (patch >= LARGE_PAGES_PATCH || page_size <= SMALL_PAGE_BYTES) return true;
    snprintf(
        error, error_size,
        "%s has pages of %zu KiB, with which this system's LMDB 0.9.%d crashes; install LMDB 0.9.%d or a "
        "later 0.9, or use a release of coordd, which includes it; the data is intact",
        owner, page_size / 1024, patch, LARGE_PAGES_PATCH);
    return false;
}

bool lmdb_version_check(char *error, size_t error_size)
{
    int major = 0, minor = 0, patch = 0;
    mdb_version(&major, &minor, &patch);
    if (major == MDB_VERSION_MAJOR && minor == MDB_VERSION_MINOR)
        return lmdb_page_size_check("this machine", (size_t)sysconf(_SC_PAGESIZE), error, error_size);
    snprintf(
        error, error_size,
        "this system's LMDB %d.%d.%d has a file format that coordd does not support; install LMDB 0.9, or "
        "use a release of coordd, which includes it; the data directory was not changed",
        major, minor, patch);
    return false;
}
