/* Weighted rendezvous hashing (Schindelhauer and Schomaker, 2005): the member with the highest score for a
 * key owns that key. When a member joins or leaves, only its own keys move, and a member with twice the
 * weight owns twice as many.
 *
 * The score is weight / -log2(u), where u is a hash of the member and the key, between 0 and 1. It is
 * computed with integers only, so every replica and client gets the same result. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_RENDEZVOUS_H
#define COORDD_COORD_PRIMITIVE_GROUP_RENDEZVOUS_H

#include "coord/primitive/group/rows/member_list.h"

struct scored {
    const struct seat *seat;
    uint64_t score;
};

/* Returns the part of group_draw's hash that is the same for all keys. */
uint64_t group_draw_begin(struct slice member);
/* Returns a hash that is uniform over 64 bits. */
uint64_t group_draw(struct slice key, struct slice member);
uint64_t group_score(struct slice key, struct slice member, uint64_t weight);
/* Fills `all` with up to `max` seats that have the highest scores for the key, best first, and returns
 * their number. */
size_t group_highest(const struct seat *seats, size_t seat_count, struct slice key, struct scored *all,
                     size_t max);

#endif
