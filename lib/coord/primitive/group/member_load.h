/* The fields of a member that only the Raft leader knows, as they travel to other nodes and into discovery streams. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_MEMBER_LOAD_H
#define COORDD_COORD_PRIMITIVE_GROUP_MEMBER_LOAD_H

#include "coord/lease/lease_clock.h"
#include "coord/primitive/group/group_discover.h"

struct calls_view {
    uint64_t picked, ok, failed, slow;
};
extern const struct record member_calls_record;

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

/* Responds to a query on the leader. A response that would be large has only the first members. */
struct member_loads member_loads_read(const struct heartbeats *heartbeats, const struct lease_clock *leases,
                                      uint64_t now_ms, const struct member_loads *query, struct arena *arena);
/* Returns a hash of the measurements, or 0 if there are none. */
uint64_t member_load_digest(const struct member_load *load);
/* These return its approximate size as JSON in the two events. */
size_t member_load_bytes(const struct member_load *load);
size_t member_heartbeat_bytes(const struct member_load *load);

#endif
