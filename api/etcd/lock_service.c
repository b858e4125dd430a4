#include "api/etcd/rpc.h"

const struct rpc_method etcd_lock_methods[] = {{0}};
