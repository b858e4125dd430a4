/* Moves a tree of znodes into or out of the state. */
#ifndef COORDD_COORD_PRIMITIVE_ZNODE_ZNODE_TRANSFER_H
#define COORDD_COORD_PRIMITIVE_ZNODE_ZNODE_TRANSFER_H

#include "coord/primitive/znode/znode.h"

enum { ZNODE_IMPORT_BATCH_MAX = 5000 };
enum znode_kind { ZNODE_IS_PERSISTENT = 1, ZNODE_IS_EPHEMERAL, ZNODE_IS_CONTAINER, ZNODE_IS_TTL };

struct znode_copy {
    struct slice path, data;
    bool null_data;
    struct list acl;        /* struct znode_acl */
    struct znode_stat stat; /* An import ignores cversion, owner, data_size and children. */
    /* The number of children ever created, which ZooKeeper's snapshots store as cversion. Clients see
     * 2 * sequence - children as cversion. */
    uint64_t sequence;
    uint64_t offset;       /* An import appends `data` to this many bytes of an earlier copy. */
    uint64_t kind, ttl_ms; /* An import ignores these, and creates persistent znodes. */
};
/* An item of `znodes` in znode.import_add. */
extern const struct record znode_copy_record;

struct znode_totals {
    uint64_t zxid, znodes, ephemerals, sessions, data_bytes;
    uint64_t import; /* The ID of an unfinished import, whose znodes must not be used; otherwise 0. */
};
/* All totals are 0 until the first session or import has created the root. */
struct znode_totals znode_totals_of(struct rows *rows);

/* Visits all znodes in bytewise path order, so the root is first and a parent precedes its children. Begin with
 * cursor->size set to 0. The copy is allocated in the arena, which may be reset between calls. */
bool znode_walk(struct rows *rows, struct arena *arena, struct long_key *cursor, struct znode_copy *copy);

#endif
