/* A contiguous array of equally sized items. Items are pushed at the end and dropped from either end, in
 * amortized constant time. To initialize a ring, set item_size and zero the rest. Pushing and dropping may
 * move the items. */
#ifndef COORDD_RAFT_RING_H
#define COORDD_RAFT_RING_H

#include <stddef.h>
#include <stdint.h>

struct ring {
    uint8_t *items;
    size_t item_size, start, count, capacity;
};

void *ring_at(const struct ring *ring, size_t place);
/* Adds an item at the end and returns its address, for the caller to fill in. */
void *ring_push(struct ring *ring);
void ring_drop_first(struct ring *ring, size_t count);
void ring_drop_last(struct ring *ring, size_t count);
/* Frees the items. The ring is then empty and can be reused. */
void ring_free(struct ring *ring);

#endif
