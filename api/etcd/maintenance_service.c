#include "api/etcd/rpc.h"

const struct rpc_method etcd_maintenance_methods[] = {{0}};
