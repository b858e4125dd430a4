/* Every way in which a request can end. Each outcome has a name, an HTTP status, a stable code, a flag for
 * whether a retry may help, and a human-readable title.
 *
 * The first part of the table has the replicated results of the state machine. The second part has errors
 * of the API and node layers, which never appear in the log. Never reuse a number; add new outcomes at the
 * end of their part's range, and describe them in outcome_advice.h.
 *
 * Titles may change between versions, so they must never be stored in the state. */
#ifndef COORDD_COORD_OUTCOME_H
#define COORDD_COORD_OUTCOME_H

#include <stdbool.h>
#include <stdint.h>

/*  X(NAME, number, status, code, retryable, title) */
#define OUTCOMES(X)                                                                                          \
    X(OK, 1, 200, "ok", false, "success")                                                                    \
    X(CREATED, 2, 201, "created", false, "created")                                                          \
    X(NOTHING, 3, 204, "nothing", false, "no content")                                                       \
    X(LOCK_HELD, 10, 423, "lock_held", false, "lock is held")                                                \
    X(STALE_TOKEN, 11, 409, "stale_token", false, "fencing token is not current")                            \
    X(FENCED, 12, 412, "fenced", false, "fencing token rejected")                                            \
    X(LEASE_NOT_FOUND, 13, 404, "lease_not_found", false, "lease not found")                                 \
    X(LEASE_OVER, 14, 410, "lease_over", false, "lease has ended")                                           \
    X(DEADLOCK, 15, 409, "deadlock", false, "waiting would deadlock")                                        \
    X(MODE_CONFLICT, 16, 409, "mode_conflict", false, "lock is in use in an incompatible mode")              \
    X(LIMIT_MISMATCH, 17, 409, "limit_mismatch", false, "semaphore has a different limit")                   \
    X(PERMITS_EXCEED_LIMIT, 18, 422, "permits_exceed_limit", false, "permits exceed the limit")              \
    X(WAITER_NOT_FOUND, 19, 404, "waiter_not_found", false, "waiter not found")                              \
    X(LOCK_NOT_HELD, 20, 409, "lock_not_held", false, "lock is not held")                                    \
    X(TOO_MANY_WAITERS, 21, 429, "too_many_waiters", true, "too many waiters")                               \
    X(SENSELESS, 22, 422, "senseless", false, "invalid combination of parameters")                           \
    X(WAIT_BROKEN_OFF, 23, 409, "wait_broken_off", false, "wait was interrupted")                            \
    X(SESSION_OVER, 24, 503, "session_over", true,                                                           \
      "node lost contact with the cluster while the request waited")                                         \
    X(ELECTION_HELD, 25, 423, "election_held", false, "election has another leader")                         \
    X(KEY_NOT_FOUND, 26, 404, "key_not_found", false, "key not found")                                       \
    X(PRECONDITION_FAILED, 27, 412, "precondition_failed", false, "precondition failed")                     \
    X(GUARDED, 28, 428, "guarded", false, "key is guarded and requires a fencing token")                     \
    X(REVISION_GONE, 29, 410, "revision_gone", false, "revision is no longer in the history")                \
    X(REVISION_AHEAD, 30, 422, "revision_ahead", false, "revision is in the future")                         \
    X(TOO_MANY_KEYS, 31, 422, "too_many_keys", false, "too many keys for one request")                       \
    X(TXN_REFUSED, 32, 409, "txn_refused", false, "transaction was rolled back")                             \
    X(RETRY_MISMATCH, 33, 422, "idempotency_key_reused", false,                                              \
      "idempotency key was used for a different request")                                                    \
    X(RETRY_IN_FLIGHT, 34, 409, "duplicate_in_flight", true,                                                 \
      "request with this idempotency key is in progress")                                                    \
    X(RETRY_FULL, 35, 429, "too_many_idempotency_keys", true, "too many idempotency keys")                   \
    X(LEASE_FULL, 36, 422, "lease_full", false, "lease has too many attachments")                            \
    X(NOT_LEADER, 37, 409, "not_leader", false, "caller is not the election's leader")                       \
    X(CANDIDATE_NOT_FOUND, 38, 404, "candidate_not_found", false, "candidate not found")                     \
    X(GUARD_NOT_FOUND, 39, 404, "guard_not_found", false, "guard not found")                                 \
    X(UNCHANGED, 40, 304, "unchanged", false, "not modified")                                                \
    X(NOBODY_LEADS, 41, 409, "nobody_leads", false, "election has no leader")                                \
    X(PARTLY_HELD, 42, 409, "partly_held", false, "lease already holds some of the locks")                   \
    X(CLAIM_LOST, 43, 410, "claim_lost", false, "task claim was lost")                                       \
    X(TASK_NOT_FOUND, 44, 404, "task_not_found", false, "task not found")                                    \
    X(QUEUE_NOT_FOUND, 45, 404, "queue_not_found", false, "queue not found")                                 \
    X(QUEUE_FULL, 46, 429, "queue_full", true, "queue is full")                                              \
    X(QUEUE_DRAINING, 47, 409, "queue_draining", false, "queue is draining")                                 \
    X(QUEUE_NOT_EMPTY, 48, 409, "queue_not_empty", false, "queue is not empty")                              \
    X(TASK_DUPLICATE, 49, 409, "task_duplicate", false, "duplicate task")                                    \
    X(TASK_OVER, 50, 409, "task_over", false, "task's state does not allow this operation")                  \
    X(SCHEDULE_NOT_FOUND, 51, 404, "schedule_not_found", false, "schedule not found")                        \
    X(TOO_MANY_SCHEDULES, 52, 429, "too_many_schedules", false, "too many schedules")                        \
    X(GROUP_NOT_FOUND, 53, 404, "group_not_found", false, "group not found")                                 \
    X(MEMBER_GONE, 54, 410, "member_gone", false, "group membership has ended")                              \
    X(MEMBER_FENCED, 55, 409, "member_fenced", false, "member token is not current")                         \
    X(MEMBER_UNKNOWN, 56, 404, "member_unknown", false, "group member not found")                            \
    X(MEMBER_ALIVE, 57, 409, "member_alive", false, "member ID is in use")                                   \
    X(GROUP_FULL, 58, 429, "group_full", true, "group is full")                                              \
    X(GROUP_NOT_EMPTY, 59, 409, "group_not_empty", false, "group has live members")                          \
    X(NOBODY_ELIGIBLE, 60, 503, "nobody_eligible", true, "no eligible member")                               \
    X(SHARD_NOT_FOUND, 61, 404, "shard_not_found", false, "shard not found")                                 \
    X(SHARD_NOT_OWNED, 62, 409, "shard_not_owned", false, "caller does not own the shard")                   \
    X(BROADCAST_NOT_FOUND, 63, 404, "broadcast_not_found", false, "broadcast not found")                     \
    X(NOT_TARGETED, 64, 409, "not_targeted", false, "broadcast was not sent to this member")                 \
    X(CLUSTER_LEVEL, 65, 409, "cluster_level", false, "cluster feature level is too low")                    \
    X(BUDGET_EXCEEDED, 66, 422, "budget_exceeded", false, "request needs too much work")                     \
    X(UNAUTHENTICATED, 67, 401, "unauthenticated", false, "authentication required")                         \
    X(FORBIDDEN, 68, 403, "forbidden", false, "permission denied")                                           \
    X(POLICY_NOT_FOUND, 69, 404, "policy_not_found", false, "policy not found")                              \
    X(TOKEN_NOT_FOUND, 70, 404, "token_not_found", false, "access token not found")                          \
    X(TOKEN_EXISTS, 71, 409, "token_exists", false, "access token already exists")                           \
    X(ACCESS_BEGINS, 72, 503, "access_begins", true, "access control was just turned on")                    \
    X(LEADER_NOT_FOUND, 73, 404, "leader_not_found", false, "leader not found")                              \
    X(ZNODE_NOT_FOUND, 87, 404, "znode_not_found", false, "znode not found")                                 \
    X(ZNODE_CONFLICT, 88, 409, "znode_conflict", false, "state of the znodes does not allow this operation") \
    X(ISSUER_NOT_FOUND, 78, 404, "issuer_not_found", false, "issuer not found")                              \
    X(ISSUER_CONFLICT, 79, 409, "issuer_conflict", false, "issuer conflicts with another issuer or a token") \
    X(ALREADY_DONE, 82, 409, "already_done", false, "work has already finished")                             \
    X(ONCE_HELD, 83, 423, "once_held", false, "work is in progress")                                         \
    X(BARRIER_CLOSED, 84, 423, "barrier_closed", false, "barrier is still closed")                           \
    X(BARRIER_BROKEN, 85, 409, "barrier_broken", false, "barrier is broken")                                 \
    X(BARRIER_MISMATCH, 86, 409, "barrier_mismatch", false, "barrier has a different number of parties")     \
    X(OUT_OF_BOUNDS, 80, 409, "out_of_bounds", false, "counter would exceed its bounds")                     \
    X(LATCH_NOT_FOUND, 81, 404, "latch_not_found", false, "latch not found")                                 \
    X(RATE_LIMITED, 90, 429, "rate_limited", true, "rate limit exceeded")                                    \
    X(BREAKER_OPEN, 91, 503, "breaker_open", true, "circuit breaker is open")                                \
    X(COMMIT_EXISTS, 92, 409, "commit_exists", false, "commit already exists")                               \
    X(COMMIT_NOT_FOUND, 93, 404, "commit_not_found", false, "commit not found")                              \
    X(NO_PARTICIPANT, 94, 404, "no_participant", false, "participant not found")                             \
    X(VOTE_IS_FINAL, 95, 409, "vote_is_final", false, "vote cannot be changed")                              \
    X(COMMIT_UNDECIDED, 96, 409, "commit_undecided", false, "commit is not decided yet")                     \
    X(STORAGE_QUOTA, 97, 507, "storage_quota", false, "storage quota exceeded")                              \
    X(QUOTA_NOT_FOUND, 98, 404, "quota_not_found", false, "storage quota not found")                         \
    X(DELETE_INCOMPLETE, 99, 409, "delete_incomplete", false, "only a part of the range was deleted")        \
    /* Errors outside the state machine. */                                                                  \
    X(BAD_REQUEST, 100, 400, "bad_request", false, "malformed request")                                      \
    X(BAD_JSON, 101, 400, "bad_json", false, "invalid JSON")                                                 \
    X(BAD_FIELD, 102, 400, "bad_field", false, "invalid parameter")                                          \
    X(BAD_PATH, 103, 400, "bad_path", false, "malformed path")                                               \
    X(BAD_HOST, 104, 403, "bad_host", false, "host not allowed")                                             \
    X(CROSS_SITE, 105, 403, "cross_site", false, "cross-site request rejected")                              \
    X(ROUTE_NOT_FOUND, 106, 404, "route_not_found", false, "path not found")                                 \
    X(METHOD_NOT_ALLOWED, 107, 405, "method_not_allowed", false, "method not allowed")                       \
    X(BODY_TOO_LARGE, 108, 413, "body_too_large", false, "request body too large")                           \
    X(HEADERS_TOO_LARGE, 109, 431, "headers_too_large", false, "request headers too large")                  \
    X(NOT_ACCEPTABLE, 110, 406, "not_acceptable", false, "response format not available")                    \
    X(OTHER_CLUSTER, 117, 409, "other_cluster", false, "request is meant for a different cluster")           \
    X(SANDBOX_IN_USE, 118, 409, "sandbox_in_use", false, "sandbox is used by a different test run")          \
    X(NO_LEADER, 120, 503, "no_leader", true, "no leader is available")                                      \
    X(NO_QUORUM, 121, 503, "no_quorum", true, "no quorum")                                                   \
    X(OVERLOADED, 122, 503, "overloaded", true, "node is overloaded")                                        \
    X(SHUTTING_DOWN, 123, 503, "shutting_down", true, "node is shutting down")                               \
    X(STARTING, 124, 503, "starting", true, "node is starting")                                              \
    X(OUTCOME_UNKNOWN, 125, 504, "outcome_unknown", true, "outcome of the request is unknown")               \
    X(STORAGE_FULL, 126, 507, "storage_full", false, "storage is full")                                      \
    X(MIN_REVISION_AHEAD, 127, 503, "min_revision_ahead", true,                                              \
      "node has not reached the requested revision")                                                         \
    X(MEMBER_NOT_FOUND, 128, 404, "member_not_found", false, "cluster member not found")                     \
    X(MEMBER_EXISTS, 129, 409, "member_exists", false, "cluster member already exists")                      \
    X(CHANGE_PENDING, 130, 503, "change_pending", true, "another membership change is in progress")          \
    X(LEARNER_BEHIND, 131, 503, "learner_behind", true, "learner has not caught up")                         \
    X(QUORUM_AT_RISK, 132, 409, "quorum_at_risk", false, "change would risk the quorum")                     \
    X(TRANSFER_FAILED, 133, 503, "transfer_failed", true, "leadership transfer failed")                      \
    X(CHANGE_REFUSED, 134, 422, "change_refused", false, "invalid membership change")                        \
    X(SECRET_NOT_REPLAYED, 138, 409, "secret_not_replayed", false, "secret cannot be shown again")           \
    X(NODE_UNAVAILABLE, 139, 503, "node_unavailable", true, "this node cannot serve the request")            \
    X(ISSUER_CHANGED, 149, 503, "issuer_changed", true, "JWT issuer was just changed")                       \
    X(OPERATION_SUSPENDED, 150, 503, "operation_suspended", true, "operation is suspended")                  \
    X(TOO_MANY_REQUESTS, 135, 429, "too_many_requests", true, "client quota exceeded")

enum outcome {
#define X(name, number, status, code, retryable, title) OUTCOME_##name = (number),
    OUTCOMES(X)
#undef X
};

struct outcome_facts {
    enum outcome outcome;
    int status;
    const char *code;
    bool retryable;
    const char *title;
};

bool outcome_exists(uint64_t number);
/* Never returns NULL for a value of the enumeration. */
const struct outcome_facts *outcome_facts(enum outcome outcome);

/* Returns the outcome with that code, or NULL if there is none. */
const struct outcome_facts *outcome_by_code(const char *code);

#endif
