/* See znode_path.h. */
#include "coord/primitive/znode/znode_path.h"

const char *const znode_built_in[ZNODE_BUILT_IN] = {"/", "/zookeeper", "/zookeeper/config",
                                                    "/zookeeper/quota"};

bool znode_is_built_in(struct slice path)
{
    for (size_t i = 0; i < ZNODE_BUILT_IN; i++)
        if (slice_is(path, znode_built_in[i])) return true;
    return false;
}

/* ZooKeeper forbids control characters, U+E000 to U+F8FF, and everything from U+FFF0 on. `at` is in valid UTF-8. */
static bool is_forbidden(const uint8_t *at)
{
    if (at[0] == 0xc2) return at[1] < 0xa0;
    if (at[0] == 0xef) return at[1] < 0xa4 || (at[1] == 0xbf && at[2] >= 0xb0);
    return at[0] < ' ' || at[0] == 0x7f || at[0] >= 0xee;
}

bool znode_path_is_valid(struct slice path)
{
    if (!znode_path_fits(path) || !utf8_valid(path)) return false;
    for (size_t i = 0; i < path.size; i++)
        if (is_forbidden(path.data + i)) return false;
    for (struct slice rest = slice_skip(path, 1); rest.size;)
        if (slice_starts_with(SLICE(".."), slice_take_until(&rest, '/'))) return false; /* "", "." or ".." */
    return path.size == 1 || path.data[path.size - 1] != '/';
}

bool znode_is_within(struct slice path, struct slice root)
{
    return slice_starts_with(path, root) &&
           (root.size == 1 || path.size == root.size || path.data[root.size] == '/');
}

static size_t last_slash(struct slice path)
{
    size_t at = path.size - 1;
    while (path.data[at] != '/') at--;
    return at;
}

struct slice znode_parent(struct slice path)
{
    size_t size = last_slash(path);
    return slice_of(path.data, size ? size : 1);
}

uint64_t znode_listed_bytes(struct slice path)
{
    return sizeof(uint32_t) + path.size - last_slash(path) - 1;
}

struct slice znode_object(struct long_key *key, struct slice path)
{
    long_key_set(key, SLICE(ZNODE_PREFIX));
    return long_key_bytes(key, path);
}

struct slice znode_key(struct long_key *key, enum key_kind kind, struct slice path)
{
    return long_key_with(key, kind, slice_skip(path, 1));
}

struct slice znode_key_below(struct long_key *key, struct slice path)
{
    struct slice prefix = znode_key(key, KEY_ZNODE, path);
    if (path.size > 1) prefix = long_key_byte(key, '/');
    long_key_byte(key, 0);
    return prefix;
}

struct slice znode_owned_key(struct long_key *key, uint64_t session, struct slice path)
{
    long_key_numbered(key, KEY_ZNODE_OWNED, session);
    return long_key_bytes(key, path);
}

struct slice znode_path_of_name(struct arena *arena, struct slice name)
{
    uint8_t *path = arena_alloc(arena, 1 + name.size);
    path[0] = '/';
    if (name.size) memcpy(path + 1, name.data, name.size);
    return slice_of(path, 1 + name.size);
}
