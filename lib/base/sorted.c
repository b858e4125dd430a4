/* A crit-bit tree. Each byte of a key is treated as a 9-bit symbol, most significant bit first. The extra
 * top bit means "this byte exists", which sorts a key before all longer keys that start with it.
 *
 * Invariant: bit positions increase along every path from the root. */
#include "base/sorted.h"

#include "base/check.h"

static unsigned symbol(struct slice key, size_t at)
{
    return at < key.size ? 256u | key.data[at] : 0;
}

static unsigned direction(const struct sorted_node *node, struct slice key)
{
    return (symbol(key, node->at) & node->mask) != 0;
}

/* Returns an item whose key has the longest common prefix with `key`, or NULL if the map is empty. */
static struct sorted_item *nearest(const struct sorted *map, struct slice key)
{
    struct sorted_node *node = map->root;
    while (node && node->mask) node = node->child[direction(node, key)];
    return (struct sorted_item *)node;
}

/* Returns false if the keys are equal. Otherwise stores the position of their first differing bit in
 * *position. */
static bool differ(struct slice one, struct slice other, struct sorted_node *position)
{
    size_t shorter = one.size < other.size ? one.size : other.size, at = 0;
    uint64_t a, b;
    for (; at + 8 <= shorter; at += 8) {
        memcpy(&a, one.data + at, 8);
        memcpy(&b, other.data + at, 8);
        if (a != b) break;
    }
    while (at < shorter && one.data[at] == other.data[at]) at++;
    unsigned bits = symbol(one, at) ^ symbol(other, at);
    if (!bits) return false;
    position->at = (uint32_t)at;
    position->mask = 1u << (31 - __builtin_clz(bits));
    return true;
}

static bool comes_before(const struct sorted_node *node, const struct sorted_node *position)
{
    return node->at < position->at || (node->at == position->at && node->mask > position->mask);
}

void sorted_add(struct sorted *map, struct sorted_item *item)
{
    struct sorted_item *near = nearest(map, item->key);
    if (!near) {
        map->root = &item->node;
        return;
    }
    struct sorted_node *split = &item->split, **link = &map->root;
    CHECK(differ(near->key, item->key, split));
    while ((*link)->mask && comes_before(*link, split)) link = &(*link)->child[direction(*link, item->key)];
    unsigned side = direction(split, item->key);
    split->child[side] = &item->node;
    split->child[!side] = *link;
    *link = split;
}

/* Removing an item also removes its parent node. That parent may be embedded in another item, while this
 * item's own internal node is still in use higher up. In that case, the own node moves into the parent's
 * memory. */
void sorted_remove(struct sorted *map, struct sorted_item *item)
{
    struct sorted_node **link = &map->root, **parent_link = NULL, **own_link = NULL;
    unsigned side = 0;
    while ((*link)->mask) {
        if (*link == &item->split) own_link = link;
        parent_link = link;
        side = direction(*link, item->key);
        link = &(*link)->child[side];
    }
    CHECK(*link == &item->node);
    if (!parent_link) {
        map->root = NULL;
        return;
    }
    struct sorted_node *parent = *parent_link;
    *parent_link = parent->child[!side];
    if (!own_link || own_link == parent_link) return;
    *parent = item->split;
    *own_link = parent;
}

/* Returns the first (side 0) or last (side 1) item of a subtree. */
static struct sorted_item *outermost(struct sorted_node *node, unsigned side)
{
    while (node && node->mask) node = node->child[side];
    return (struct sorted_item *)node;
}

/* Returns the last item before the key (side 0), or the first item at or after it (side 1). */
static struct sorted_item *neighbor(const struct sorted *map, struct slice key, unsigned side)
{
    struct sorted_item *near = nearest(map, key);
    struct sorted_node position, *node = map->root, *sibling = NULL;
    if (!near) return NULL;
    bool same = !differ(near->key, key, &position);
    if (same && side) return near;
    while (node->mask && (same || comes_before(node, &position))) {
        unsigned taken = direction(node, key);
        if (taken != side) sibling = node->child[side];
        node = node->child[taken];
    }
    /* All keys in the subtree of `node` differ from the key in the same bit, so they are all on one side
     * of it. */
    return outermost(!same && direction(&position, key) != side ? node : sibling, !side);
}

struct sorted_item *sorted_seek(const struct sorted *map, struct slice from)
{
    return neighbor(map, from, 1);
}

struct sorted_item *sorted_seek_back(const struct sorted *map, struct slice before)
{
    return neighbor(map, before, 0);
}
