/* Helpers that named objects such as locks and elections share: the tags of their lease attachments and
 * waits, the checks of leases that clients name, and the eviction of idle objects.
 *
 * A tag identifies an attachment or a wait. It has the form `name 0 kind rest`, where `kind` is a letter
 * that the primitive chooses.
 *
 * Each kind of object has its own rows for eviction. KEPT stands for `kept` in struct object_kind:
 *     KEPT index name -> empty: one row for each object, ordered by age through the log index
 *     KEPT            -> the number of objects */
#ifndef COORDD_COORD_PRIMITIVE_OBJECT_H
#define COORDD_COORD_PRIMITIVE_OBJECT_H

#include "coord/apply.h"
#include "coord/store/key.h"

struct slice object_tag(struct apply *apply, struct slice name, char kind, struct slice rest);
bool object_parse_tag(struct slice tag, struct slice *name, char *kind, struct slice *rest);
/* Finds the lease's first attachment with this primitive, name and kind, and copies the rest of its tag to
 * the arena. Returns false if there is none. */
bool object_attached(struct apply *apply, uint64_t lease, uint8_t primitive, struct slice name, char kind,
                     struct slice *rest);

/* The values of on_conflict, which decides what happens when a holder has the same name as the requester. */
enum object_conflict { OBJECT_TAKEOVER = 1, OBJECT_REJECT };
extern const char *const object_conflict_choices[];

/* These functions check a lease that a client named, and respond with an error if they return false.
 * object_lease_lives requires only that the lease exists, which is enough for KV keys. object_lease_usable
 * also requires a TTL of at most LEASE_TTL_MAX_MS, which all other objects need. A lease that passes
 * lives until the operation returns (lease/lease_pin.h). */
bool object_lease_lives(struct apply *apply, uint64_t lease);
bool object_lease_usable(struct apply *apply, uint64_t lease);

/* A grant uses the lease that the client named or, if `lease` is 0, a new implicit lease with `ttl_ms` (0
 * selects the default). object_lease_admits validates these arguments, and responds with an error if it
 * returns false. object_lease_for then returns the lease, and creates it if necessary. */
bool object_lease_admits(struct apply *apply, uint64_t lease, uint64_t ttl_ms);
uint64_t object_lease_for(struct apply *apply, uint64_t lease, uint64_t ttl_ms, struct slice owner);

/* Checks the If-Match condition of a request that changes settings. `if_match` must be 0, the current
 * revision, or an earlier revision that already had the current settings. `set_revision` is the revision
 * at which the settings were last changed, or 0 if that is unknown. Responds with an error if it returns
 * false. */
bool object_settings_match(struct apply *apply, uint64_t if_match, uint64_t set_revision, uint64_t revision);
#define IF_MATCH_FIELD(place, structure)                                                                     \
    FIELD(place, UINT, structure, if_match, "if_match", .min = 1, .level = 3,                                \
          .about = "A revision that you read earlier. The request succeeds only if the settings have not "   \
                   "changed since that revision.")

/* Iterates over all objects of one kind in name order. Initialize `from` with key_of(kind). */
bool object_next(struct apply *apply, struct key *from, struct slice *name);

/* An idle object keeps its row, and thus its history, until its kind has more than `max` objects in total. */
struct object_kind {
    enum key_kind row, kept;
    uint64_t max;
    /* Returns whether the object may be evicted. It reads the row, so a loaded object must be saved first. */
    bool (*idle)(struct apply *apply, struct slice name);
};
/* Registers a new object for eviction. Call it just after the object's row was first written. */
void object_keep(struct apply *apply, const struct object_kind *kind, struct slice name);
/* Evicts idle objects while there are more than `max`. Call it when an object becomes idle. Each call
 * inspects only a few of the oldest objects, which spreads the cost over many log entries. */
void object_forget_surplus(struct apply *apply, const struct object_kind *kind);
/* Aborts unless exactly `count` objects are registered for eviction, and each of them has a row. */
void object_check_kept(struct rows *rows, const struct object_kind *kind, uint64_t count);

#endif
