/* Stores issuers, and keeps their index rows consistent with them. */
#include "coord/issuer/issuer.h"

#include "base/check.h"
#include "base/hash.h"
#include "base/json_read.h"
#include "coord/access/access.h"
#include "coord/budget.h"
#include "coord/level.h"

enum { CLAIMS_MAX = 4096, BUDGET_INDEX_ROW = 10 };

static const char *const scope_matches[] = {"exact", "list", NULL};
static const struct field binding_fields[] = {
    FIELD(1, JSON, issuer_binding, claims, "claims", .flags = FIELD_REQUIRED, .max = CLAIMS_MAX,
          .about = "An object with the claims that a JWT must have. A string that ends in * matches by "
                   "prefix. A nested object matches claims inside an object. Types must agree, so a string "
                   "does not match a boolean. Scopes that are separated by spaces are all required."),
    FIELD(2, TEXTS, issuer_binding, policies, "policies", .flags = FIELD_REQUIRED, .min = 1,
          .max = ACCESS_POLICIES_MAX, .about = "The policies that a matching JWT receives."),
    FIELD(3, CHOICE, issuer_binding, scope_match, "scope_match", .choices = scope_matches, .level = 6,
          .about = "How the claims `scope` and `scp` match. `list` splits them at spaces, so that the JWT "
                   "may have further scopes, and `exact` compares the whole string. If omitted, it is `list` "
                   "for a new binding, and an existing binding with the same `claims` keeps its value."),
    FIELD(4, BOOL, issuer_binding, lasting_configuration, "lasting_configuration", .level = 8,
          .about = "Whether schedules, `dead_letter` settings and `on_expire` operations keep this binding's "
                   "policies after the JWT that set them has expired or its signing key was removed."),
};
const struct record issuer_binding_record = RECORD("issuer_binding", issuer_binding, binding_fields);

static const struct field binding_row_fields[] = {
    FIELD(2, TEXTS, issuer_binding, policies, "policies"),
    FIELD(3, BYTES, issuer_binding, digest, "digest", .level = 6),
    FIELD(4, BOOL, issuer_binding, lasting_configuration, "lasting_configuration", .level = 8),
};
const struct record issuer_binding_row_record =
    RECORD("issuer_binding_row", issuer_binding, binding_row_fields);

static const struct field key_fields[] = {
    FIELD(1, TEXT, issuer_key, jwk.id, "kid"),
    FIELD(2, UINT, issuer_key, jwk.algorithm, "algorithm"),
    FIELD(3, BYTES, issuer_key, jwk.material, "material"),
    FIELD(4, UINT, issuer_key, jwk.exponent, "exponent"),
    FIELD(5, BOOL, issuer_key, jwk.any_rsa, "any_rsa", .level = 6),
    FIELD(6, BYTES, issuer_key, digest, "digest", .level = 6),
};
const struct record issuer_key_record = RECORD("issuer_key", issuer_key, key_fields);

static const struct field address_fields[] = {
    FIELD(1, TEXT, issuer_address, name, "name"),
    FIELD(2, TEXT, issuer_address, issuer, "issuer"),
    FIELD(3, TEXT, issuer_address, audience, "audience"),
    FIELD(4, UINT, issuer_address, since, "since"),
};
const struct record issuer_address_record = RECORD("issuer_address", issuer_address, address_fields);

static const struct field row_fields[] = {
    FIELD(1, TEXT, issuer, issuer, "issuer"),
    FIELD(2, TEXT, issuer, audience, "audience"),
    FIELD(3, JSON, issuer, keys, "keys"),
    FIELD(4, LIST, issuer, bindings, "bindings", .record = &issuer_binding_record),
    FIELD(5, UINT, issuer, revision, "revision"),
    FIELD(6, UINT, issuer, support, "support", .level = 6),
};
static const struct record row_record = RECORD("issuer_row", issuer, row_fields);

/* --- IDs and row keys --- */

static uint64_t hash_field(uint64_t hash, struct slice bytes)
{
    return hash_byte(hash_bytes(hash, bytes), 0);
}

static uint64_t hash_address(const struct issuer *issuer)
{
    return hash_field(hash_field(HASH_BEGIN, issuer->issuer), issuer->audience);
}

/* Later fields are left out, so that a key keeps its ID and its hash when it is stored again. */
static void encode_key(const struct jwk *key, struct buffer *out)
{
    record_encode_at(&issuer_key_record, &(struct issuer_key){.jwk = *key}, ISSUER_LEVEL, out);
}

static uint64_t key_id(const struct issuer *issuer, const struct jwk *key)
{
    struct buffer bytes = {0};
    encode_key(key, &bytes);
    uint64_t id = hash_bytes(hash_address(issuer), buffer_slice(&bytes));
    buffer_free(&bytes);
    return id | 1;
}

uint64_t issuer_binding_id(const struct issuer *issuer, const struct issuer_binding *binding)
{
    struct buffer text = {0};
    uint64_t id = hash_bytes(hash_address(issuer), json_shortest(binding->claims, &text));
    buffer_free(&text);
    return id | 1;
}

/* Frees `part`. The appended strings contain no zero byte, so different inputs cannot give the same bytes. */
static struct blake2b hash_with_issuer(const struct issuer *issuer, struct buffer *part)
{
    const struct slice fields[] = {issuer->name, issuer->issuer, issuer->audience};
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++) {
        buffer_add_byte(part, 0);
        buffer_add_slice(part, fields[i]);
    }
    struct blake2b hash = blake2b(buffer_slice(part));
    buffer_free(part);
    return hash;
}

struct blake2b issuer_key_hash(const struct issuer *issuer, const struct jwk *key)
{
    struct buffer bytes = {0};
    encode_key(key, &bytes);
    return hash_with_issuer(issuer, &bytes);
}

struct blake2b issuer_binding_hash(const struct issuer *issuer, const struct issuer_binding *binding)
{
    struct buffer text = {0}, bytes = {0};
    buffer_add_byte(&bytes, binding->scope_match == ISSUER_SCOPE_LIST);
    buffer_add_slice(&bytes, json_shortest(binding->claims, &text));
    buffer_free(&text);
    return hash_with_issuer(issuer, &bytes);
}

static struct key index_key(uint8_t kind)
{
    struct key key = key_of(KEY_ISSUER_INDEX);
    key_byte(&key, kind);
    return key;
}

struct key issuer_addresses_key(struct slice issuer)
{
    struct key key = index_key('a');
    key_number(&key, hash_bytes(HASH_BEGIN, issuer));
    return key;
}

struct key issuer_address_key(struct slice issuer, struct slice audience)
{
    struct key key = issuer_addresses_key(issuer);
    key_number(&key, hash_bytes(HASH_BEGIN, audience));
    return key;
}

struct key issuer_parts_key(struct slice name, enum issuer_part part)
{
    struct key key = index_key('p');
    key_name(&key, name);
    key_byte(&key, (uint8_t)part);
    return key;
}

struct key issuer_part_key(struct slice name, enum issuer_part part, uint64_t id)
{
    struct key key = issuer_parts_key(name, part);
    key_number(&key, id);
    return key;
}

static struct key account_key(struct slice name)
{
    struct key key = index_key('o');
    key_bytes(&key, name);
    return key;
}

/* --- reading and writing --- */

uint64_t issuer_account(struct rows *rows, struct slice name)
{
    struct key key = account_key(name);
    return rows_number(rows, key_slice(&key));
}

static void store_account(struct apply *apply, struct slice name)
{
    struct key key = account_key(name);
    uint64_t account = access_inherited_account(apply);
    if (!account) account = access_account_of(access_path(apply->arena, ISSUER_IDENTITY_PREFIX, name));
    rows_set_number(apply->rows, key_slice(&key), account);
}

uint64_t issuers_revision(struct rows *rows)
{
    struct key key = index_key('r');
    return rows_number(rows, key_slice(&key));
}

static void note_change(struct apply *apply)
{
    struct key key = index_key('r');
    rows_set_number(apply->rows, key_slice(&key), apply->index);
    access_changed(apply);
}

bool issuer_load(struct apply *apply, struct slice name, struct issuer *issuer)
{
    struct key key = key_with(KEY_ISSUER, name);
    if (!row_get(apply, key_slice(&key), &row_record, issuer)) return false;
    issuer->name = name;
    return true;
}

static void remove_parts(struct apply *apply, struct slice name, enum issuer_part part)
{
    struct key from = issuer_parts_key(name, part);
    struct slice key, value;
    for (size_t head = from.size; rows_next(apply->rows, &from, head, &key, &value);) {
        rows_delete(apply->rows, arena_copy(apply->arena, key));
        budget_spend(apply, BUDGET_INDEX_ROW);
    }
}

bool issuer_remove(struct apply *apply, struct slice name)
{
    struct issuer issuer;
    if (!issuer_load(apply, name, &issuer)) return false;
    struct key key = key_with(KEY_ISSUER, name), address = issuer_address_key(issuer.issuer, issuer.audience);
    CHECK(rows_delete(apply->rows, key_slice(&key)) && rows_delete(apply->rows, key_slice(&address)));
    key = account_key(name);
    rows_delete(apply->rows, key_slice(&key));
    remove_parts(apply, name, ISSUER_KEY);
    remove_parts(apply, name, ISSUER_BINDING);
    budget_spend(apply, BUDGET_OPERATION);
    note_change(apply);
    return true;
}

void issuer_store(struct apply *apply, const struct issuer *issuer, const struct jwks *jwks)
{
    const struct issuer_binding *bindings = issuer->bindings.items;
    struct key key = issuer_address_key(issuer->issuer, issuer->audience);
    struct issuer_address address;
    if (!row_get(apply, key_slice(&key), &issuer_address_record, &address)) address.since = apply->index;
    address = (struct issuer_address){issuer->name, issuer->issuer, issuer->audience, address.since};
    issuer_remove(apply, issuer->name);
    row_put(apply, key_slice(&key), &issuer_address_record, &address);
    store_account(apply, issuer->name);

    struct issuer row = *issuer;
    row.revision = apply->index;
    key = key_with(KEY_ISSUER, issuer->name);
    row_put(apply, key_slice(&key), &row_record, &row);
    for (size_t i = 0; i < jwks->count; i++) {
        if (!jwks->keys[i].algorithm) continue;
        key = issuer_part_key(issuer->name, ISSUER_KEY, key_id(issuer, &jwks->keys[i]));
        struct blake2b hash = issuer_key_hash(issuer, &jwks->keys[i]);
        row_put(apply, key_slice(&key), &issuer_key_record,
                &(struct issuer_key){jwks->keys[i], slice_of(hash.bytes, BLAKE2B_SHORT_SIZE)});
    }
    for (size_t i = 0; i < issuer->bindings.count; i++) {
        key = issuer_part_key(issuer->name, ISSUER_BINDING, issuer_binding_id(issuer, &bindings[i]));
        struct blake2b hash = issuer_binding_hash(issuer, &bindings[i]);
        row_put(apply, key_slice(&key), &issuer_binding_row_record,
                &(struct issuer_binding){.policies = bindings[i].policies,
                                         .lasting_configuration = bindings[i].lasting_configuration,
                                         .digest = slice_of(hash.bytes, BLAKE2B_SHORT_SIZE)});
    }
    budget_spend(apply, BUDGET_OPERATION + BUDGET_INDEX_ROW * (jwks->count + issuer->bindings.count));
    note_change(apply);
}

/* --- invariants --- */

/* Checks that the index has the address, the account, at least one key and all bindings of every issuer,
 * and nothing else. */
void issuers_check(struct rows *rows, struct arena *arena)
{
    struct apply apply = {.rows = rows, .arena = arena};
    struct key from = key_of(KEY_ISSUER);
    struct slice key, value;
    size_t issuers = 0, parts = 0;
    for (; rows_next(rows, &from, 1, &key, &value); issuers++) {
        struct issuer issuer;
        struct issuer_address address;
        CHECK(issuer_load(&apply, arena_copy(arena, slice_skip(key, 1)), &issuer));
        struct key address_key = issuer_address_key(issuer.issuer, issuer.audience);
        CHECK(row_get(&apply, key_slice(&address_key), &issuer_address_record, &address));
        CHECK(slice_equal(address.name, issuer.name) && issuer.revision <= issuers_revision(rows));
        size_t keys = rows_count(rows, issuer_parts_key(issuer.name, ISSUER_KEY));
        CHECK(keys &&
              rows_count(rows, issuer_parts_key(issuer.name, ISSUER_BINDING)) == issuer.bindings.count);
        parts += keys + issuer.bindings.count;
    }
    CHECK(rows_count(rows, index_key('a')) == issuers && rows_count(rows, index_key('p')) == parts);
    CHECK(rows_count(rows, index_key('o')) == issuers);
}
