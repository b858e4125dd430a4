/* Maps coordd's outcomes to gRPC statuses.
 *
 * Clients act on these statuses by themselves. etcd's Go client repeats a read after any Unavailable. It
 * repeats a write after an Unavailable that its own transport has produced, after the two errors that make
 * it fetch a new token, and after a DeadlineExceeded or Canceled that arrives while its context is still
 * valid. Applications also treat "no leader" and "too many requests" as "not done".
 * A write whose outcome is unknown therefore gets "request timed out", which means exactly that in etcd. */
#include "api/etcd/rpc_status.h"

#include "api/call/problem.h"
#include "base/resource.h"

#include <stdio.h>

const char *rpc_code_name(enum rpc_code code)
{
    static const char *const names[RPC_CODES] = {
        "OK",       "Canceled",       "Unknown",          "InvalidArgument",   "DeadlineExceeded",
        "NotFound", "AlreadyExists",  "PermissionDenied", "ResourceExhausted", "FailedPrecondition",
        "Aborted",  "OutOfRange",     "Unimplemented",    "Internal",          "Unavailable",
        "DataLoss", "Unauthenticated"};
    return names[code];
}

/* Returns etcd's error for the outcome, or a status with RPC_OK if etcd has none. */
static struct rpc_status etcd_error_of(enum outcome outcome)
{
    const struct {
        enum outcome outcome;
        struct rpc_status status;
    } errors[] = {
        {OUTCOME_LEASE_NOT_FOUND, ETCD_LEASE_NOT_FOUND},
        {OUTCOME_LEASE_OVER, ETCD_LEASE_NOT_FOUND},
        {OUTCOME_KEY_NOT_FOUND, ETCD_KEY_NOT_FOUND},
        {OUTCOME_REVISION_GONE, ETCD_COMPACTED},
        {OUTCOME_REVISION_AHEAD, ETCD_FUTURE_REVISION},
        {OUTCOME_UNAUTHENTICATED, ETCD_INVALID_TOKEN},
        {OUTCOME_FORBIDDEN, ETCD_PERMISSION_DENIED},
        {OUTCOME_BODY_TOO_LARGE, ETCD_REQUEST_TOO_LARGE},
        {OUTCOME_STORAGE_FULL, ETCD_NO_SPACE},
        {OUTCOME_TOO_MANY_REQUESTS, ETCD_TOO_MANY_REQUESTS},
        {OUTCOME_NO_LEADER, ETCD_NO_LEADER},
        {OUTCOME_SHUTTING_DOWN, ETCD_STOPPED},
        {OUTCOME_OUTCOME_UNKNOWN, ETCD_TIMED_OUT},
        {OUTCOME_NO_QUORUM, ETCD_TIMED_OUT},
        {OUTCOME_SESSION_OVER, ETCD_TIMED_OUT},
    };
    for (size_t i = 0; i < sizeof errors / sizeof *errors; i++)
        if (errors[i].outcome == outcome) return errors[i].status;
    return RPC_SUCCESS;
}

static enum rpc_code code_of(const struct outcome_facts *facts)
{
    switch (facts->status) {
    case 400:
    case 422:
        return RPC_INVALID_ARGUMENT;
    case 403:
        return RPC_PERMISSION_DENIED;
    case 404:
        return RPC_NOT_FOUND;
    case 429:
    case 431:
    case 507:
        return RPC_RESOURCE_EXHAUSTED;
    case 503:
        return RPC_UNAVAILABLE;
    default:
        return facts->status < 400 ? RPC_INTERNAL : RPC_FAILED_PRECONDITION;
    }
}

struct rpc_status rpc_status_of_resource(enum resource resource, struct slice detail)
{
    enum { MESSAGE_BYTES = 256 };
    static __thread char message[MESSAGE_BYTES];
    snprintf(message, sizeof message, "coordd: overloaded: %.*s (resource: %s)", SLICE_ARGS(detail),
             resource_table[resource].name);
    return (struct rpc_status){RPC_UNAVAILABLE, slice_text(message)};
}

struct rpc_status rpc_overloaded(enum resource resource, const char *detail)
{
    return rpc_status_of_resource(resource, problem_overloaded(resource, detail).detail);
}

struct rpc_status rpc_status_of(enum outcome outcome, struct slice detail, struct arena *arena)
{
    const struct outcome_facts *facts = outcome_facts(outcome);
    struct rpc_status status = etcd_error_of(outcome);
    if (outcome == OUTCOME_FORBIDDEN && detail.size) /* The detail names the missing rule. */
        status.message = arena_printf(arena, "%.*s: %.*s", SLICE_ARGS(status.message), SLICE_ARGS(detail));
    if (status.code != RPC_OK) return status;
    if (!detail.size) detail = slice_text(facts->title);
    return (struct rpc_status){code_of(facts),
                               arena_printf(arena, "coordd: %s: %.*s", facts->code, SLICE_ARGS(detail))};
}
