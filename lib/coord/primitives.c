/* The primitives of this build: one line each. */
#include "coord/history/history.h"
#include "coord/grant/former.h"
#include "coord/operation.h"
#include "coord/access/auth.h"
#include "coord/access/etcd_users.h"
#include "coord/primitive/cluster.h"
#include "coord/primitive/election/election.h"
#include "coord/primitive/group/group.h"
#include "coord/issuer/issuer.h"
#include "coord/journal/journal.h"
#include "coord/primitive/kv/kv.h"
#include "coord/lease/lease.h"
#include "coord/primitive/lock/lock.h"
#include "coord/primitive/queue/queue.h"
#include "coord/grant/blocked_request.h"
#include "coord/primitive/schedule/schedule.h"
#include "coord/object/simple_object.h"
#include "coord/primitive/summary.h"
#include "coord/primitive/usage/usage.h"
#include "coord/primitive/znode/znode.h"
#include "coord/txn/txn.h"
#include "coord/watch/watch.h"
#include "coord/grant/wait.h"

const struct primitive *const primitives[] = {
    &wait_primitive,
    &lease_primitive,
    &lock_primitive,
    &cluster_primitive,
    &election_primitive,
    &kv_primitive,
    &txn_primitive,
    &watch_primitive,
    &queue_primitive,
    &schedule_primitive,
    &group_primitive,
    &journal_primitive,
    &auth_primitive,
    &blocked_request_primitive,
    &once_primitive,
    &counter_primitive,
    &latch_primitive,
    &barrier_primitive,
    &limit_primitive,
    &breaker_primitive,
    &commit_primitive,
    &issuer_primitive,
    &summary_primitive,
    &history_primitive,
    &usage_primitive,
    &znode_primitive,
    &etcd_auth_primitive,
    &former_primitive,
    NULL,
};
