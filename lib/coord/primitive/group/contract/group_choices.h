/* The enumerations that rows and clients share, and their names in the API. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_CHOICES_H
#define COORDD_COORD_PRIMITIVE_GROUP_CHOICES_H

enum member_state {
    MEMBER_ALIVE = 1,
    MEMBER_SUSPECT,
    MEMBER_FAILED,
    MEMBER_LEFT,
    MEMBER_STATES = MEMBER_LEFT
};
/* The states that clients see: "alive", "suspect", "failed", "left", "recovered" (alive and on probation)
 * and "draining" (alive, and draining at its own or an operator's request). */
extern const char *const member_shown_choices[];
/* Only heartbeats and observations use HEALTH_STALLED. A row stores it as HEALTH_FAIL with `stalled`. */
enum member_health { HEALTH_PASS = 1, HEALTH_WARN, HEALTH_FAIL, HEALTH_STALLED };
extern const char *const member_health_choices[];
/* A member's circuit breaker. Open means ejected. Half-open follows an ejection and allows a few probes. */
enum breaker { BREAKER_CLOSED = 1, BREAKER_OPEN, BREAKER_HALF_OPEN };
extern const char *const member_breaker_choices[];
enum sticky { STICKY_BY_MEMBER = 1, STICKY_BY_OPERATOR };
enum detector { DETECTOR_FIXED = 1, DETECTOR_PHI };
enum guard_cause { GUARD_GROUP = 1, GUARD_ALL };
extern const char *const guard_cause_choices[];

enum member_reason {
    MEMBER_JOINED = 1,
    MEMBER_REJOINED,
    MEMBER_TAKEN_OVER,
    MEMBER_SILENT,
    MEMBER_HEARD,
    MEMBER_EXPIRED,
    MEMBER_LEAVES,
    MEMBER_REMOVED,
    MEMBER_FORCED,
    MEMBER_CRASHED
};
extern const char *const member_reason_choices[];

enum shard_state { SHARD_FREE = 1, SHARD_OWNED, SHARD_REVOKING };
extern const char *const shard_state_choices[];

enum broadcast_state { BROADCAST_OPEN = 1, BROADCAST_SATISFIED, BROADCAST_PARTIAL, BROADCAST_EXPIRED };
extern const char *const broadcast_state_choices[];

/* A member's rank, best first. A spare is a standby, which has weight 0. */
enum standing {
    STANDING_FIT,
    STANDING_SPARE,
    STANDING_PROBATION,
    STANDING_SPARE_PROBATION, /* This is the last standing of healthy members. */
    STANDING_TRIAL,           /* Half-open, so it normally gets only probes. */
    STANDING_UP,              /* Unhealthy or ejected. */
    STANDING_SPARE_UP,
    STANDING_LEAVING,  /* Draining. */
    STANDING_SILENT,   /* Suspect or stalled. */
    STANDING_EXCLUDED, /* Starting, under a sticky drain, failed or left. It never receives work. */
    STANDINGS
};
extern const char *const standing_choices[STANDINGS + 1];

/* The kinds of events. Their codes never change. */
enum group_event {
    GROUP_JOINED = 1,
    GROUP_UPDATED,
    GROUP_SUSPECTED,
    GROUP_CLEARED,
    GROUP_FAILED,
    GROUP_RECOVERED,
    GROUP_STEADY /* The probation has ended. */,
    GROUP_LEFT,
    GROUP_REAPED,
    GROUP_DRAINING,
    GROUP_HEALTH,
    GROUP_EJECTED,
    GROUP_UNEJECTED,
    GROUP_GUARDED,
    GROUP_UNGUARDED,
    GROUP_LEADER,
    GROUP_SHARD_OWNED,
    GROUP_SHARD_REVOKING,
    GROUP_SHARD_FREE,
    GROUP_BROADCAST_SENT,
    GROUP_BROADCAST_DONE,
    GROUP_SET,
    GROUP_REMOVED,
    GROUP_HALF_OPEN,
    GROUP_EVENTS = GROUP_HALF_OPEN
};

#endif
