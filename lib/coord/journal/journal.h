/* The journal records events of the cluster itself, and the audit trail of the actions that need `manage`
 * or `operate`, or that have a reason. GET /v1/events lists it. Changes of objects are in the event history instead (event.h).
 * journal_rows.h describes the rows, and how long entries are kept.
 *
 * Below cluster feature level 3 there is no journal, and added entries are discarded. */
#ifndef COORDD_COORD_PRIMITIVE_JOURNAL_H
#define COORDD_COORD_PRIMITIVE_JOURNAL_H

#include "coord/apply.h"

enum { JOURNAL_CODE = 12, JOURNAL_KEPT = 10000, JOURNAL_TEXT_MAX = 500, JOURNAL_ARGUMENTS_MAX = 1280 * 1024 };

/* These values are stored in rows: append only. */
enum journal_kind {
    JOURNAL_LEADER = 1, /* The cluster has a new leader; the entry gives the reason. */
    JOURNAL_MEMBER,     /* A member was added, removed, moved or promoted, or had an outage. */
    JOURNAL_LEVEL,      /* The cluster feature level changed (level.h). */
    JOURNAL_DISK,       /* A member's disk became full or slow, or recovered. */
    JOURNAL_BACKUP,     /* A backup was taken or restored. */
    JOURNAL_ACTION,     /* A client overrode other clients, deleted something or changed settings. */
    JOURNAL_KINDS = JOURNAL_ACTION
};

/* Unknown strings are empty, and long strings are truncated. Fields marked ACTION apply to JOURNAL_ACTION. */
struct journal_entry {
    uint64_t kind;
    struct slice path;      /* the affected object: "/locks/deploy", "/cluster/members/n1", "/cluster" */
    struct slice operation; /* ACTION: the operation's name, such as "lock.break" */
    struct slice by;        /* ACTION: the caller's identity */
    struct slice address;   /* ACTION: the client's address */
    struct slice reason;    /* the client's reason for an action; otherwise a code such as "disk_full" */
    struct slice request;   /* ACTION: the ID under which other systems know the request */
    struct slice detail;    /* a human-readable sentence */
    uint64_t revision;      /* set by journal_add */
    uint64_t time_ms;       /* when it happened, in entry time; 0 or a future time means now */
    uint64_t noted_ms;      /* `time_ms` as it was given, which identifies a duplicate note */
    struct slice arguments; /* ACTION: the result of journal_arguments */
    uint64_t account;       /* ACTION: the identity's account (access.h); 0 derives it from `by` */
};

/* Appends an entry to the journal as part of the current log entry, and emits an event for it. */
void journal_add(struct apply *apply, const struct journal_entry *entry);
/* Records that access control was turned on, which no client requests. */
void journal_access_enabled(struct apply *apply);
/* Returns the arguments of an operation as a JSON object in the arena. It leaves out secrets, payloads and
 * the fields of levels above `level`. */
struct slice journal_arguments(struct arena *arena, uint64_t level, const struct operation *operation,
                               const void *args);
/* The same for an ordinary write, whose arguments hold the application's data. It also leaves out bytes, lists
 * and the fields that allow long strings. */
struct slice journal_brief_arguments(struct arena *arena, uint64_t level, const struct operation *operation,
                                     const void *args);
/* Returns the path of the operation's object in the arena, or of the first one if it names several. */
struct slice journal_object(struct arena *arena, const struct operation *operation, const void *args);
/* Whether a text has more than white space and invisible characters. */
bool journal_is_reason(struct slice text);
/* Whether the caller's reason makes this operation an action. A transaction is recorded as its parts. */
bool journal_reason_applies(const struct caller *caller, const struct operation *operation);

/* The command with which a node reports its own events. Its arguments are a struct journal_entry. */
extern const struct operation *const operation_journal_note;
extern const struct primitive journal_primitive;

#endif
