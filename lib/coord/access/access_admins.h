/* The admin tokens that the nodes accept.
 *
 * Each node reads its admin tokens from a file and authenticates new requests by itself. A waiting request or
 * an on_expire action is executed by the state machine, so the state must know whether its admin token has
 * been replaced since. Every node therefore reports the ids of its tokens. An id is the beginning of the
 * token's digest, and it cannot be used to authenticate.
 *
 * A token counts as accepted while a running node reports it. The reports of stopped nodes count only when no
 * running node has an admin token, so a node that never returns cannot keep an old token alive.
 *
 * Row: KEY_ACCESS 'a' -> the last report of each node. */
#ifndef COORDD_COORD_ACCESS_ADMINS_H
#define COORDD_COORD_ACCESS_ADMINS_H

#include "coord/access/access.h"

enum { ADMIN_ID_SIZE = 8, ADMIN_IDS_SIZE = 2 * ADMIN_ID_SIZE };

/* The ids of the admin tokens of one node, concatenated. */
struct admin_ids {
    uint8_t bytes[ADMIN_IDS_SIZE];
    size_t size;
};
bool admin_ids_contain(struct slice ids, struct slice id);

/* The arguments of the command auth.admins. */
struct node_admins {
    uint64_t node;
    struct slice ids;
};
extern const struct record node_admins_record;
void access_admins_report(struct apply *apply, const void *args);
/* Whether the state already has this report. */
bool access_admins_reported(struct apply *apply, const struct node_admins *report);

/* Releases before level 5 stored no id. An empty id is accepted until any admin token is replaced. */
bool access_admin_is_accepted(struct apply *apply, struct slice id);

#endif
