/* Keys: what can be read. */
#include "coord/primitive/kv/kv.h"

#include "base/check.h"
#include "coord/access.h"

enum { LIST_DEFAULT = 100, LIST_MAX = 1000, LIST_BYTES = 2 * 1024 * 1024 /* of values in a page */ };

/* Rows looked at for one answer, be they keys that are there or not. */
#ifndef KV_LIST_LOOKS
#define KV_LIST_LOOKS 20000
#define KV_COUNT_LOOKS 50000
#endif

/* --- refusals --- */

static const struct field refusal_fields[] = {
    FIELD(1, BYTES, kv_refusal, key, "key", .flags = FIELD_NULL, .about = "that it is about"),
    FIELD(2, UINT, kv_refusal, revision, "revision", .flags = FIELD_NULL,
          .about = "of the key now; null: it is not there"),
    FIELD(3, UINT, kv_refusal, create_revision, "create_revision", .flags = FIELD_NULL,
          .about = "that made the key"),
    FIELD(4, UINT, kv_refusal, version, "version", .flags = FIELD_NULL, .about = "of the key"),
    FIELD(5, LEASE, kv_refusal, lease, "lease", .flags = FIELD_NULL, .about = "on which the key hangs"),
    FIELD(6, BYTES, kv_refusal, guard, "guard", .flags = FIELD_NULL, .about = "the guarded prefix"),
    FIELD(7, TEXT, kv_refusal, lock, "lock", .flags = FIELD_NULL, .about = "whose current fence is needed"),
    FIELD(8, UINT, kv_refusal, limit, "limit", .flags = FIELD_NULL, .about = "that was exceeded"),
    FIELD(9, UINT, kv_refusal, oldest, "oldest", .flags = FIELD_NULL, .about = "revision that can be read"),
    FIELD(10, UINT, kv_refusal, newest, "newest", .flags = FIELD_NULL, .about = "revision that can be read"),
    FIELD(11, TEXT, kv_refusal, election, "election", .flags = FIELD_NULL, .level = 3,
          .about = "whose leader's fence is needed"),
};
const struct record kv_refusal_record = RECORD("kv_refusal", kv_refusal, refusal_fields);

static struct kv_refusal *refusal(struct apply *apply)
{
    return arena_alloc(apply->arena, sizeof(struct kv_refusal));
}

void kv_refuse(struct apply *apply, enum outcome outcome, struct slice key, const struct kv_version *version)
{
    struct kv_refusal *facts = refusal(apply);
    facts->key = arena_copy(apply->arena, key);
    if (version && !version->deleted) {
        facts->revision = version->revision;
        facts->create_revision = version->create_revision;
        facts->version = version->version;
        facts->lease = version->lease;
    }
    apply_answer(apply, outcome, &kv_refusal_record, facts);
}

void kv_refuse_limit(struct apply *apply, uint64_t limit, struct slice detail)
{
    struct kv_refusal *facts = refusal(apply);
    facts->limit = limit;
    apply_answer_detail(apply, OUTCOME_TOO_MANY_KEYS, &kv_refusal_record, facts, detail);
}

bool kv_readable(struct apply *apply, uint64_t *at)
{
    uint64_t oldest = events_floor(apply->rows);
    if (!*at) *at = KV_NEWEST;
    if (*at == KV_NEWEST || (*at >= oldest && *at <= apply->index)) return true;
    struct kv_refusal *facts = refusal(apply);
    facts->oldest = oldest;
    facts->newest = apply->index;
    apply_answer(apply, *at < oldest ? OUTCOME_REVISION_GONE : OUTCOME_REVISION_AHEAD, &kv_refusal_record,
                 facts);
    return false;
}

/* --- one key --- */

struct get_args {
    struct slice key;
    uint64_t at;
};
static const struct field get_args_fields[] = {
    FIELD(1, BYTES, get_args, key, "key", .flags = FIELD_REQUIRED, .min = 1, .max = KV_KEY_MAX,
          .about = "any bytes"),
    FIELD(2, UINT, get_args, at, "at", .min = 1,
          .about = "the revision whose state is read, as far as the history goes back; now unless given"),
};
const struct record kv_get_args_record = RECORD("kv_get", get_args, get_args_fields);

struct entry {
    struct slice key, value;
    uint64_t size, revision, create_revision, version, lease, expires_in_ms;
};
static const struct field entry_fields[] = {
    FIELD(1, BYTES, entry, key, "key", .about = "any bytes"),
    FIELD(2, BYTES, entry, value, "value", .about = "any bytes; \"\" where only keys were asked for"),
    FIELD(3, UINT, entry, size, "size", .about = "of the value, in bytes"),
    FIELD(4, UINT, entry, revision, "revision", .about = "of its last put"),
    FIELD(5, UINT, entry, create_revision, "create_revision", .about = "that made the key"),
    FIELD(6, UINT, entry, version, "version", .about = "1 when the key was made, one more for each put"),
    FIELD(7, LEASE, entry, lease, "lease", .about = "that it is attached to"),
    FIELD(8, REMAINING, entry, expires_in_ms, "expires_in_ms", .flags = FIELD_NULL,
          .about = "of its lease, without a renewal"),
};
const struct record kv_entry_record = RECORD("kv_entry", entry, entry_fields);

static struct entry entry_of(struct apply *apply, struct slice key, const struct kv_version *version,
                             bool with_value)
{
    struct entry entry = {.key = arena_copy(apply->arena, key),
                          .size = version->size,
                          .revision = version->revision,
                          .create_revision = version->create_revision,
                          .version = version->version,
                          .lease = version->lease,
                          .expires_in_ms = version->lease};
    if (with_value) entry.value = kv_value(apply, key, version->revision);
    return entry;
}

void kv_get(struct apply *apply, const void *arguments)
{
    const struct get_args *args = arguments;
    struct kv_version version;
    uint64_t at = args->at;
    if (!kv_readable(apply, &at)) return;
    if (!kv_at(apply, args->key, at, &version)) {
        kv_refuse(apply, OUTCOME_KEY_NOT_FOUND, args->key, NULL);
        return;
    }
    struct entry *entry = arena_alloc(apply->arena, sizeof *entry);
    *entry = entry_of(apply, args->key, &version, true);
    apply_answer(apply, OUTCOME_OK, &kv_entry_record, entry);
}

/* --- many --- */

struct list_args {
    struct slice prefix, from, to, cursor;
    uint64_t limit, at;
    bool keys_only, count_only;
};
static const struct field list_args_fields[] = {
    FIELD(1, BYTES, list_args, prefix, "prefix", .max = KV_KEY_MAX, .about = "of the key"),
    FIELD(2, BYTES, list_args, from, "from", .max = KV_KEY_MAX + 1, .about = "the first key"),
    FIELD(3, BYTES, list_args, to, "to", .max = KV_KEY_MAX + 1, .about = "behind the last key"),
    FIELD(4, UINT, list_args, limit, "limit", .min = 1, .max = LIST_MAX,
          .about = "at most that many (100 unless given); a page with large values may end sooner"),
    FIELD(5, BYTES, list_args, cursor, "cursor", .max = KV_KEY_MAX, .about = "of the page before"),
    FIELD(6, UINT, list_args, at, "at", .min = 1,
          .about = "the revision whose state is read, as far as the history goes back; now unless given"),
    FIELD(7, BOOL, list_args, keys_only, "keys_only", .about = "true: without values"),
    FIELD(8, BOOL, list_args, count_only, "count_only",
          .about = "true: only how many there are, up to 50,000 at a time"),
};
const struct record kv_list_args_record = RECORD("kv_list", list_args, list_args_fields);

struct list_result {
    struct list keys;
    struct slice cursor;
    uint64_t count, revision;
    bool more;
};
static const struct field list_fields[] = {
    FIELD(1, LIST, list_result, keys, "keys", .record = &kv_entry_record,
          .about = "in the order of their bytes"),
    FIELD(2, UINT, list_result, count, "count", .about = "how many keys this page covers"),
    FIELD(3, BOOL, list_result, more, "more", .about = "true: there are more, or may be"),
    FIELD(4, BYTES, list_result, cursor, "cursor", .flags = FIELD_NULL,
          .about = "for the next page; null at the end"),
    FIELD(5, UINT, list_result, revision, "revision", .about = "of the state that was read"),
};
const struct record kv_list_record = RECORD("kv_entries", list_result, list_fields);

/* Goes on behind the cursor, which lies within the range when it is one of ours. */
static struct kv_scan scan_of(struct apply *apply, const struct list_args *args, uint64_t at)
{
    struct kv_scan scan = kv_scan(apply->arena, args->prefix, args->from, args->to, at);
    struct key behind = key_of(KEY_KEY);
    key_bytes(&behind, args->cursor);
    key_byte(&behind, 0);
    if (args->cursor.size && slice_compare(key_slice(&behind), key_slice(&scan.next)) > 0) scan.next = behind;
    return scan;
}

static void end_page(struct list_result *result, struct apply *apply, const struct kv_scan *scan)
{
    result->more = true;
    result->cursor = arena_copy(apply->arena, kv_scan_last(scan));
}

/* Inspects one row at a time and seeks past hidden keys, deleted ones included. Those do not count as looks,
 * so a page always ends at a key that the caller may read. */
static bool next_readable(struct apply *apply, struct kv_scan *scan, uint64_t *looks, struct slice *key,
                          struct kv_version *version)
{
    while (*looks) {
        uint64_t one = 1;
        struct slice next;
        bool found = kv_scan_next(apply, scan, &one, key, version);
        if (one) return false;
        if (access_shows(apply, kv_scan_last(scan))) {
            --*looks;
            if (found) return true;
        } else if (access_next_shown(apply, kv_scan_last(scan), &next)) {
            scan->next = key_with(KEY_KEY, next);
        } else {
            return false;
        }
    }
    return false;
}

static bool next_shown(struct apply *apply, struct kv_scan *scan, uint64_t *looks, struct slice *key,
                       struct kv_version *version)
{
    if (access_skips_hidden(apply)) return next_readable(apply, scan, looks, key, version);
    do {
        if (!kv_scan_next(apply, scan, looks, key, version)) return false;
    } while (!access_shows(apply, *key));
    return true;
}

static void count(struct apply *apply, struct kv_scan *scan, struct list_result *result)
{
    struct kv_version version;
    struct slice key;
    uint64_t looks = KV_COUNT_LOOKS;
    while (next_shown(apply, scan, &looks, &key, &version)) result->count++;
    if (!looks) end_page(result, apply, scan);
}

static void collect(struct apply *apply, struct kv_scan *scan, uint64_t limit, bool values,
                    struct list_result *result)
{
    struct entry *entries = arena_alloc(apply->arena, limit * sizeof *entries);
    struct kv_scan before = *scan;
    struct kv_version version;
    struct slice key;
    uint64_t looks = KV_LIST_LOOKS, bytes = 0;
    result->keys.items = entries;
    while (next_shown(apply, scan, &looks, &key, &version)) {
        if (result->count == limit || bytes >= LIST_BYTES) {
            end_page(result, apply, &before);
            break;
        }
        entries[result->count++] = entry_of(apply, key, &version, values);
        if (values) bytes += version.size;
        before = *scan;
    }
    result->keys.count = result->count;
    if (!looks && !result->more) end_page(result, apply, scan);
}

void kv_list(struct apply *apply, const void *arguments)
{
    const struct list_args *args = arguments;
    uint64_t at = args->at;
    if (!kv_readable(apply, &at)) return;
    struct list_result *result = arena_alloc(apply->arena, sizeof *result);
    struct kv_scan scan = scan_of(apply, args, at);
    result->revision = at == KV_NEWEST ? apply->index : at;
    if (args->count_only)
        count(apply, &scan, result);
    else
        collect(apply, &scan, args->limit ? args->limit : LIST_DEFAULT, !args->keys_only, result);
    apply_answer(apply, OUTCOME_OK, &kv_list_record, result);
}
