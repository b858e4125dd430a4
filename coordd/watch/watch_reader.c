/* Decides which events a stream may see. All streams with the same credential share one reader. */
#include "base/memory.h"
#include "coord/coord.h"
#include "coord/gap/gap_denial.h"
#include "coord/wall_time.h"
#include "coord/issuer/issuer.h"
#include "coordd/watch/discovery.h"

static struct slice ids_of(const struct admin_ids *admins)
{
    return slice_of(admins->bytes, admins->size);
}

/* This looks for removed tokens rather than accepted ones, because a request with a new token can arrive
 * before the notice of that token. */
const struct caller *watch_caller(const struct watches *watches, const struct caller *caller)
{
    static const struct caller unknown = {.kind = CALLER_TOKEN};
    bool removed = caller && caller->kind == CALLER_ADMIN &&
                   admin_ids_contain(ids_of(&watches->removed_admins), caller->key);
    return removed ? &unknown : caller;
}

/* While access control is off, no request is authenticated. */
bool is_admitted_token(const struct watches *watches, const struct caller *caller)
{
    return caller && caller->kind == CALLER_TOKEN && access_applies(watches->view.rows, caller);
}

static uint64_t hash_of(const struct caller *caller)
{
    uint64_t hash = row_hash(caller->key, slice_of(&caller->kind, sizeof caller->kind));
    return hash ? hash : 1;
}

static void note_expiry(struct watches *watches, const struct reader *reader)
{
    uint64_t expires_ms = reader->identity ? reader->identity->jwt_expires_ms : 0;
    if (expires_ms && (!watches->jwt_expires_ms || expires_ms < watches->jwt_expires_ms))
        watches->jwt_expires_ms = expires_ms;
}

static void identify(struct watches *watches, struct reader *reader)
{
    struct apply apply;
    const struct watches_view *view = &watches->view;
    arena_reset(&reader->arena);
    apply_begin(&apply, view->rows, &reader->arena, view->applied, view->term, view->time_ms);
    apply.caller = watch_caller(watches, &reader->caller);
    reader->identity = access_applies(view->rows, &reader->caller) ? access_identity(&apply) : NULL;
    reader->gap = gap_of_caller(view->rows, &reader->caller);
    note_expiry(watches, reader);
}

static bool is_same(const struct caller *a, const struct caller *b)
{
    return a->kind == b->kind && a->stored == b->stored && a->via_etcd == b->via_etcd && a->gap == b->gap &&
           slice_equal(a->key, b->key);
}

struct reader *reader_of(struct watches *watches, const struct caller *caller)
{
    static const struct caller anonymous;
    if (!caller) caller = &anonymous;
    struct caller kept = *caller;
    kept.stored = is_admitted_token(watches, caller);
    caller = &kept;
    uint64_t hash = hash_of(caller);
    struct reader *first = map_get(&watches->readers, hash), *reader = first;
    while (reader && !is_same(&reader->caller, caller)) reader = reader->next;
    if (reader) return reader;
    reader = memory_new(sizeof *reader + caller->key.size);
    uint8_t *key = (uint8_t *)(reader + 1);
    if (caller->key.size) memcpy(key, caller->key.data, caller->key.size);
    reader->caller = (struct caller){.kind = caller->kind,
                                     .key = slice_of(key, caller->key.size),
                                     .via_etcd = caller->via_etcd,
                                     .gap = caller->gap,
                                     .stored = caller->stored};
    reader->hash = hash;
    reader->next = first;
    map_put(&watches->readers, hash, reader);
    identify(watches, reader);
    return reader;
}

void reader_drop(struct watches *watches, struct reader *reader)
{
    struct reader *first = map_get(&watches->readers, reader->hash), **place = &first;
    if (--reader->watchers) return;
    while (*place != reader) place = &(*place)->next;
    *place = reader->next;
    if (first)
        map_put(&watches->readers, reader->hash, first);
    else
        map_remove(&watches->readers, reader->hash);
    arena_free(&reader->arena);
    free(reader);
}

bool reader_sees(const struct reader *reader, struct slice path)
{
    if (reader && gap_hides(reader->gap, path)) return false;
    return !reader || !reader->identity || identity_may(reader->identity, MAY_READ, path, false);
}

static bool has_lost_permission(const struct watcher *watcher)
{
    const struct identity *identity = watcher->topic->reader->identity;
    const struct topic *topic = watcher->topic;
    if (gap_hides(topic->reader->gap, topic->path)) return true;
    if (!identity) return false;
    if (watcher->subscriptions) return identity->unknown || !discovery_is_permitted(watcher);
    if (watcher->held) return !identity_may(identity, MAY_USE, topic->path, false);
    return identity->unknown || !(topic->prefix ? identity_may_some(identity, MAY_READ, topic->path)
                                                : identity_may(identity, MAY_READ, topic->path, false));
}

static bool has_lost_jwt(const struct watcher *watcher)
{
    const struct identity *identity = watcher->topic->reader->identity;
    return identity && identity->refusal;
}

static void end_streams_if(struct watches *watches, bool (*ends)(const struct watcher *watcher))
{
    for (size_t i = 0; i < WATCH_SLOTS; i++)
        CHAIN_EACH (watcher, &watches->slots[i], of_slot) {
            if (!ends(watcher)) continue;
            struct chunk *chunk = watch_control(
                "end", watches->view.applied, false,
                has_lost_jwt(watcher) ? watcher->topic->reader->identity->refusal
                                      : "the caller may no longer read these objects, because "
                                        "its access token, a policy or their protection has changed",
                watcher->form);
            watcher_end(watches, watcher, chunk);
            chunk_release(chunk);
        }
}

static void add_missing(struct admin_ids *to, const struct admin_ids *from, const struct admin_ids *accepted)
{
    for (size_t at = 0; at < from->size && to->size < sizeof to->bytes; at += ADMIN_ID_SIZE) {
        if (admin_ids_contain(ids_of(accepted), slice_of(from->bytes + at, ADMIN_ID_SIZE))) continue;
        memcpy(to->bytes + to->size, from->bytes + at, ADMIN_ID_SIZE);
        to->size += ADMIN_ID_SIZE;
    }
}

void watches_admins(struct watches *watches, const struct admin_ids *admins)
{
    struct admin_ids removed = {.size = 0};
    add_missing(&removed, &watches->admins, admins);
    bool any = removed.size > 0;
    add_missing(&removed, &watches->removed_admins, admins);
    watches->admins = *admins;
    watches->removed_admins = removed;
    if (any) watches_access(watches);
}

/* A JWT expires without a log entry, so no change of rights announces it. */
void watches_expire(struct watches *watches, uint64_t time_ms)
{
    static const struct identity expired = {.unknown = true, .refusal = ISSUER_JWT_EXPIRED};
    if (!watches->jwt_expires_ms) return;
    uint64_t now_ms = time_ms + wall_time_ahead_ms(watches->view.rows);
    if (now_ms < watches->jwt_expires_ms) return;
    watches->jwt_expires_ms = 0;
    for (size_t i = 0; i < watches->readers.capacity; i++)
        for (struct reader *reader = watches->readers.slots[i].value; reader; reader = reader->next) {
            uint64_t expires_ms = reader->identity ? reader->identity->jwt_expires_ms : 0;
            if (expires_ms && expires_ms <= now_ms) reader->identity = &expired;
            note_expiry(watches, reader);
        }
    end_streams_if(watches, has_lost_jwt);
}

/* A feed's thread checks the permissions of its clients by itself. */
static void notify_feeds(struct watches *watches)
{
    for (size_t i = 0; i < WATCH_SLOTS; i++)
        CHAIN_EACH (watcher, &watches->slots[i], of_slot) {
            if (!watcher->feed) continue;
            struct chunk *chunk = watch_control("rights", watches->view.applied, false, "", watcher->form);
            send_chunk(watches, watcher, chunk, false);
            chunk_release(chunk);
        }
}

void watches_access(struct watches *watches)
{
    watches->rights_serial++;
    for (size_t i = 0; i < watches->readers.capacity; i++)
        for (struct reader *reader = watches->readers.slots[i].value; reader; reader = reader->next)
            identify(watches, reader);
    end_streams_if(watches, has_lost_permission);
    notify_feeds(watches);
    discovery_access_changed(watches);
    polls_wake_all(watches);
}
