/* Parses a JSON Web Key Set. */
#include "base/jwt.h"

#include "base/json.h"
#include "base/json_read.h"

/* The upper limits bound the time that one signature check takes. */
enum { MODULUS_MIN = 2048 / 8, MODULUS_MAX = 8192 / 8, EXPONENT_MAX = 4, ED25519_SIZE = 32 };

static bool field_is(struct slice object, const char *name, const char *wanted, struct arena *arena)
{
    struct slice text;
    return jwt_string_field(object, name, arena, &text) && slice_is(text, wanted);
}

static bool field_is_absent_or(struct slice object, const char *name, const char *wanted, struct arena *arena)
{
    return !json_member(object, name, arena).size || field_is(object, name, wanted, arena);
}

/* Returns no bytes if the field is missing or malformed. Some issuers pad their base64url. */
static struct slice bytes_field(struct slice object, const char *name, struct arena *arena)
{
    struct slice text, bytes;
    jwt_string_field(object, name, arena, &text);
    while (text.size && text.data[text.size - 1] == '=') text.size--;
    return jwt_decode_base64(text, arena, &bytes) ? bytes : (struct slice){0};
}

static struct slice without_leading_zeros(struct slice number)
{
    while (number.size && !number.data[0]) number = slice_skip(number, 1);
    return number;
}

static const char *parse_rsa(struct slice object, struct arena *arena, struct jwk *key)
{
    struct slice modulus = without_leading_zeros(bytes_field(object, "n", arena));
    struct slice exponent = without_leading_zeros(bytes_field(object, "e", arena));
    if (!modulus.size || !exponent.size) return "n or e is missing or is not base64url";
    if (modulus.size < MODULUS_MIN || modulus.size > MODULUS_MAX)
        return "an RSA key must have 2048 to 8192 bits";
    for (size_t i = 0; i < exponent.size; i++) key->exponent = key->exponent << 8 | exponent.data[i];
    if (exponent.size > EXPONENT_MAX || key->exponent < 3 || key->exponent % 2 == 0)
        return "e must be an odd number from 3 to 2^32 - 1";
    key->algorithm = JWT_RS256;
    key->material = modulus;
    return NULL;
}

static const struct curve {
    const char *name;
    enum jwt_algorithm algorithm;
    size_t size; /* of one coordinate */
    const char *wrong_size;
} curves[] = {{"P-256", JWT_ES256, 32, "x and y must each be 32 bytes in base64url"},
              {"P-384", JWT_ES384, 48, "x and y must each be 48 bytes in base64url"},
              {"P-521", JWT_ES512, 66, "x and y must each be 66 bytes in base64url"}};

static const char *parse_point(struct slice object, const struct curve *curve, struct arena *arena,
                               struct jwk *key)
{
    struct slice x = bytes_field(object, "x", arena), y = bytes_field(object, "y", arena);
    if (!x.size || !y.size || x.size > curve->size || y.size > curve->size) return curve->wrong_size;
    /* Some issuers omit the leading zeros of a coordinate. */
    size_t size = 1 + 2 * curve->size;
    uint8_t *point = arena_alloc(arena, size);
    point[0] = 4; /* the uncompressed form */
    memcpy(point + 1 + curve->size - x.size, x.data, x.size);
    memcpy(point + size - y.size, y.data, y.size);
    key->algorithm = curve->algorithm;
    key->material = slice_of(point, size);
    return NULL;
}

static const char *parse_ec(struct slice object, enum jwks_support support, struct arena *arena,
                            struct jwk *key)
{
    size_t count = support == JWKS_BASIC ? 1 : sizeof curves / sizeof *curves;
    for (size_t i = 0; i < count; i++)
        if (field_is(object, "crv", curves[i].name, arena))
            return parse_point(object, &curves[i], arena, key);
    return support == JWKS_BASIC ? "the curve (crv) of an EC key must be P-256"
                                 : "the curve (crv) of an EC key must be P-256, P-384 or P-521";
}

static const char *parse_ed25519(struct slice object, struct arena *arena, struct jwk *key)
{
    if (!field_is(object, "crv", "Ed25519", arena)) return "the curve (crv) of an OKP key must be Ed25519";
    key->algorithm = JWT_EDDSA;
    key->material = bytes_field(object, "x", arena);
    return key->material.size == ED25519_SIZE ? NULL : "x must be 32 bytes in base64url";
}

/* A SPIFFE bundle marks the keys for its JWTs with jwt-svid. */
static bool is_for_verifying(struct slice object, enum jwks_support support, struct arena *arena)
{
    struct slice operations = json_member(object, "key_ops", arena);
    bool spiffe = support == JWKS_ALL && field_is(object, "use", "jwt-svid", arena);
    return (spiffe || field_is_absent_or(object, "use", "sig", arena)) &&
           (!operations.size || jwt_pattern_matches(SLICE("{\"key_ops\":\"verify\"}"), object, false, arena));
}

static const char *parse_algorithm(struct slice object, enum jwks_support support, struct arena *arena,
                                   struct jwk *key)
{
    struct slice name;
    bool rsa = jwt_is_rsa(key->algorithm);
    key->any_rsa = support == JWKS_ALL && rsa && !json_member(object, "alg", arena).size;
    if (field_is_absent_or(object, "alg", jwt_algorithm_names[key->algorithm - 1], arena)) return NULL;
    if (support == JWKS_BASIC)
        return "alg must be RS256 for an RSA key, ES256 for an EC key, or EdDSA for an OKP key";
    jwt_string_field(object, "alg", arena, &name);
    enum jwt_algorithm named = jwt_algorithm_named(name);
    if (rsa ? !jwt_is_rsa(named) : named != key->algorithm)
        return "alg must be a signature algorithm for the key's type (kty) and curve (crv)";
    key->algorithm = named;
    return NULL;
}

/* Returns why the key must be ignored, or NULL if it is usable. */
static const char *parse_key(struct slice object, enum jwks_support support, struct arena *arena,
                             struct jwk *key)
{
    const char *error = "the key type (kty) must be RSA, EC or OKP";
    if (!is_for_verifying(object, support, arena)) return "use or key_ops excludes verifying signatures";
    if (field_is(object, "kty", "RSA", arena)) error = parse_rsa(object, arena, key);
    if (field_is(object, "kty", "EC", arena)) error = parse_ec(object, support, arena, key);
    if (field_is(object, "kty", "OKP", arena)) error = parse_ed25519(object, arena, key);
    return error ? error : parse_algorithm(object, support, arena, key);
}

static const char *add_key(struct slice object, enum jwks_support support, struct arena *arena,
                           struct jwks *jwks)
{
    struct jwk key = {0};
    if (object.data[0] != '{') return "keys must contain only JSON objects";
    if (jwks->count == JWKS_KEYS_MAX) return "keys must not contain more than 100 keys";
    if (json_member(object, "d", arena).size || json_member(object, "k", arena).size)
        return "keys contains a private or symmetric key; send public keys only";
    jwt_string_field(object, "kid", arena, &key.id);
    if (key.id.size > JWK_ID_MAX || !jwt_is_printable(key.id))
        return "keys contains a key ID (kid) that is longer than 255 bytes or has a control character";
    const char *ignored = parse_key(object, support, arena, &key);
    jwks->keys[jwks->count++] = ignored ? (struct jwk){.id = key.id, .ignored = slice_text(ignored)} : key;
    return NULL;
}

/* Returns the array of keys, or an empty slice if there is none. */
static struct slice find_array(struct slice text, struct arena *arena)
{
    struct json_fault fault;
    if (!text.size || !json_check(text, arena, &fault)) return (struct slice){0};
    text = json_trim(text);
    if (text.data[0] == '"') {
        text = json_unquote(text, arena);
        text = utf8_skip_bom(text);
        if (!json_check(text, arena, &fault)) return (struct slice){0};
        text = json_trim(text);
    }
    if (text.data[0] == '{') text = json_member(text, "keys", arena);
    return text.size && text.data[0] == '[' ? text : (struct slice){0};
}

const char *jwks_parse(struct slice text, enum jwks_support support, struct arena *arena, struct jwks *jwks)
{
    struct slice array = find_array(text, arena), item;
    *jwks = (struct jwks){arena_alloc(arena, JWKS_KEYS_MAX * sizeof *jwks->keys), 0};
    if (!array.size)
        return "keys must be a JWKS, {\"keys\":[...]}, as the issuer publishes it at its jwks_uri; coordd "
               "does not fetch URLs or read PEM";
    for (struct slice items = json_inside(array); json_next(&items, NULL, &item);) {
        const char *error = add_key(item, support, arena, jwks);
        if (error) return error;
    }
    return jwks->count ? NULL : "keys must contain at least one key";
}
