/* The tables of the primitive. Its operation codes are 460 to 479. */
#include "coord/primitive/znode/znode.h"

#include "coord/primitive/znode/znode_admin.h"
#include "coord/primitive/znode/znode_request.h"
#include "coord/primitive/znode/znode_session.h"
#include "coord/watch/watch.h"

static void feed(struct arena *arena, const void *args, struct watch_request *request)
{
    (void)args;
    watch_scope_add(request, arena, ZNODE_PREFIX, SLICE("/"), true);
    request->feed = true;
}

/* A session opens before its client authenticates, so the policies are checked for each request instead. */
#define FOR_SESSIONS .level = ZNODE_LEVEL, .may = MAY_ANYBODY
#define RUNS_REQUESTS                                                                                        \
    FOR_SESSIONS, .args = &znode_call_record, .result = &znode_result_record, .touches = znode_call_touches, \
                  .outcomes = "ok lease_over stale_token"
#define READS(objects) .level = ZNODE_LEVEL, .kind = OPERATION_QUERY, .method = "GET", .on = (objects)
#define MANAGES(objects)                                                                                     \
    .level = ZNODE_LEVEL, .kind = OPERATION_COMMAND, .may = MAY_MANAGE, .effect = EFFECT_NEUTRAL,            \
    .on = (objects)

enum { CONNECT, RENEW, WRITE, RELEASE, READ, FEED };
static bool opens_session(const void *arguments)
{
    const struct znode_connect_args *args = arguments;
    return !args->session;
}

static const struct operation operations[] = {
    [CONNECT] = {.code = 460,
                 .name = "znode.connect",
                 FOR_SESSIONS,
                 .kind = OPERATION_COMMAND,
                 .effect = EFFECT_NEUTRAL,
                 .args = &znode_connect_record,
                 .result = &znode_connected_record,
                 .apply = znode_connect,
                 .starts_lease = opens_session,
                 .about = "Opens a ZooKeeper session, or moves one to a new connection.",
                 .outcomes = "ok lease_over znode_conflict"},
    [RENEW] = {.code = 461,
               .name = "znode.renew",
               FOR_SESSIONS,
               .kind = OPERATION_RENEWAL,
               .effect = EFFECT_KEEPS,
               .args = &znode_call_record,
               .renews = znode_renews,
               .renewed = znode_renewed,
               .about = "Renews a ZooKeeper session.",
               .outcomes = "ok lease_over stale_token"},
    [WRITE] = {.code = 462,
               .name = "znode.write",
               RUNS_REQUESTS,
               .kind = OPERATION_COMMAND,
               .flags = OPERATION_GROWS | OPERATION_LARGE,
               .effect = EFFECT_NEUTRAL,
               .apply = znode_write,
               .about = "Runs requests of a ZooKeeper session."},
    [RELEASE] = {.code = 463,
                 .name = "znode.release",
                 RUNS_REQUESTS,
                 .kind = OPERATION_COMMAND,
                 .flags = OPERATION_LARGE,
                 .effect = EFFECT_ENDS,
                 .apply = znode_release,
                 .about = "Runs requests of a ZooKeeper session that add no data."},
    [READ] = {.code = 464,
              .name = "znode.read",
              RUNS_REQUESTS,
              .kind = OPERATION_QUERY,
              .apply = znode_read,
              .about = "Runs reads of a ZooKeeper session."},
    [FEED] = {.code = 465,
              .name = "znode.feed",
              .level = ZNODE_LEVEL,
              .may = MAY_PARTS,
              .kind = OPERATION_STREAM,
              .args = &znode_no_args_record,
              .refusal = &watch_refused_record,
              .watch = feed,
              .about = "Streams all changes of znodes for the ZooKeeper protocol.",
              .outcomes = "ok"},
    {.code = 466,
     .name = "znode.totals",
     FOR_SESSIONS,
     .kind = OPERATION_QUERY,
     .args = &znode_no_args_record,
     .result = &znode_totals_record,
     .apply = znode_status,
     .about = "Returns the totals for ZooKeeper's four-letter words.",
     .outcomes = "ok"},
    {.code = 467,
     .name = "znode.get",
     READS("/znodes/{name}"),
     .may = MAY_READ,
     .path = "/v1/znodes/{name...}",
     .object = "/znodes/{name}*",
     .args = &znode_name_record,
     .result = &znode_view_record,
     .apply = znode_get,
     .touches = znode_get_touches,
     .about = "Returns the data, stat and ACL of a znode.",
     .description = "If the znode's ACL does not let every client read it, the caller also needs `manage`. "
                    "While access control is off, every HTTP client has that permission.",
     .outcomes = "ok znode_not_found znode_conflict"},
    {.code = 468,
     .name = "znode.list",
     READS("/znodes/{prefix}*"),
     .may = MAY_LIST,
     .path = "/v1/znodes",
     .object = "/znodes/{prefix}*",
     .args = &znode_list_args_record,
     .result = &znode_list_record,
     .apply = znode_list,
     .page = "znodes",
     .plain = "znodes: name kind",
     .about = "Lists znodes with their stats, regardless of their ACLs.",
     .outcomes = "ok znode_conflict senseless"},
    {.code = 469,
     .name = "znode.delete",
     MANAGES("/znodes/{name}"),
     .method = "DELETE",
     .path = "/v1/znodes/{name...}",
     .args = &znode_delete_record,
     .result = &znode_deleted_record,
     .apply = znode_delete,
     .touches = znode_deletion_touches,
     .about = "Deletes a znode or a subtree, regardless of ACLs.",
     .description = "One request deletes up to about 5,000 znodes, children first. ZooKeeper clients receive "
                    "the usual watch events.",
     .outcomes = "ok znode_not_found znode_conflict senseless"},
    {.code = 470,
     .name = "znode.status",
     READS("/znodes/*"),
     .may = MAY_READ,
     .path = "/v1/zookeeper",
     .args = &znode_no_args_record,
     .result = &znode_totals_record,
     .apply = znode_status,
     .about = "Returns the numbers of znodes and ZooKeeper sessions.",
     .outcomes = "ok"},
    {.code = 471,
     .name = "znode.sessions",
     READS("/znodes/*"),
     .may = MAY_READ,
     .path = "/v1/zookeeper/sessions",
     .args = &znode_sessions_args_record,
     .result = &znode_sessions_record,
     .apply = znode_sessions,
     .page = "sessions",
     .plain = "sessions: session client",
     .about = "Lists the open ZooKeeper sessions.",
     .outcomes = "ok"},
    {.code = 472,
     .name = "znode.end_session",
     MANAGES("/znodes/*"),
     .method = "DELETE",
     .path = "/v1/zookeeper/sessions/{session}",
     .args = &znode_session_id_record,
     .result = &znode_ended_record,
     .apply = znode_end_session,
     .touches = znode_deletion_touches,
     .about = "Ends a ZooKeeper session, and deletes its ephemeral znodes.",
     .description =
         "Its locks pass to other clients immediately, possibly before its own client has noticed.",
     .outcomes = "ok"},
    {.code = 473,
     .name = "znode.import_begin",
     MANAGES("/znodes/*"),
     .method = "POST",
     .path = "/v1/zookeeper/import",
     .args = &znode_import_begin_record,
     .result = &znode_import_record,
     .apply = znode_import_begin,
     .touches = znode_deletion_touches,
     .about = "Begins an import of znodes, as `coordd import-zookeeper` does.",
     .description = "One import runs at a time, and an unfinished import of the same path is discarded. "
                    "Without `path`, the cluster must have no znodes and no sessions, and no client can open "
                    "a session or read znodes until the import finishes.",
     .outcomes = "ok znode_conflict senseless storage_quota"},
    /* With MAY_MANAGE, the audit trail would record all imported data. */
    {.code = 474,
     .name = "znode.import_add",
     .level = ZNODE_LEVEL,
     .kind = OPERATION_COMMAND,
     .may = MAY_USE,
     .effect = EFFECT_NEUTRAL,
     .on = "/znodes/*",
     .method = "POST",
     .path = "/v1/zookeeper/import/add",
     .flags = OPERATION_GROWS,
     .args = &znode_import_add_record,
     .result = &znode_totals_record,
     .apply = znode_import_add,
     .about = "Adds persistent znodes with their stats to an import.",
     .description = "The caller also needs `manage`. The request adds all of its znodes or none. It replaces "
                    "a znode that exists, so it can be retried. An ancestor of the import's `path` is added "
                    "only if it is missing.",
     .outcomes = "ok znode_conflict senseless storage_quota budget_exceeded"},
    {.code = 475,
     .name = "znode.import_finish",
     MANAGES("/znodes/*"),
     .method = "POST",
     .path = "/v1/zookeeper/import/finish",
     .args = &znode_import_finish_record,
     .result = &znode_totals_record,
     .apply = znode_import_finish,
     .about = "Finishes an import, so that clients can use its znodes.",
     .description = "An import of the whole tree causes no watch events.",
     .outcomes = "ok znode_conflict"},
    {.code = 476,
     .name = "znode.import_abort",
     MANAGES("/znodes/*"),
     .method = "DELETE",
     .path = "/v1/zookeeper/import",
     .args = &znode_no_args_record,
     .result = &znode_import_record,
     .apply = znode_import_abort,
     .touches = znode_deletion_touches,
     .about = "Discards an unfinished import, if there is one.",
     .outcomes = "ok"},
};
const struct operation *const operation_znode_connect = &operations[CONNECT];
const struct operation *const operation_znode_renew = &operations[RENEW];
const struct operation *const operation_znode_write = &operations[WRITE];
const struct operation *const operation_znode_release = &operations[RELEASE];
const struct operation *const operation_znode_read = &operations[READ];
const struct operation *const operation_znode_feed = &operations[FEED];

static const struct field change_fields[] = {
    FIELD(1, UINT, znode_event, zxid, "zxid", .about = "Zxid of the change."),
    FIELD(2, BYTES, znode_event, acl, "acl", .flags = FIELD_HIDDEN),
    FIELD(3, BYTES, znode_event, parent_acl, "parent_acl", .flags = FIELD_HIDDEN),
};
static const struct record change_record = RECORD("znode_change", znode_event, change_fields);
static const struct field session_fields[] = {
    FIELD(1, UINT, znode_event, zxid, "zxid", .about = "Zxid of the change."),
    FIELD(2, LEASE, znode_event, session, "session", .about = "ID of the session."),
    FIELD(3, UINT, znode_event, connection, "connection", .flags = FIELD_HIDDEN),
};
static const struct record session_record = RECORD("znode_session_change", znode_event, session_fields);

const struct event_kind znode_events[] = {
    {ZNODE_CREATED, "created", &change_record, NULL},
    {ZNODE_DELETED, "deleted", &change_record, NULL},
    {ZNODE_DATA_CHANGED, "changed", &change_record, NULL},
    {ZNODE_ACL_CHANGED, "acl_changed", &change_record, NULL},
    {ZNODE_SESSION_MOVED, "session_moved", &session_record, NULL},
    {ZNODE_SESSION_ENDED, "session_ended", &session_record, NULL},
};

const struct primitive znode_primitive = {
    .name = "znode",
    .code = ZNODE_CODE,
    .operations = operations,
    .operation_count = sizeof operations / sizeof *operations,
    .lease_ended = znode_lease_ended,
    .events = znode_events,
    .event_count = ZNODE_SESSION_ENDED,
    .deferred = znode_deferred,
    .timer = znode_timer,
    .new_cluster = znode_new_cluster,
    .check = znode_check,
};
