/* The events of group.discover, and the members' loads as they travel from the Raft leader to other nodes.
 * Each node serves that stream itself (coordd/watch/discovery.h). */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_STREAM_H
#define COORDD_COORD_PRIMITIVE_GROUP_STREAM_H

#include "coord/primitive/group/contract/group_arguments.h"
#include "coord/primitive/group/contract/group_views.h"

struct selection {
    struct slice group; /* Empty selects all groups. */
    struct member_filter filter;
    uint64_t since; /* The revision of the client's copy, or 0 if it has none. */
    bool since_given;
    bool load; /* The client wants the event "load". */
};

/* The data of the events about a selection. */
struct discovered {
    struct selection selection;
    struct slice id;
    const void *member; /* A struct of member_view_record, or NULL. */
};
extern const struct record discovered_record;

/* The data of the events "member" and "group" in the stream of all groups. */
struct ranked_member {
    struct slice group;
    struct member member;
    uint64_t standing; /* An enum standing plus 1. */
};

struct ranked_group {
    struct slice group;
    uint64_t panic_percent;
};
extern const struct record ranked_member_record;
extern const struct record ranked_group_record;

struct member_load {
    struct slice id;
    uint64_t token, load, inflight, capacity, reported_ms, expires_in_ms;
    struct slice metrics;
    const struct calls_view *calls;
};

/* A query, whose members have only their IDs, or its response, or the data of the event "load" or "heartbeat". */
struct member_loads {
    struct selection selection;
    struct list members; /* struct member_load */
    bool reset;          /* In an event: the members that it does not list have reported nothing. */
    uint64_t number;     /* A response repeats the number of its query. */
};
extern const struct record member_loads_record;
/* The event "heartbeat" has only the fields that every heartbeat changes. */
extern const struct record member_heartbeats_record;

#endif
