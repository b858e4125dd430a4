/* The journal: what happened to the cluster itself, and the audit trail of the actions that need `manage` or
 * `operate`. GET /v1/events lists it. Changes of objects are in the history instead (event.h).
 * journal_rows.h describes the rows, and how long entries are kept.
 *
 * There is no journal below level 3: what is added then is not kept. */
#ifndef COORDD_COORD_PRIMITIVE_JOURNAL_H
#define COORDD_COORD_PRIMITIVE_JOURNAL_H

#include "coord/apply.h"

enum { JOURNAL_CODE = 12, JOURNAL_KEPT = 10000, JOURNAL_TEXT_MAX = 500, JOURNAL_ARGUMENTS_MAX = 1280 * 1024 };

/* For ever: append. */
enum journal_kind {
    JOURNAL_LEADER = 1, /* who leads the cluster, and why another one does now */
    JOURNAL_MEMBER,     /* added, removed, moved, promoted */
    JOURNAL_LEVEL,      /* of the cluster (level.h) */
    JOURNAL_DISK,       /* of a member: full, slow, well again */
    JOURNAL_BACKUP,     /* taken, or restored */
    JOURNAL_ACTION,     /* of somebody who took from others, removed, or changed how things are */
    JOURNAL_KINDS = JOURNAL_ACTION
};

/* Texts that are not known are empty; those that are too long are cut. */
struct journal_entry {
    uint64_t kind;
    struct slice path;      /* of the object: "/locks/deploy", "/cluster/members/n1", "/cluster" */
    struct slice operation; /* ACTION: "lock.break" */
    struct slice by;        /* ACTION: the identity */
    struct slice address;   /* ACTION: of the client */
    struct slice reason;    /* ACTION: as given; of others a word for programs: "disk_full" */
    struct slice request;   /* ACTION: id by which other systems know the request */
    struct slice detail;    /* a sentence for people */
    uint64_t revision;      /* journal_add knows it */
    uint64_t time_ms;       /* of entries, when it happened; 0 or later: now */
    uint64_t noted_ms;      /* the same as it was given: a note that comes twice is known by it */
    struct slice arguments; /* ACTION: from journal_arguments */
    uint64_t account;       /* ACTION: of the identity (access.h); 0: the account that `by` names */
};

/* Something happened in this entry. */
void journal_add(struct apply *apply, const struct journal_entry *entry);
/* Records that access control was turned on, which no client requests. */
void journal_access_enabled(struct apply *apply);
/* Returns the arguments of an operation as a JSON object in the arena. It leaves out secrets, payloads and
 * the fields of levels above `level`. */
struct slice journal_arguments(struct arena *arena, uint64_t level, const struct operation *operation,
                               const void *args);

/* The command by which nodes tell of themselves; its arguments are a journal_entry. */
extern const struct operation *const operation_journal_note;
extern const struct primitive journal_primitive;

#endif
