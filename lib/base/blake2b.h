/* BLAKE2b (RFC 7693) with a 256-bit result. Use this cryptographic hash wherever two inputs with the same hash
 * would give a client the rights or the data of another. */
#ifndef COORDD_BASE_BLAKE2B_H
#define COORDD_BASE_BLAKE2B_H

#include "base/slice.h"

enum {
    BLAKE2B_SIZE = 32,
    BLAKE2B_SHORT_SIZE = 16 /* the prefix that rows and log entries store */
};

struct blake2b {
    uint8_t bytes[BLAKE2B_SIZE];
};

struct blake2b blake2b(struct slice input);
/* Returns the first 64 bits of the hash, for a key of a map. It is never 0. */
uint64_t blake2b_number(struct slice input);

#endif
