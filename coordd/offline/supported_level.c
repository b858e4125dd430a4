/* See offline.h. This check is separate from offline.c because the simulator links it too. */
#include "coordd/offline/offline.h"

#include "base/failure.h"
#include "coord/level.h"

bool offline_supports_level(uint64_t level, const char *source, char error[OFFLINE_ERROR])
{
    if (level <= LEVEL_NEWEST) return true;
    return FAILURE(
        error, OFFLINE_ERROR,
        "%s belongs to a cluster at level %llu, but this coordd (%s) supports levels up to %d; install "
        "the version that the cluster ran",
        source, (unsigned long long)level, COORDD_VERSION, LEVEL_NEWEST);
}
