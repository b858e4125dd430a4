#include "base/blake2b.h"

enum { BLOCK_SIZE = 128, ROUNDS = 12 };

static const uint64_t initial[8] = {0x6a09e667f3bcc908, 0xbb67ae8584caa73b, 0x3c6ef372fe94f82b,
                                    0xa54ff53a5f1d36f1, 0x510e527fade682d1, 0x9b05688c2b3e6c1f,
                                    0x1f83d9abfb41bd6b, 0x5be0cd19137e2179};

/* The order in which each round reads the words of a block, as hexadecimal digits from the left. */
static const uint64_t schedules[10] = {
    0x0123456789abcdef, 0xea489fd61c02b753, 0xb8c052fdae367194, 0x7931dcbe265a40f8, 0x905724afe1bc683d,
    0x2c6a0b834d75fe19, 0xc51fed4a0763928b, 0xdb7ec13950f4862a, 0x6fe9b308c2d714a5, 0xa2847615fb9e3cd0};

_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "words are copied without conversion");

static inline uint64_t rotate(uint64_t word, unsigned bits)
{
    return word >> bits | word << (64 - bits);
}

/* The low byte of `picks` selects two words of the block. */
static inline __attribute__((always_inline)) void mix(uint64_t *a, uint64_t *b, uint64_t *c, uint64_t *d,
                                                      const uint64_t *block, uint64_t picks)
{
    *a += *b + block[picks >> 4 & 15];
    *d = rotate(*d ^ *a, 32);
    *c += *d;
    *b = rotate(*b ^ *c, 24);
    *a += *b + block[picks & 15];
    *d = rotate(*d ^ *a, 16);
    *c += *d;
    *b = rotate(*b ^ *c, 63);
}

/* `count` is the number of input bytes up to the end of this block. */
static void compress(uint64_t state[8], const uint64_t block[16], uint64_t count, bool last)
{
    uint64_t v[16];
    memcpy(v, state, sizeof initial);
    memcpy(v + 8, initial, sizeof initial);
    v[12] ^= count;
    if (last) v[14] = ~v[14];
#pragma GCC unroll 12
    for (size_t round = 0; round < ROUNDS; round++) {
        uint64_t schedule = schedules[round % 10];
        mix(&v[0], &v[4], &v[8], &v[12], block, schedule >> 56);
        mix(&v[1], &v[5], &v[9], &v[13], block, schedule >> 48);
        mix(&v[2], &v[6], &v[10], &v[14], block, schedule >> 40);
        mix(&v[3], &v[7], &v[11], &v[15], block, schedule >> 32);
        mix(&v[0], &v[5], &v[10], &v[15], block, schedule >> 24);
        mix(&v[1], &v[6], &v[11], &v[12], block, schedule >> 16);
        mix(&v[2], &v[7], &v[8], &v[13], block, schedule >> 8);
        mix(&v[3], &v[4], &v[9], &v[14], block, schedule);
    }
    for (size_t i = 0; i < 8; i++) state[i] ^= v[i] ^ v[i + 8];
}

struct blake2b blake2b(struct slice input)
{
    uint64_t state[8], block[16];
    struct blake2b hash;
    size_t done = 0;
    memcpy(state, initial, sizeof state);
    state[0] ^= 0x01010000 | BLAKE2B_SIZE; /* sequential mode, without a key */
    while (input.size - done > BLOCK_SIZE) {
        memcpy(block, input.data + done, BLOCK_SIZE);
        done += BLOCK_SIZE;
        compress(state, block, done, false);
    }
    memset(block, 0, sizeof block);
    if (input.size) memcpy(block, input.data + done, input.size - done);
    compress(state, block, input.size, true);
    memcpy(hash.bytes, state, sizeof hash.bytes);
    return hash;
}

uint64_t blake2b_number(struct slice input)
{
    struct blake2b hash = blake2b(input);
    uint64_t number;
    memcpy(&number, hash.bytes, sizeof number);
    return number ? number : 1;
}
