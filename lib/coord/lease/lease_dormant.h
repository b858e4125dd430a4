/* The rows of dormant leases (step 10 of README.md). Times in this file are lease times. */
#ifndef COORDD_COORD_LEASE_DORMANT_H
#define COORDD_COORD_LEASE_DORMANT_H

#include "coord/lease/lease_rank.h"
#include "coord/store/key.h"

/* The key of a dormant lease's row has a byte before the ID with which no ID begins. These rows therefore follow the
 * others, and a new leader does not read them. */
enum { LEASE_DORMANT_BYTE = 0xff };
#define LEASE_ID_END ((uint64_t)LEASE_DORMANT_BYTE << 56)

static inline struct key lease_key(uint64_t lease, bool dormant)
{
    if (!dormant) return key_numbered(KEY_LEASE, lease);
    struct key key = key_of(KEY_LEASE);
    key_byte(&key, LEASE_DORMANT_BYTE);
    key_number(&key, lease);
    return key;
}

/* Returns the ID from the key of either kind of row. `name` is that key without its kind. */
uint64_t lease_of_row_name(struct slice name);

struct lease_dormant_item {
    uint64_t lease, generation, left_ms;
    uint64_t rank; /* An enum lease_rank. */
};
/* The lease.dormant command stores the lease time, and makes leases dormant with the time that they had left then. */
struct lease_dormant_args {
    uint64_t term, time_ms;
    struct list items; /* struct lease_dormant_item, at most 1,024 */
};
extern const struct record lease_dormant_record;
extern const struct operation *const operation_lease_dormant;
void lease_dormant_apply(struct apply *apply, const void *args);

/* Whether a lease of this kind and TTL can become dormant. */
bool lease_can_be_dormant(const struct lease_row *row);
bool lease_is_dormant(struct rows *rows, uint64_t lease);
uint64_t lease_dormant_count(struct rows *rows);
/* The lease time from which a new leader continues. It is at least 1. */
uint64_t lease_stored_time_ms(struct rows *rows);
/* Stores the lease time, which never goes back, and returns the stored value. */
uint64_t lease_store_time(struct rows *rows, uint64_t time_ms);
/* When the TTL of a dormant lease runs out. After a restore, that can be later than its row and the index show. */
uint64_t lease_dormant_over_ms(struct rows *rows, const struct lease_row *row);

/* A place in an index of dormant leases. Each rank has one, ordered by the end of the TTL plus the margin for clock rates. */
struct lease_due {
    uint64_t at_ms, lease;
};
struct lease_due lease_due_of(const struct lease_row *row);
/* Moves *due to the first lease at or after it. Returns false if there is none. */
bool lease_due_seek(struct rows *rows, enum lease_rank rank, struct lease_due *due);

/* Deletes the rows of a dormant lease, and turns *row into that of an ordinary lease, which the caller may store. */
void lease_dormant_remove(struct apply *apply, struct lease_row *row);
/* Gives every dormant lease its full TTL again, without rewriting it. */
void lease_dormant_reset(struct apply *apply);
void lease_dormant_check(struct apply *apply);

#endif
