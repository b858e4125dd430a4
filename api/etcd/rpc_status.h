/* How an RPC ends: gRPC's status codes, the errors of etcd that clients recognize by their exact text, and
 * the mapping from coordd's outcomes. */
#ifndef COORDD_API_ETCD_RPC_STATUS_H
#define COORDD_API_ETCD_RPC_STATUS_H

#include "base/arena.h"
#include "base/resource_ids.h"
#include "coord/outcome.h"

enum rpc_code {
    RPC_OK = 0,
    RPC_CANCELLED = 1,
    RPC_UNKNOWN = 2,
    RPC_INVALID_ARGUMENT = 3,
    RPC_DEADLINE_EXCEEDED = 4,
    RPC_NOT_FOUND = 5,
    RPC_ALREADY_EXISTS = 6,
    RPC_PERMISSION_DENIED = 7,
    RPC_RESOURCE_EXHAUSTED = 8,
    RPC_FAILED_PRECONDITION = 9,
    RPC_ABORTED = 10,
    RPC_OUT_OF_RANGE = 11,
    RPC_UNIMPLEMENTED = 12,
    RPC_INTERNAL = 13,
    RPC_UNAVAILABLE = 14,
    RPC_DATA_LOSS = 15,
    RPC_UNAUTHENTICATED = 16,
    RPC_CODES
};

struct rpc_status {
    enum rpc_code code;
    struct slice message;
};

#define RPC_STATUS(code, literal) ((struct rpc_status){RPC_##code, SLICE(literal)})
#define RPC_SUCCESS RPC_STATUS(OK, "")

#define ETCD_EMPTY_KEY RPC_STATUS(INVALID_ARGUMENT, "etcdserver: key is not provided")
#define ETCD_KEY_NOT_FOUND RPC_STATUS(INVALID_ARGUMENT, "etcdserver: key not found")
#define ETCD_VALUE_PROVIDED RPC_STATUS(INVALID_ARGUMENT, "etcdserver: value is provided")
#define ETCD_LEASE_PROVIDED RPC_STATUS(INVALID_ARGUMENT, "etcdserver: lease is provided")
#define ETCD_TOO_MANY_OPS RPC_STATUS(INVALID_ARGUMENT, "etcdserver: too many operations in txn request")
#define ETCD_DUPLICATE_KEY RPC_STATUS(INVALID_ARGUMENT, "etcdserver: duplicate key given in txn request")
#define ETCD_INVALID_SORT_OPTION RPC_STATUS(INVALID_ARGUMENT, "etcdserver: invalid sort option")
#define ETCD_REQUEST_TOO_LARGE RPC_STATUS(INVALID_ARGUMENT, "etcdserver: request is too large")
#define ETCD_COMPACTED RPC_STATUS(OUT_OF_RANGE, "etcdserver: mvcc: required revision has been compacted")
#define ETCD_FUTURE_REVISION                                                                                 \
    RPC_STATUS(OUT_OF_RANGE, "etcdserver: mvcc: required revision is a future revision")
/* The only error after which clientv3 sends a write to its next endpoint. The write must have had no effect. */
#define ETCD_TRY_ELSEWHERE RPC_STATUS(UNAVAILABLE, "there is no connection available")
#define ETCD_NO_SPACE RPC_STATUS(RESOURCE_EXHAUSTED, "etcdserver: mvcc: database space exceeded")
#define ETCD_TOO_MANY_REQUESTS RPC_STATUS(RESOURCE_EXHAUSTED, "etcdserver: too many requests")
#define ETCD_LEASE_NOT_FOUND RPC_STATUS(NOT_FOUND, "etcdserver: requested lease not found")
#define ETCD_LEASE_EXISTS RPC_STATUS(FAILED_PRECONDITION, "etcdserver: lease already exists")
#define ETCD_LEASE_TTL_TOO_LARGE RPC_STATUS(OUT_OF_RANGE, "etcdserver: too large lease TTL")
#define ETCD_USER_EMPTY RPC_STATUS(INVALID_ARGUMENT, "etcdserver: user name is empty")
#define ETCD_AUTH_FAILED                                                                                     \
    RPC_STATUS(INVALID_ARGUMENT, "etcdserver: authentication failed, invalid user ID or password")
#define ETCD_AUTH_NOT_ENABLED RPC_STATUS(FAILED_PRECONDITION, "etcdserver: authentication is not enabled")
#define ETCD_INVALID_TOKEN RPC_STATUS(UNAUTHENTICATED, "etcdserver: invalid auth token")
#define ETCD_PERMISSION_DENIED RPC_STATUS(PERMISSION_DENIED, "etcdserver: permission denied")
#define ETCD_NO_LEADER RPC_STATUS(UNAVAILABLE, "etcdserver: no leader")
#define ETCD_STOPPED RPC_STATUS(UNAVAILABLE, "etcdserver: server stopped")
#define ETCD_TIMED_OUT RPC_STATUS(UNAVAILABLE, "etcdserver: request timed out")

/* Returns the name that gRPC gives to the code, such as "NotFound". */
const char *rpc_code_name(enum rpc_code code);

/* Returns the status for a failed call. If etcd has no equivalent error, the message has coordd's error code
 * and `detail`, and is allocated in the arena. */
struct rpc_status rpc_status_of(enum outcome outcome, struct slice detail, struct arena *arena);
/* Returns the status of an `overloaded` error. Its message is valid until this thread creates another one. */
struct rpc_status rpc_status_of_resource(enum resource resource, struct slice detail);
/* The same for a new rejection, with the arguments of problem_overloaded. */
struct rpc_status rpc_overloaded(enum resource resource, const char *detail);

#endif
