/* A hash map from nonzero 64-bit integers to non-NULL pointers. A zero-initialized map is empty and ready
 * for use. map_free releases the table but not the values.
 *
 * The order of the slots depends on the map's history. It must never affect a result, a log entry or a
 * row. */
#ifndef COORDD_BASE_MAP_H
#define COORDD_BASE_MAP_H

#include <stddef.h>
#include <stdint.h>

struct map_slot {
    uint64_t key; /* 0 if the slot is free */
    void *value;
};

struct map {
    struct map_slot *slots;
    size_t count, capacity; /* capacity is 0 or a power of two */
};

/* Returns NULL if the key is absent. */
void *map_get(const struct map *map, uint64_t key);
void map_put(struct map *map, uint64_t key, void *value);
/* Returns the removed value, or NULL if the key was absent. */
void *map_remove(struct map *map, uint64_t key);
/* The size of the table that holds `count` entries. */
struct map_size {
    size_t bytes;
    size_t
        grown_at; /* The count at which it replaced a table of half its size. Both existed at that moment. */
};
struct map_size map_size_for(size_t count);
void map_free(struct map *map);

#endif
