/* The version of etcd that coordd reports to clients, which choose their features by it. With RejectOldCluster,
 * clientv3 accepts no server that is more than one minor version older than itself. */
#ifndef COORDD_API_ETCD_VERSION_H
#define COORDD_API_ETCD_VERSION_H

#include "base/arena.h"

/* MAJOR.MINOR.PATCH. It is constant once the API threads run. */
extern const char *etcd_version;
/* Returns MAJOR.MINOR.0, which is the version of the cluster and of its storage. */
struct slice etcd_series(struct arena *arena);

#endif
