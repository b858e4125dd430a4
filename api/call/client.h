/* Determines whose quotas apply to a request. call.h declares the other functions of client.c. */
#ifndef COORDD_API_CALL_CLIENT_H
#define COORDD_API_CALL_CLIENT_H

#include "api/call/call.h"

/* Returns the caller's number in quota.h, or 0 if no quota applies. `caller` may be NULL. */
uint64_t client_of(const struct client_connection *connection, const struct caller *caller);

#endif
