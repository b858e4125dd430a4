/* Znodes and their sessions, as the ZooKeeper front end uses them. README.md describes the design.
 *
 * A path is written as in ZooKeeper, such as "/a/b". The state machine validates every path, ACL, mode and size. */
#ifndef COORDD_COORD_PRIMITIVE_ZNODE_ZNODE_H
#define COORDD_COORD_PRIMITIVE_ZNODE_ZNODE_H

#include "coord/event.h"

/* Policies, quotas and events name a znode by this prefix and its path. */
#define ZNODE_PREFIX "/znodes"

enum {
    ZNODE_CODE = 33,
    ZNODE_LEVEL = 8,
    ZNODE_PATH_MAX = 4096,
    ZNODE_DATA_MAX = 1024 * 1024,
    ZNODE_LARGE_LEVEL = 9,                  /* From this level on, a call can raise ZNODE_DATA_MAX... */
    ZNODE_LARGE_DATA_MAX = 4 * 1024 * 1024, /* ...up to this size. */
    ZNODE_PARTS_MAX = 100000, /* Of a multi. Even the smallest node must be able to decode them. */
    ZNODE_ACL_BYTES_MAX = 64 * 1024,
    ZNODE_IDS_MAX = 64,         /* The identities of one connection. */
    ZNODE_WRITES_MAX = 256,     /* The requests that one command runs. */
    ZNODE_SESSIONS_MAX = 200000 /* In the whole cluster. */
};

/* The error codes of ZooKeeper's protocol, without their minus sign. */
enum znode_error {
    ZNODE_OK = 0,
    ZNODE_SKIPPED = 2,   /* An earlier part of the multi failed. */
    ZNODE_TOO_LARGE = 5, /* The reply or the work would exceed the budget. */
    ZNODE_BAD_ARGUMENTS = 8,
    ZNODE_NO_NODE = 101,
    ZNODE_NO_AUTH = 102, /* An ACL or a policy denies the request. */
    ZNODE_BAD_VERSION = 103,
    ZNODE_EPHEMERAL_PARENT = 108,
    ZNODE_EXISTS_ALREADY = 110,
    ZNODE_NOT_EMPTY = 111,
    ZNODE_INVALID_ACL = 114,
    ZNODE_QUOTA_EXCEEDED = 125
};

/* The create modes and the permissions have the numbers of the protocol. */
enum znode_mode {
    ZNODE_PERSISTENT,
    ZNODE_EPHEMERAL,
    ZNODE_PERSISTENT_SEQUENTIAL,
    ZNODE_EPHEMERAL_SEQUENTIAL,
    ZNODE_CONTAINER,
    ZNODE_TTL,
    ZNODE_TTL_SEQUENTIAL
};
enum znode_permission {
    ZNODE_MAY_READ = 1,
    ZNODE_MAY_WRITE = 2,
    ZNODE_MAY_CREATE = 4,
    ZNODE_MAY_DELETE = 8,
    ZNODE_MAY_ADMIN = 16,
    ZNODE_MAY_ALL = 31
};

/* An identity that the front end has verified: "ip" with an address, "digest" with "user:hash", "x509" or "sasl".
 * The scheme "super" passes every ACL, as the admin token does. */
struct znode_id {
    struct slice scheme, id;
};
struct znode_acl {
    uint64_t permissions;
    struct slice scheme, id;
};

struct znode_stat {
    uint64_t czxid, mzxid, pzxid, ctime_ms, mtime_ms;
    int64_t version, cversion, aversion; /* These wrap around as 32-bit integers. */
    uint64_t owner;                      /* The session of an ephemeral znode, or 0. */
    uint64_t data_size, children;
};

/* --- sessions --- */

/* znode.connect opens a session, or moves one to a new connection. The session ID is that of its lease. Errors:
 * - OUTCOME_LEASE_OVER: the session has ended or never existed, or the password is wrong.
 * - OUTCOME_ZNODE_CONFLICT: an import is in progress, or there are too many sessions. Try again later. */
struct znode_connect_args {
    uint64_t session;      /* 0 opens a session. */
    uint64_t timeout_ms;   /* A session that moves keeps its timeout. */
    struct slice password; /* A digest of the password, of at most 64 bytes. */
    struct slice client;   /* The client's address, for operators. */
};
struct znode_connected {
    uint64_t session, connection, timeout_ms;
    uint64_t zxid, changed_at; /* See struct znode_result. */
};

/* --- requests --- */

/* Each comment lists the fields of the request other than `path`, and then those of a successful reply. */
enum znode_verb {
    ZNODE_CREATE = 1,     /* data, acl, mode, ttl_ms -> path, stat */
    ZNODE_DELETE,         /* version */
    ZNODE_SET_DATA,       /* data, version -> stat */
    ZNODE_SET_ACL,        /* acl, version -> stat */
    ZNODE_CHECK,          /* version */
    ZNODE_MULTI,          /* parts -> parts. If one part fails, all have only `error`. */
    ZNODE_CLOSE,          /* Ends the session and the call. */
    ZNODE_EXISTS,         /* -> stat. This and the following verbs only read. */
    ZNODE_GET_DATA,       /* -> data, stat */
    ZNODE_GET_ACL,        /* -> acl, stat */
    ZNODE_GET_CHILDREN,   /* -> names, stat */
    ZNODE_COUNT_BELOW,    /* -> count */
    ZNODE_GET_EPHEMERALS, /* -> names, which are the session's paths that begin with `path` */
    ZNODE_MULTI_READ,     /* parts, which are any other reads -> parts. Each fails alone. */
    ZNODE_PROBE,          /* -> stat. Like ZNODE_EXISTS, but it ignores the ACL, for restoring a watch. */
    ZNODE_MAY_WATCH,      /* Succeeds if the policies let the caller read the path and all below it. */
    ZNODE_NOTHING         /* Always succeeds, for a request that needs only its place in the order. */
};

struct znode_request {
    uint64_t verb;
    struct slice path, data;
    bool null_data;
    struct list acl; /* struct znode_acl */
    int64_t version; /* -1 matches every version. */
    uint64_t mode, ttl_ms;
    struct list parts; /* struct znode_request, without parts */
};

struct znode_reply {
    uint64_t error; /* An enum znode_error. It is ZNODE_OK for a multi whose parts report a failure. */
    uint64_t zxid;  /* The newest zxid after this request; 0 in a part. */
    struct slice path, data;
    bool null_data;
    const struct znode_stat *stat;
    struct list acl;   /* struct znode_acl */
    struct list names; /* struct slice */
    uint64_t count;
    struct list parts; /* struct znode_reply */
};

/* The arguments of these operations:
 * - znode.write is a command that runs any requests, including reads. Each request succeeds or fails alone.
 * - znode.release is the same for requests of which none grows. A full disk or an overloaded node accepts it.
 * - znode.read is a query that runs reads.
 * - znode.renew renews the session, and has neither requests nor a result. The other three do not renew it.
 *
 * All fail with OUTCOME_LEASE_OVER if the session has ended, and with OUTCOME_STALE_TOKEN if it has moved. */
struct znode_call {
    uint64_t session, connection;
    struct list ids;      /* struct znode_id */
    struct list requests; /* struct znode_request */
    uint64_t data_max; /* The setting of the client's node, which all nodes apply. 0 means ZNODE_DATA_MAX. */
};
struct znode_result {
    /* struct znode_reply, for at least the first request. A call ends early once it has done much work, and the
     * front end then submits the remaining requests again. */
    struct list replies;
    uint64_t changed_at; /* The revision of the newest entry that has emitted a znode event. */
};

static inline bool znode_request_writes(const struct znode_request *request)
{
    return request->verb < ZNODE_EXISTS;
}
bool znode_request_grows(const struct znode_request *request);
bool znode_path_is_valid(struct slice path);

/* --- events --- */

/* The path of an event is ZNODE_PREFIX and the znode's path. Events about sessions have the path of the root. A
 * creation or a deletion also stands for the change of the parent's children. Zxids never decrease. */
enum znode_event_kind {
    ZNODE_CREATED = 1,
    ZNODE_DELETED,
    ZNODE_DATA_CHANGED,
    ZNODE_ACL_CHANGED,
    ZNODE_SESSION_MOVED, /* The session's connections with a lower number than `connection` are obsolete. */
    ZNODE_SESSION_ENDED  /* It precedes the deletion of the session's ephemeral znodes. */
};
struct znode_event {
    uint64_t zxid, session, connection;
    struct slice acl, parent_acl; /* Packed, and empty if every client may read that znode. */
};
extern const struct event_kind znode_events[ZNODE_SESSION_ENDED];
/* Whether a packed ACL grants one of the permissions to one of the identities (struct znode_id). */
bool znode_acl_allows(struct slice acl, struct list ids, uint64_t permissions);

extern const struct operation *const operation_znode_connect, *const operation_znode_renew;
extern const struct operation *const operation_znode_write, *const operation_znode_release;
extern const struct operation *const operation_znode_read;
/* A stream of all these events. Its arguments are a zeroed struct znode_call. */
extern const struct operation *const operation_znode_feed;
extern const struct primitive znode_primitive;

#endif
