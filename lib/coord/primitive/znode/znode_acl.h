/* Access control lists. Rows and events hold an ACL in packed form: for each entry, the permissions as a varint,
 * and the scheme and the ID as sized strings. The ACL that grants everything to every client is packed as no bytes. */
#ifndef COORDD_COORD_PRIMITIVE_ZNODE_ZNODE_ACL_H
#define COORDD_COORD_PRIMITIVE_ZNODE_ZNODE_ACL_H

#include "coord/apply.h"
#include "coord/primitive/znode/znode.h"

enum { ZNODE_ACL_ENTRIES_MAX = 1000 };
extern const struct record znode_acl_record;

/* Both return false if the ACL is empty or too large. The second also validates a client's entries, removes
 * duplicates, and replaces the scheme "auth" with the client's identities. */
bool znode_acl_pack(struct arena *arena, struct list acl, struct slice *packed);
bool znode_acl_accept(struct apply *apply, struct list acl, struct list ids, struct slice *packed);

struct list znode_acl_unpack(struct arena *arena, struct slice packed);
void znode_acl_hide_passwords(struct arena *arena, struct list acl);

static inline bool znode_acl_is_public(struct slice packed)
{
    return znode_acl_allows(packed, (struct list){0}, ZNODE_MAY_READ);
}

#endif
