#include "api/etcd/rpc.h"

const struct rpc_method etcd_kv_methods[] = {{0}};
