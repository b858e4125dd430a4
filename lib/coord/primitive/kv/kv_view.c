/* Keys: what can be read. */
#include "coord/primitive/kv/kv.h"

#include "base/check.h"
#include "coord/access/access.h"
#include "coord/primitive/kv/kv_count.h"
#include "coord/primitive/kv/kv_footprint.h"
#include "coord/primitive/kv/kv_time.h"
#include "coord/thresholds.h"

enum {
    LIST_DEFAULT = 100,
    LIST_MAX = 1000,
    LIST_BYTES = 2 * 1024 * 1024 /* of values and long keys in a page */
};

enum { SEPARATOR_MAX = 16 };

/* --- refusals --- */

static const struct field refusal_fields[] = {
    FIELD(1, BYTES, kv_refusal, key, "key", .flags = FIELD_NULL, .about = "The key that caused the error."),
    FIELD(2, UINT, kv_refusal, revision, "revision", .flags = FIELD_NULL,
          .about = "Current revision of the key, or null if the key does not exist."),
    FIELD(3, UINT, kv_refusal, create_revision, "create_revision", .flags = FIELD_NULL,
          .about = "Revision that created the key."),
    FIELD(4, UINT, kv_refusal, version, "version", .flags = FIELD_NULL,
          .about = "Current version of the key."),
    FIELD(5, LEASE, kv_refusal, lease, "lease", .flags = FIELD_NULL | FIELD_OF_HOLDER,
          .about = "Always null, because the key's lease may belong to another client."),
    FIELD(6, BYTES, kv_refusal, guard, "guard", .flags = FIELD_NULL,
          .about = "Prefix of the guard that rejected the write."),
    FIELD(7, TEXT, kv_refusal, lock, "lock", .flags = FIELD_NULL,
          .about = "Lock whose fencing token the write needs."),
    FIELD(8, UINT, kv_refusal, limit, "limit", .flags = FIELD_NULL, .about = "The limit that was exceeded."),
    FIELD(9, UINT, kv_refusal, oldest, "oldest", .flags = FIELD_NULL,
          .about = "Oldest revision that can be read."),
    FIELD(10, UINT, kv_refusal, newest, "newest", .flags = FIELD_NULL,
          .about = "Newest revision that can be read."),
    FIELD(11, TEXT, kv_refusal, election, "election", .flags = FIELD_NULL, .level = 3,
          .about = "Election whose fencing token the write needs."),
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

bool kv_revision_within(struct apply *apply, uint64_t revision, uint64_t oldest, uint64_t newest)
{
    if (revision >= oldest && revision <= newest) return true;
    struct kv_refusal *facts = refusal(apply);
    facts->oldest = oldest;
    facts->newest = newest;
    apply_answer(apply, revision < oldest ? OUTCOME_REVISION_GONE : OUTCOME_REVISION_AHEAD,
                 &kv_refusal_record, facts);
    return false;
}

bool kv_readable(struct apply *apply, uint64_t *at)
{
    if (!*at) *at = KV_NEWEST;
    return *at == KV_NEWEST || kv_revision_within(apply, *at, kv_floor_for(apply->rows, *at), apply->index);
}

/* --- one key --- */

struct get_args {
    struct slice key;
    uint64_t at, at_time_ms;
};
static const struct field get_args_fields[] = {
    FIELD(1, BYTES, get_args, key, "key", .flags = FIELD_REQUIRED, .min = 1, .max = KV_KEY_MAX,
          .about = "The key, which can contain any bytes."),
    FIELD(2, UINT, get_args, at, "at", .min = 1,
          .about = "Read the state at this revision instead of the current state. The revision must still be "
                   "in the event history."),
    KV_AT_TIME_FIELD(3, get_args),
};
const struct record kv_get_args_record = RECORD("kv_get", get_args, get_args_fields);

struct entry {
    struct slice key, value;
    uint64_t size, revision, create_revision, version, lease, expires_in_ms, ttl_ms;
    bool value_omitted;
};
#define ENTRY_FIELDS(...)                                                                                    \
    FIELD(1, BYTES, entry, key, "key", .about = "The key."),                                                 \
        FIELD(2, BYTES, entry, value, "value", __VA_ARGS__),                                                 \
        FIELD(3, UINT, entry, size, "size", .about = "Size of the value in bytes."),                         \
        FIELD(4, UINT, entry, revision, "revision", .about = "Revision of the key's last put."),             \
        FIELD(5, UINT, entry, create_revision, "create_revision",                                            \
              .about = "Revision that created the key."),                                                    \
        FIELD(6, UINT, entry, version, "version", .about = "Number of puts since the key was created."),     \
        FIELD(7, LEASE, entry, lease, "lease", .about = "Lease that the key is attached to, or null."),      \
        FIELD(8, REMAINING, entry, expires_in_ms, "expires_in_ms", .flags = FIELD_NULL,                      \
              .about = "Time until the key's lease expires unless it is renewed, or null.")
static const struct field entry_fields[] = {ENTRY_FIELDS(.about = "The value of the key.")};
const struct record kv_entry_record = RECORD("kv_entry", entry, entry_fields);

static const struct field listed_fields[] = {
    ENTRY_FIELDS(.flags = FIELD_NULL | FIELD_OMISSIBLE,
                 .about = "The value of the key, or null with `keys_only`."),
    FIELD(10, UINT, entry, ttl_ms, "ttl_ms", .flags = FIELD_NULL, .level = 7,
          .about = "Full TTL of the key's lease, even if that lease has ended. Null without a lease, or if "
                   "the key was written before level 7."),
    FIELD(9, BOOL, entry, value_omitted, "value_omitted", .flags = FIELD_HIDDEN, .level = 5),
};
static const struct record listed_record = RECORD("kv_listed_entry", entry, listed_fields);

static struct entry entry_of(struct apply *apply, struct slice key, const struct kv_version *version,
                             bool with_value)
{
    struct entry entry = {.key = arena_copy(apply->arena, key),
                          .size = version->size,
                          .revision = version->revision,
                          .create_revision = version->create_revision,
                          .version = version->version,
                          .lease = version->lease,
                          .expires_in_ms = version->lease,
                          .ttl_ms = version->ttl_ms,
                          .value_omitted = !with_value};
    if (with_value) entry.value = kv_value(apply, key, version->revision);
    return entry;
}

void kv_get(struct apply *apply, const void *arguments)
{
    const struct get_args *args = arguments;
    struct kv_version version;
    uint64_t at = args->at;
    if (!kv_resolve_time(apply, args->at_time_ms, &at) || !kv_readable(apply, &at)) return;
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
    struct slice prefix, from, to, cursor, separator;
    uint64_t limit, at, at_time_ms;
    bool keys_only, count_only, reverse;
};
static const struct field list_args_fields[] = {
    FIELD(1, BYTES, list_args, prefix, "prefix", .max = KV_KEY_MAX,
          .about = "List only the keys that start with this prefix."),
    FIELD(2, BYTES, list_args, from, "from", .max = KV_KEY_MAX + 1,
          .about = "Start of the key range (inclusive), also with `reverse`."),
    FIELD(3, BYTES, list_args, to, "to", .max = KV_KEY_MAX + 1,
          .about = "End of the key range (exclusive), also with `reverse`."),
    FIELD(4, UINT, list_args, limit, "limit", .min = 1, .max = LIST_MAX,
          .about = "Maximum number of keys and prefixes in the page (default: 100). A page also ends after 2 "
                   "MiB of values."),
    FIELD(5, BYTES, list_args, cursor, "cursor", .max = KV_KEY_MAX,
          .about = "The `cursor` of the previous page."),
    FIELD(6, UINT, list_args, at, "at", .min = 1,
          .about = "Read the state at this revision instead of the current state. The revision must still be "
                   "in the event history."),
    FIELD(7, BOOL, list_args, keys_only, "keys_only", .about = "Omit the values."),
    FIELD(8, BOOL, list_args, count_only, "count_only",
          .about =
              "Return only `count`. If the response has a `cursor`, continue with it and add up the counts."),
    FIELD(9, BYTES, list_args, separator, "separator", .max = SEPARATOR_MAX, .level = 5,
          .about = "List one level of a key tree. Keys that contain this string after `prefix` are grouped, "
                   "and each group is returned once in `prefixes`."),
    FIELD(10, BOOL, list_args, reverse, "reverse", .level = 5,
          .about = "List in descending order, starting with the last key."),
    KV_AT_TIME_FIELD(11, list_args),
};
const struct record kv_list_args_record = RECORD("kv_list", list_args, list_args_fields);

struct listed_prefix {
    struct slice prefix;
};
static const struct field prefix_fields[] = {
    FIELD(1, BYTES, listed_prefix, prefix, "prefix",
          .about = "The common start of a group of keys, up to and including the separator. Pass it as "
                   "`prefix` to list the next level."),
};
static const struct record prefix_record = RECORD("kv_prefix", listed_prefix, prefix_fields);

struct list_result {
    struct list keys, prefixes;
    struct slice cursor;
    uint64_t count, revision;
    bool more;
};
static const struct field list_fields[] = {
    FIELD(1, LIST, list_result, keys, "keys", .record = &listed_record,
          .about = "The keys in byte order, or in the opposite order with `reverse`."),
    FIELD(2, UINT, list_result, count, "count",
          .about = "Number of keys and prefixes in this page, or the number counted with `count_only`."),
    FIELD(3, BOOL, list_result, more, "more", .about = "True if another page may follow."),
    FIELD(4, BYTES, list_result, cursor, "cursor", .flags = FIELD_NULL,
          .about = "Pass this as `cursor` to get the next page. Null on the last page."),
    FIELD(5, UINT, list_result, revision, "revision", .about = "Revision of the state that was read."),
    FIELD(6, LIST, list_result, prefixes, "prefixes", .record = &prefix_record, .level = 5,
          .about = "The groups of keys that `separator` formed, in the same order as `keys`."),
};
const struct record kv_list_record = RECORD("kv_entries", list_result, list_fields);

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
            kv_scan_charge(looks, kv_scan_last(scan));
            if (found) return true;
        } else if ((scan->reverse ? access_previous_shown : access_next_shown)(apply, kv_scan_last(scan),
                                                                               &next)) {
            kv_scan_seek(scan, next);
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

/* Iterates over the items of a list. An item is a key, or the prefix of a group of keys. A group costs one
 * inspected key, because the scan seeks past the rest of it.
 *
 * A cursor is the last item returned or the last key inspected. If it is the prefix of a group, the next
 * page starts after that group. */
struct listing {
    const struct list_args *args;
    struct kv_scan scan;
    uint64_t looks;        /* the number of rows that may still be inspected */
    struct long_key group; /* the last item if it is a prefix; otherwise empty */
};

/* Returns the prefix of the key's group, or an empty slice if the key is listed on its own. */
static struct slice group_of(const struct list_args *args, struct slice key)
{
    struct slice separator = args->separator;
    if (!separator.size || !slice_starts_with(key, args->prefix)) return (struct slice){0};
    for (size_t at = args->prefix.size; at + separator.size <= key.size; at++)
        if (slice_starts_with(slice_skip(key, at), separator)) return slice_of(key.data, at + separator.size);
    return (struct slice){0};
}

static bool names_group(const struct list_args *args, struct slice key)
{
    return group_of(args, key).size == key.size;
}

static void listing_begin(struct listing *listing, struct arena *arena, const struct list_args *args,
                          uint64_t at)
{
    listing->args = args;
    listing->scan = kv_scan(arena, args->prefix, args->from, args->to, at);
    listing->looks = args->count_only ? thresholds.counted_keys : thresholds.page_keys;
    listing->group.size = 0;
    if (args->reverse) kv_scan_reverse(arena, &listing->scan);
    if (args->cursor.size && names_group(args, args->cursor))
        kv_scan_skip_prefix(&listing->scan, args->cursor);
    else if (args->cursor.size)
        kv_scan_skip_key(&listing->scan, args->cursor);
}

/* A page must not end at a key such as "a/" that did not exist at the requested revision, because that cursor
 * would skip the whole group. In that case, this function inspects one more key of the group. */
static bool look_into_group(struct apply *apply, struct listing *listing, struct slice *key,
                            struct kv_version *version)
{
    if (listing->looks || listing->scan.reverse) return false;
    struct slice last = kv_scan_last(&listing->scan);
    if (!names_group(listing->args, last)) return false;
    struct kv_scan further = listing->scan;
    uint64_t one = 1;
    bool found = next_shown(apply, &further, &one, key, version);
    if (one || !slice_starts_with(kv_scan_last(&further), last)) return false;
    listing->scan = further;
    *key = kv_scan_last(&listing->scan);
    return found;
}

/* `name` is valid until the next call. `version` applies only if the item is a key. */
static bool next_item(struct apply *apply, struct listing *listing, struct slice *name,
                      struct kv_version *version)
{
    if (!listing->looks) return false;
    if (listing->group.size) kv_scan_skip_prefix(&listing->scan, long_key_slice(&listing->group));
    listing->group.size = 0;
    if (!next_shown(apply, &listing->scan, &listing->looks, name, version) &&
        !look_into_group(apply, listing, name, version))
        return false;
    struct slice group = group_of(listing->args, *name);
    if (!group.size) return true;
    long_key_set(&listing->group, group);
    *name = group;
    return true;
}

static void collect(struct apply *apply, struct listing *listing, struct list_result *result)
{
    const struct list_args *args = listing->args;
    uint64_t limit = args->limit ? args->limit : LIST_DEFAULT, bytes = 0;
    struct entry *entries = arena_alloc(apply->arena, limit * sizeof *entries);
    struct listed_prefix *prefixes =
        args->separator.size ? arena_alloc(apply->arena, limit * sizeof *prefixes) : NULL;
    struct kv_version version;
    struct slice name, last = {0};
    result->keys.items = entries;
    result->prefixes.items = prefixes;
    for (; next_item(apply, listing, &name, &version); result->count++) {
        if (result->count == limit || bytes >= LIST_BYTES) {
            result->cursor = last;
            return;
        }
        if (name.size > KV_KEY_FIRST_MAX) bytes += name.size;
        if (prefixes && listing->group.size) {
            last = prefixes[result->prefixes.count++].prefix = arena_copy(apply->arena, name);
            continue;
        }
        entries[result->keys.count] = entry_of(apply, name, &version, !args->keys_only);
        last = entries[result->keys.count++].key;
        if (!args->keys_only) bytes += version.size;
    }
}

void kv_list(struct apply *apply, const void *arguments)
{
    const struct list_args *args = arguments;
    uint64_t at = args->at;
    if (!kv_resolve_time(apply, args->at_time_ms, &at) || !kv_readable(apply, &at)) return;
    struct list_result *result = arena_alloc(apply->arena, sizeof *result);
    struct listing listing;
    listing_begin(&listing, apply->arena, args, at);
    struct kv_version version;
    struct slice name;
    result->revision = at == KV_NEWEST ? apply->index : at;
    bool counts_all =
        !args->separator.size &&
        (!apply->restricted || identity_may(access_identity(apply), MAY_READ,
                                            access_path(apply->arena, "/kv/", args->prefix), true));
    if (!args->count_only)
        collect(apply, &listing, result);
    else if (!counts_all || !kv_count(apply, &listing.scan, &result->count))
        while (next_item(apply, &listing, &name, &version)) result->count++;
    if (!listing.looks && !result->cursor.size)
        result->cursor = arena_copy(apply->arena, listing.group.size ? long_key_slice(&listing.group)
                                                                     : kv_scan_last(&listing.scan));
    result->more = result->cursor.size > 0;
    if (result->more) apply->continues_at = result->revision;
    apply_answer(apply, OUTCOME_OK, &kv_list_record, result);
}

void kv_get_touches(struct footprint *footprint, const void *arguments)
{
    const struct get_args *args = arguments;
    kv_touch_key(footprint, args->key, true);
}

void kv_list_touches(struct footprint *footprint, const void *arguments)
{
    const struct list_args *args = arguments;
    kv_touch_range(footprint, &(struct kv_touched_range){
                                  .prefix = args->prefix,
                                  .from = args->from,
                                  .to = args->to,
                                  .visited_max = args->count_only ? thresholds.counted_keys : args->limit,
                                  .returned_max = args->count_only ? 0 : args->limit,
                                  .keys_only = args->keys_only || args->count_only});
}
