#include "api/etcd/rpc.h"

const struct rpc_method etcd_lease_methods[] = {{0}};
