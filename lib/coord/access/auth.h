/* The access control API: policies, access tokens, and enabling and disabling access control. access.h
 * decides what a policy allows. */
#ifndef COORDD_COORD_PRIMITIVE_AUTH_H
#define COORDD_COORD_PRIMITIVE_AUTH_H

#include "coord/operation.h"

enum { AUTH_CODE = 13, AUTH_ADMINS_CODE = 419 /* the code of the operation auth.admins */ };

/* The arguments of auth.begin, which enables access control. A node that was started with an admin token
 * proposes this command. */
struct auth_begin_args {
    uint8_t nothing;
};
extern const struct operation *const operation_auth_begin;

/* The result of auth.me. */
struct auth_me {
    struct slice identity;
    bool access_control, all;
    struct list policies, rules;
};

/* Returns the name that the etcd API shows for an item of token.list or policy.list. */
struct slice auth_name_for_etcd(const struct record *shape, const void *item);

extern const struct primitive auth_primitive;

#endif
