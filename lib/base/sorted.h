/* An intrusive sorted map with byte-string keys in the order of slice_compare. It is a crit-bit tree,
 * which suits frequent inserts and removals. A zero-initialized map is empty. The map allocates nothing,
 * so an item must stay at its address until it has been removed. */
#ifndef COORDD_BASE_SORTED_H
#define COORDD_BASE_SORTED_H

#include "base/slice.h"

/* The keys in the two subtrees first differ in bit `mask` of byte `at`. In a leaf, `mask` is 0. */
struct sorted_node {
    uint32_t at, mask;
    struct sorted_node *child[2];
};

/* Embed this as the first member of your struct. Zero it and set `key` before sorted_add. */
struct sorted_item {
    struct sorted_node node;
    struct sorted_node split; /* memory for one internal node above this item; unused in one of the items */
    struct slice key;
};

struct sorted {
    struct sorted_node *root;
};

/* The item's key must not be in the map yet. */
void sorted_add(struct sorted *map, struct sorted_item *item);
void sorted_remove(struct sorted *map, struct sorted_item *item);
/* sorted_seek returns the first item whose key is >= `from`, and sorted_seek_back the last item whose key
 * is < `before`. Both return NULL if there is none. */
struct sorted_item *sorted_seek(const struct sorted *map, struct slice from);
struct sorted_item *sorted_seek_back(const struct sorted *map, struct slice before);

#endif
