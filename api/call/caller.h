/* Determines the caller (coord/access/access.h) from a request's credential. A token is replaced by its digest
 * here and goes no further, except for a new one from secret_make. A JWT is passed on whole, because the
 * node must verify it. */
#ifndef COORDD_API_CALL_CALLER_H
#define COORDD_API_CALL_CALLER_H

#include "api/call/digest_cache.h"
#include "base/arena.h"
#include "coord/access/access.h"
#include "coord/access/access_admins.h"

enum { ADMIN_TOKENS_MAX = 2 };

/* The admin tokens and metrics tokens that this node accepts. They can be replaced while requests are being served. */
struct admin;
struct admin *admin_new(void);
void admin_free(struct admin *admin);
struct admin_ids admin_ids(struct admin *admin);
/* Empty tokens are ignored. */
void admin_set(struct admin *admin, const struct slice tokens[ADMIN_TOKENS_MAX]);
void admin_set_metrics_tokens(struct admin *admin, const struct slice tokens[ADMIN_TOKENS_MAX]);

/* Identifies the caller by `authorization` ("Bearer TOKEN") or, if its `data` is NULL, by the name in the
 * client's certificate, which may be empty. A call can outlive its request, so the result refers to
 * neither. */
const struct caller *caller_of(struct slice authorization, struct slice certificate, struct admin *admin,
                               struct digest_cache *cache, struct arena *arena);
/* Returns the caller of a request that only reads the metrics. The node itself reads them for a metrics token, which
 * is an unknown token in any other request. */
const struct caller *caller_for_metrics(const struct caller *caller, struct admin *admin);
/* Identifies a client that has logged in with SASL. `name` has no zero byte, and `certificate` may be empty. */
const struct caller *caller_of_sasl(struct slice name, struct slice certificate, struct arena *arena);
/* Returns the number under which quotas and fair queues count a caller, or 0 if its address counts instead. A SASL
 * login does not change it. No client can find a credential that has the number of another. */
uint64_t caller_number(const struct caller *caller, struct digest_cache *cache);
/* Returns a copy of the caller with the details for the audit trail: its address, its reason and a request
 * ID. The ID is the trace ID in `trace` (a W3C traceparent), or else random. `address` is not copied. */
const struct caller *caller_for_audit(const struct caller *caller, struct slice trace, struct slice reason,
                                      struct slice address, struct arena *arena);

/* Generates a new access token and its digest. */
void secret_make(struct arena *arena, struct slice *token, struct slice *digest);

enum { TRACE_SIZE = 55 };
/* Returns the trace ID of a W3C traceparent header (00-TRACE-PARENT-FLAGS). An ID of zeros is invalid. */
struct slice trace_id_of(struct slice parent, struct arena *arena);

#endif
