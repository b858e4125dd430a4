/* See version.h. */
#include "api/etcd/version.h"

const char *etcd_version = "3.7.4";

struct slice etcd_series(struct arena *arena)
{
    return arena_printf(arena, "%.*s.0", (int)(strrchr(etcd_version, '.') - etcd_version), etcd_version);
}
