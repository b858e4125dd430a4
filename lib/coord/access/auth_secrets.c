#include "coord/access/auth_secrets.h"

#include "base/check.h"
#include "coord/access/auth.h"

enum { SECRETS_MAX = 100 };

static size_t count_of(const struct token_row *row)
{
    return row->secrets.count ? row->secrets.count : 1;
}

static struct token_secret secret_at(const struct token_row *row, size_t i)
{
    const struct token_secret *secrets = row->secrets.items;
    return row->secrets.count ? secrets[i] : (struct token_secret){.digest = row->digest};
}

static struct key timer_tag(struct slice name)
{
    struct key tag = {.size = 0};
    key_name(&tag, name);
    return tag;
}

/* Retires the secrets whose grace period has ended, and sets the timer for the next one. */
static void retire(struct apply *apply, struct slice name, struct token_row *row)
{
    struct token_secret *secrets = row->secrets.items;
    struct key tag = timer_tag(name);
    uint64_t next_ms = 0;
    for (size_t i = 0; i + 1 < row->secrets.count; i++) {
        secrets[i].retired |= secrets[i].until_ms <= apply->time_ms;
        if (!secrets[i].retired && (!next_ms || secrets[i].until_ms < next_ms)) next_ms = secrets[i].until_ms;
    }
    timer_move(apply, &row->retire_ms, next_ms, AUTH_CODE, key_slice(&tag));
}

struct slice secrets_rotate(struct apply *apply, struct slice name, struct token_row *row,
                            struct slice digest, uint64_t grace_ms)
{
    if (digest.size != ACCESS_DIGEST_SIZE)
        return SLICE("a token cannot be rotated in a transaction; send a separate request");
    struct key credential = key_with(KEY_CREDENTIAL, digest);
    if (rows_has(apply->rows, key_slice(&credential)))
        return SLICE("the new secret is already in use; send the request again");
    size_t before = count_of(row), count = 0;
    bool full = before == SECRETS_MAX;
    if (full && grace_ms && !secret_at(row, 1).retired)
        return SLICE(
            "too many old secrets of this token are still valid; wait for their grace periods to end, "
            "or rotate with grace=0");
    struct token_secret *secrets = arena_alloc(apply->arena, (before + 1) * sizeof *secrets);
    uint64_t until_ms = apply->time_ms + grace_ms;
    for (size_t i = 0; i < before; i++) {
        struct token_secret secret = secret_at(row, i);
        struct key old = key_with(KEY_CREDENTIAL, secret.digest);
        if (!secret.until_ms || secret.until_ms > until_ms) secret.until_ms = until_ms;
        if (full && i == 1)
            CHECK(rows_delete(apply->rows, key_slice(&old)));
        else
            secrets[count++] = secret;
    }
    secrets[count++] = (struct token_secret){.digest = digest};
    rows_put(apply->rows, key_slice(&credential), name);
    row->secrets = (struct list){secrets, count};
    retire(apply, name, row);
    return (struct slice){0};
}

uint64_t secrets_grace_end_ms(const struct token_row *row)
{
    if (row->secrets.count < 2) return 0;
    /* No older secret stays valid for longer than this one. */
    struct token_secret previous = secret_at(row, row->secrets.count - 2);
    return previous.retired ? 0 : previous.until_ms;
}

bool secrets_timer(struct apply *apply, uint64_t at_ms, struct slice tag)
{
    if (tag.data[tag.size - 1] != 0) return false;
    struct slice name = slice_of(tag.data, tag.size - 1);
    struct key key = key_with(KEY_TOKEN, name);
    struct token_row row;
    CHECK(row_get(apply, key_slice(&key), &token_row_record, &row) && row.retire_ms == at_ms);
    retire(apply, name, &row);
    row_put(apply, key_slice(&key), &token_row_record, &row);
    access_changed(apply);
    return true;
}

void secrets_delete(struct apply *apply, struct slice name, const struct token_row *row)
{
    struct key tag = timer_tag(name);
    for (size_t i = 0; i < count_of(row); i++) {
        struct key credential = key_with(KEY_CREDENTIAL, secret_at(row, i).digest);
        CHECK(rows_delete(apply->rows, key_slice(&credential)));
    }
    if (row->retire_ms) timer_clear(apply, row->retire_ms, AUTH_CODE, key_slice(&tag));
}

size_t secrets_check(struct rows *rows, struct slice name, const struct token_row *row)
{
    struct slice value;
    CHECK(slice_equal(secret_at(row, 0).digest, row->digest) && !secret_at(row, count_of(row) - 1).until_ms);
    CHECK(!row->retire_ms == !secrets_grace_end_ms(row));
    for (size_t i = 0; i < count_of(row); i++) {
        struct key credential = key_with(KEY_CREDENTIAL, secret_at(row, i).digest);
        CHECK(rows_get(rows, key_slice(&credential), &value) && slice_equal(value, name));
    }
    return count_of(row);
}
