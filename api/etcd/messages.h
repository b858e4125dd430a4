/* The messages of the etcd v3 API as C structs, and the functions that convert them to and from protobuf and
 * JSON. `struct etcd_NAME` is described by the table `etcd_NAME_type`.
 *
 * A zero-initialized struct is the empty message. As in proto3, a number, boolean or string that is zero or
 * empty is the same as an absent one. A nested message is a pointer, which is NULL if the message is absent.
 * The exception is the response header, which is embedded and always encoded. It is the first member of
 * most responses. After decoding, at most one member of a oneof is set. An enum field is an int32_t that may
 * hold any number, so a service must check its range. */
#ifndef COORDD_ETCD_MESSAGES_H
#define COORDD_ETCD_MESSAGES_H

#include "base/arena.h"
#include "base/buffer.h"

struct etcd_type; /* the field table of a message; see schema.h */

/* A repeated field. In a list of messages, `encoded` may hold more elements, which follow the items and were
 * written by etcd_append_element. It is protobuf whichever encoding the client uses, so one copy serves every
 * client. The decoders leave it empty. */
#define ETCD_LIST(item_type)                                                                                 \
    struct {                                                                                                 \
        const item_type *items;                                                                              \
        size_t count;                                                                                        \
        struct slice encoded;                                                                                \
    }

struct etcd_header {
    uint64_t cluster_id, member_id;
    int64_t revision;
    uint64_t raft_term;
};

/* A request without fields: LeaseLeases, Status and a watch's progress request. */
struct etcd_empty {
    char unused;
};

/* The response of Compact, LeaseRevoke, Unlock, Proclaim and Resign. */
struct etcd_header_response {
    struct etcd_header header;
};

/* The KV service. */

struct etcd_key_value {
    struct slice key;
    int64_t create_revision, mod_revision, version;
    struct slice value;
    int64_t lease;
};

enum { ETCD_SORT_NONE, ETCD_SORT_ASCEND, ETCD_SORT_DESCEND };
enum { ETCD_SORT_BY_KEY, ETCD_SORT_BY_VERSION, ETCD_SORT_BY_CREATE, ETCD_SORT_BY_MOD, ETCD_SORT_BY_VALUE };

struct etcd_range_request {
    struct slice key, range_end;
    int64_t limit, revision;
    int32_t sort_order, sort_target;
    bool serializable, keys_only, count_only;
    int64_t min_mod_revision, max_mod_revision, min_create_revision, max_create_revision;
};

struct etcd_range_response {
    struct etcd_header header;
    ETCD_LIST(struct etcd_key_value) kvs;
    bool more;
    int64_t count;
};

/* One part of a range. Only the last part has the header, `more` and `count`. */
struct etcd_range_stream_response {
    const struct etcd_range_part *range_response;
};

struct etcd_range_part {
    const struct etcd_header *header;
    ETCD_LIST(struct etcd_key_value) kvs;
    bool more;
    int64_t count;
};

struct etcd_put_request {
    struct slice key, value;
    int64_t lease;
    bool prev_kv, ignore_value, ignore_lease;
};

struct etcd_put_response {
    struct etcd_header header;
    const struct etcd_key_value *prev_kv;
};

struct etcd_delete_range_request {
    struct slice key, range_end;
    bool prev_kv;
};

struct etcd_delete_range_response {
    struct etcd_header header;
    int64_t deleted;
    ETCD_LIST(struct etcd_key_value) prev_kvs;
};

enum { ETCD_COMPARE_EQUAL, ETCD_COMPARE_GREATER, ETCD_COMPARE_LESS, ETCD_COMPARE_NOT_EQUAL };
enum { ETCD_TARGET_VERSION, ETCD_TARGET_CREATE, ETCD_TARGET_MOD, ETCD_TARGET_VALUE, ETCD_TARGET_LEASE };

struct etcd_compare {
    int32_t result, target;
    struct slice key, range_end;
    /* The remaining members are a oneof. As in etcd, the operand is the member that `target` names. */
    int64_t version, create_revision, mod_revision, lease;
    struct slice value;
};

/* A oneof. A client may leave all members unset. */
struct etcd_request_op {
    const struct etcd_range_request *range;
    const struct etcd_put_request *put;
    const struct etcd_delete_range_request *delete_range;
    const struct etcd_txn_request *txn;
};

/* A oneof. */
struct etcd_response_op {
    const struct etcd_range_response *range;
    const struct etcd_put_response *put;
    const struct etcd_delete_range_response *delete_range;
    const struct etcd_txn_response *txn;
};

struct etcd_txn_request {
    ETCD_LIST(struct etcd_compare) compare;
    ETCD_LIST(struct etcd_request_op) success, failure;
};

struct etcd_txn_response {
    struct etcd_header header;
    bool succeeded;
    ETCD_LIST(struct etcd_response_op) responses;
};

struct etcd_compaction_request {
    int64_t revision;
    bool physical;
};

/* The Watch service. */

enum { ETCD_EVENT_PUT, ETCD_EVENT_DELETE };

struct etcd_event {
    int32_t type;
    const struct etcd_key_value *kv, *prev_kv;
};

enum { ETCD_FILTER_NOPUT, ETCD_FILTER_NODELETE };

struct etcd_watch_create_request {
    struct slice key, range_end;
    int64_t start_revision, watch_id;
    ETCD_LIST(int32_t) filters;
    bool progress_notify, prev_kv, fragment;
};

struct etcd_watch_cancel_request {
    int64_t watch_id;
};

/* A oneof. A client may leave all members unset. */
struct etcd_watch_request {
    const struct etcd_watch_create_request *create;
    const struct etcd_watch_cancel_request *cancel;
    const struct etcd_empty *progress;
};

struct etcd_watch_response {
    struct etcd_header header;
    int64_t watch_id, compact_revision;
    bool created, canceled, fragment;
    struct slice cancel_reason;
    ETCD_LIST(struct etcd_event) events;
};

/* The Lease service. */

struct etcd_lease_grant_request {
    int64_t ttl, id;
};

struct etcd_lease_grant_response {
    struct etcd_header header;
    int64_t id, ttl;
    struct slice error;
};

/* The request of LeaseRevoke and LeaseKeepAlive, and an element of the response of LeaseLeases. */
struct etcd_lease_id {
    int64_t id;
};

struct etcd_lease_keep_alive_response {
    struct etcd_header header;
    int64_t id, ttl;
};

struct etcd_lease_time_to_live_request {
    int64_t id;
    bool keys;
};

struct etcd_lease_time_to_live_response {
    struct etcd_header header;
    int64_t id, ttl, granted_ttl;
    ETCD_LIST(struct slice) keys;
};

struct etcd_lease_leases_response {
    struct etcd_header header;
    ETCD_LIST(struct etcd_lease_id) leases;
};

/* The Cluster, Maintenance and Auth services. */

struct etcd_member {
    uint64_t id;
    struct slice name;
    ETCD_LIST(struct slice) peer_urls, client_urls;
    bool is_learner;
};

struct etcd_member_list_request {
    bool linearizable;
};

struct etcd_member_list_response {
    struct etcd_header header;
    ETCD_LIST(struct etcd_member) members;
};

struct etcd_status_response {
    struct etcd_header header;
    struct slice version, storage_version;
    const struct etcd_empty *downgrade_info; /* No downgrade is ever in progress. */
    int64_t db_size, db_size_in_use, db_size_quota;
    uint64_t leader, raft_index, raft_term, raft_applied_index;
    ETCD_LIST(struct slice) errors;
    bool is_learner;
};

enum { ETCD_ALARM_GET, ETCD_ALARM_ACTIVATE, ETCD_ALARM_DEACTIVATE };
enum { ETCD_ALARM_NONE, ETCD_ALARM_NOSPACE, ETCD_ALARM_CORRUPT };

struct etcd_alarm_request {
    int32_t action, alarm;
    uint64_t member_id;
};

struct etcd_alarm_member {
    uint64_t member_id;
    int32_t alarm;
};

struct etcd_alarm_response {
    struct etcd_header header;
    ETCD_LIST(struct etcd_alarm_member) alarms;
};

struct etcd_authenticate_request {
    struct slice name, password;
};

struct etcd_authenticate_response {
    struct etcd_header header;
    struct slice token;
};

/* The requests of operators, and gRPC's health service. */

/* The request of MemberRemove and MemberPromote. */
struct etcd_member_id {
    uint64_t id;
};

struct etcd_move_leader_request {
    uint64_t target_id;
};

struct etcd_hash_request {
    int64_t revision;
};

struct etcd_hash_response {
    struct etcd_header header;
    uint64_t hash; /* 32 bits */
    int64_t compact_revision;
    int64_t hash_revision;
};

struct etcd_snapshot_response {
    uint64_t remaining_bytes;
    struct slice blob;
};

struct etcd_auth_status_response {
    struct etcd_header header;
    bool enabled;
};

struct etcd_user_list_response {
    struct etcd_header header;
    ETCD_LIST(struct slice) users;
};

struct etcd_role_list_response {
    struct etcd_header header;
    ETCD_LIST(struct slice) roles;
};

struct etcd_health_request {
    struct slice service;
};

struct etcd_health_response {
    int32_t status;
};

/* The Lock and Election services. */

struct etcd_lock_request {
    struct slice name;
    int64_t lease;
};

struct etcd_lock_response {
    struct etcd_header header;
    struct slice key;
};

struct etcd_unlock_request {
    struct slice key;
};

struct etcd_leader_key {
    struct slice name, key;
    int64_t rev, lease;
};

struct etcd_campaign_request {
    struct slice name, value;
    int64_t lease;
};

struct etcd_campaign_response {
    struct etcd_header header;
    const struct etcd_leader_key *leader;
};

struct etcd_proclaim_request {
    const struct etcd_leader_key *leader;
    struct slice value;
};

/* The request of Leader and Observe. */
struct etcd_leader_request {
    struct slice name;
};

struct etcd_leader_response {
    struct etcd_header header;
    const struct etcd_key_value *kv;
};

struct etcd_resign_request {
    const struct etcd_leader_key *leader;
};

/* clang-format off */
#define ETCD_MESSAGES(X) \
    X(header) X(empty) X(header_response) X(key_value) X(range_request) X(range_response) X(put_request) \
    X(put_response) X(delete_range_request) X(delete_range_response) X(compare) X(request_op) X(response_op) \
    X(txn_request) X(txn_response) X(compaction_request) X(event) X(watch_create_request) \
    X(watch_cancel_request) X(watch_request) X(watch_response) X(lease_grant_request) X(lease_grant_response) \
    X(lease_id) X(lease_keep_alive_response) X(lease_time_to_live_request) X(lease_time_to_live_response) \
    X(lease_leases_response) X(member) X(member_list_request) X(member_list_response) X(status_response) \
    X(alarm_request) X(alarm_member) X(alarm_response) X(authenticate_request) X(authenticate_response) \
    X(lock_request) X(lock_response) X(unlock_request) X(leader_key) X(campaign_request) X(campaign_response) \
    X(proclaim_request) X(leader_request) X(leader_response) X(resign_request) X(range_part) \
    X(range_stream_response) X(member_id) X(move_leader_request) X(hash_request) X(hash_response) \
    X(snapshot_response) X(auth_status_response) X(user_list_response) X(role_list_response) \
    X(health_request) X(health_response)
/* clang-format on */

#define ETCD_DECLARE_TYPE(name) extern const struct etcd_type etcd_##name##_type;
ETCD_MESSAGES(ETCD_DECLARE_TYPE)

/* Why a message could not be decoded. */
struct etcd_decode_error {
    /* The message is nested too deeply, or has too many elements for its size. Among requests, only a
     * transaction with too many operations can do that. */
    bool too_complex;
    struct slice text; /* ASCII, in the arena; it quotes nothing from the input */
};

/* The decoders return the struct that `type` describes, or NULL with *error set. The struct is allocated from
 * the arena, and its slices may point into `input`, so it is valid only as long as both are. They allocate at
 * most 768 KiB plus 8 times the size of the input for structs. */
void *etcd_decode_protobuf(const struct etcd_type *type, struct slice input, struct arena *arena,
                           struct etcd_decode_error *error);
/* `input` is one JSON object. */
void *etcd_decode_json(const struct etcd_type *type, struct slice input, struct arena *arena,
                       struct etcd_decode_error *error);

/* The encoders append to `out`. */
void etcd_encode_protobuf(const struct etcd_type *type, const void *message, struct buffer *out);
void etcd_encode_json(const struct etcd_type *type, const void *message, struct buffer *out);
size_t etcd_protobuf_size(const struct etcd_type *type, const void *message);

/* A message with exactly one list can be encoded in parts, each with at least one element. The first part also has
 * the fields before the list, and the last part those after it. */
struct etcd_part {
    bool first, last;
};
/* `fields` comes from etcd_part_type. In protobuf, a part is encoded like a message of that type. */
void etcd_encode_json_part(const struct etcd_type *fields, const void *message, struct etcd_part part,
                           struct buffer *out);

/* The field number of a watch response's `events`, which are built with etcd_append_element. */
enum { ETCD_WATCH_EVENTS = 11 };

/* Appends one element of the repeated field with that number. Any concatenation of such elements is valid as
 * the list's `encoded` member. */
void etcd_append_element(unsigned number, const struct etcd_type *type, const void *element,
                         struct buffer *out);

#endif
