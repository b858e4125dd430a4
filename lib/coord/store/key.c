#include "coord/store/key.h"

#include "base/check.h"

struct key key_of(enum key_kind kind)
{
    struct key key;
    key.size = 1;
    key.bytes[0] = (uint8_t)kind;
    return key;
}

void key_bytes(struct key *key, struct slice bytes)
{
    CHECK(bytes.size <= KEY_SIZE_MAX - key->size);
    if (bytes.size) memcpy(key->bytes + key->size, bytes.data, bytes.size);
    key->size += bytes.size;
}

struct key key_with(enum key_kind kind, struct slice rest)
{
    struct key key = key_of(kind);
    key_bytes(&key, rest);
    return key;
}

void key_byte(struct key *key, uint8_t byte)
{
    CHECK(key->size < KEY_SIZE_MAX);
    key->bytes[key->size++] = byte;
}

void key_number(struct key *key, uint64_t number)
{
    uint64_t big_endian = __builtin_bswap64(number);
    CHECK(key->size <= KEY_SIZE_MAX - sizeof big_endian);
    memcpy(key->bytes + key->size, &big_endian, sizeof big_endian);
    key->size += sizeof big_endian;
}

void key_name(struct key *key, struct slice name)
{
    key_bytes(key, name);
    key_byte(key, 0);
}

struct key key_after(struct slice key)
{
    struct key after;
    after.size = 0;
    key_bytes(&after, key);
    key_byte(&after, 0);
    return after;
}
