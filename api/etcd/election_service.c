#include "api/etcd/rpc.h"

const struct rpc_method etcd_election_methods[] = {{0}};
