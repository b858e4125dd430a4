/* See storage_quota.h and quota_rows.h. */
#include "coord/object/quota_rows.h"

#include "coord/object/storage_space.h"
#include "coord/operation_errors.h"

static const struct field range_fields[] = {
    FIELD(1, BYTES, quota_range, quota, "quota"),
    FIELD(2, BYTES, quota_range, to, "to"),
    FIELD(3, BYTES, quota_range, counted_to, "counted_to"),
};
const struct record quota_range_record = RECORD("quota_range", quota_range, range_fields);

enum { QUOTA_VITAL_BYTES = 64 << 20, QUOTA_OTHER_BYTES = 1 << 20 };

const uint8_t quota_count_key[] = {KEY_USAGE};

/* --- rows --- */

struct slice quota_use_key(struct long_key *key, struct slice name)
{
    long_key_of(key, KEY_USAGE);
    long_key_byte(key, USAGE_OF_QUOTA);
    return long_key_bytes(key, name);
}

struct storage_quota_use quota_use_of(struct rows *rows, struct slice name)
{
    struct storage_quota_use use = {.name = name};
    struct long_key key;
    struct slice value;
    CHECK(rows_get(rows, quota_use_key(&key, name), &value) && take_u64le(&value, &use.bytes) &&
          take_u64le(&value, &use.max_bytes));
    use.level_6 = !take_u64le(&value, &use.evictable);
    uint64_t flag;
    use.evicting = take_u64le(&value, &flag) && flag;
    if (value.size) CHECK(take_u64le(&value, &use.retained));
    use.on_root = take_u64le(&value, &use.objects);
    return use;
}

void quota_use_put(struct rows *rows, const struct storage_quota_use *use)
{
    const uint64_t value[] = {use->bytes,    use->max_bytes, use->evictable,
                              use->evicting, use->retained,  use->objects};
    size_t count = use->level_6 ? 2 : 4;
    if (use->retained) count = 5;
    if (use->on_root) count = 6;
    struct long_key key;
    CHECK(use->evictable + use->retained <= use->bytes);
    rows_put(rows, quota_use_key(&key, use->name), slice_of(value, count * sizeof *value));
}

bool storage_quota_next(struct apply *apply, struct storage_quota_use *use)
{
    struct long_key from;
    struct slice key, value;
    quota_use_key(&from, use->name);
    long_key_byte(&from, 0);
    if (!rows_next_long(apply->rows, &from, 2, &key, &value)) return false;
    *use = quota_use_of(apply->rows, arena_copy(apply->arena, slice_skip(key, 2)));
    return true;
}

bool quota_previous_range(struct rows *rows, struct slice *key, struct quota_range *range)
{
    struct slice value;
    if (!rows_seek_back(rows, *key, key, &value) || key->size == 1) return false;
    CHECK(record_decode(&quota_range_record, range, value, NULL));
    return true;
}

static bool quotas_exist(struct apply *apply)
{
    if (!apply->quota.none) apply->quota.none = !rows_has(apply->rows, slice_of(quota_count_key, 1));
    return !apply->quota.none;
}

struct storage_quota storage_quota_of(struct apply *apply, const char *parent, struct slice name)
{
    if (!quotas_exist(apply)) return (struct storage_quota){0};
    struct long_key at;
    struct quota_range range;
    long_key_with(&at, KEY_USAGE, slice_text(parent));
    struct slice path = slice_skip(long_key_bytes(&at, name), 1), key = long_key_byte(&at, 0);
    if (!quota_previous_range(apply->rows, &key, &range) || slice_compare(path, range.to) >= 0)
        return (struct storage_quota){0};
    return (struct storage_quota){quota_use_of(apply->rows, arena_copy(apply->arena, range.quota)),
                                  slice_compare(path, range.counted_to) < 0};
}

static uint64_t limit_with_reserve(const struct storage_quota_use *use)
{
    return 2 * use->max_bytes + use->retained;
}

bool storage_quota_has_reserve(const struct storage_quota_use *use)
{
    return storage_quota_live(use) <= limit_with_reserve(use);
}

/* --- trials --- */

struct tried_quota {
    struct tried_quota *next;
    struct storage_quota_use before;
    bool exceeded; /* A write would have been rejected outside the trial. */
};

static struct tried_quota *add_to_trial(struct apply *apply, const struct storage_quota_use *use)
{
    struct quota_trial *trial = apply->quota.trial;
    for (struct tried_quota *tried = trial->quotas; tried; tried = tried->next)
        if (slice_equal(tried->before.name, use->name)) return tried;
    struct tried_quota *added = arena_alloc(&trial->arena, sizeof *added);
    *added = (struct tried_quota){.next = trial->quotas, .before = *use};
    added->before.name = arena_copy(&trial->arena, use->name);
    return trial->quotas = added;
}

bool storage_quota_trial_passes(struct apply *apply, const struct quota_trial *trial)
{
    for (const struct tried_quota *tried = trial->quotas; tried; tried = tried->next) {
        struct long_key key;
        if (!tried->exceeded || !rows_has(apply->rows, quota_use_key(&key, tried->before.name))) continue;
        struct storage_quota_use use = quota_use_of(apply->rows, tried->before.name);
        uint64_t limit = trial->finishes_work ? limit_with_reserve(&use) : use.max_bytes;
        uint64_t live = storage_quota_live(&use);
        uint64_t finished = trial->finishes_work && use.retained > tried->before.retained
                                ? use.retained - tried->before.retained
                                : 0;
        if (live > limit && live > storage_quota_live(&tried->before) + finished) return false;
    }
    return true;
}

/* --- counting --- */

/* The counter is read again, because another object of the quota may have changed in the meantime. A result
 * alone starts no eviction, because its client has yet to read it. */
void storage_quota_count(struct apply *apply, const struct storage_quota *quota, struct storage_change change)
{
    if (!quota->counts_object) return;
    struct storage_quota_use use = quota_use_of(apply->rows, quota->use.name);
    if (apply->quota.trial) add_to_trial(apply, &use);
    use.bytes += change.bytes;
    use.evictable += change.evictable;
    use.retained += change.retained;
    if (use.on_root) use.objects += change.objects;
    bool needs_space =
        (int64_t)(change.bytes - change.evictable - change.retained) > 0 && use.bytes > use.max_bytes;
    if (needs_space && use.evictable && !use.evicting) {
        use.evicting = true;
        work_defer(apply, USAGE_CODE,
                   arena_printf(apply->arena, "%c%.*s", USAGE_EVICT, SLICE_ARGS(use.name)));
    }
    quota_use_put(apply->rows, &use);
}

static uint64_t stored_bytes(struct apply *apply, const struct storage_space *space, struct slice key)
{
    struct slice value;
    return rows_get(apply->rows, key, &value) ? storage_row_bytes(space, key, value) : 0;
}

void storage_quota_count_row(struct apply *apply, struct slice key, const struct slice *value)
{
    const struct storage_space *space = quotas_exist(apply) ? storage_space_of_row(key) : NULL;
    if (!space) return;
    uint64_t change = (value ? storage_row_bytes(space, key, *value) : 0) - stored_bytes(apply, space, key);
    if (!change) return;
    struct storage_quota quota = storage_quota_of(apply, space->parent, storage_row_name(space, key));
    if (!quota.use.level_6)
        storage_quota_count(apply, &quota,
                            (struct storage_change){.bytes = change, .objects = space->is_data ? 0 : change});
}

/* --- admission --- */

static struct slice excess_over(struct apply *apply, const struct storage_quota_use *use, uint64_t limit,
                                uint64_t growth)
{
    if (!use->name.size || storage_quota_live(use) + growth <= limit || apply->quota.exempt)
        return (struct slice){0};
    if (apply->quota.trial) {
        add_to_trial(apply, use)->exceeded = true;
        return (struct slice){0};
    }
    return arena_printf(apply->arena,
                        "the storage quota %.*s allows %llu bytes, of which %llu are used, and this write "
                        "needs %llu more; %s, or raise the quota's max_bytes",
                        SLICE_ARGS(use->name), (unsigned long long)use->max_bytes,
                        (unsigned long long)storage_quota_live(use), (unsigned long long)growth,
                        use->level_6 ? "delete keys, purge tasks" : "delete data in its paths");
}

struct slice storage_quota_excess(struct apply *apply, const struct storage_quota *quota, uint64_t before,
                                  uint64_t after)
{
    return after > before ? excess_over(apply, &quota->use, quota->use.max_bytes, after - before)
                          : (struct slice){0};
}

/* Estimates the growth from the size of the request. A small change of an existing object is always admitted,
 * so that a counter still counts and a queue can be paused. */
static uint64_t growth_of(struct apply *apply, const struct storage_space *space, struct slice name,
                          const struct operation *operation, const void *args)
{
    enum { SMALL_BYTES = 1024 };
    if (!space->kind) return STORAGE_ROW_BYTES;
    struct long_key key;
    struct buffer request = {0};
    record_encode_at(operation->args, args, apply->level, &request);
    uint64_t after = STORAGE_ROW_BYTES + (space->counts_itself ? 0 : request.size);
    uint64_t before = stored_bytes(apply, space, long_key_with(&key, space->kind, name));
    buffer_free(&request);
    return after <= before || (before && after <= SMALL_BYTES) ? 0 : after - before;
}

/* A quota on all paths is meant to limit data, so keys and tasks must not use up the space for coordination. */
static bool fits_allowance(const struct storage_quota_use *use, const struct storage_space *space,
                           uint64_t growth)
{
    if (!use->on_root || space->counts_itself || space->is_data) return false;
    bool vital = space->uses_reserve || space->kind == KEY_COUNTER;
    return use->objects + growth <= use->max_bytes + (vital ? QUOTA_VITAL_BYTES : QUOTA_OTHER_BYTES);
}

static struct slice excess_at(struct apply *apply, struct slice path, const struct operation *operation,
                              const void *args, bool runs_later)
{
    const struct storage_space *space = storage_space_of_path(path);
    if (!space) return (struct slice){0};
    struct slice name = slice_skip(path, strlen(space->parent));
    struct storage_quota_use use = storage_quota_of(apply, space->parent, name).use;
    if (!use.name.size || use.level_6) return (struct slice){0};
    uint64_t growth = runs_later ? STORAGE_ROW_BYTES : growth_of(apply, space, name, operation, args);
    uint64_t limit = runs_later || space->uses_reserve ? limit_with_reserve(&use) : use.max_bytes;
    if (runs_later && use.on_root) limit += QUOTA_VITAL_BYTES;
    if (!growth || fits_allowance(&use, space, growth)) return (struct slice){0};
    return excess_over(apply, &use, limit, growth);
}

/* The parts of a lease are its on_expire actions. This is the last time that they can be rejected. */
static struct slice excess_of(struct apply *apply, const struct operation *operation, const void *args,
                              bool runs_later)
{
    const char *object = operation->may == MAY_OWN ? "/leases/" : operation->on;
    const struct operation_item *part;
    struct buffer path = {0};
    struct slice excess = {0};
    bool prefix, grows = object && (operation->flags & OPERATION_GROWS);
    for (size_t i = 0; grows && !excess.size && operation_object(operation, object, args, i, &path, &prefix);
         i++)
        excess = excess_at(apply, buffer_slice(&path), operation, args, runs_later);
    buffer_free(&path);
    for (size_t i = 0; !excess.size && (part = operation_part(operation, args, i)); i++)
        excess = excess_of(apply, part->operation, part->args, true);
    return excess;
}

bool storage_quota_admits(struct apply *apply, const struct operation *operation, const void *args)
{
    if (!(operation->flags & OPERATION_GROWS) || !quotas_exist(apply) || apply->blocked_request ||
        codes_contain(operation->outcomes, "storage_quota"))
        return true;
    /* A trial could not see the effect of actions that run later. */
    struct quota_trial *trial = apply->quota.trial;
    if (operation_part(operation, args, 0)) apply->quota.trial = NULL;
    struct slice excess = excess_of(apply, operation, args, false);
    apply->quota.trial = trial;
    return !excess.size || apply_reject(apply, OUTCOME_STORAGE_QUOTA, excess);
}
