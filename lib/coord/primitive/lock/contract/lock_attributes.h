/* Holder attributes: the arguments of a lock request that are stored with the hold that it is granted.
 *
 * A request may wait between its arrival and its grant, so each attribute passes through three records: the
 * arguments in the log, the waiter's row and the holder's row. All three embed `struct lock_attributes`, and
 * the code copies it as a whole. The struct and the field tables are generated from the lists below, so that
 * no table can omit an attribute.
 *
 * Each line of a list is X(field number, field type, C type, member, field name, other field properties). */
#ifndef COORDD_COORD_PRIMITIVE_LOCK_ATTRIBUTES_H
#define COORDD_COORD_PRIMITIVE_LOCK_ATTRIBUTES_H

#include "coord/codec/record.h"
#include "coord/lease/max_hold.h"

/* The attributes of level 1. These numbers and names apply to rows. The argument tables were released with
 * other numbers, so they list these three attributes themselves. Do not add to this list. */
#define LOCK_ORIGINAL_ATTRIBUTES(X)                                                                          \
    X(7, UINT, uint64_t, delay_ms, "delay_ms")                                                               \
    X(8, TEXT, struct slice, owner, "owner")                                                                 \
    X(9, JSON, struct slice, meta, "meta")

/* Add a new attribute here. One line makes it an argument of lock.acquire, lock.hold and lock.acquire_many,
 * and stores it in both rows. Every table ends with this list, so number its lines from 40 upward. For
 * example:
 *
 *     X(41, TEXT, struct slice, purpose, "purpose", .level = 5, .max = 255, .about = "Why it is held.")
 *
 * ../README.md has the remaining steps. */
#define LOCK_ADDED_ATTRIBUTES(X) X(40, DURATION, uint64_t, max_hold_ms, MAX_HOLD_ARGUMENT)

#define LOCK_ATTRIBUTES(X) LOCK_ORIGINAL_ATTRIBUTES(X) LOCK_ADDED_ATTRIBUTES(X)

struct lock_attributes {
#define X(number, kind, type, member, ...) type member;
    LOCK_ATTRIBUTES(X)
#undef X
};

/* Expands a line of a list to a row of a field table, including its comma. The struct that the table
 * describes must have `struct lock_attributes attributes` as its first member. */
#define LOCK_ATTRIBUTE_FIELD(number, kind, type, member, ...)                                                \
    FIELD(number, kind, lock_attributes, member, __VA_ARGS__),
#define LOCK_ATTRIBUTES_COME_FIRST(structure)                                                                \
    _Static_assert(offsetof(struct structure, attributes) == 0,                                              \
                   "LOCK_ATTRIBUTE_FIELD needs the attributes first")

/* The original attributes as arguments. */
#define LOCK_OWNER_ARGUMENT(number)                                                                          \
    FIELD(number, TEXT, lock_attributes, owner, "owner", .max = 255,                                         \
          .about = "Label that shows other clients who holds or waits for the lock, such as a host name. "   \
                   "With `lease`, it defaults to the owner of the lease.")
#define LOCK_META_ARGUMENT(number)                                                                           \
    FIELD(number, JSON, lock_attributes, meta, "meta", .max = 4096,                                          \
          .about = "Any JSON value to show with the hold. Acquiring the lock again with the same lease "     \
                   "replaces it.")

#endif
