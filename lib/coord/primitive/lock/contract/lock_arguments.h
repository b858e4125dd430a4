/* The arguments of the lock operations. lock_arguments.c describes each field. */
#ifndef COORDD_COORD_PRIMITIVE_LOCK_ARGUMENTS_H
#define COORDD_COORD_PRIMITIVE_LOCK_ARGUMENTS_H

#include "coord/object/page.h"
#include "coord/primitive/lock/lock.h"

/* lock.acquire, and also lock.hold and lock.take, which have fewer fields. */
struct lock_acquire_args {
    struct lock_attributes attributes;
    struct slice name;
    uint64_t ttl_ms, lease, wait_ms, mode, permits, limit, priority;
    uint64_t on_conflict;
    bool reentrant;
    bool on_session; /* Not a field: lock.take sets it. */
};
LOCK_ATTRIBUTES_COME_FIRST(lock_acquire_args);
extern const struct record lock_acquire_record, lock_hold_record;

/* lock.acquire_many */
struct lock_many_args {
    struct lock_attributes attributes;
    struct list names;
    uint64_t ttl_ms, lease, wait_ms, mode, priority;
    bool any;
};
LOCK_ATTRIBUTES_COME_FIRST(lock_many_args);
extern const struct record lock_many_record;

struct lock_release_args {
    struct slice name;
    uint64_t token;
    uint64_t request; /* To roll back a grant: the entry whose response was not delivered (offer.h). */
    uint64_t reason;  /* END_CLIENT_GONE if the client's node sends the command, otherwise 0. */
    uint64_t cooldown_ms;
    bool dropped; /* The connection of a hold stream has closed, but its holder may still be working. */
};
extern const struct record lock_release_args_record;

struct lock_release_many_args {
    uint64_t lease, token;
    uint64_t request, reason; /* As in lock_release_args. */
    struct list locks;        /* struct lock_granted_item: the grants to roll back. */
};
extern const struct record lock_release_many_args_record;

struct lock_extend_args {
    struct slice name;
    uint64_t token, ttl_ms;
};
extern const struct record lock_extend_record;

struct lock_transfer_args {
    struct slice name, to;
    uint64_t token;
};
extern const struct record lock_transfer_record;

struct lock_break_args {
    struct slice name, reason;
    uint64_t if_token, assume_dead;
};
extern const struct record lock_break_record;

struct lock_yield_args {
    struct slice name, owner, reason;
};
extern const struct record lock_yield_record;

struct lock_list_args {
    struct page_args page;
    struct slice owner;
    uint64_t older_ms;
    bool held, waiting;
};
extern const struct record lock_list_args_record;

/* The operations that take only a name, or a name and a token. */
struct lock_token_args {
    struct slice name;
    uint64_t token;
};
extern const struct record lock_name_record, lock_token_record;

#endif
