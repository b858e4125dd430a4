/* The order in which the leader ends leases that are due together (README.md). A rank never affects a deadline. */
#ifndef COORDD_COORD_LEASE_RANK_H
#define COORDD_COORD_LEASE_RANK_H

#include "coord/lease/lease.h"

/* A higher rank goes first. The numbers are stored. */
enum lease_rank {
    RANK_PLAIN,
    RANK_INHERITED, /* A client has created it explicitly, and may have renewed it under an earlier leader. */
    RANK_RENEWED,
    RANK_GRANT, /* It holds something besides keys and on_expire actions, or is the session of a node. */
    LEASE_RANKS
};

enum lease_contents { CONTAINS_NOTHING, CONTAINS_KEYS, CONTAINS_GRANT };

/* Seeks at most three rows, however many attachments the lease has. */
enum lease_contents lease_contents_of(struct rows *rows, uint64_t lease);

#endif
