/* Parses a JWT. */
#include "base/jwt.h"

#include "base/json_read.h"

#include <sodium.h>

#define SECONDS_MAX UINT64_C(253402300799) /* the end of the year 9999 */

const char *const jwt_algorithm_names[] = {"RS256", "ES256", "EdDSA", "RS384", "RS512", "PS256",
                                           "PS384", "PS512", "ES384", "ES512", NULL};

enum jwt_algorithm jwt_algorithm_named(struct slice name)
{
    for (unsigned i = 0; jwt_algorithm_names[i]; i++)
        if (slice_is(name, jwt_algorithm_names[i])) return (enum jwt_algorithm)(i + 1);
    return slice_is(name, "Ed25519") ? JWT_EDDSA : (enum jwt_algorithm)0;
}

bool jwt_decode_base64(struct slice text, struct arena *arena, struct slice *bytes)
{
    uint8_t *out = arena_alloc(arena, text.size + 1);
    *bytes = slice_of(out, 0);
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] >= 0x80)
            return false; /* libsodium 1.0.18 reads these as "_" where char is signed. */
    return sodium_base642bin(out, text.size + 1, (const char *)text.data, text.size, NULL, &bytes->size, NULL,
                             sodium_base64_VARIANT_URLSAFE_NO_PADDING) == 0;
}

bool jwt_string_field(struct slice object, const char *name, struct arena *arena, struct slice *text)
{
    struct slice value = json_member(object, name, arena);
    bool is_string = value.size && value.data[0] == '"';
    *text = is_string ? json_unquote(value, arena) : (struct slice){0};
    return is_string;
}

bool jwt_is_printable(struct slice text)
{
    for (size_t i = 0; i < text.size; i++) {
        bool c1_control = text.data[i] == 0xc2 && i + 1 < text.size && text.data[i + 1] < 0xa0;
        if (text.data[i] < ' ' || text.data[i] == 0x7f || c1_control) return false;
    }
    return true;
}

/* json_check rejects duplicate names, which different parsers would resolve differently. */
static bool decode_object(struct slice text, struct arena *arena, struct slice *object)
{
    struct json_fault fault;
    if (!jwt_decode_base64(text, arena, object) || !json_check(*object, arena, &fault)) return false;
    *object = json_trim(*object);
    return object->data[0] == '{';
}

/* Keys that a header supplies or points to (jwk, jku, x5c, x5u) are never used. */
static const char *parse_header(struct slice header, struct arena *arena, struct jwt *jwt)
{
    struct slice algorithm;
    jwt_string_field(header, "alg", arena, &algorithm);
    jwt->algorithm = jwt_algorithm_named(algorithm);
    if (!jwt->algorithm)
        return "the JWT's algorithm (alg) is not supported; use EdDSA, or RS, PS or ES with 256, 384 or 512";
    if (json_member(header, "crit", arena).size)
        return "the JWT's header requires extensions (crit), which are not supported";
    if (!jwt_string_field(header, "kid", arena, &jwt->key_id) && json_member(header, "kid", arena).size)
        return "the JWT's key ID (kid) must be a string";
    return NULL;
}

/* Parses a JSON value as seconds with an optional fraction. */
static bool parse_time(struct slice value, uint64_t *time_ms)
{
    struct slice whole = slice_take_until(&value, '.');
    uint64_t seconds = 0;
    for (size_t i = 0; i < whole.size; i++) {
        if (whole.data[i] < '0' || whole.data[i] > '9') return false;
        seconds = seconds * 10 + (uint64_t)(whole.data[i] - '0');
        if (seconds > SECONDS_MAX) return false;
    }
    *time_ms = seconds * 1000;
    uint64_t weight = 100;
    for (size_t i = 0; i < value.size; i++, weight /= 10) {
        if (value.data[i] < '0' || value.data[i] > '9') return false;
        *time_ms += weight * (uint64_t)(value.data[i] - '0');
    }
    return true;
}

static const char *parse_audiences(struct slice value, struct arena *arena, struct jwt *jwt)
{
    struct slice items = value.size && value.data[0] == '[' ? json_inside(value) : value, item;
    if (!items.size) return "the JWT has no audience (aud)";
    while (json_next(&items, NULL, &item)) {
        if (item.data[0] != '"') return "the JWT's audience (aud) must be a string or an array of strings";
        if (jwt->audience_count == JWT_AUDIENCES_MAX) return "the JWT has more than 64 audiences (aud)";
        jwt->audiences[jwt->audience_count++] = json_unquote(item, arena);
    }
    return NULL;
}

static const char *parse_claims(struct arena *arena, struct jwt *jwt)
{
    struct slice expires = json_member(jwt->claims, "exp", arena);
    struct slice not_before = json_member(jwt->claims, "nbf", arena);
    jwt_string_field(jwt->claims, "iss", arena, &jwt->issuer);
    jwt_string_field(jwt->claims, "sub", arena, &jwt->subject);
    if (!jwt->issuer.size && slice_starts_with(jwt->subject, SLICE("spiffe://")))
        return "the JWT-SVID has no issuer (iss); configure one, in SPIRE with jwt_issuer";
    if (!jwt->issuer.size) return "the JWT has no issuer (iss)";
    if (!jwt->subject.size) return "the JWT has no subject (sub)";
    if (jwt->subject.size > JWT_SUBJECT_MAX) return "the JWT's subject (sub) is longer than 255 bytes";
    if (!jwt_is_printable(jwt->subject)) return "the JWT's subject (sub) contains a control character";
    if (!expires.size) return "the JWT has no expiry time (exp)";
    if (!parse_time(expires, &jwt->expires_ms))
        return "the JWT's expiry time (exp) must be a number of seconds since 1970";
    if (not_before.size && !parse_time(not_before, &jwt->not_before_ms))
        return "the JWT's start time (nbf) must be a number of seconds since 1970";
    return parse_audiences(json_member(jwt->claims, "aud", arena), arena, jwt);
}

const char *jwt_parse(struct slice text, struct arena *arena, struct jwt *jwt)
{
    struct slice rest = text;
    struct slice header = slice_take_until(&rest, '.'), claims = slice_take_until(&rest, '.');
    *jwt = (struct jwt){.signed_part = slice_of(text.data, header.size + 1 + claims.size)};
    if (jwt->signed_part.size >= text.size || (rest.size && memchr(rest.data, '.', rest.size)))
        return "the JWT is malformed: it must have three parts; encrypted JWTs are not supported";
    if (!decode_object(header, arena, &header))
        return "the JWT is malformed: its header is not a base64url-encoded JSON object";
    if (!decode_object(claims, arena, &jwt->claims))
        return "the JWT is malformed: its payload is not a base64url-encoded JSON object";
    if (!jwt_decode_base64(rest, arena, &jwt->signature))
        return "the JWT is malformed: its signature is not base64url";
    const char *error = parse_header(header, arena, jwt);
    return error ? error : parse_claims(arena, jwt);
}
