/* Turns a JWT into a proof, and a proof into an identity. */
#include "coord/issuer/issuer.h"

#include "base/check.h"
#include "coord/wall_time.h"

enum {
    NOT_BEFORE_SKEW_MS = 5000, /* Issuers set nbf to the current time, and their clocks may be ahead. */
    KEYS_TRIED_MAX = 4,        /* This bounds what one forged JWT costs. */
    MATCHES_MAX = 100
};

struct proof {
    struct slice issuer, subject;
    uint64_t expires_ms, key_id;
    struct slice binding_ids;                 /* 8 bytes each */
    struct slice key_digest, binding_digests; /* BLAKE2B_SHORT_SIZE bytes each; empty below level 6 */
};
static const struct field proof_fields[] = {
    FIELD(1, TEXT, proof, issuer, "issuer"),
    FIELD(2, TEXT, proof, subject, "subject"),
    FIELD(3, UINT, proof, expires_ms, "expires_ms"),
    FIELD(4, UINT, proof, key_id, "key_id"),
    FIELD(5, BYTES, proof, binding_ids, "binding_ids"),
    FIELD(6, BYTES, proof, key_digest, "key_digest", .level = 6),
    FIELD(7, BYTES, proof, binding_digests, "binding_digests", .level = 6),
};
static const struct record proof_record = RECORD("jwt_proof", proof, proof_fields);

/* --- from a JWT to a proof --- */

/* If the audiences select several issuers, the oldest is used. Creating another issuer therefore cannot
 * take over or lock out the clients of an existing one. Only the name and the address of `issuer` are set. */
static const char *find_issuer(struct apply *apply, const struct jwt *jwt, struct issuer *issuer)
{
    struct issuer_address address;
    uint64_t oldest = UINT64_MAX;
    for (size_t i = 0; i < jwt->audience_count; i++) {
        struct key key = issuer_address_key(jwt->issuer, jwt->audiences[i]);
        if (!row_get(apply, key_slice(&key), &issuer_address_record, &address)) continue;
        bool same =
            slice_equal(address.issuer, jwt->issuer) && slice_equal(address.audience, jwt->audiences[i]);
        if (!same || address.since >= oldest) continue;
        oldest = address.since;
        *issuer =
            (struct issuer){.name = address.name, .issuer = address.issuer, .audience = address.audience};
    }
    if (oldest != UINT64_MAX) return NULL;
    struct key from = issuer_addresses_key(jwt->issuer);
    struct slice key, value;
    if (rows_next(apply->rows, &from, from.size, &key, &value))
        return "the JWT's audience (aud) does not include the audience that is configured for its issuer";
    return "the JWT's issuer (iss) is not trusted; it must equal the issuer field of an entry in "
           "/v1/auth/issuers";
}

struct verification {
    struct jwt jwt;
    struct issuer issuer;
    const struct blake2b *known_signer;
    issuer_signature_check *check_signature;
    struct blake2b signer;
};

static bool is_signed_with(struct verification *verification, struct jwk key)
{
    const struct jwt *jwt = &verification->jwt;
    verification->signer = issuer_key_hash(&verification->issuer, &key);
    if (verification->known_signer &&
        memcmp(verification->known_signer, &verification->signer, sizeof verification->signer) == 0)
        return true;
    key.algorithm = jwt->algorithm;
    return verification->check_signature(&key, jwt->signed_part, jwt->signature);
}

static const char *find_signer(struct apply *apply, struct verification *verification, struct proof *proof)
{
    const struct jwt *jwt = &verification->jwt;
    struct key from = issuer_parts_key(proof->issuer, ISSUER_KEY);
    struct slice row_key;
    struct issuer_key key;
    size_t head = from.size, named = 0, tried = 0;
    while (row_next(apply, &from, head, &row_key, &issuer_key_record, &key)) {
        if (jwt->key_id.size && key.jwk.id.size && !slice_equal(jwt->key_id, key.jwk.id)) continue;
        named++;
        if (!jwk_verifies(&key.jwk, jwt->algorithm)) continue;
        if (tried++ == KEYS_TRIED_MAX)
            return "more than 4 keys could have signed the JWT; it needs a key ID (kid) that selects one";
        if (!is_signed_with(verification, key.jwk)) continue;
        row_key = slice_skip(row_key, head);
        CHECK(take_u64be(&row_key, &proof->key_id));
        proof->key_digest = slice_of(verification->signer.bytes, BLAKE2B_SHORT_SIZE);
        return NULL;
    }
    if (tried) return "the JWT's signature is invalid";
    if (named) return "the JWT's algorithm (alg) does not match the issuer's key";
    return "the JWT's key ID (kid) is not among the issuer's usable keys; if the issuer has rotated its "
           "keys, update them in /v1/auth/issuers";
}

static const char *match_bindings(struct apply *apply, const struct jwt *jwt, struct proof *proof)
{
    struct issuer issuer;
    struct buffer ids = {0}, digests = {0};
    struct arena scratch = {0};
    CHECK(issuer_load(apply, proof->issuer, &issuer));
    const struct issuer_binding *bindings = issuer.bindings.items;
    for (size_t i = 0; i < issuer.bindings.count; i++) {
        if (jwt_pattern_matches(bindings[i].claims, jwt->claims, bindings[i].scope_match == ISSUER_SCOPE_LIST,
                                &scratch)) {
            struct blake2b hash = issuer_binding_hash(&issuer, &bindings[i]);
            buffer_add_u64be(&ids, issuer_binding_id(&issuer, &bindings[i]));
            buffer_add(&digests, hash.bytes, BLAKE2B_SHORT_SIZE);
        }
        arena_reset(&scratch);
    }
    proof->binding_ids = arena_copy(apply->arena, buffer_slice(&ids));
    proof->binding_digests = arena_copy(apply->arena, buffer_slice(&digests));
    buffer_free(&ids);
    buffer_free(&digests);
    arena_free(&scratch);
    return proof->binding_ids.size > MATCHES_MAX * sizeof(uint64_t)
               ? "the JWT matches more than 100 bindings of its issuer"
               : NULL;
}

static const char *make_proof(struct apply *apply, struct slice text, struct verification *verification,
                              struct proof *proof)
{
    struct jwt *jwt = &verification->jwt;
    const char *refusal = jwt_parse(text, apply->arena, jwt);
    if (!refusal) refusal = find_issuer(apply, jwt, &verification->issuer);
    if (refusal) return refusal;
    uint64_t now_ms = wall_time_ms(apply);
    if (now_ms >= jwt->expires_ms) return ISSUER_JWT_EXPIRED;
    if (jwt->not_before_ms > now_ms + NOT_BEFORE_SKEW_MS)
        return "the JWT is not valid yet (nbf); check the clocks of its issuer and of this node";
    proof->issuer = verification->issuer.name;
    proof->subject = jwt->subject;
    proof->expires_ms = jwt->expires_ms;
    refusal = find_signer(apply, verification, proof);
    return refusal ? refusal : match_bindings(apply, jwt, proof);
}

struct issuer_verdict issuer_verify(struct apply *apply, struct slice text,
                                    const struct blake2b *known_signer,
                                    issuer_signature_check *check_signature)
{
    struct verification verification = {.known_signer = known_signer, .check_signature = check_signature};
    struct proof proof = {0};
    struct issuer_verdict verdict = {.refusal = make_proof(apply, text, &verification, &proof)};
    if (verdict.refusal) return verdict;
    struct buffer bytes = {0};
    record_encode_at(&proof_record, &proof, apply->level, &bytes);
    verdict.proof = arena_copy(apply->arena, buffer_slice(&bytes));
    verdict.signer = verification.signer;
    buffer_free(&bytes);
    return verdict;
}

/* --- from a proof to an identity --- */

/* An ID only finds a row, because IDs can collide. Proofs and rows from below level 6 have no digest. */
static bool is_same_part(struct slice in_proof, struct slice in_row)
{
    return !in_proof.size || !in_row.size || slice_equal(in_proof, in_row);
}

static bool has_key(struct apply *apply, const struct proof *proof)
{
    struct key key = issuer_part_key(proof->issuer, ISSUER_KEY, proof->key_id);
    struct issuer_key row;
    return row_get(apply, key_slice(&key), &issuer_key_record, &row) &&
           is_same_part(proof->key_digest, row.digest);
}

static bool contains(const struct buffer *names, struct slice name)
{
    const struct slice *items = (const void *)names->data;
    for (size_t i = 0; i < names->size / sizeof *items; i++)
        if (slice_equal(items[i], name)) return true;
    return false;
}

static struct list policies_of(struct apply *apply, const struct proof *proof)
{
    struct buffer names = {0};
    struct issuer_binding binding;
    struct slice digests = proof->binding_digests;
    uint64_t id;
    for (struct slice ids = proof->binding_ids; take_u64be(&ids, &id);) {
        struct key key = issuer_part_key(proof->issuer, ISSUER_BINDING, id);
        struct slice digest = {0};
        if (digests.size && !take_bytes(&digests, BLAKE2B_SHORT_SIZE, &digest)) break;
        if (!row_get(apply, key_slice(&key), &issuer_binding_row_record, &binding) ||
            !is_same_part(digest, binding.digest))
            continue;
        const struct slice *policies = binding.policies.items;
        for (size_t i = 0; i < binding.policies.count; i++)
            if (!contains(&names, policies[i])) buffer_add(&names, &policies[i], sizeof *policies);
    }
    struct list list = {arena_alloc(apply->arena, names.size), names.size / sizeof(struct slice)};
    if (names.size) memcpy(list.items, names.data, names.size);
    buffer_free(&names);
    return list;
}

struct slice issuer_lasting_proof(struct apply *apply, struct slice encoded)
{
    struct proof proof;
    if (!record_decode(&proof_record, &proof, encoded, apply->arena) || proof.issuer.size > ISSUER_NAME_MAX)
        return (struct slice){0};
    struct buffer ids = {0}, digests = {0}, bytes = {0};
    for (uint64_t id; take_u64be(&proof.binding_ids, &id);) {
        struct key key = issuer_part_key(proof.issuer, ISSUER_BINDING, id);
        struct issuer_binding binding;
        struct slice digest = {0};
        if (proof.binding_digests.size && !take_bytes(&proof.binding_digests, BLAKE2B_SHORT_SIZE, &digest))
            break;
        if (!row_get(apply, key_slice(&key), &issuer_binding_row_record, &binding) ||
            !binding.lasting_configuration)
            continue;
        buffer_add_u64be(&ids, id);
        buffer_add_slice(&digests, digest);
    }
    proof.binding_ids = buffer_slice(&ids);
    proof.binding_digests = buffer_slice(&digests);
    if (ids.size) record_encode(&proof_record, &proof, &bytes);
    struct slice lasting = arena_copy(apply->arena, buffer_slice(&bytes));
    buffer_free(&ids);
    buffer_free(&digests);
    buffer_free(&bytes);
    return lasting;
}

struct issuer_identity issuer_resolve(struct apply *apply, struct slice encoded, bool refreshed)
{
    struct proof proof;
    if (!record_decode(&proof_record, &proof, encoded, apply->arena) || proof.issuer.size > ISSUER_NAME_MAX ||
        proof.subject.size > JWT_SUBJECT_MAX)
        return (struct issuer_identity){.refusal = "the JWT was not verified"};
    struct issuer_identity identity = {.name =
                                           arena_printf(apply->arena, ISSUER_IDENTITY_PREFIX "%.*s:%.*s",
                                                        SLICE_ARGS(proof.issuer), SLICE_ARGS(proof.subject)),
                                       .expires_ms = proof.expires_ms,
                                       .account = issuer_account(apply->rows, proof.issuer)};
    if (!refreshed && !has_key(apply, &proof))
        identity.refusal = "the JWT's issuer, or the key that signed it, is no longer trusted";
    else
        identity.policies = policies_of(apply, &proof);
    return identity;
}
