/* Who sends a request (coord/access.h): by its credential. Of tokens only digests leave this file, but the
 * one that was just made. A JWT is passed on whole, because the node must verify it. */
#ifndef COORDD_API_CALL_CALLER_H
#define COORDD_API_CALL_CALLER_H

#include "base/arena.h"
#include "coord/access.h"
#include "coord/access_admins.h"

enum { ADMIN_TOKENS_MAX = 2 };

/* The admin tokens that this node accepts. They can be replaced while requests are being served. */
struct admin;
struct admin *admin_new(void);
void admin_free(struct admin *admin);
struct admin_ids admin_ids(struct admin *admin);
/* Empty tokens are ignored. */
void admin_set(struct admin *admin, const struct slice tokens[ADMIN_TOKENS_MAX]);

/* By its Authorization, else by the name in its certificate (empty: it has none). A call may live longer than
 * its head: what is taken of that is copied. */
const struct caller *caller_of(struct slice authorization, struct slice certificate, struct admin *admin,
                               struct arena *arena);
/* The same with what the journal says of it: its address, its reason, an id. */
const struct caller *caller_noted(const struct caller *caller, struct slice trace, struct slice reason,
                                  struct slice address, struct arena *arena);

/* A new token, and its digest. */
void secret_make(struct arena *arena, struct slice *token, struct slice *digest);

#endif
