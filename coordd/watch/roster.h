/* A roster lists the members of one selection in the order of their last changes. All streams with that selection
 * share it, and each keeps only its position. The replicated data of a member is read when it is sent. */
#ifndef COORDD_WATCH_ROSTER_H
#define COORDD_WATCH_ROSTER_H

#include "base/sorted.h"
#include "coord/primitive/group/contract/group_stream.h"
#include "coord/primitive/group/rows/ranking.h"
#include "coordd/watch/member_log.h"

/* The Raft leader's reports about members. Each kind has its own event and its own order of changes. */
enum report_kind {
    REPORT_LOAD,      /* A member that has never reported a measurement has none. */
    REPORT_HEARTBEAT, /* the time of the latest heartbeat, and the remaining TTL */
    REPORT_KINDS
};

struct roster_report {
    struct sorted_item by_position;
    uint64_t position, entry_position;
    struct member_load value;
    struct calls_view calls;
    uint8_t position_key[8];
    uint8_t metrics[];
};

struct roster_entry {
    struct sorted_item by_name, by_position;
    CHAIN_LINK(roster_entry) of_absent;
    uint64_t position;
    uint64_t revision; /* of its last change, or 0 if that is not after the roster's floor */
    struct roster_report *reports[REPORT_KINDS];
    enum standing standing;
    bool absent; /* It has left the selection, which some clients may not know yet. */
    uint8_t position_key[8];
    /* The group, a zero byte and the ID. In the roster of all groups, an empty ID represents the group itself. */
    uint8_t name[];
};

struct roster {
    struct selection selection;
    size_t bytes; /* its part of RESOURCE_DISCOVERY */
    struct sorted by_name, by_position;
    CHAIN(, roster_entry) absent;
    size_t count, absent_count;
    uint64_t position; /* of the newest entry */
    uint64_t dropped;  /* the newest position of an entry that was deleted */
    uint64_t floor;    /* The roster can update a copy of this revision or a later one. */
    uint64_t log_position;
    struct sorted reports[REPORT_KINDS];
    uint64_t report_position[REPORT_KINDS]; /* of the newest report; never 0 once the roster is loaded */
    enum { ROSTER_EMPTY, ROSTER_READING_GROUPS, ROSTER_READING_MEMBERS, ROSTER_LOADED } phase;
    struct key next_row;
    bool unranked; /* The following fields, except for the census, are out of date. */
    struct census census;
    unsigned serving; /* the standings that receive traffic */
    bool has_eligible;
    struct buffer leader;
};

static inline bool roster_is_of_all(const struct roster *roster)
{
    return !roster->selection.group.size;
}

/* Returns true if the roster now reflects the rows, or false if the boottime_ms time `until_ms` came first. */
bool roster_update(struct roster *roster, const struct member_log *log, struct apply *apply,
                   uint64_t until_ms);
/* Returns the first entry after `position`, or NULL. */
const struct roster_entry *roster_after(const struct roster *roster, uint64_t position);
/* Whether the entry belongs in a client's copy. */
bool roster_lists(const struct roster *roster, const struct roster_entry *entry);
/* Whether a copy of the revision `since` may have the entry wrong. With 0, the copy is empty. */
bool roster_differs(const struct roster *roster, const struct roster_entry *entry, uint64_t since);
void roster_clear(struct roster *roster);

/* Returns the entry of a member of the roster's group, or NULL. */
struct roster_entry *roster_find(const struct roster *roster, struct slice id);
void roster_set_report(struct roster *roster, enum report_kind kind, struct roster_entry *entry,
                       const struct member_load *value);
/* Returns the first report after `position`, or NULL. */
const struct roster_report *roster_report_after(const struct roster *roster, enum report_kind kind,
                                                uint64_t position);

#endif
