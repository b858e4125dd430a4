/* The key-value store: the declarations that its files share. README.md lists the files.
 *
 * Rows:
 *     KEY_KEY key           -> the newest kv_version of an existing key, without its value
 *     KEY_KEY_DELETED key      -> the same for a deleted key (a tombstone)
 *     KEY_VERSION index key -> kv_version
 *     KEY_SPACE             -> kv_space
 *     KEY_LEASE_KEYS lease  -> the number of keys attached to the lease, if there are several
 *     KEY_LEASE_KEYS lease 'x' -> the total excess of those keys, if they have any
 *     KEY_COMPACTED         -> the compaction mark
 *     KEY_GUARD prefix      -> guard_row
 *     KEY_DELETION index    -> deletion (kv_deletion.c)
 *
 * Tombstones have their own kind of row, so that a scan of the current state does not have to skip them.
 *
 * A revision is the index of a log entry. Every entry that changes a key also receives a dense revision
 * (`space_revision`), which is 2 for the first such entry and then increases by one. No other entry
 * consumes a dense revision. No API shows the dense revision, but it is part of the released rows.
 *
 * A version's row exists while it is the newest version, or while the event of the entry that replaced it
 * is in the event history. The row of a deletion exists while its own event is in the history. The state
 * at any revision that the history covers can therefore be read. The versions of a key form a linked list
 * (`before`) with skip pointers (`jump`), which find the version at a given revision in logarithmic time
 * (E. Myers, "An applicative random-access stack", 1983).
 *
 * Invariants (kv_check):
 *
 * 1. A key has either a KEY_KEY row or a KEY_KEY_DELETED row, and that row agrees with its KEY_VERSION row.
 *    Revisions decrease along the list of versions. The list ends at a version that created the key, or
 *    where the history ends.
 * 2. An older version exists exactly as long as the history holds the event that replaced it. The same
 *    applies to the row of a deleted key. Every KEY_VERSION row belongs to a list.
 * 3. An existing key that names a lease is attached to that lease, and every attachment belongs to such a
 *    key. KEY_LEASE_KEYS counts these keys and their excess.
 * 4. The dense revision increases with the log index. KEY_SPACE holds the latest dense revision and the
 *    number of keys.
 * 5. A log entry changes a key at most once, with two exceptions. The first is that the end of a lease may
 *    delete a key that the same entry has just put. The row is then a deletion that still has the metadata
 *    and the value of the put.
 * 6. The second exception is that a key that was deleted with its lease may be put again in the same
 *    entry. The row is then that of the put, and its previous version is the one that was deleted. */
#ifndef COORDD_COORD_PRIMITIVE_KV_H
#define COORDD_COORD_PRIMITIVE_KV_H

#include "coord/event.h"
#include "coord/store/key.h"
#include "coord/primitive/kv/kv_records.h"
#include "coord/primitive/kv/kv_revision.h"
#include "coord/lease/lease_alias.h"

enum {
    KV_CODE = 6,
    /* One entry deletes all keys of a lease, so their number and their size are limited. The excess of a key is
     * the part of its size above KV_KEY_FIRST_MAX. */
    KV_LEASE_KEYS_MAX = 10000,
    KV_LEASE_EXCESS_MAX = 4 * 1024 * 1024
};
_Static_assert(KV_KEY_MAX + sizeof "/guards/" <= EVENT_PATH_MAX && (int)EVENT_PATH_MAX < ROW_KEY_MAX,
               "the longest key must fit into paths and row keys");
#define KV_NEWEST UINT64_MAX

struct kv_version {
    uint64_t revision, space_revision; /* the index and the dense revision of the entry that wrote it */
    uint64_t create_revision, create_space_revision;
    uint64_t version;     /* 1 for a new key; 0 for a deletion (but see invariant 5) */
    uint64_t lease;       /* 0 if the key has no lease */
    uint64_t lease_alias; /* the alias of that lease, which the history needs after the lease has ended */
    uint64_t ttl_ms;      /* the same for its TTL, from level 7 */
    uint64_t size;        /* the size of the value */
    uint64_t before;      /* the revision of the previous version, or 0 */
    uint64_t height;      /* the number of earlier versions when this row was written */
    uint64_t jump, jump_height; /* the revision and height of the skip pointer's target, or 0 */
    bool deleted;
    struct slice value;
};

struct kv_space {
    uint64_t space_revision, revision; /* the dense revision and index of the last entry that changed a key */
    uint64_t keys;                     /* the number of keys that currently exist */
    uint64_t base;                     /* the lower bound of the key revision; 0 below level 6 */
    uint64_t kept, skipped_to;         /* See kv_last_change.h. */
};
extern const struct record kv_space_record;

/* --- kv_row.c ---
 *
 * The value of a loaded version points into the rows, so it is valid only until the next write to the
 * rows, and only for the last few versions that were loaded (coord/store/packed_rows.h). */
/* Loads the newest version of a key, even if that version is a deletion. */
bool kv_newest(struct apply *apply, struct slice key, struct kv_version *version);
bool kv_version_of(struct apply *apply, struct slice key, uint64_t revision, struct kv_version *version);
/* Like kv_version_of, but cheap for a large value, because `value` may stay empty. */
bool kv_facts_of(struct apply *apply, struct slice key, uint64_t revision, struct kv_version *version);
extern const struct record kv_facts_record; /* a kv_version without its value */
/* Loads the version that was current after the log entry `at`, or the current version for KV_NEWEST.
 * Returns false if the key did not exist then. `at` must have passed kv_readable. */
bool kv_at(struct apply *apply, struct slice key, uint64_t at, struct kv_version *version);
/* Returns a copy of the version's value in the arena. */
struct slice kv_value(struct apply *apply, struct slice key, uint64_t revision);
struct kv_space kv_space(struct apply *apply);
/* Writes a new version. `old` is the newest version, or NULL if the key has no row. Neither this function
 * nor kv_erase changes lease attachments. The caller counts the write against its storage quota. */
void kv_write(struct apply *apply, struct slice key, const struct kv_version *old, struct slice value,
              uint64_t lease, struct kv_version *made);
/* Two steps of kv_write. kv_advance returns the entry's dense revision, and counts created and deleted keys. */
uint64_t kv_advance(struct apply *apply, uint64_t made, uint64_t ended);
void kv_store(struct apply *apply, struct slice key, const struct kv_version *old,
              const struct kv_version *version);
/* Deletes a key. `reason` is one of kv_end_choices. */
void kv_erase(struct apply *apply, struct slice key, const struct kv_version *old, uint64_t reason);
struct kv_found {
    CHAIN_LINK(kv_found) link;
    struct slice key;
    struct kv_version version; /* without its value */
};
/* Deletes the `count` existing keys in the list `found`. The current entry must not have changed any of
 * them. */
void kv_delete_all(struct apply *apply, const struct kv_found *found, uint64_t count);
uint64_t kv_lease_keys(struct apply *apply, uint64_t lease);
void kv_attach(struct apply *apply, struct slice key, uint64_t lease);
void kv_detach(struct apply *apply, struct slice key, uint64_t lease);
void kv_lease_ended(struct apply *apply, uint64_t lease, struct slice tag, enum end_reason reason);
struct slice kv_path(struct apply *apply, struct slice tag);
/* kv_forget deletes the row of one version. kv_forget_deleted deletes a deleted key's tombstone and the
 * row of the deletion, provided that the deletion at `revision` is still the newest version. */
void kv_forget(struct apply *apply, struct slice key, uint64_t revision);
void kv_forget_deleted(struct apply *apply, struct slice key, uint64_t revision);
/* Returns the index of the log entry that has this dense revision, or 0 if that revision has been
 * discarded or does not exist yet. The lookup succeeds at least as long as the history holds the revision. */
uint64_t kv_index_of_revision(struct rows *rows, uint64_t space_revision);

/* An iterator over the keys from `next` up to `to`, in byte order, as of the revision `at`. */
struct kv_scan {
    struct long_key next; /* the row key at which the scan continues, just after the last key found */
    struct slice to;      /* the exclusive upper bound */
    bool endless;         /* The scan has no upper bound, and `to` is unused. */
    bool reverse; /* The scan descends. `next` is then exclusive, and `to` is the inclusive lower bound. */
    uint64_t at;
    struct slice found; /* the last key inspected; valid until the next write to the rows */
};
/* Starts a scan of the keys that start with `prefix` and are in the range [from, to). An empty argument
 * imposes no restriction. */
struct kv_scan kv_scan(struct arena *arena, struct slice prefix, struct slice from, struct slice to,
                       uint64_t at);
/* Makes a scan that has not started yet run from its last key to its first. */
void kv_scan_reverse(struct arena *arena, struct kv_scan *scan);
/* Continues a scan at `key`, or just below `key` if the scan descends. */
static inline void kv_scan_seek(struct kv_scan *scan, struct slice key)
{
    long_key_with(&scan->next, KEY_KEY, key);
}
/* Advances a scan past `key`, unless it is past that key already. */
void kv_scan_skip_key(struct kv_scan *scan, struct slice key);
/* Advances a scan past all keys that start with `prefix`, without inspecting them. */
void kv_scan_skip_prefix(struct kv_scan *scan, struct slice prefix);
/* Finds the next existing key, and its version without the value. `key` is valid until the next call. The
 * function inspects at most `*looks` rows and charges them (kv_scan_charge). If it returns false and
 * `*looks` is 0, there may be more keys. */
bool kv_scan_next(struct apply *apply, struct kv_scan *scan, uint64_t *looks, struct slice *key,
                  struct kv_version *version);
/* Subtracts the cost of inspecting `key` from `*looks`. A long key counts as several rows. */
static inline void kv_scan_charge(uint64_t *looks, struct slice key)
{
    *looks -= *looks < key_weight(key) ? *looks : key_weight(key);
}
/* Returns the last key that the scan inspected. */
static inline struct slice kv_scan_last(const struct kv_scan *scan)
{
    return slice_of(scan->next.bytes + 1, scan->next.size - (scan->reverse ? 1 : 2));
}

/* --- kv_lease_excess.c --- */
static inline uint64_t kv_key_excess(struct slice key)
{
    return key.size > KV_KEY_FIRST_MAX ? key.size - KV_KEY_FIRST_MAX : 0;
}
uint64_t kv_lease_excess(struct apply *apply, uint64_t lease);
void kv_lease_set_excess(struct apply *apply, uint64_t lease, uint64_t excess);
/* Returns whether the lease has capacity for the key's excess, and responds with an error if it has not. */
bool kv_lease_admits(struct apply *apply, uint64_t lease, struct slice key);

/* --- kv_event.c --- */
enum kv_event { KV_PUT = 1, KV_DELETED, KV_GUARDED, KV_UNGUARDED };
enum { KV_END_DELETED = 1, KV_END_LEASE /* plus (enum end_reason - 1) */ };
/* The data of KV_PUT and KV_DELETED after kv_event_read. `prev` is NULL if the key did not exist. */
struct kv_put_event {
    struct slice key, value;
    uint64_t create_revision, version, lease, lease_alias;
    bool created;
    const struct kv_prev *prev;
};
struct kv_deleted_event {
    struct slice key;
    uint64_t reason;
    const struct kv_prev *prev;
};
extern const char *const kv_end_choices[];
extern const struct event_kind kv_events[];
enum { KV_EVENTS = 4 };
extern const struct record kv_prev_record;
/* Returns a version as clients see it (kv_prev_record), allocated in the arena. Returns NULL if the
 * version does not exist or is a deletion. */
const struct kv_prev *kv_prev(struct apply *apply, struct slice key, uint64_t revision);
void kv_tell_put(struct apply *apply, struct slice key, uint64_t before, uint64_t extra_bytes);
void kv_tell_deleted(struct apply *apply, struct slice key, uint64_t before, uint64_t reason,
                     uint64_t extra_bytes);
/* Returns whether the current log entry deleted the key because its lease ended. */
bool kv_went_with_lease(const struct apply *apply, struct slice key);
void kv_tell_guard(struct apply *apply, enum kv_event kind, struct slice prefix, struct slice lock,
                   struct slice election);
/* Values are not copied, so they are valid only until the next write to the rows. */
void kv_event_read(struct rows *rows, struct arena *arena, struct event *event);
void kv_event_gone(struct apply *apply, const struct event *event);

/* --- kv_view.c --- */
extern const struct record kv_refusal_record, kv_get_args_record, kv_entry_record, kv_list_args_record,
    kv_list_record;
struct kv_refusal { /* The details of an error response. Fields that do not apply are shown as null. */
    struct slice key, guard, lock, election;
    uint64_t revision, create_revision, version, lease, limit, oldest, newest;
};
/* Responds with an error about a key. If `version` is NULL or a deletion, the key does not exist. */
void kv_refuse(struct apply *apply, enum outcome outcome, struct slice key, const struct kv_version *version);
void kv_refuse_limit(struct apply *apply, uint64_t limit, struct slice detail);
/* Returns whether `revision` is in the range, and responds with an error if it is not. */
bool kv_revision_within(struct apply *apply, uint64_t revision, uint64_t oldest, uint64_t newest);
/* Returns whether the state after the log entry `*at` can still be read, and responds with an error if it
 * cannot. An `*at` of 0 is replaced with KV_NEWEST. */
bool kv_readable(struct apply *apply, uint64_t *at);
void kv_get(struct apply *apply, const void *args);
void kv_list(struct apply *apply, const void *args);

/* --- kv.c --- */
/* Responds that a transaction has already changed the key, and returns false. */
bool kv_refuse_second_change(struct apply *apply);

/* --- kv_delete_prefix.c --- */
extern const struct record kv_delete_prefix_record, kv_delete_prefix_result_record;
void kv_delete_prefix(struct apply *apply, const void *args);

/* --- kv_deletion.c --- */
/* Begins to delete a range, which must not be empty, in later entries. The last of them responds. */
void kv_deletion_begin(struct apply *apply, const struct kv_delete_prefix_args *args);
/* Continues a deletion or, for an empty tag, the building of the count index. */
void kv_deferred(struct apply *apply, struct slice tag);
void kv_deletion_check(struct rows *rows);

/* --- kv_range.c --- */
extern const struct record kv_item_record, kv_range_args_record, kv_range_record, kv_compact_args_record;
/* Returns an item without its value. The key is not copied. */
struct kv_item kv_item_of(struct slice key, const struct kv_version *version);
void kv_range(struct apply *apply, const void *args);
/* Returns the revision below which etcd clients may not read or watch, or 0. Compaction deletes nothing. */
uint64_t kv_compaction_mark(struct rows *rows);
void kv_compact(struct apply *apply, const void *args);

/* --- kv_compare.c --- */
extern const struct record kv_compare_args_record, kv_compare_record;
void kv_compare(struct apply *apply, const void *args);

/* --- kv_guard.c --- */
extern const struct record kv_guard_put_record, kv_guard_prefix_record, kv_guard_record,
    kv_guard_list_args_record, kv_guard_list_record, kv_unguarded_record;
/* Returns true, and responds with an error, if a key-prefix guard covers the key and the request is not
 * fenced by the guard's lock or election. */
bool kv_guarded(struct apply *apply, struct slice key);
bool kv_any_guard(struct apply *apply);
void kv_guard_put(struct apply *apply, const void *args);
void kv_guard_get(struct apply *apply, const void *args);
void kv_guard_list(struct apply *apply, const void *args);
void kv_guard_delete(struct apply *apply, const void *args);
void kv_guard_check(struct rows *rows, struct arena *arena);

/* --- kv_check.c --- */
void kv_check(struct rows *rows, struct arena *arena);

extern const struct primitive kv_primitive;

#endif
