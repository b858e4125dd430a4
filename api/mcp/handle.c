#include "api/mcp/handle.h"

#include "base/check.h"
#include "base/crc32c.h"

#include <openssl/rand.h>
#include <openssl/sha.h>
#include <stdio.h>

enum { CHECKSUM_DIGITS = 8, RANDOM_DIGITS = HANDLE_SIZE - CHECKSUM_DIGITS };

static void append_checksum(char text[static HANDLE_SIZE + 1])
{
    snprintf(text + RANDOM_DIGITS, CHECKSUM_DIGITS + 1, "%08x", crc32c(0, text, RANDOM_DIGITS));
}

void handle_create(char text[static HANDLE_SIZE + 1])
{
    uint8_t bytes[RANDOM_DIGITS / 2];
    CHECK(RAND_bytes(bytes, sizeof bytes) == 1);
    for (size_t i = 0; i < sizeof bytes; i++) snprintf(text + 2 * i, 3, "%02x", bytes[i]);
    append_checksum(text);
}

bool handle_is_valid(struct slice text)
{
    char expected[HANDLE_SIZE + 1];
    if (text.size != HANDLE_SIZE) return false;
    memcpy(expected, text.data, RANDOM_DIGITS);
    append_checksum(expected);
    return slice_equal(text, slice_of(expected, HANDLE_SIZE));
}

struct slice handle_digest(struct slice text, struct arena *arena)
{
    uint8_t digest[SHA256_DIGEST_LENGTH];
    SHA256(text.data, text.size, digest);
    return arena_copy(arena, slice_of(digest, HANDLE_DIGEST_SIZE));
}
