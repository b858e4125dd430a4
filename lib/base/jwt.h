/* Parsers for JSON Web Tokens (RFC 7519) and key sets (RFC 7517), and patterns that match claims.
 *
 * Nothing here verifies a signature or knows the time. A function that returns `const char *` returns NULL
 * on success, and otherwise a constant message that never quotes its input. Results point into the input
 * or the arena. */
#ifndef COORDD_BASE_JWT_H
#define COORDD_BASE_JWT_H

#include "base/arena.h"

enum { JWT_SUBJECT_MAX = 255, JWT_AUDIENCES_MAX = 64, JWKS_KEYS_MAX = 100, JWK_ID_MAX = 255 };

/* These numbers are stored. They are positions in jwt_algorithm_names, counted from 1. */
enum jwt_algorithm {
    JWT_RS256 = 1,
    JWT_ES256,
    JWT_EDDSA,
    JWT_RS384,
    JWT_RS512,
    JWT_PS256,
    JWT_PS384,
    JWT_PS512,
    JWT_ES384,
    JWT_ES512
};
extern const char *const jwt_algorithm_names[];
/* Returns 0 for an unknown name. Ed25519 is another name for EdDSA. */
enum jwt_algorithm jwt_algorithm_named(struct slice name);

static inline bool jwt_is_rsa(uint64_t algorithm)
{
    return algorithm == JWT_RS256 || (algorithm >= JWT_RS384 && algorithm <= JWT_PS512);
}

struct jwt {
    enum jwt_algorithm algorithm;
    struct slice key_id; /* empty if the header has no kid */
    struct slice signed_part, signature;
    struct slice claims; /* a valid JSON object */
    struct slice issuer, subject;
    struct slice audiences[JWT_AUDIENCES_MAX];
    size_t audience_count;
    uint64_t expires_ms, not_before_ms; /* Unix time; not_before_ms is 0 without nbf */
};

/* Parses the compact serialization, and requires the claims iss, sub, aud and exp. */
const char *jwt_parse(struct slice text, struct arena *arena, struct jwt *jwt);

/* A public key. */
struct jwk {
    struct slice id;       /* kid; may be empty */
    uint64_t algorithm;    /* enum jwt_algorithm; 0 if the key is ignored */
    struct slice material; /* the RSA modulus, the uncompressed EC point, or the Ed25519 key */
    uint64_t exponent;     /* RSA only */
    struct slice ignored;  /* why the key cannot verify a JWT; empty if it can */
    bool any_rsa;          /* This RSA key names no algorithm, so it verifies all of RS* and PS*. */
};

static inline bool jwk_verifies(const struct jwk *key, enum jwt_algorithm algorithm)
{
    return key->algorithm == algorithm || (key->any_rsa && jwt_is_rsa(algorithm));
}

struct jwks {
    struct jwk *keys;
    size_t count;
};

/* Parses {"keys":[...]}, the array alone, or a JSON string that contains either. Issuers also publish keys
 * for other purposes, so an unusable key is marked as ignored and is not an error. The errors do
 * not depend on `support`. */
enum jwks_support {
    JWKS_BASIC, /* RS256, ES256 and EdDSA with "use":"sig". Its results must never change. */
    JWKS_ALL
};
const char *jwks_parse(struct slice text, enum jwks_support support, struct arena *arena, struct jwks *jwks);

/* A pattern is a JSON object shaped like the claims that it matches. All of its fields must match. A string
 * that ends in * matches by prefix, and a claim that is an array matches if one of its items does. */
const char *jwt_pattern_check(struct slice pattern, struct arena *arena);
/* `pattern` must have passed jwt_pattern_check, and `claims` must come from jwt_parse. With
 * `split_scope`, the claims scope and scp are lists that are separated by spaces, and each word of the pattern
 * must match one of their items. */
bool jwt_pattern_matches(struct slice pattern, struct slice claims, bool split_scope, struct arena *arena);
/* Returns whether a valid pattern has a claim that `split_scope` affects. */
bool jwt_pattern_has_scope(struct slice pattern, struct arena *arena);

/* The following helpers are shared by the two parsers. */

/* Decodes canonical base64url without padding. */
bool jwt_decode_base64(struct slice text, struct arena *arena, struct slice *bytes);
/* Returns false, and an empty string, if the object has no such field or the field is not a string. */
bool jwt_string_field(struct slice object, const char *name, struct arena *arena, struct slice *text);
/* Returns whether the UTF-8 string is free of C0 and C1 control characters. */
bool jwt_is_printable(struct slice text);

#endif
