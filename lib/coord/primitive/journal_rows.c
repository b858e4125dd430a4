#include "coord/primitive/journal_rows.h"

#include "base/check.h"
#include "coord/access.h"
#include "coord/key.h"
#include "coord/level.h"

enum { ROW_ENTRY = 'e', ROW_MEMBER = 'g', ROW_WEIGHT = 'w', ROW_HEAVIEST = 'h', ROW_TOTAL = 't' };
enum {
    PREFIX_SIZE = 3,     /* KEY_AUDIT, the history and the kind of row */
    WEIGHT_BYTES = 1024, /* An entry weighs one more for each 1024 bytes of its arguments. */
    GROUP_OPERATION_MAX = 64,
    GROUP_IDENTITY_MAX = 400 /* Longer identities that begin alike share a group. */
};

/* --- keys --- */

static struct key prefix_of(enum journal_history history, uint8_t row)
{
    struct key key = key_of(KEY_AUDIT);
    key_byte(&key, (uint8_t)history);
    key_byte(&key, row);
    return key;
}

static struct key entries_of(enum journal_history history)
{
    return history == HISTORY_RING ? key_of(KEY_JOURNAL) : prefix_of(history, ROW_ENTRY);
}

static struct key numbered(struct key prefix, uint64_t number)
{
    key_number(&prefix, number);
    return prefix;
}

static struct key group_key(enum journal_history history, uint8_t row, struct slice group)
{
    struct key key = prefix_of(history, row);
    key_bytes(&key, group);
    return key;
}

static struct key heaviest_key(enum journal_history history, uint64_t weight, struct slice group)
{
    struct key key = numbered(prefix_of(history, ROW_HEAVIEST), weight);
    key_bytes(&key, group);
    return key;
}

static void add_sized(struct key *key, struct slice text, size_t max)
{
    if (text.size > max) text.size = max;
    key_number(key, text.size);
    key_bytes(key, text);
}

/* The part of a key that names the entry's group. No group is a prefix of another. */
static struct key group_of(const struct journal_entry *entry)
{
    struct key group = {0};
    add_sized(&group, entry->operation, GROUP_OPERATION_MAX);
    add_sized(&group, entry->by, GROUP_IDENTITY_MAX);
    return group;
}

/* Returns the number that follows the prefix in the key, or 0 if the key has a different prefix. */
static uint64_t number_after(struct slice key, const struct key *prefix)
{
    uint64_t number;
    if (!slice_starts_with(key, key_slice(prefix))) return 0;
    key = slice_skip(key, prefix->size);
    CHECK(take_u64be(&key, &number));
    return number;
}

static uint64_t first_number(struct rows *rows, struct key prefix)
{
    struct slice key, value;
    return rows_seek(rows, key_slice(&prefix), &key, &value) ? number_after(key, &prefix) : 0;
}

/* --- reading --- */

static bool is_below(struct slice path, const char *root)
{
    size_t size = strlen(root);
    return slice_starts_with(path, slice_text(root)) && (path.size == size || path.data[size] == '/');
}

enum journal_history journal_history_of(const struct apply *apply, const struct journal_entry *entry)
{
    if (entry->kind != JOURNAL_ACTION || !rule_holds(apply, RULE_AUDIT_TRAIL)) return HISTORY_RING;
    if (!is_below(entry->path, "/auth") && !is_below(entry->path, "/cluster")) return HISTORY_OBJECTS;
    return slice_is(entry->by, ACCESS_ADMIN) ? HISTORY_ADMIN_CONTROL : HISTORY_CONTROL;
}

uint64_t journal_number_before(struct rows *rows, enum journal_history history, uint64_t number)
{
    struct key prefix = entries_of(history), end = numbered(prefix, number);
    struct slice key, value;
    return rows_seek_back(rows, key_slice(&end), &key, &value) ? number_after(key, &prefix) : 0;
}

void journal_load(struct apply *apply, enum journal_history history, uint64_t number,
                  struct journal_entry *entry)
{
    struct key key = numbered(entries_of(history), number);
    CHECK(row_get(apply, key_slice(&key), &journal_entry_record, entry));
}

static uint64_t weight_of(const struct journal_entry *entry)
{
    return 1 + entry->arguments.size / WEIGHT_BYTES;
}

/* How many entries the ring has if its numbers are consecutive. */
static uint64_t implied_count(uint64_t last_number)
{
    return last_number < JOURNAL_KEPT ? last_number : JOURNAL_KEPT;
}

static uint64_t total_of(struct rows *rows, enum journal_history history)
{
    struct key key = prefix_of(history, ROW_TOTAL);
    uint64_t total = rows_number(rows, key_slice(&key));
    if (total || history != HISTORY_RING) return total;
    return implied_count(journal_number_before(rows, HISTORY_RING, UINT64_MAX));
}

/* --- writing --- */

static void set_total(struct rows *rows, enum journal_history history, uint64_t total)
{
    struct key key = prefix_of(history, ROW_TOTAL);
    rows_set_number(rows, key_slice(&key), total);
}

/* Adds the entry to the indexes and sums of its history, or removes it from them. */
static void index_entry(struct rows *rows, enum journal_history history, uint64_t number,
                        const struct journal_entry *entry, bool add)
{
    struct key name = group_of(entry);
    struct slice group = key_slice(&name);
    struct key member = numbered(group_key(history, ROW_MEMBER, group), number);
    struct key sum = group_key(history, ROW_WEIGHT, group);
    uint64_t weight = weight_of(entry), total = total_of(rows, history);
    uint64_t before = rows_number(rows, key_slice(&sum)), after = add ? before + weight : before - weight;
    struct key old_place = heaviest_key(history, before, group), place = heaviest_key(history, after, group);
    if (add)
        rows_put(rows, key_slice(&member), SLICE(""));
    else
        CHECK(rows_delete(rows, key_slice(&member)));
    if (before) CHECK(rows_delete(rows, key_slice(&old_place)));
    if (after) rows_put(rows, key_slice(&place), SLICE(""));
    rows_set_number(rows, key_slice(&sum), after);
    set_total(rows, history, add ? total + weight : total - weight);
}

static uint64_t oldest_of_heaviest_group(struct rows *rows, enum journal_history history)
{
    struct key end = numbered(prefix_of(history, ROW_HEAVIEST), UINT64_MAX);
    struct slice key, value;
    CHECK(rows_seek_back(rows, key_slice(&end), &key, &value));
    return first_number(rows,
                        group_key(history, ROW_MEMBER, slice_skip(key, PREFIX_SIZE + sizeof(uint64_t))));
}

/* Decodes the entry without copying it, so its strings are valid only until the rows change. */
static void peek(struct rows *rows, enum journal_history history, uint64_t number,
                 struct journal_entry *entry)
{
    struct key key = numbered(entries_of(history), number);
    struct slice value;
    CHECK(rows_get(rows, key_slice(&key), &value) &&
          record_decode(&journal_entry_record, entry, value, NULL));
}

static void evict_one(struct apply *apply, enum journal_history history)
{
    struct journal_entry entry;
    uint64_t number = first_number(apply->rows, entries_of(history));
    peek(apply->rows, history, number, &entry);
    if (entry.time_ms + JOURNAL_RETENTION_MS > apply->time_ms)
        number = oldest_of_heaviest_group(apply->rows, history);
    journal_load(apply, history, number, &entry);
    index_entry(apply->rows, history, number, &entry, false);
    struct key key = numbered(entries_of(history), number);
    rows_delete(apply->rows, key_slice(&key));
}

static void make_room_in_ring(struct apply *apply, uint64_t number)
{
    uint64_t count = total_of(apply->rows, HISTORY_RING);
    if (count == JOURNAL_KEPT) {
        struct key oldest = numbered(key_of(KEY_JOURNAL), first_number(apply->rows, key_of(KEY_JOURNAL)));
        rows_delete(apply->rows, key_slice(&oldest));
        count--;
    }
    set_total(apply->rows, HISTORY_RING, count + 1 == implied_count(number) ? 0 : count + 1);
}

static uint64_t next_number(struct rows *rows)
{
    uint64_t last = 0;
    for (enum journal_history history = 0; history < HISTORY_COUNT; history++) {
        uint64_t number = journal_number_before(rows, history, UINT64_MAX);
        if (number > last) last = number;
    }
    return last + 1;
}

void journal_store(struct apply *apply, const struct journal_entry *entry)
{
    enum journal_history history = journal_history_of(apply, entry);
    uint64_t number = next_number(apply->rows);
    if (history == HISTORY_RING) {
        make_room_in_ring(apply, number);
    } else {
        while (total_of(apply->rows, history) + weight_of(entry) > JOURNAL_KEPT) evict_one(apply, history);
        index_entry(apply->rows, history, number, entry, true);
    }
    struct key key = numbered(entries_of(history), number);
    row_put(apply, key_slice(&key), &journal_entry_record, entry);
}

/* --- invariants --- */

static uint64_t count_rows(struct rows *rows, struct key from)
{
    struct slice key, value;
    uint64_t count = 0;
    while (rows_next(rows, &from, PREFIX_SIZE, &key, &value)) count++;
    return count;
}

/* Each group has the weight of its entries, and one place in the order of weights. */
static void check_groups(struct rows *rows, enum journal_history history)
{
    struct key from = prefix_of(history, ROW_WEIGHT);
    struct slice key, value;
    struct journal_entry entry;
    uint64_t total = 0, groups = 0;
    for (; rows_next(rows, &from, PREFIX_SIZE, &key, &value); groups++) {
        struct key sum = group_key(history, ROW_WEIGHT, slice_skip(key, PREFIX_SIZE));
        struct slice group = slice_skip(key_slice(&sum), PREFIX_SIZE);
        struct key members = group_key(history, ROW_MEMBER, group), next = members;
        uint64_t weight = 0;
        while (rows_next(rows, &next, members.size, &key, &value)) {
            peek(rows, history, number_after(key, &members), &entry);
            weight += weight_of(&entry);
        }
        struct key place = heaviest_key(history, weight, group);
        CHECK(weight == rows_number(rows, key_slice(&sum)) && rows_get(rows, key_slice(&place), &value));
        total += weight;
    }
    CHECK(total == total_of(rows, history) && groups == count_rows(rows, prefix_of(history, ROW_HEAVIEST)));
}

void journal_check(struct rows *rows, struct arena *arena)
{
    (void)arena;
    for (enum journal_history history = 0; history < HISTORY_COUNT; history++) {
        struct journal_entry entry;
        uint64_t total = 0, revision = UINT64_MAX, number = UINT64_MAX;
        while ((number = journal_number_before(rows, history, number))) {
            peek(rows, history, number, &entry);
            CHECK(entry.kind && entry.kind <= JOURNAL_KINDS && entry.revision <= revision);
            revision = entry.revision;
            total += history == HISTORY_RING ? 1 : weight_of(&entry);
        }
        CHECK(total == total_of(rows, history) && total <= JOURNAL_KEPT);
        if (history != HISTORY_RING) check_groups(rows, history);
    }
}
