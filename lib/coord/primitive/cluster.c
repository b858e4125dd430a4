/* Operation codes 60 to 66. */
#include "coord/primitive/cluster.h"

#include "coord/level.h"

enum { NAME_MAX = 63, PEER_MAX = 123 };

static const struct record get_record = {"cluster_get", sizeof(struct cluster_get_args), NULL, 0};

static const struct field member_fields[] = {
    FIELD(1, TEXT, cluster_member, name, "name", .about = "its name"),
    FIELD(2, TEXT, cluster_member, id, "id", .about = "its random number, as 16 hex digits"),
    FIELD(3, TEXT, cluster_member, role, "role",
          .about = "leader, follower, learner (becomes a voter once it has caught up) or observer"),
    FIELD(4, TEXT, cluster_member, peer, "peer", .about = "HOST:PORT of its peer port"),
    FIELD(5, BOOL, cluster_member, healthy, "healthy",
          .about = "it answered the leader within an election timeout"),
    FIELD(6, UINT, cluster_member, match_index, "match_index", .about = "it has the log up to there"),
    FIELD(7, UINT, cluster_member, lag, "lag", .about = "entries it has still to get"),
    FIELD(8, UINT, cluster_member, silent_ms, "silent_ms", .about = "since its last answer to the leader"),
    FIELD(9, TEXT, cluster_member, link, "link", .about = "up, or why the leader has no link to it"),
    FIELD(10, TEXT, cluster_member, version, "version", .flags = FIELD_NULL, .level = 2,
          .about = "of coordd that it runs; null: it does not tell"),
    FIELD(11, UINT, cluster_member, level, "level", .flags = FIELD_NULL, .level = 2,
          .about = "the most that it can do; null: not known"),
    FIELD(12, UINT, cluster_member, clock_ahead_ms, "clock_ahead_ms", .flags = FIELD_NULL, .level = 3,
          .about = "by how much its clock is wrong, as the others' say; null: it is not ahead"),
    FIELD(13, UINT, cluster_member, clock_behind_ms, "clock_behind_ms", .flags = FIELD_NULL, .level = 3,
          .about = "the same, when it is behind"),
};
static const struct record member_record = RECORD("cluster_member", cluster_member, member_fields);

static const struct field view_fields[] = {
    FIELD(1, TEXT, cluster_view, cluster_id, "cluster_id", .about = "of the cluster, as 16 hex digits"),
    FIELD(2, TEXT, cluster_view, leader, "leader", .flags = FIELD_NULL, .about = "its name"),
    FIELD(3, UINT, cluster_view, term, "term", .about = "of office"),
    FIELD(4, UINT, cluster_view, commit_index, "commit_index", .about = "newest committed entry"),
    FIELD(5, UINT, cluster_view, change_index, "change_index",
          .about = "entry of the newest change of members"),
    FIELD(6, LIST, cluster_view, members, "members", .record = &member_record, .about = "all of them"),
    FIELD(7, TEXT, cluster_view, note, "note", .flags = FIELD_NULL,
          .about = "what is to be known of the node that answers: that it was removed from the cluster"),
    FIELD(8, UINT, cluster_view, level, "level", .level = 2,
          .about = "what all members can do: rises by itself when the last one has been upgraded"),
    FIELD(9, BOOL, cluster_view, access_control, "access_control", .level = 3,
          .about = "it is on; off: everybody who reaches a node may do everything"),
};
static const struct record view_record = RECORD("cluster", cluster_view, view_fields);

static const struct field can_stop_args_fields[] = {
    FIELD(1, NAME, cluster_can_stop_args, node, "node", .flags = FIELD_REQUIRED, .max = NAME_MAX,
          .about = "name of the member"),
};
static const struct record can_stop_args_record =
    RECORD("cluster_can_stop_args", cluster_can_stop_args, can_stop_args_fields);

static const struct field can_stop_fields[] = {
    FIELD(1, TEXT, cluster_can_stop, node, "node", .about = "name of the member"),
    FIELD(2, BOOL, cluster_can_stop, can_stop, "can_stop", .about = "a quorum would be left"),
    FIELD(3, TEXT, cluster_can_stop, reason, "reason", .about = "for people"),
};
static const struct record can_stop_record = RECORD("cluster_can_stop", cluster_can_stop, can_stop_fields);

static const struct field add_args_fields[] = {
    FIELD(1, NAME, cluster_add_args, name, "name", .flags = FIELD_REQUIRED, .max = NAME_MAX,
          .about = "of the new member"),
    FIELD(2, TEXT, cluster_add_args, id, "id", .flags = FIELD_REQUIRED, .min = 1, .max = 16,
          .about = "of the new node, 16 hex digits: it logs them when it waits to be added"),
    FIELD(3, TEXT, cluster_add_args, peer, "peer", .flags = FIELD_REQUIRED, .min = 3, .max = PEER_MAX,
          .about = "HOST:PORT of its peer port"),
    FIELD(4, BOOL, cluster_add_args, observer, "observer", .about = "it receives the log and never votes"),
};
static const struct record add_args_record = RECORD("cluster_add_args", cluster_add_args, add_args_fields);

static const struct field name_args_fields[] = {
    FIELD(1, NAME, cluster_name_args, name, "name", .flags = FIELD_REQUIRED, .max = NAME_MAX,
          .about = "of the member"),
};
static const struct record name_args_record =
    RECORD("cluster_name_args", cluster_name_args, name_args_fields);

static const struct field changed_fields[] = {
    FIELD(1, TEXT, cluster_changed, name, "name", .about = "of the member"),
    FIELD(2, TEXT, cluster_changed, id, "id", .about = "its random number, as 16 hex digits"),
    FIELD(3, TEXT, cluster_changed, role, "role", .about = "follower, learner, observer or removed"),
    FIELD(4, TEXT, cluster_changed, peer, "peer", .about = "HOST:PORT of its peer port"),
    FIELD(5, UINT, cluster_changed, change_index, "change_index", .about = "the entry that made the change"),
};
static const struct record changed_record = RECORD("cluster_changed", cluster_changed, changed_fields);

static const struct field transfer_args_fields[] = {
    FIELD(1, TEXT, cluster_transfer_args, to, "to", .max = NAME_MAX,
          .about = "name of the next leader; absent: the voter that is furthest"),
};
static const struct record transfer_args_record =
    RECORD("cluster_transfer_args", cluster_transfer_args, transfer_args_fields);

static const struct field transferred_fields[] = {
    FIELD(1, TEXT, cluster_transferred, leader, "leader", .about = "the new one"),
    FIELD(2, UINT, cluster_transferred, term, "term", .about = "of office"),
};
static const struct record transferred_record =
    RECORD("cluster_transferred", cluster_transferred, transferred_fields);

/* Positions in the table of operations, up to the last row that other code refers to. */
enum { OP_GET, OP_CAN_STOP, OP_ADD, OP_PROMOTE, OP_REMOVE, OP_TRANSFER, OP_RAISE };

static const struct operation operations[] = {
    [OP_GET] = {.code = 60,
                .name = "cluster.get",
                .may = MAY_READ,
                .on = "/cluster",
                .method = "GET",
                .path = "/v1/cluster",
                .kind = OPERATION_CLUSTER,
                .args = &get_record,
                .result = &view_record,
                .about = "The members, who leads, and how far each is."},
    [OP_CAN_STOP] = {.code = 61,
                     .name = "cluster.can_stop",
                     .may = MAY_READ,
                     .on = "/cluster",
                     .method = "GET",
                     .path = "/v1/cluster/can-stop",
                     .kind = OPERATION_CLUSTER,
                     .args = &can_stop_args_record,
                     .result = &can_stop_record,
                     .about = "Whether the cluster would go on without this node."},
    [OP_ADD] = {.code = 62,
                .name = "cluster.add",
                .may = MAY_OPERATE,
                .on = "/cluster",
                .method = "POST",
                .path = "/v1/cluster/members",
                .kind = OPERATION_CLUSTER,
                .args = &add_args_record,
                .result = &changed_record,
                .about =
                    "Adds a node that waits with an empty data directory; it votes once it has caught up."},
    [OP_PROMOTE] = {.code = 63,
                    .name = "cluster.promote",
                    .may = MAY_OPERATE,
                    .on = "/cluster",
                    .method = "POST",
                    .path = "/v1/cluster/members/{name}/promote",
                    .kind = OPERATION_CLUSTER,
                    .args = &name_args_record,
                    .result = &changed_record,
                    .about = "Makes an observer or learner that has caught up a voter."},
    [OP_REMOVE] = {.code = 64,
                   .name = "cluster.remove",
                   .may = MAY_OPERATE,
                   .on = "/cluster",
                   .method = "DELETE",
                   .path = "/v1/cluster/members/{name}",
                   .kind = OPERATION_CLUSTER,
                   .args = &name_args_record,
                   .result = &changed_record,
                   .about = "Removes a member for good."},
    [OP_TRANSFER] = {.code = 65,
                     .name = "cluster.transfer",
                     .may = MAY_OPERATE,
                     .on = "/cluster",
                     .method = "POST",
                     .path = "/v1/cluster/transfer",
                     .kind = OPERATION_CLUSTER,
                     .args = &transfer_args_record,
                     .result = &transferred_record,
                     .about = "Hands leadership to another voter."},
    [OP_RAISE] = {.code = 66,
                  .name = "cluster.raise",
                  .kind = OPERATION_COMMAND,
                  .level = 2,
                  .args = &level_raise_record,
                  .apply = level_raise,
                  .about = "Raises the cluster's level to what all members can do."},
};
const struct operation *const operation_cluster_get = &operations[OP_GET];
const struct operation *const operation_cluster_can_stop = &operations[OP_CAN_STOP];
const struct operation *const operation_cluster_add = &operations[OP_ADD];
const struct operation *const operation_cluster_promote = &operations[OP_PROMOTE];
const struct operation *const operation_cluster_remove = &operations[OP_REMOVE];
const struct operation *const operation_cluster_transfer = &operations[OP_TRANSFER];
const struct operation *const operation_cluster_raise = &operations[OP_RAISE];

const struct primitive cluster_primitive = {
    .name = "cluster",
    .code = 4,
    .operations = operations,
    .operation_count = sizeof operations / sizeof *operations,
};
