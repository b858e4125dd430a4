/* What named objects (locks, elections) have in common: the keys by which they are attached to leases and
 * wait, the leases that clients name, and the bound on idle ones.
 *
 * `tag`, the key of an attachment or a wait, is: name 0 kind rest, where kind is a letter of the
 * primitive's.
 *
 * Rows of the bound, of each kind of object apart:
 *     KEPT index name -> nothing: every object's row once; the index orders them by age
 *     KEPT            -> how many there are */
#ifndef COORDD_COORD_PRIMITIVE_OBJECT_H
#define COORDD_COORD_PRIMITIVE_OBJECT_H

#include "coord/apply.h"
#include "coord/store/key.h"

struct slice object_tag(struct apply *apply, struct slice name, char kind, struct slice rest);
bool object_parse_tag(struct slice tag, struct slice *name, char *kind, struct slice *rest);
/* The rest of the first attachment (lease, primitive, name, kind), in the arena; false: there is none. */
bool object_attached(struct apply *apply, uint64_t lease, uint8_t primitive, struct slice name, char kind,
                     struct slice *rest);

/* on_conflict: what becomes of a holder that goes by the same name as who asks. */
enum object_conflict { OBJECT_TAKEOVER = 1, OBJECT_REJECT };
extern const char *const object_conflict_choices[];

/* A lease that a client named is there, which is enough for keys, or may be used for anything; else the
 * request is answered. */
bool object_lease_lives(struct apply *apply, uint64_t lease);
bool object_lease_usable(struct apply *apply, uint64_t lease);

/* For a grant on a lease that a client named (0: none), or else on one of its own with that TTL (0: the
 * default). False: that is not possible, and the request is answered. */
bool object_lease_admits(struct apply *apply, uint64_t lease, uint64_t ttl_ms);
uint64_t object_lease_for(struct apply *apply, uint64_t lease, uint64_t ttl_ms, struct slice owner);

/* If-Match of new settings: the ETag that was seen is of now, or of a state with the settings of now, which
 * were set at set_revision (0: not known). False: the request is answered. */
bool object_settings_match(struct apply *apply, uint64_t if_match, uint64_t set_revision, uint64_t revision);
#define IF_MATCH_FIELD(place, structure)                                                                     \
    FIELD(place, UINT, structure, if_match, "if_match", .level = 3,                                          \
          .about = "a revision that was read: only while the settings are still those of then")

/* All of a kind, in the order of their names; `from`: key_of(kind) at first. */
bool object_next(struct apply *apply, struct key *from, struct slice *name);

/* Objects that nobody uses keep their row, for their history, until there are more than `max` of all. */
struct object_kind {
    enum key_kind row, kept;
    uint64_t max;
    bool (*idle)(struct apply *apply, struct slice name); /* by its row: one in hand must be saved by now */
};
/* The object has got a row just now, which is there. */
void object_keep(struct apply *apply, const struct object_kind *kind, struct slice name);
/* It has become idle: pays for the forgetting of others, a few looks at a time. */
void object_forget_surplus(struct apply *apply, const struct object_kind *kind);
/* There are `count` rows, each kept once. */
void object_check_kept(struct rows *rows, const struct object_kind *kind, uint64_t count);

#endif
