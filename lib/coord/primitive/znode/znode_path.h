/* The paths of znodes. A znode's name is its path without the first slash. */
#ifndef COORDD_COORD_PRIMITIVE_ZNODE_ZNODE_PATH_H
#define COORDD_COORD_PRIMITIVE_ZNODE_ZNODE_PATH_H

#include "coord/primitive/znode/znode.h"

enum { ZNODE_BUILT_IN = 4, ZNODE_BUILT_IN_CONFIG = 2 };
/* The znodes that every tree has and that cannot be deleted, in path order. */
extern const char *const znode_built_in[ZNODE_BUILT_IN];
bool znode_is_built_in(struct slice path);

/* The remaining functions require a path for which this is true. */
static inline bool znode_path_fits(struct slice path)
{
    return path.size && path.size <= ZNODE_PATH_MAX && path.data[0] == '/';
}
/* Whether `path` is `root` or one of its descendants. */
bool znode_is_within(struct slice path, struct slice root);
/* The root is its own parent. */
struct slice znode_parent(struct slice path);
/* Returns the bytes that the znode takes in its parent's list of children on the wire. */
uint64_t znode_listed_bytes(struct slice path);

/* These build their result in *key. */
struct slice znode_object(struct long_key *key, struct slice path);
struct slice znode_key(struct long_key *key, enum key_kind kind, struct slice path);
/* Returns the prefix of the keys of all descendants, and leaves *key at the first possible one. */
struct slice znode_key_below(struct long_key *key, struct slice path);
struct slice znode_owned_key(struct long_key *key, uint64_t session, struct slice path);

struct slice znode_path_of_name(struct arena *arena, struct slice name);

#endif
