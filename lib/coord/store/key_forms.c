/* The forms of key that many kinds of row share. */
#include "coord/store/key.h"

/* This does not call key_number, because passing the key's address makes the compiler copy the whole struct
 * on return. */
struct key key_numbered(enum key_kind kind, uint64_t number)
{
    struct key key;
    uint64_t big_endian = __builtin_bswap64(number);
    key.size = 1 + sizeof big_endian;
    key.bytes[0] = (uint8_t)kind;
    memcpy(key.bytes + 1, &big_endian, sizeof big_endian);
    return key;
}

struct key key_named(enum key_kind kind, struct slice name)
{
    struct key key = key_of(kind);
    key_name(&key, name);
    return key;
}

struct key key_tagged(enum key_kind kind, uint64_t number, uint8_t primitive, struct slice tag)
{
    struct key key = key_numbered(kind, number);
    key_byte(&key, primitive);
    key_bytes(&key, tag);
    return key;
}
