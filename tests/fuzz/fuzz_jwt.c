/* The input is parsed as a JWT and as a key set. It is also split at line feeds into a header, a payload, a
 * claim pattern, a key set and a signature, so that mutations reach the JSON inside a JWT's base64. */
#include "base/base64.h"
#include "base/check.h"
#include "base/json.h"
#include "base/jwt.h"
#include "coordd/credentials/jwt_signature.h"

static void add_base64url(struct slice bytes, struct buffer *out)
{
    size_t start = out->size;
    base64_encode(bytes, out);
    while (out->size > start && out->data[out->size - 1] == '=') out->size--;
    for (size_t i = start; i < out->size; i++) {
        if (out->data[i] == '+') out->data[i] = '-';
        if (out->data[i] == '/') out->data[i] = '_';
    }
}

static void try_keys(struct slice text, const struct jwt *jwt, struct arena *arena)
{
    struct jwks jwks;
    if (jwks_parse(text, JWKS_ALL, arena, &jwks)) return;
    CHECK(jwks.count && jwks.count <= JWKS_KEYS_MAX);
    for (size_t i = 0; i < jwks.count; i++) {
        const struct jwk *key = &jwks.keys[i];
        CHECK(utf8_valid(key->id) && !key->algorithm == !!key->ignored.size);
        if (jwt && key->algorithm == jwt->algorithm)
            jwt_signature_is_valid(key, jwt->signed_part, jwt->signature);
    }
}

static bool try_jwt(struct slice text, struct arena *arena, struct jwt *jwt)
{
    if (jwt_parse(text, arena, jwt)) return false;
    CHECK(jwt->algorithm >= JWT_RS256 && jwt->algorithm <= JWT_ES512);
    CHECK(jwt->subject.size && jwt->subject.size <= JWT_SUBJECT_MAX && utf8_valid(jwt->subject));
    CHECK(jwt->issuer.size && jwt->audience_count && jwt->signed_part.size < text.size);
    CHECK(jwt_pattern_matches(SLICE("{\"sub\":\"*\"}"), jwt->claims, true, arena));
    if (!jwt_pattern_check(jwt->claims, arena))
        CHECK(jwt_pattern_matches(jwt->claims, jwt->claims, true, arena));
    return true;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice input = slice_of(data, size);
    struct arena arena = {0};
    struct buffer token = {0};
    struct jwt jwt;
    try_jwt(input, &arena, &jwt);
    try_keys(input, NULL, &arena);

    add_base64url(slice_take_until(&input, '\n'), &token);
    buffer_add_byte(&token, '.');
    add_base64url(slice_take_until(&input, '\n'), &token);
    buffer_add_byte(&token, '.');
    struct slice pattern = slice_take_until(&input, '\n'), keys = slice_take_until(&input, '\n');
    add_base64url(input, &token);
    bool parsed = try_jwt(buffer_slice(&token), &arena, &jwt);
    if (parsed) CHECK(slice_equal(jwt.signature, input));
    if (!jwt_pattern_check(pattern, &arena) && parsed) jwt_pattern_matches(pattern, jwt.claims, true, &arena);
    try_keys(keys, parsed ? &jwt : NULL, &arena);
    buffer_free(&token);
    arena_free(&arena);
    return 0;
}
