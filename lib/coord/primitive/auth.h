/* Access control as clients see it: policies, tokens, and turning it on and off. What they allow: access.h.
 */
#ifndef COORDD_COORD_PRIMITIVE_AUTH_H
#define COORDD_COORD_PRIMITIVE_AUTH_H

#include "coord/operation.h"

enum { AUTH_CODE = 13, AUTH_ADMINS_CODE = 419 /* the operation auth.admins */ };

/* A node that was started with an admin token proposes it. */
struct auth_begin_args {
    uint8_t nothing;
};
extern const struct operation *const operation_auth_begin;
extern const struct primitive auth_primitive;

#endif
