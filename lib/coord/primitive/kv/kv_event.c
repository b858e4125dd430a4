/* What keys tell the history. The rows of events hold only where to find the versions: the revision before,
 * which they keep alive. An entry may have deleted thousands of large values: an event that is read has none
 * of them copied. */
#include "coord/primitive/kv/kv.h"

#include "base/check.h"
#include "coord/budget.h"
#include "coord/event_cursor.h"

const char *const kv_end_choices[] = {"deleted",     "released",    "expired", "revoked",    "broken",
                                      "transferred", "client_gone", "timeout", "downgraded", NULL};

static const struct slice keys_path = {(const uint8_t *)"/kv/", 4},
                          guards_path = {(const uint8_t *)"/guards/", 8};

/* --- shapes --- */

static const struct field prev_fields[] = {
    FIELD(1, BYTES, kv_prev, value, "value", .about = "The previous value."),
    FIELD(2, UINT, kv_prev, revision, "revision", .about = "Revision that wrote the previous value."),
    FIELD(3, UINT, kv_prev, create_revision, "create_revision", .about = "Revision that created the key."),
    FIELD(4, UINT, kv_prev, version, "version",
          .about = "Number of puts from the creation of the key up to this version."),
    FIELD(5, LEASE, kv_prev, lease, "lease", .about = "Lease that the key was attached to, or null."),
    LEASE_ALIAS_FIELD(6, kv_prev, lease_alias),
};
const struct record kv_prev_record = RECORD("kv_prev", kv_prev, prev_fields);

struct kept {
    uint64_t before, reason;
};
static const struct field kept_fields[] = {
    FIELD(1, UINT, kept, before, "before"),
    FIELD(2, CHOICE, kept, reason, "reason", .choices = kv_end_choices),
};
static const struct record kept_record = RECORD("kv_kept", kept, kept_fields);

static const struct field put_fields[] = {
    FIELD(1, BYTES, kv_put_event, key, "key", .about = "The key that was written."),
    FIELD(2, BYTES, kv_put_event, value, "value", .about = "The new value."),
    FIELD(3, UINT, kv_put_event, create_revision, "create_revision",
          .about = "Revision that created the key."),
    FIELD(4, UINT, kv_put_event, version, "version",
          .about = "Number of puts from the creation of the key up to this version."),
    FIELD(5, LEASE, kv_put_event, lease, "lease", .about = "Lease that the key is attached to, or null."),
    FIELD(6, BOOL, kv_put_event, created, "created", .about = "True if the key did not exist before."),
    FIELD(7, RECORD, kv_put_event, prev, "prev", .record = &kv_prev_record,
          .about = "The previous version of the key, or null if there was none."),
    LEASE_ALIAS_FIELD(8, kv_put_event, lease_alias),
};
static const struct record put_record = RECORD("kv_put_event", kv_put_event, put_fields);

static const struct field deleted_fields[] = {
    FIELD(1, BYTES, kv_deleted_event, key, "key", .about = "The key that was deleted."),
    FIELD(2, CHOICE, kv_deleted_event, reason, "reason", .choices = kv_end_choices,
          .about = "Either `deleted` for an explicit delete, or the reason why the key's lease ended."),
    FIELD(3, RECORD, kv_deleted_event, prev, "prev", .record = &kv_prev_record,
          .about = "The previous version of the key, or null if there was none."),
};
static const struct record deleted_record = RECORD("kv_deleted_event", kv_deleted_event, deleted_fields);

struct told_guard {
    struct slice lock, election;
};
static const struct field guard_fields[] = {
    FIELD(1, TEXT, told_guard, lock, "lock", .flags = FIELD_NULL,
          .about = "Lock whose fencing token writes need, or null."),
    FIELD(2, TEXT, told_guard, election, "election", .flags = FIELD_NULL, .level = 3,
          .about = "Election whose fencing token writes need, or null."),
};
static const struct record guard_record = RECORD("kv_guard_event", told_guard, guard_fields);

const struct event_kind kv_events[] = {
    {KV_PUT, "put", &kept_record, &put_record},
    {KV_DELETED, "deleted", &kept_record, &deleted_record},
    {KV_GUARDED, "guarded", &guard_record, NULL},
    {KV_UNGUARDED, "unguarded", &guard_record, NULL},
};
_Static_assert(sizeof kv_events / sizeof *kv_events == KV_EVENTS, "kv.h says how many there are");

/* --- telling --- */

static void tell(struct apply *apply, enum kv_event kind, struct slice under, struct slice name,
                 const void *data, uint64_t extra_bytes)
{
    uint8_t path[EVENT_PATH_MAX];
    CHECK(under.size + name.size <= sizeof path);
    memcpy(path, under.data, under.size);
    memcpy(path + under.size, name.data, name.size);
    event_add(apply, &kv_primitive, (uint8_t)kind, slice_of(path, under.size + name.size), data, extra_bytes);
}

static const void *kept(struct apply *apply, uint64_t before, uint64_t reason)
{
    struct kept *kept = arena_alloc(apply->arena, sizeof *kept);
    *kept = (struct kept){before, reason};
    return kept;
}

void kv_tell_put(struct apply *apply, struct slice key, uint64_t before, uint64_t extra_bytes)
{
    tell(apply, KV_PUT, keys_path, key, kept(apply, before, 0), extra_bytes);
}

void kv_tell_deleted(struct apply *apply, struct slice key, uint64_t before, uint64_t reason,
                     uint64_t extra_bytes)
{
    tell(apply, KV_DELETED, keys_path, key, kept(apply, before, reason), extra_bytes);
}

static bool is_of(const struct event *event, enum kv_event kind, struct slice key)
{
    return event->primitive == &kv_primitive && event->kind->code == kind &&
           slice_equal(slice_skip(event->path, keys_path.size), key);
}

bool kv_went_with_lease(const struct apply *apply, struct slice key)
{
    bool went = false;
    for (const struct event *event = apply->events.first; event; event = event->link.next)
        if (is_of(event, KV_DELETED, key)) went = ((const struct kept *)event->data)->reason >= KV_END_LEASE;
    return went;
}

void kv_tell_guard(struct apply *apply, enum kv_event kind, struct slice prefix, struct slice lock,
                   struct slice election)
{
    struct told_guard *told = arena_alloc(apply->arena, sizeof *told);
    *told = (struct told_guard){lock, election};
    tell(apply, kind, guards_path, prefix, told, 0);
}

/* --- reading --- */

static struct kv_prev *prev_of(struct apply *apply, const struct kv_version *version)
{
    struct kv_prev *prev = arena_alloc(apply->arena, sizeof *prev);
    *prev = (struct kv_prev){version->value,   version->revision, version->create_revision,
                             version->version, version->lease,    version->lease_alias};
    return prev;
}

static struct kv_prev *find_prev(struct apply *apply, struct slice key, uint64_t revision)
{
    struct kv_version version;
    if (!revision) return NULL;
    CHECK(kv_version_of(apply, key, revision, &version));
    return version.deleted ? NULL : prev_of(apply, &version);
}

const struct kv_prev *kv_prev(struct apply *apply, struct slice key, uint64_t revision)
{
    struct kv_prev *prev = find_prev(apply, key, revision);
    if (!prev) return NULL;
    budget_return(apply, prev->value.size);
    prev->value = budget_omits_results(apply) ? (struct slice){0} : arena_copy(apply->arena, prev->value);
    return prev;
}

/* The replaced versions and the rows of deletions are gone for such an event. */
static bool is_copy(const struct event *event)
{
    return event->cursor && event->cursor->is_copy;
}

static const void *read_put(struct apply *apply, struct slice key, const struct event *event)
{
    const struct kept *kept = event->data;
    struct kv_version version;
    struct kv_put_event *told = arena_alloc(apply->arena, sizeof *told);
    CHECK(kv_version_of(apply, key, event->revision, &version));
    *told = (struct kv_put_event){.key = key,
                                  .value = version.value,
                                  .create_revision = version.create_revision,
                                  .version = version.version,
                                  .lease = version.lease,
                                  .lease_alias = version.lease_alias,
                                  .created = version.version == 1};
    if (!told->created && !is_copy(event)) told->prev = find_prev(apply, key, kept->before);
    return told;
}

static bool is_put_later(const struct event *event, struct slice key)
{
    if (event->cursor) {
        for (struct event_cursor later = *event->cursor; event_cursor_next(&later);)
            if (is_of(&later.event, KV_PUT, key)) return true;
    }
    while ((event = event->link.next))
        if (is_of(event, KV_PUT, key)) return true;
    return false;
}

/* What the same entry had put is before the delete; what it put later is not. */
static const void *read_deleted(struct apply *apply, struct slice key, const struct event *event)
{
    const struct kept *kept = event->data;
    struct kv_version version;
    struct kv_deleted_event *told = arena_alloc(apply->arena, sizeof *told);
    *told = (struct kv_deleted_event){.key = key, .reason = kept->reason};
    if (is_copy(event)) return told;
    CHECK(kv_version_of(apply, key, event->revision, &version));
    bool of_entry = version.version && !is_put_later(event, key);
    told->prev = of_entry ? prev_of(apply, &version) : find_prev(apply, key, kept->before);
    return told;
}

void kv_event_read(struct rows *rows, struct arena *arena, struct event *event)
{
    struct apply reading = {.rows = rows, .arena = arena};
    struct slice key = slice_skip(event->path, event->kind->code <= KV_DELETED ? keys_path.size : 0);
    if (event->kind->code == KV_PUT)
        event->data = read_put(&reading, key, event);
    else if (event->kind->code == KV_DELETED)
        event->data = read_deleted(&reading, key, event);
    event->shape = event->kind->shape ? event->kind->shape : event->kind->kept;
}

void kv_event_gone(struct apply *apply, const struct event *event)
{
    if (event->kind->code > KV_DELETED) return;
    const struct kept *kept = event->data;
    struct slice key = slice_skip(event->path, keys_path.size);
    if (kept->before) kv_forget(apply, key, kept->before);
    if (event->kind->code == KV_DELETED) kv_forget_deleted(apply, key, event->revision);
}
