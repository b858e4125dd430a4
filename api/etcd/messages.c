/* The field tables of the messages. The names and numbers are those of etcd's v3 API. */
#include "api/etcd/schema.h"

/* Defines etcd_NAME_type from the rows that follow. */
#define TYPE(id, title, ...)                                                                                 \
    static const struct etcd_field id##_fields[] = {__VA_ARGS__};                                            \
    const struct etcd_type etcd_##id##_type = {title, sizeof(struct etcd_##id), id##_fields,                 \
                                               sizeof id##_fields / sizeof *id##_fields}

/* A row has the name in JSON, the number, the member of the struct, and the kind. */
#define AT(id, member) offsetof(struct etcd_##id, member)
#define BOOL .kind = ETCD_KIND_BOOL
#define INT64 .kind = ETCD_KIND_INT64
#define UINT64 .kind = ETCD_KIND_UINT64
#define BYTES .kind = ETCD_KIND_BYTES
#define STRING .kind = ETCD_KIND_STRING
#define ENUM(names) .kind = ETCD_KIND_ENUM, .values = (names)
#define MESSAGE(id) .kind = ETCD_KIND_MESSAGE, .type = &etcd_##id##_type
#define HEADER(id) AT(id, header), .kind = ETCD_KIND_HEADER, .type = &etcd_header_type
#define REPEATED .repeated = true
#define ONEOF .oneof = true

static const char *const sort_orders[] = {"NONE", "ASCEND", "DESCEND", NULL};
static const char *const sort_targets[] = {"KEY", "VERSION", "CREATE", "MOD", "VALUE", NULL};
static const char *const compare_results[] = {"EQUAL", "GREATER", "LESS", "NOT_EQUAL", NULL};
static const char *const compare_targets[] = {"VERSION", "CREATE", "MOD", "VALUE", "LEASE", NULL};
static const char *const event_types[] = {"PUT", "DELETE", NULL};
static const char *const filter_types[] = {"NOPUT", "NODELETE", NULL};
static const char *const alarm_actions[] = {"GET", "ACTIVATE", "DEACTIVATE", NULL};
static const char *const alarm_types[] = {"NONE", "NOSPACE", "CORRUPT", NULL};
static const char *const serving_statuses[] = {"UNKNOWN", "SERVING", "NOT_SERVING", "SERVICE_UNKNOWN", NULL};

const struct etcd_type etcd_empty_type = {.name = "Request", .size = sizeof(struct etcd_empty)};

/* clang-format off */
TYPE(header, "ResponseHeader",
    {"cluster_id", 1, AT(header, cluster_id), UINT64},
    {"member_id", 2, AT(header, member_id), UINT64},
    {"revision", 3, AT(header, revision), INT64},
    {"raft_term", 4, AT(header, raft_term), UINT64});

TYPE(header_response, "Response",
    {"header", 1, HEADER(header_response)});

TYPE(key_value, "KeyValue",
    {"key", 1, AT(key_value, key), BYTES},
    {"create_revision", 2, AT(key_value, create_revision), INT64},
    {"mod_revision", 3, AT(key_value, mod_revision), INT64},
    {"version", 4, AT(key_value, version), INT64},
    {"value", 5, AT(key_value, value), BYTES},
    {"lease", 6, AT(key_value, lease), INT64});

TYPE(range_request, "RangeRequest",
    {"key", 1, AT(range_request, key), BYTES},
    {"range_end", 2, AT(range_request, range_end), BYTES},
    {"limit", 3, AT(range_request, limit), INT64},
    {"revision", 4, AT(range_request, revision), INT64},
    {"sort_order", 5, AT(range_request, sort_order), ENUM(sort_orders)},
    {"sort_target", 6, AT(range_request, sort_target), ENUM(sort_targets)},
    {"serializable", 7, AT(range_request, serializable), BOOL},
    {"keys_only", 8, AT(range_request, keys_only), BOOL},
    {"count_only", 9, AT(range_request, count_only), BOOL},
    {"min_mod_revision", 10, AT(range_request, min_mod_revision), INT64},
    {"max_mod_revision", 11, AT(range_request, max_mod_revision), INT64},
    {"min_create_revision", 12, AT(range_request, min_create_revision), INT64},
    {"max_create_revision", 13, AT(range_request, max_create_revision), INT64});

TYPE(range_response, "RangeResponse",
    {"header", 1, HEADER(range_response)},
    {"kvs", 2, AT(range_response, kvs), MESSAGE(key_value), REPEATED},
    {"more", 3, AT(range_response, more), BOOL},
    {"count", 4, AT(range_response, count), INT64});

TYPE(range_part, "RangeResponse",
    {"header", 1, AT(range_part, header), MESSAGE(header)},
    {"kvs", 2, AT(range_part, kvs), MESSAGE(key_value), REPEATED},
    {"more", 3, AT(range_part, more), BOOL},
    {"count", 4, AT(range_part, count), INT64});

TYPE(range_stream_response, "RangeStreamResponse",
    {"range_response", 1, AT(range_stream_response, range_response), MESSAGE(range_part)});

TYPE(put_request, "PutRequest",
    {"key", 1, AT(put_request, key), BYTES},
    {"value", 2, AT(put_request, value), BYTES},
    {"lease", 3, AT(put_request, lease), INT64},
    {"prev_kv", 4, AT(put_request, prev_kv), BOOL},
    {"ignore_value", 5, AT(put_request, ignore_value), BOOL},
    {"ignore_lease", 6, AT(put_request, ignore_lease), BOOL});

TYPE(put_response, "PutResponse",
    {"header", 1, HEADER(put_response)},
    {"prev_kv", 2, AT(put_response, prev_kv), MESSAGE(key_value)});

TYPE(delete_range_request, "DeleteRangeRequest",
    {"key", 1, AT(delete_range_request, key), BYTES},
    {"range_end", 2, AT(delete_range_request, range_end), BYTES},
    {"prev_kv", 3, AT(delete_range_request, prev_kv), BOOL});

TYPE(delete_range_response, "DeleteRangeResponse",
    {"header", 1, HEADER(delete_range_response)},
    {"deleted", 2, AT(delete_range_response, deleted), INT64},
    {"prev_kvs", 3, AT(delete_range_response, prev_kvs), MESSAGE(key_value), REPEATED});

TYPE(compare, "Compare",
    {"result", 1, AT(compare, result), ENUM(compare_results)},
    {"target", 2, AT(compare, target), ENUM(compare_targets)},
    {"key", 3, AT(compare, key), BYTES},
    {"version", 4, AT(compare, version), INT64, ONEOF},
    {"create_revision", 5, AT(compare, create_revision), INT64, ONEOF},
    {"mod_revision", 6, AT(compare, mod_revision), INT64, ONEOF},
    {"value", 7, AT(compare, value), BYTES, ONEOF},
    {"lease", 8, AT(compare, lease), INT64, ONEOF},
    {"range_end", 64, AT(compare, range_end), BYTES});

TYPE(request_op, "RequestOp",
    {"request_range", 1, AT(request_op, range), MESSAGE(range_request), ONEOF},
    {"request_put", 2, AT(request_op, put), MESSAGE(put_request), ONEOF},
    {"request_delete_range", 3, AT(request_op, delete_range), MESSAGE(delete_range_request), ONEOF},
    {"request_txn", 4, AT(request_op, txn), MESSAGE(txn_request), ONEOF});

TYPE(response_op, "ResponseOp",
    {"response_range", 1, AT(response_op, range), MESSAGE(range_response), ONEOF},
    {"response_put", 2, AT(response_op, put), MESSAGE(put_response), ONEOF},
    {"response_delete_range", 3, AT(response_op, delete_range), MESSAGE(delete_range_response), ONEOF},
    {"response_txn", 4, AT(response_op, txn), MESSAGE(txn_response), ONEOF});

TYPE(txn_request, "TxnRequest",
    {"compare", 1, AT(txn_request, compare), MESSAGE(compare), REPEATED},
    {"success", 2, AT(txn_request, success), MESSAGE(request_op), REPEATED},
    {"failure", 3, AT(txn_request, failure), MESSAGE(request_op), REPEATED});

TYPE(txn_response, "TxnResponse",
    {"header", 1, HEADER(txn_response)},
    {"succeeded", 2, AT(txn_response, succeeded), BOOL},
    {"responses", 3, AT(txn_response, responses), MESSAGE(response_op), REPEATED});

TYPE(compaction_request, "CompactionRequest",
    {"revision", 1, AT(compaction_request, revision), INT64},
    {"physical", 2, AT(compaction_request, physical), BOOL});

TYPE(event, "Event",
    {"type", 1, AT(event, type), ENUM(event_types)},
    {"kv", 2, AT(event, kv), MESSAGE(key_value)},
    {"prev_kv", 3, AT(event, prev_kv), MESSAGE(key_value)});

TYPE(watch_create_request, "WatchCreateRequest",
    {"key", 1, AT(watch_create_request, key), BYTES},
    {"range_end", 2, AT(watch_create_request, range_end), BYTES},
    {"start_revision", 3, AT(watch_create_request, start_revision), INT64},
    {"progress_notify", 4, AT(watch_create_request, progress_notify), BOOL},
    {"filters", 5, AT(watch_create_request, filters), ENUM(filter_types), REPEATED},
    {"prev_kv", 6, AT(watch_create_request, prev_kv), BOOL},
    {"watch_id", 7, AT(watch_create_request, watch_id), INT64},
    {"fragment", 8, AT(watch_create_request, fragment), BOOL});

TYPE(watch_cancel_request, "WatchCancelRequest",
    {"watch_id", 1, AT(watch_cancel_request, watch_id), INT64});

TYPE(watch_request, "WatchRequest",
    {"create_request", 1, AT(watch_request, create), MESSAGE(watch_create_request), ONEOF},
    {"cancel_request", 2, AT(watch_request, cancel), MESSAGE(watch_cancel_request), ONEOF},
    {"progress_request", 3, AT(watch_request, progress), MESSAGE(empty), ONEOF});

TYPE(watch_response, "WatchResponse",
    {"header", 1, HEADER(watch_response)},
    {"watch_id", 2, AT(watch_response, watch_id), INT64},
    {"created", 3, AT(watch_response, created), BOOL},
    {"canceled", 4, AT(watch_response, canceled), BOOL},
    {"compact_revision", 5, AT(watch_response, compact_revision), INT64},
    {"cancel_reason", 6, AT(watch_response, cancel_reason), STRING},
    {"fragment", 7, AT(watch_response, fragment), BOOL},
    {"events", 11, AT(watch_response, events), MESSAGE(event), REPEATED});

TYPE(lease_grant_request, "LeaseGrantRequest",
    {"TTL", 1, AT(lease_grant_request, ttl), INT64},
    {"ID", 2, AT(lease_grant_request, id), INT64});

TYPE(lease_grant_response, "LeaseGrantResponse",
    {"header", 1, HEADER(lease_grant_response)},
    {"ID", 2, AT(lease_grant_response, id), INT64},
    {"TTL", 3, AT(lease_grant_response, ttl), INT64},
    {"error", 4, AT(lease_grant_response, error), STRING});

TYPE(lease_id, "Lease",
    {"ID", 1, AT(lease_id, id), INT64});

TYPE(lease_keep_alive_response, "LeaseKeepAliveResponse",
    {"header", 1, HEADER(lease_keep_alive_response)},
    {"ID", 2, AT(lease_keep_alive_response, id), INT64},
    {"TTL", 3, AT(lease_keep_alive_response, ttl), INT64});

TYPE(lease_time_to_live_request, "LeaseTimeToLiveRequest",
    {"ID", 1, AT(lease_time_to_live_request, id), INT64},
    {"keys", 2, AT(lease_time_to_live_request, keys), BOOL});

TYPE(lease_time_to_live_response, "LeaseTimeToLiveResponse",
    {"header", 1, HEADER(lease_time_to_live_response)},
    {"ID", 2, AT(lease_time_to_live_response, id), INT64},
    {"TTL", 3, AT(lease_time_to_live_response, ttl), INT64},
    {"grantedTTL", 4, AT(lease_time_to_live_response, granted_ttl), INT64},
    {"keys", 5, AT(lease_time_to_live_response, keys), BYTES, REPEATED});

TYPE(lease_leases_response, "LeaseLeasesResponse",
    {"header", 1, HEADER(lease_leases_response)},
    {"leases", 2, AT(lease_leases_response, leases), MESSAGE(lease_id), REPEATED});

TYPE(member, "Member",
    {"ID", 1, AT(member, id), UINT64},
    {"name", 2, AT(member, name), STRING},
    {"peerURLs", 3, AT(member, peer_urls), STRING, REPEATED},
    {"clientURLs", 4, AT(member, client_urls), STRING, REPEATED},
    {"isLearner", 5, AT(member, is_learner), BOOL});

TYPE(member_list_request, "MemberListRequest",
    {"linearizable", 1, AT(member_list_request, linearizable), BOOL});

TYPE(member_list_response, "MemberListResponse",
    {"header", 1, HEADER(member_list_response)},
    {"members", 2, AT(member_list_response, members), MESSAGE(member), REPEATED});

TYPE(status_response, "StatusResponse",
    {"header", 1, HEADER(status_response)},
    {"version", 2, AT(status_response, version), STRING},
    {"dbSize", 3, AT(status_response, db_size), INT64},
    {"leader", 4, AT(status_response, leader), UINT64},
    {"raftIndex", 5, AT(status_response, raft_index), UINT64},
    {"raftTerm", 6, AT(status_response, raft_term), UINT64},
    {"raftAppliedIndex", 7, AT(status_response, raft_applied_index), UINT64},
    {"errors", 8, AT(status_response, errors), STRING, REPEATED},
    {"dbSizeInUse", 9, AT(status_response, db_size_in_use), INT64},
    {"isLearner", 10, AT(status_response, is_learner), BOOL},
    {"storageVersion", 11, AT(status_response, storage_version), STRING},
    {"dbSizeQuota", 12, AT(status_response, db_size_quota), INT64},
    {"downgradeInfo", 13, AT(status_response, downgrade_info), MESSAGE(empty)});

TYPE(alarm_request, "AlarmRequest",
    {"action", 1, AT(alarm_request, action), ENUM(alarm_actions)},
    {"memberID", 2, AT(alarm_request, member_id), UINT64},
    {"alarm", 3, AT(alarm_request, alarm), ENUM(alarm_types)});

TYPE(alarm_member, "AlarmMember",
    {"memberID", 1, AT(alarm_member, member_id), UINT64},
    {"alarm", 2, AT(alarm_member, alarm), ENUM(alarm_types)});

TYPE(alarm_response, "AlarmResponse",
    {"header", 1, HEADER(alarm_response)},
    {"alarms", 2, AT(alarm_response, alarms), MESSAGE(alarm_member), REPEATED});

TYPE(authenticate_request, "AuthenticateRequest",
    {"name", 1, AT(authenticate_request, name), STRING},
    {"password", 2, AT(authenticate_request, password), STRING});

TYPE(authenticate_response, "AuthenticateResponse",
    {"header", 1, HEADER(authenticate_response)},
    {"token", 2, AT(authenticate_response, token), STRING});

TYPE(member_id, "MemberRequest",
    {"ID", 1, AT(member_id, id), UINT64});

TYPE(move_leader_request, "MoveLeaderRequest",
    {"targetID", 1, AT(move_leader_request, target_id), UINT64});

TYPE(hash_request, "HashKVRequest",
    {"revision", 1, AT(hash_request, revision), INT64});

TYPE(hash_response, "HashKVResponse",
    {"header", 1, HEADER(hash_response)},
    {"hash", 2, AT(hash_response, hash), UINT64},
    {"compact_revision", 3, AT(hash_response, compact_revision), INT64},
    {"hash_revision", 4, AT(hash_response, hash_revision), INT64});

TYPE(snapshot_response, "SnapshotResponse",
    {"remaining_bytes", 2, AT(snapshot_response, remaining_bytes), UINT64},
    {"blob", 3, AT(snapshot_response, blob), BYTES});

TYPE(auth_status_response, "AuthStatusResponse",
    {"header", 1, HEADER(auth_status_response)},
    {"enabled", 2, AT(auth_status_response, enabled), BOOL});

TYPE(user_list_response, "AuthUserListResponse",
    {"header", 1, HEADER(user_list_response)},
    {"users", 2, AT(user_list_response, users), STRING, REPEATED});

TYPE(role_list_response, "AuthRoleListResponse",
    {"header", 1, HEADER(role_list_response)},
    {"roles", 2, AT(role_list_response, roles), STRING, REPEATED});

TYPE(health_request, "HealthCheckRequest",
    {"service", 1, AT(health_request, service), STRING});

TYPE(health_response, "HealthCheckResponse",
    {"status", 1, AT(health_response, status), ENUM(serving_statuses)});

TYPE(lock_request, "LockRequest",
    {"name", 1, AT(lock_request, name), BYTES},
    {"lease", 2, AT(lock_request, lease), INT64});

TYPE(lock_response, "LockResponse",
    {"header", 1, HEADER(lock_response)},
    {"key", 2, AT(lock_response, key), BYTES});

TYPE(unlock_request, "UnlockRequest",
    {"key", 1, AT(unlock_request, key), BYTES});

TYPE(leader_key, "LeaderKey",
    {"name", 1, AT(leader_key, name), BYTES},
    {"key", 2, AT(leader_key, key), BYTES},
    {"rev", 3, AT(leader_key, rev), INT64},
    {"lease", 4, AT(leader_key, lease), INT64});

TYPE(campaign_request, "CampaignRequest",
    {"name", 1, AT(campaign_request, name), BYTES},
    {"lease", 2, AT(campaign_request, lease), INT64},
    {"value", 3, AT(campaign_request, value), BYTES});

TYPE(campaign_response, "CampaignResponse",
    {"header", 1, HEADER(campaign_response)},
    {"leader", 2, AT(campaign_response, leader), MESSAGE(leader_key)});

TYPE(proclaim_request, "ProclaimRequest",
    {"leader", 1, AT(proclaim_request, leader), MESSAGE(leader_key)},
    {"value", 2, AT(proclaim_request, value), BYTES});

TYPE(leader_request, "LeaderRequest",
    {"name", 1, AT(leader_request, name), BYTES});

TYPE(leader_response, "LeaderResponse",
    {"header", 1, HEADER(leader_response)},
    {"kv", 2, AT(leader_response, kv), MESSAGE(key_value)});

TYPE(resign_request, "ResignRequest",
    {"leader", 1, AT(resign_request, leader), MESSAGE(leader_key)});
/* clang-format on */
