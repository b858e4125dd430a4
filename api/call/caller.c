#include "api/call/caller.h"

#include "base/check.h"
#include "base/memory.h"
#include "coord/journal/journal.h"

#include <openssl/crypto.h>
#include <openssl/rand.h>
#include <openssl/sha.h>
#include <pthread.h>
#include <strings.h>

enum { SECRET_SIZE = 32, REASON_MAX = 255 };
#define SECRET_PREFIX "coordd_" /* The prefix lets secret scanners recognize a leaked token. */

struct admin {
    pthread_rwlock_t lock;
    struct digests {
        size_t count;
        uint8_t list[ADMIN_TOKENS_MAX][SHA256_DIGEST_LENGTH];
    } tokens, metrics_tokens;
};

struct admin *admin_new(void)
{
    struct admin *admin = memory_new(sizeof *admin);
    CHECK(pthread_rwlock_init(&admin->lock, NULL) == 0);
    return admin;
}

void admin_free(struct admin *admin)
{
    pthread_rwlock_destroy(&admin->lock);
    free(admin);
}

static bool has_digest(const struct digests *digests, const uint8_t *digest)
{
    bool found = false;
    for (size_t i = 0; i < digests->count; i++)
        found |= CRYPTO_memcmp(digest, digests->list[i], SHA256_DIGEST_LENGTH) == 0;
    return found;
}

static void set_digests(struct admin *admin, struct digests *digests,
                        const struct slice tokens[ADMIN_TOKENS_MAX])
{
    struct digests next = {0};
    for (size_t i = 0; i < ADMIN_TOKENS_MAX; i++)
        if (tokens[i].size) SHA256(tokens[i].data, tokens[i].size, next.list[next.count++]);
    pthread_rwlock_wrlock(&admin->lock);
    *digests = next;
    pthread_rwlock_unlock(&admin->lock);
}

void admin_set(struct admin *admin, const struct slice tokens[ADMIN_TOKENS_MAX])
{
    set_digests(admin, &admin->tokens, tokens);
}

void admin_set_metrics_tokens(struct admin *admin, const struct slice tokens[ADMIN_TOKENS_MAX])
{
    set_digests(admin, &admin->metrics_tokens, tokens);
}

static bool is_among(struct admin *admin, const struct digests *digests, const uint8_t *digest)
{
    pthread_rwlock_rdlock(&admin->lock);
    bool is = has_digest(digests, digest);
    pthread_rwlock_unlock(&admin->lock);
    return is;
}

struct admin_ids admin_ids(struct admin *admin)
{
    struct admin_ids ids = {.size = 0};
    pthread_rwlock_rdlock(&admin->lock);
    for (size_t i = 0; i < admin->tokens.count; i++, ids.size += ADMIN_ID_SIZE)
        memcpy(ids.bytes + ids.size, admin->tokens.list[i], ADMIN_ID_SIZE);
    pthread_rwlock_unlock(&admin->lock);
    return ids;
}

static struct slice digest_of(struct slice token, struct arena *arena)
{
    uint8_t *digest = arena_alloc(arena, SHA256_DIGEST_LENGTH);
    SHA256(token.data, token.size, digest);
    return slice_of(digest, SHA256_DIGEST_LENGTH);
}

const struct caller *caller_of(struct slice authorization, struct slice certificate, struct admin *admin,
                               struct digest_cache *cache, struct arena *arena)
{
    static const struct caller anonymous;
    static const struct caller unknown = {
        .kind = CALLER_TOKEN, .refusal = "the Authorization header must have the form \"Bearer TOKEN\""};
    struct slice token = authorization;
    if (!token.data && !certificate.size) return &anonymous;
    struct caller *caller = arena_alloc(arena, sizeof *caller);
    if (!token.data) {
        *caller = (struct caller){.kind = CALLER_CERTIFICATE, .key = arena_copy(arena, certificate)};
        return caller;
    }
    if (token.size < 7 || strncasecmp((const char *)token.data, "bearer ", 7) != 0) return &unknown;
    while (token.size && token.data[0] != ' ') token = slice_skip(token, 1);
    while (token.size && token.data[0] == ' ') token = slice_skip(token, 1);
    uint8_t *digest = arena_alloc(arena, ACCESS_DIGEST_SIZE);
    digest_cache_hash(cache, token, digest);
    *caller = is_among(admin, &admin->tokens, digest)
                  ? (struct caller){.kind = CALLER_ADMIN, .key = slice_of(digest, ADMIN_ID_SIZE)}
                  : (struct caller){.kind = CALLER_TOKEN, .key = slice_of(digest, ACCESS_DIGEST_SIZE)};
    /* The access tokens that coordd creates have no dots. */
    if (caller->kind == CALLER_TOKEN && token.size && memchr(token.data, '.', token.size))
        caller->jwt = arena_copy(arena, token);
    return caller;
}

const struct caller *caller_for_metrics(const struct caller *caller, struct admin *admin)
{
    static const struct caller server = {.kind = CALLER_ADMIN};
    bool has_token = caller && caller->kind == CALLER_TOKEN && caller->key.size == ACCESS_DIGEST_SIZE;
    return has_token && is_among(admin, &admin->metrics_tokens, caller->key.data) ? &server : caller;
}

const struct caller *caller_of_sasl(struct slice name, struct slice certificate, struct arena *arena)
{
    struct caller *caller = arena_alloc(arena, sizeof *caller);
    size_t size = name.size + 1 + certificate.size;
    uint8_t *key = arena_alloc(arena, size);
    memcpy(key, name.data, name.size);
    if (certificate.size) memcpy(key + name.size + 1, certificate.data, certificate.size);
    *caller = (struct caller){.kind = CALLER_SASL, .key = slice_of(key, size)};
    return caller;
}

/* A name uses a different part of its digest, because any client can send that name as a token. */
uint64_t caller_number(const struct caller *caller, struct digest_cache *cache)
{
    uint8_t digest[ACCESS_DIGEST_SIZE];
    uint64_t number;
    struct slice key = caller->key;
    if (caller->kind == CALLER_SASL) slice_take_until(&key, 0); /* The name in its certificate remains. */
    if (!key.size) return 0;
    if (caller->kind == CALLER_CERTIFICATE || caller->kind == CALLER_SASL) {
        digest_cache_hash(cache, key, digest);
        memcpy(&number, digest + sizeof number, sizeof number);
    } else {
        CHECK(caller->kind != CALLER_JWT && caller->key.size >= sizeof number);
        memcpy(&number, caller->key.data, sizeof number);
    }
    return number ? number : 1;
}

static struct slice hexadecimal(const uint8_t *bytes, size_t size, const char *prefix, struct arena *arena)
{
    struct buffer text = {0};
    buffer_add_text(&text, prefix);
    for (size_t i = 0; i < size; i++) buffer_printf(&text, "%02x", bytes[i]);
    struct slice copy = arena_copy(arena, buffer_slice(&text));
    buffer_free(&text);
    return copy;
}

static struct slice random_text(size_t size, const char *prefix, struct arena *arena)
{
    uint8_t bytes[SECRET_SIZE];
    CHECK(size <= sizeof bytes && RAND_bytes(bytes, (int)size) == 1);
    struct slice text = hexadecimal(bytes, size, prefix, arena);
    OPENSSL_cleanse(bytes, sizeof bytes);
    return text;
}

struct slice trace_id_of(struct slice parent, struct arena *arena)
{
    bool valid = parent.size >= TRACE_SIZE && parent.data[2] == '-' && parent.data[35] == '-', zeros = true;
    for (size_t i = 3; valid && i < 35; i++) {
        valid = hex_value(parent.data[i]) >= 0;
        zeros &= parent.data[i] == '0';
    }
    return valid && !zeros ? arena_copy(arena, slice_of(parent.data + 3, 32)) : (struct slice){0};
}

/* Returns at most REASON_MAX bytes of UTF-8, with a question mark for each control character. A header that
 * is not UTF-8 is read as ISO 8859-1, which browsers and Python send. */
static struct slice reason_of(struct slice header, struct arena *arena)
{
    uint8_t *bytes = arena_alloc(arena, REASON_MAX + 1);
    bool latin1 = !utf8_valid(header);
    size_t size = 0;
    for (size_t i = 0; i < header.size && size < REASON_MAX; i++) {
        uint8_t byte = header.data[i];
        bool c1 = latin1 ? byte >= 0x80 && byte < 0xa0 : byte == 0xc2 && header.data[i + 1] < 0xa0;
        if (c1 || byte < ' ' || byte == 0x7f) {
            bytes[size++] = '?';
            i += c1 && !latin1;
        } else if (latin1 && byte >= 0x80) {
            bytes[size++] = (uint8_t)(0xc0 | byte >> 6);
            bytes[size++] = (uint8_t)(0x80 | (byte & 0x3f));
        } else {
            bytes[size++] = byte;
        }
    }
    return slice_of(bytes, utf8_size(slice_of(bytes, size < REASON_MAX ? size : REASON_MAX)));
}

const struct caller *caller_for_audit(const struct caller *caller, struct slice trace, struct slice reason,
                                      struct slice address, struct arena *arena)
{
    struct caller *copy = arena_alloc(arena, sizeof *copy);
    *copy = *caller;
    copy->address = address;
    copy->request = trace_id_of(trace, arena);
    if (!copy->request.size) copy->request = random_text(16, "", arena);
    if (reason.size) copy->reason = reason_of(reason, arena);
    if (!journal_is_reason(copy->reason)) copy->reason = (struct slice){0};
    return copy;
}

void secret_make(struct arena *arena, struct slice *token, struct slice *digest)
{
    *token = random_text(SECRET_SIZE, SECRET_PREFIX, arena);
    *digest = digest_of(*token, arena);
}
