#include "coord/object/object.h"

#include "base/check.h"
#include "coord/event.h"
#include "coord/lease/lease.h"
#include "coord/lease/lease_pin.h"
#include "coord/grant/blocked_request.h"

const char *const object_conflict_choices[] = {"takeover", "reject", NULL};

/* --- what is attached to leases --- */

struct slice object_tag(struct apply *apply, struct slice name, char kind, struct slice rest)
{
    struct key key;
    key.size = 0;
    key_name(&key, name);
    key_byte(&key, (uint8_t)kind);
    key_bytes(&key, rest);
    return arena_copy(apply->arena, key_slice(&key));
}

bool object_parse_tag(struct slice tag, struct slice *name, char *kind, struct slice *rest)
{
    const uint8_t *zero = tag.size ? memchr(tag.data, 0, tag.size) : NULL;
    if (!zero || (size_t)(zero - tag.data) + 2 > tag.size) return false;
    *name = slice_of(tag.data, (size_t)(zero - tag.data));
    *kind = (char)zero[1];
    *rest = slice_skip(tag, name->size + 2);
    return true;
}

bool object_attached(struct apply *apply, uint64_t lease, uint8_t primitive, struct slice name, char kind,
                     struct slice *rest)
{
    struct key from =
        key_tagged(KEY_ATTACHMENT, lease, primitive, object_tag(apply, name, kind, slice_of(NULL, 0)));
    struct slice key, value;
    if (!rows_seek(apply->rows, key_slice(&from), &key, &value) || !slice_starts_with(key, key_slice(&from)))
        return false;
    *rest = slice_skip(arena_copy(apply->arena, key), from.size);
    return true;
}

bool object_lease_lives(struct apply *apply, uint64_t lease)
{
    struct lease_row row;
    if (!lease_get(apply, lease, &row))
        return apply_reject(apply, lease_missing(apply, lease), (struct slice){0});
    if (!lease_is_client_visible(&row))
        return apply_reject(apply, OUTCOME_LEASE_NOT_FOUND, (struct slice){0});
    if (!lease_is_own(apply, lease)) return false;
    if (row.kind == LEASE_OWN) lease_pin(apply, lease);
    return true;
}

bool object_lease_usable(struct apply *apply, uint64_t lease)
{
    struct lease_row row;
    if (!object_lease_lives(apply, lease)) return false;
    CHECK(lease_get(apply, lease, &row));
    if (row.ttl_ms <= LEASE_TTL_MAX_MS) return true;
    return apply_invalid(apply,
                         SLICE("lease has a TTL of more than one day, so it can hold only keys; use a lease "
                               "with a TTL of at most one day"));
}

bool object_lease_admits(struct apply *apply, uint64_t lease, uint64_t ttl_ms)
{
    if (!lease) return true;
    if (ttl_ms)
        apply_invalid(apply, SLICE("lease and ttl cannot be combined, because the grant lasts as long as the "
                                   "lease; omit one of them"));
    else if (!object_lease_usable(apply, lease))
        return false;
    else if (!lease_has_capacity(apply, lease))
        apply_answer(apply, OUTCOME_LEASE_FULL, NULL, NULL);
    else
        return true;
    return false;
}

uint64_t object_lease_for(struct apply *apply, uint64_t lease, uint64_t ttl_ms, struct slice owner)
{
    if (!ttl_ms) ttl_ms = LEASE_TTL_DEFAULT_MS;
    uint64_t request = apply->blocked_request ? apply->blocked_request->request : apply->index;
    return lease ? lease : lease_start_for(apply, request, ttl_ms, owner);
}

bool object_settings_match(struct apply *apply, uint64_t if_match, uint64_t set_revision, uint64_t revision)
{
    bool seen = set_revision && if_match >= set_revision && if_match < revision;
    if (!if_match || if_match == revision || (seen && !events_lost(apply->rows, if_match))) return true;
    return apply_reject(apply, OUTCOME_PRECONDITION_FAILED,
                        SLICE("the settings have changed since the revision in if_match (If-Match); read "
                              "them again and retry with the new revision"));
}

bool object_next(struct apply *apply, struct key *from, struct slice *name)
{
    struct slice key, value;
    if (!rows_next(apply->rows, from, 1, &key, &value)) return false;
    *name = arena_copy(apply->arena, slice_skip(key, 1));
    return true;
}

/* --- the bound on idle ones --- */

static struct key kept_key(const struct object_kind *kind, uint64_t index, struct slice name)
{
    struct key key = key_numbered(kind->kept, index);
    key_bytes(&key, name);
    return key;
}

/* Second chance: of the oldest, one in use goes to the back, an idle one goes away. True when one went. */
static bool forget_oldest(struct apply *apply, const struct object_kind *kind)
{
    struct key from = kept_key(kind, 0, slice_of(NULL, 0)), row = key_of(kind->row);
    struct slice key, value;
    CHECK(rows_seek(apply->rows, key_slice(&from), &key, &value));
    key = arena_copy(apply->arena, key);
    struct slice name = slice_skip(key, from.size);
    rows_delete(apply->rows, key);
    if (kind->idle(apply, name)) {
        key_bytes(&row, name);
        CHECK(row_delete(apply, key_slice(&row)));
        return true;
    }
    struct key back = kept_key(kind, apply->index, name);
    rows_put(apply->rows, key_slice(&back), slice_of(NULL, 0));
    return false;
}

void object_forget_surplus(struct apply *apply, const struct object_kind *kind)
{
    struct key counter = key_of(kind->kept);
    uint64_t before = rows_number(apply->rows, key_slice(&counter)), count = before;
    for (int look = 0; look < 4 && count > kind->max; look++) count -= forget_oldest(apply, kind);
    if (count != before) rows_set_number(apply->rows, key_slice(&counter), count);
}

void object_keep(struct apply *apply, const struct object_kind *kind, struct slice name)
{
    struct key key = kept_key(kind, apply->index, name), counter = key_of(kind->kept);
    rows_put(apply->rows, key_slice(&key), slice_of(NULL, 0));
    rows_set_number(apply->rows, key_slice(&counter), rows_number(apply->rows, key_slice(&counter)) + 1);
    object_forget_surplus(apply, kind);
}

void object_check_kept(struct rows *rows, const struct object_kind *kind, uint64_t count)
{
    struct key from = kept_key(kind, 0, slice_of(NULL, 0)), counter = key_of(kind->kept), row;
    size_t head = from.size;
    struct slice key, value;
    uint64_t found = 0;
    for (; rows_next(rows, &from, 1, &key, &value); found++) {
        row = key_with(kind->row, slice_skip(key, head));
        CHECK(rows_get(rows, key_slice(&row), &value));
    }
    CHECK(found == count && count == rows_number(rows, key_slice(&counter)));
}
