/* The rows of keys: versions and their chains, the dense revision, what is attached to leases. */
#include "coord/primitive/kv/kv.h"

#include "base/check.h"
#include "coord/budget.h"
#include "coord/primitive/kv/kv_count.h"
#include "coord/object/storage_quota.h"

enum { ROW_BYTES = 64 /* of a version's row beside key and value, about */ };

static const struct field version_fields[] = {
    FIELD(1, UINT, kv_version, revision, "revision"),
    FIELD(2, UINT, kv_version, space_revision, "space_revision"),
    FIELD(3, UINT, kv_version, create_revision, "create_revision"),
    FIELD(4, UINT, kv_version, create_space_revision, "create_space_revision"),
    FIELD(5, UINT, kv_version, version, "version"),
    FIELD(6, UINT, kv_version, lease, "lease"),
    FIELD(7, UINT, kv_version, size, "size"),
    FIELD(8, UINT, kv_version, before, "before"),
    FIELD(9, UINT, kv_version, height, "height"),
    FIELD(10, UINT, kv_version, jump, "jump"),
    FIELD(11, UINT, kv_version, jump_height, "jump_height"),
    FIELD(12, BOOL, kv_version, deleted, "deleted"),
    LEASE_ALIAS_FIELD(14, kv_version, lease_alias),
    FIELD(15, UINT, kv_version, ttl_ms, "ttl_ms", .level = 7),
    FIELD(13, BYTES, kv_version, value, "value"),
};
static const struct record version_record = RECORD("kv_version", kv_version, version_fields);
/* All fields but the last, and that. */
enum { FACTS = sizeof version_fields / sizeof *version_fields - 1 };
const struct record kv_facts_record = {"kv_facts", sizeof(struct kv_version), version_fields, FACTS};
static const struct record value_record = {"kv_value", sizeof(struct kv_version), version_fields + FACTS, 1};

static const struct field space_fields[] = {
    FIELD(1, UINT, kv_space, space_revision, "space_revision"),
    FIELD(2, UINT, kv_space, revision, "revision"),
    FIELD(3, UINT, kv_space, keys, "keys"),
    FIELD(4, UINT, kv_space, base, "base", .level = 6),
    FIELD(5, UINT, kv_space, kept, "kept", .level = 8),
    FIELD(6, UINT, kv_space, skipped_to, "skipped_to", .level = 8),
};
const struct record kv_space_record = RECORD("kv_space", kv_space, space_fields);

static struct slice version_key(struct long_key *row, struct slice key, uint64_t revision)
{
    long_key_numbered(row, KEY_VERSION, revision);
    return long_key_bytes(row, key);
}

/* --- reading --- */

/* Values may be large: unlike row_get, without a copy. */
static void decode(struct slice row, struct kv_version *version)
{
    struct arena none = {0};
    if (!record_decode(&version_record, version, row, &none))
        fatal("the state is damaged: a stored version of a key cannot be decoded; restore this node from the "
              "others");
}

static bool read(struct apply *apply, struct slice at, struct kv_version *version)
{
    struct slice row;
    if (!rows_get(apply->rows, at, &row)) return false;
    decode(row, version);
    return true;
}

bool kv_newest(struct apply *apply, struct slice key, struct kv_version *version)
{
    struct long_key at;
    return read(apply, long_key_with(&at, KEY_KEY, key), version) ||
           read(apply, long_key_with(&at, KEY_KEY_DELETED, key), version);
}

bool kv_version_of(struct apply *apply, struct slice key, uint64_t revision, struct kv_version *version)
{
    struct long_key at;
    return read(apply, version_key(&at, key, revision), version);
}

/* What replaced a version after the entry `at` is in the history, so the version is in the rows. */
static bool back_to(struct apply *apply, struct slice key, uint64_t at, struct kv_version *version)
{
    while (version->revision > at) {
        uint64_t next = version->jump > at ? version->jump : version->before;
        if (!next) return false;
        CHECK(kv_facts_of(apply, key, next, version));
    }
    return !version->deleted;
}

bool kv_at(struct apply *apply, struct slice key, uint64_t at, struct kv_version *version)
{
    return kv_newest(apply, key, version) && back_to(apply, key, at, version);
}

struct slice kv_value(struct apply *apply, struct slice key, uint64_t revision)
{
    struct kv_version version;
    CHECK(kv_version_of(apply, key, revision, &version));
    budget_spend(apply, version.size / BUDGET_BYTES);
    return arena_copy(apply->arena, version.value);
}

struct kv_space kv_space(struct apply *apply)
{
    struct kv_space space = {.space_revision = 1};
    struct key key = key_of(KEY_SPACE);
    row_get(apply, key_slice(&key), &kv_space_record, &space);
    return space;
}

/* --- writing --- */

/* `old` is what stood there before; NULL: nothing did. The key's row is that of its version without the
 * value, with which that ends. */
void kv_store(struct apply *apply, struct slice key, const struct kv_version *old,
              const struct kv_version *version)
{
    struct long_key at;
    uint8_t room[512];
    struct buffer row = BUFFER_ON(room);
    CHECK(apply->level);
    record_encode_at(&kv_facts_record, version, apply->level, &row);
    size_t facts = row.size;
    record_encode_at(&value_record, version, apply->level, &row);
    rows_put(apply->rows, version_key(&at, key, version->revision), buffer_slice(&row));
    rows_put(apply->rows, long_key_with(&at, version->deleted ? KEY_KEY_DELETED : KEY_KEY, key),
             slice_of(row.data, facts));
    buffer_free(&row);
    if (old && old->deleted != version->deleted)
        rows_delete(apply->rows, long_key_with(&at, version->deleted ? KEY_KEY : KEY_KEY_DELETED, key));
}

/* The dense revision of this entry. The row says whether it has one already: a transaction that was taken
 * back took back the row, too. */
uint64_t kv_advance(struct apply *apply, uint64_t made, uint64_t ended)
{
    struct key key = key_of(KEY_SPACE);
    struct kv_space space = kv_space(apply);
    if (space.revision != apply->index) space.space_revision++;
    space.revision = apply->index;
    space.keys = space.keys + made - ended;
    row_put(apply, key_slice(&key), &kv_space_record, &space);
    return space.space_revision;
}

/* In place of the delete that the entry began with. */
static void link_in_place(const struct kv_version *old, struct kv_version *made)
{
    made->before = old->before;
    made->height = old->height;
    made->jump = old->jump;
    made->jump_height = old->jump_height;
}

/* The jump goes twice as far as the last one when the last two went equally far. */
static void link_back(struct apply *apply, struct slice key, const struct kv_version *old,
                      struct kv_version *made)
{
    struct kv_version far;
    made->before = made->jump = old->revision;
    made->jump_height = old->height;
    made->height = old->height + 1;
    if (!old->jump || !kv_facts_of(apply, key, old->jump, &far)) return;
    if (old->height - old->jump_height != old->jump_height - far.jump_height) return;
    made->jump = far.jump;
    made->jump_height = far.jump_height;
}

static uint64_t row_bytes(struct slice key, const struct kv_version *version)
{
    return ROW_BYTES + key.size + version->size;
}

static void copy_from_lease(struct apply *apply, struct kv_version *version)
{
    struct lease_row row;
    struct arena mark = *apply->arena;
    uint64_t bytes_moved = apply->bytes_moved; /* The caller has read the row too, and has paid for it. */
    if (lease_get(apply, version->lease, &row)) {
        version->lease_alias = row.alias;
        if (rule_holds(apply, RULE_TTL_IN_HISTORY)) version->ttl_ms = row.ttl_ms;
    }
    apply->bytes_moved = bytes_moved;
    arena_rewind(apply->arena, mark);
}

void kv_write(struct apply *apply, struct slice key, const struct kv_version *old, struct slice value,
              uint64_t lease, struct kv_version *made)
{
    bool created = !old || old->deleted;
    uint64_t space_revision = kv_advance(apply, created, 0);
    *made =
        (struct kv_version){.revision = apply->index,
                            .space_revision = space_revision,
                            .create_revision = created ? apply->index : old->create_revision,
                            .create_space_revision = created ? space_revision : old->create_space_revision,
                            .version = created ? 1 : old->version + 1,
                            .lease = lease,
                            .size = value.size,
                            .value = value};
    if (lease) copy_from_lease(apply, made);
    if (old && old->revision == apply->index)
        link_in_place(old, made);
    else if (old)
        link_back(apply, key, old, made);
    kv_store(apply, key, old, made);
    kv_count_written(apply, key, kv_bytes(key, old), kv_bytes(key, made));
    kv_tell_put(apply, key, made->before, old ? row_bytes(key, old) : 0);
}

static void erase(struct apply *apply, struct slice key, const struct kv_version *old, uint64_t reason,
                  uint64_t space_revision)
{
    CHECK(!old->deleted);
    struct storage_quota quota = storage_quota_of(apply, "/kv/", key);
    storage_quota_count(apply, &quota, (struct storage_change){.bytes = -kv_bytes(key, old)});
    budget_move(apply, kv_key_excess(key));
    struct kv_version made = {.revision = apply->index, .space_revision = space_revision, .deleted = true};
    if (old->revision == apply->index) {
        made = *old;
        made.value = kv_value(apply, key, old->revision);
        made.deleted = true;
    } else {
        link_back(apply, key, old, &made);
    }
    kv_store(apply, key, old, &made);
    kv_tell_deleted(apply, key, made.before, reason, row_bytes(key, old) + row_bytes(key, &made));
}

void kv_erase(struct apply *apply, struct slice key, const struct kv_version *old, uint64_t reason)
{
    erase(apply, key, old, reason, kv_advance(apply, 0, 1));
    kv_count_deleted(apply, &(struct kv_found){.key = key, .version = *old});
}

void kv_delete_all(struct apply *apply, const struct kv_found *found, uint64_t count)
{
    uint64_t space_revision = count ? kv_advance(apply, 0, count) : 0;
    kv_count_deleted(apply, found);
    for (; found; found = found->link.next) {
        if (found->version.lease) kv_detach(apply, found->key, found->version.lease);
        erase(apply, found->key, &found->version, KV_END_DELETED, space_revision);
    }
}

void kv_forget(struct apply *apply, struct slice key, uint64_t revision)
{
    struct long_key at;
    rows_delete(apply->rows, version_key(&at, key, revision));
}

void kv_forget_deleted(struct apply *apply, struct slice key, uint64_t revision)
{
    struct long_key at;
    struct slice gone = long_key_with(&at, KEY_KEY_DELETED, key);
    struct kv_version newest;
    if (!read(apply, gone, &newest) || newest.revision != revision) return;
    rows_delete(apply->rows, gone);
    kv_forget(apply, key, revision);
    kv_revision_forgotten(apply, revision);
}

/* --- leases --- */

static bool has_key(struct apply *apply, uint64_t lease)
{
    struct key from = key_numbered(KEY_ATTACHMENT, lease);
    struct slice key, value;
    key_byte(&from, KV_CODE);
    return rows_seek(apply->rows, key_slice(&from), &key, &value) && slice_starts_with(key, key_slice(&from));
}

/* Most leases have one key, which needs no count. */
uint64_t kv_lease_keys(struct apply *apply, uint64_t lease)
{
    struct key key = key_numbered(KEY_LEASE_KEYS, lease);
    uint64_t count = rows_number(apply->rows, key_slice(&key));
    return count ? count : has_key(apply, lease);
}

static void set_lease_keys(struct apply *apply, uint64_t lease, uint64_t count)
{
    struct key key = key_numbered(KEY_LEASE_KEYS, lease);
    rows_set_number(apply->rows, key_slice(&key), count > 1 ? count : 0);
}

void kv_attach(struct apply *apply, struct slice key, uint64_t lease)
{
    set_lease_keys(apply, lease, kv_lease_keys(apply, lease) + 1);
    if (kv_key_excess(key))
        kv_lease_set_excess(apply, lease, kv_lease_excess(apply, lease) + kv_key_excess(key));
    lease_attach(apply, lease, KV_CODE, key);
}

void kv_detach(struct apply *apply, struct slice key, uint64_t lease)
{
    set_lease_keys(apply, lease, kv_lease_keys(apply, lease) - 1);
    if (kv_key_excess(key))
        kv_lease_set_excess(apply, lease, kv_lease_excess(apply, lease) - kv_key_excess(key));
    lease_detach(apply, lease, KV_CODE, key);
}

/* All of its keys go, so the count goes with the first. */
void kv_lease_ended(struct apply *apply, uint64_t lease, struct slice tag, enum end_reason reason)
{
    struct kv_version newest;
    set_lease_keys(apply, lease, 0);
    if (kv_key_excess(tag)) kv_lease_set_excess(apply, lease, 0);
    CHECK(kv_newest(apply, tag, &newest) && !newest.deleted && newest.lease == lease);
    kv_erase(apply, tag, &newest, KV_END_LEASE + reason - 1);
}

/* Keys that are no text are shown with their bytes percent-encoded. */
struct slice kv_path(struct apply *apply, struct slice tag)
{
    bool text = utf8_valid(tag);
    struct buffer path = {0};
    buffer_add_text(&path, "/kv/");
    for (size_t i = 0; i < tag.size; i++) {
        uint8_t byte = tag.data[i];
        if (byte < 0x20 || byte == 0x7f || (!text && (byte >= 0x80 || byte == '%')))
            buffer_printf(&path, "%%%02X", byte);
        else
            buffer_add_byte(&path, byte);
    }
    if (kv_key_excess(tag)) budget_move(apply, path.size);
    struct slice copy = arena_copy(apply->arena, buffer_slice(&path));
    buffer_free(&path);
    return copy;
}

/* --- by dense revision --- */

/* The first version's row at the index or after it. */
static bool version_from(struct rows *rows, uint64_t index, struct kv_version *version)
{
    struct key from = key_numbered(KEY_VERSION, index);
    struct slice key, row;
    if (!rows_seek(rows, key_slice(&from), &key, &row)) return false;
    decode(row, version);
    return true;
}

/* Below the history rows are missing, but what is there rises all the same. */
uint64_t kv_index_of_revision(struct rows *rows, uint64_t space_revision)
{
    struct arena arena = {0};
    struct apply reading = {.rows = rows, .arena = &arena};
    struct kv_version found;
    uint64_t low = 1, high = kv_space(&reading).revision + 1;
    arena_free(&arena);
    while (low < high) {
        uint64_t middle = low + (high - low) / 2;
        if (version_from(rows, middle, &found) && found.space_revision < space_revision)
            low = found.revision + 1;
        else
            high = middle;
    }
    return version_from(rows, low, &found) && found.space_revision == space_revision ? found.revision : 0;
}

/* --- ranges --- */

/* The least upper bound of all that begins with prefix: its last byte that can, raised by one. */
static struct slice behind(struct arena *arena, struct slice prefix)
{
    while (prefix.size && prefix.data[prefix.size - 1] == 0xff) prefix.size--;
    if (!prefix.size) return prefix;
    uint8_t *bytes = arena_alloc(arena, prefix.size);
    memcpy(bytes, prefix.data, prefix.size);
    bytes[prefix.size - 1]++;
    return slice_of(bytes, prefix.size);
}

struct kv_scan kv_scan(struct arena *arena, struct slice prefix, struct slice from, struct slice to,
                       uint64_t at)
{
    struct kv_scan scan; /* An initializer would zero the whole of `next`. */
    scan.to = behind(arena, prefix);
    scan.at = at;
    scan.reverse = false;
    scan.found = (struct slice){0};
    struct slice first = slice_compare(from, prefix) > 0 ? from : prefix;
    scan.endless = !scan.to.size && !to.size;
    if (to.size && (!scan.to.size || slice_compare(to, scan.to) < 0)) scan.to = to;
    kv_scan_seek(&scan, first);
    return scan;
}

/* Raises the row key above every key that starts with its current bytes. */
static void pass_prefix(struct long_key *row)
{
    while (row->bytes[row->size - 1] == 0xff) row->size--;
    if (row->size > 1) {
        row->bytes[row->size - 1]++;
    } else {
        memset(row->bytes + 1, 0xff, KV_KEY_MAX + 1);
        row->size += KV_KEY_MAX + 1;
    }
}

void kv_scan_reverse(struct arena *arena, struct kv_scan *scan)
{
    struct slice first = arena_copy(arena, slice_skip(long_key_slice(&scan->next), 1));
    kv_scan_seek(scan, scan->to);
    if (scan->endless) pass_prefix(&scan->next);
    scan->to = first;
    scan->reverse = true;
}

static void advance_to(struct kv_scan *scan, const struct long_key *row)
{
    struct slice key = slice_skip(long_key_slice(row), 1);
    int order = slice_compare(key, slice_skip(long_key_slice(&scan->next), 1));
    if (scan->reverse ? order < 0 : order > 0) kv_scan_seek(scan, key);
}

void kv_scan_skip_key(struct kv_scan *scan, struct slice key)
{
    struct long_key row;
    long_key_with(&row, KEY_KEY, key);
    if (!scan->reverse) long_key_byte(&row, 0);
    advance_to(scan, &row);
}

void kv_scan_skip_prefix(struct kv_scan *scan, struct slice prefix)
{
    struct long_key row;
    long_key_with(&row, KEY_KEY, prefix);
    if (!scan->reverse) pass_prefix(&row);
    advance_to(scan, &row);
}

/* The next row of the kind that is of the scan; the slices are until the next put or delete. */
static bool next_row(struct apply *apply, struct kv_scan *scan, enum key_kind kind, struct slice *key,
                     struct slice *row)
{
    scan->next.bytes[0] = (uint8_t)kind;
    if (!(scan->reverse ? rows_seek_back : rows_seek)(apply->rows, long_key_slice(&scan->next), key, row))
        return false;
    *key = slice_skip(*key, 1);
    if (scan->reverse) return slice_compare(*key, scan->to) >= 0;
    return scan->endless || slice_compare(*key, scan->to) < 0;
}

/* Of the past, keys that are gone now are looked at, too: two sequences become one. */
static bool next_newest(struct apply *apply, struct kv_scan *scan, struct kv_version *newest)
{
    struct slice key, row, other, other_row;
    bool there = next_row(apply, scan, KEY_KEY, &key, &row);
    bool gone = scan->at != KV_NEWEST && next_row(apply, scan, KEY_KEY_DELETED, &other, &other_row);
    if (gone && (!there || (slice_compare(other, key) < 0) != scan->reverse)) {
        key = other;
        row = other_row;
    } else if (!there) {
        return false;
    }
    scan->found = key;
    kv_scan_seek(scan, key);
    if (!scan->reverse) long_key_byte(&scan->next, 0);
    decode(row, newest);
    return true;
}

bool kv_scan_next(struct apply *apply, struct kv_scan *scan, uint64_t *looks, struct slice *key,
                  struct kv_version *version)
{
    while (*looks) {
        budget_spend(apply, 1);
        if (!next_newest(apply, scan, version)) return false;
        *key = kv_scan_last(scan);
        kv_scan_charge(looks, *key);
        budget_spend(apply, key_weight(*key) - 1);
        if (!back_to(apply, *key, scan->at, version)) continue;
        version->value = (struct slice){0};
        return true;
    }
    return false;
}
