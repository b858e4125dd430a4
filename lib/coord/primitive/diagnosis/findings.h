/* The kinds of problems that a cluster can have, and a bounded list of the gravest ones. */
#ifndef COORDD_COORD_PRIMITIVE_DIAGNOSIS_FINDINGS_H
#define COORDD_COORD_PRIMITIVE_DIAGNOSIS_FINDINGS_H

#include "base/arena.h"

struct cluster_view;

/* Problems are listed in this order, so the severity must never rise from one to the next. */
enum finding_code {
    FINDING_STORAGE_FULL, /* Full disks can be the reason why there is no leader. */
    FINDING_NO_LEADER,
    FINDING_CLUSTER_SPLIT,
    FINDING_MEMBER_DOWN,
    FINDING_DISK_FULL,
    FINDING_MEMBER_REPAIRING,
    FINDING_MEMBER_CRASHING,
    FINDING_OPERATIONS_SUSPENDED,
    FINDING_MEMBER_PAUSING,
    FINDING_LINK_DOWN,
    FINDING_LINK_FLAPPING,
    FINDING_LINK_LOSSY,
    FINDING_LINK_SLOW,
    FINDING_ELECTIONS_FREQUENT,
    FINDING_MEMBER_BEHIND,
    FINDING_DISK_SLOW,
    FINDING_CLIENTS_REJECTED,
    FINDING_CLIENT_DENIED,
    FINDING_RELOAD_FAILED,
    FINDING_CLUSTER_SECRET_DIFFERS,
    FINDING_PORT_CLOSED,
    FINDING_RIGHTS_LOST,
    FINDING_QUOTA_FULL,
    FINDING_QUEUE_STALLED,
    FINDING_SCHEDULE_FAILING,
    FINDING_GROUP_UNAVAILABLE,
    FINDING_SHARD_STUCK,
    FINDING_ZNODE_CHILDREN_MANY,
    FINDING_ZNODE_SEQUENCE_ENDING,
    FINDING_ZNODE_WATCHES_MANY,
    FINDING_CAPACITY_LOW,
    FINDING_QUEUE_LARGE,
    FINDING_DISK_LOW,
    FINDING_CERTIFICATE_EXPIRING,
    FINDING_CLOCK_SKEW,
    FINDING_BACKUP_DENIED,
    FINDING_BACKUP_FAILED,
    FINDING_BACKUP_OLD,
    FINDING_HISTORY_SHORT,
    FINDING_MEMBER_CRASHED,
    FINDING_CLIENT_FAILING,
    FINDING_TOKEN_EXPIRING,
    FINDING_ADMIN_TOKEN_DIFFERS,
    FINDING_SECRET_ROTATING,
    FINDING_LEVEL_HELD,
    FINDING_MEMBER_REPAIRED,
    FINDING_BACKUP_MISSING,
    FINDING_CLAIMS_EXPIRING,
    FINDING_QUEUE_BEHIND,
    FINDING_GROUP_PAUSED,
    FINDING_DEAD_TASKS,
    FINDING_CODES
};

/* Each code has its own places in the list, so that many problems of one kind cannot hide another kind. */
enum { FINDINGS_PER_CODE = 10 };

struct finding_kind {
    const char *code, *severity, *advice;
};
extern const struct finding_kind finding_kinds[FINDING_CODES];

struct finding {
    enum finding_code code;
    uint64_t score; /* Among the findings of one code, the highest score comes first. */
    struct slice detail, member, object;
};

/* A struct of zeroes is an empty list. */
struct findings {
    const struct finding *worst[FINDING_CODES][FINDINGS_PER_CODE];
    uint64_t counts[FINDING_CODES]; /* These include the findings that got no place. */
};

/* The list borrows the finding. */
void findings_add(struct findings *findings, const struct finding *finding);
/* Sets the status and the problems of the view. */
void findings_show(const struct findings *findings, struct arena *arena, struct cluster_view *view);

#endif
