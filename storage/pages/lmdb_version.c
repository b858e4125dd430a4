#include "storage/pages/lmdb_version.h"

#include <lmdb.h>
#include <stdio.h>

#if MDB_VERSION_MAJOR != 0 || MDB_VERSION_MINOR != 9
#error "coordd needs LMDB 0.9, because other versions have a different file format; see deploy/h2o/README.md"
#endif

bool lmdb_version_check(char *error, size_t error_size)
{
    int major = 0, minor = 0, patch = 0;
    mdb_version(&major, &minor, &patch);
    if (major == MDB_VERSION_MAJOR && minor == MDB_VERSION_MINOR) return true;
    snprintf(
        error, error_size,
        "this system's LMDB %d.%d.%d has a file format that coordd does not support; install LMDB 0.9, or "
        "use a release of coordd, which includes it; the data directory was not changed",
        major, minor, patch);
    return false;
}
