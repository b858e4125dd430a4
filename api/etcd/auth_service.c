#include "api/etcd/rpc.h"

const struct rpc_method etcd_auth_methods[] = {{0}};
