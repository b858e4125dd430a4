#include "base/blake2b.h"

#include "base/check.h"

#include <sodium.h>

struct blake2b blake2b(struct slice input)
{
    struct blake2b hash;
    CHECK(crypto_generichash_blake2b(hash.bytes, sizeof hash.bytes, input.data, input.size, NULL, 0) == 0);
    return hash;
}

uint64_t blake2b_number(struct slice input)
{
    struct blake2b hash = blake2b(input);
    uint64_t number;
    memcpy(&number, hash.bytes, sizeof number);
    return number ? number : 1;
}
