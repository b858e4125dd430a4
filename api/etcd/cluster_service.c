#include "api/etcd/rpc.h"

const struct rpc_method etcd_cluster_methods[] = {{0}};
