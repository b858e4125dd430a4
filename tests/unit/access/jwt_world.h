/* Issuers and JWTs for unit tests. A fake signature is the key ID of the key that made it. */
#ifndef COORDD_TESTS_UNIT_ACCESS_JWT_WORLD_H
#define COORDD_TESTS_UNIT_ACCESS_JWT_WORLD_H

#include "base/base64.h"
#include "coord/access/access.h"
#include "coord/issuer/issuer.h"
#include "coordd/credentials/jwt_signature.h"
#include "tests/unit/coord_world.h"

#include <stdio.h>

/* To stay readable, the JSON in these tests has single quotes. The world's clock starts at 1700000000. */
#define BYTES_32 "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"
#define KEY(kid) "{'kty':'OKP','crv':'Ed25519','x':'" BYTES_32 "','kid':'" kid "'}"
#define HEADER "{'alg':'EdDSA','kid':'one'}"
#define CLAIMS(more) "{'iss':'idp','aud':'coordd','sub':'ann','exp':1700000060" more "}"
#define ISSUER(name, audience, keys, bindings)                                                               \
    "{'name':'" name "','issuer':'idp','audience':'" audience "','keys':[" keys "],'bindings':[" bindings "]}"
#define BINDING(claims, policy) "{'claims':" claims ",'policies':['" policy "']}"

static size_t signature_checks;

bool jwt_signature_is_valid(const struct jwk *jwk, struct slice signed_part, struct slice signature)
{
    (void)signed_part;
    signature_checks++;
    return slice_equal(jwk->id, signature);
}

/* The result is valid until the next call. */
static inline const char *double_quoted(const char *text)
{
    static char json[16384];
    CHECK(strlen(text) < sizeof json);
    snprintf(json, sizeof json, "%s", text);
    for (char *at = json; (at = strchr(at, '\''));) *at = '"';
    return json;
}

/* The result is valid until the next call. */
static inline struct slice make_jwt(const char *header, const char *claims, const char *signature)
{
    static uint8_t bytes[16384];
    struct buffer text = BUFFER_ON(bytes);
    const char *parts[] = {header, claims, signature};
    for (size_t i = 0; i < 3; i++) {
        if (i) buffer_add_byte(&text, '.');
        base64_encode(slice_text(double_quoted(parts[i])), &text);
        while (text.size && text.data[text.size - 1] == '=') text.size--;
    }
    CHECK(text.data == bytes);
    for (size_t i = 0; i < text.size; i++) {
        if (bytes[i] == '+') bytes[i] = '-';
        if (bytes[i] == '/') bytes[i] = '_';
    }
    return buffer_slice(&text);
}

static inline enum outcome run_as(struct coord_world *world, const struct caller *caller, const char *name,
                                  const char *json)
{
    world->caller = caller;
    bool reads = operation_by_name(slice_text(name))->kind == OPERATION_QUERY;
    return (reads ? coord_world_ask : coord_world_do)(world, name, double_quoted(json));
}

/* Returns the row key of an issuer's first key or binding. */
static inline struct key first_part(struct coord_world *world, const char *name, enum issuer_part part)
{
    struct key from = issuer_parts_key(slice_text(name), part), found = {.size = 0};
    struct slice key, value;
    CHECK(rows_next(world->rows, &from, from.size, &key, &value));
    key_bytes(&found, key);
    return found;
}

/* Gives an issuer's first key or binding the ID of `other`, as a collision of their hashes would. */
static inline void move_first_part(struct coord_world *world, const char *name, enum issuer_part part,
                                   struct key other)
{
    struct key from = first_part(world, name, part), to = from;
    struct slice value;
    memcpy(to.bytes + to.size - 8, other.bytes + other.size - 8, 8);
    CHECK(rows_get(world->rows, key_slice(&from), &value));
    value = arena_copy(&world->arena, value);
    rows_delete(world->rows, key_slice(&from));
    rows_put(world->rows, key_slice(&to), value);
}

#endif
