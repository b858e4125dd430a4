#include "api/etcd/rpc.h"

const struct rpc_method etcd_watch_methods[] = {{0}};
