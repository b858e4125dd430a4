/* Keeps the chunks of all streams within their budget (api/call/stream.h).
 *
 * Watchers at different positions share a large chunk for as long as any of them holds it. Above the budget, only
 * one favored watcher at a time gets new large chunks. An etcd watch frees nothing before it has a whole
 * revision, so many of them would otherwise fill the budget without any finishing. */
#include "base/hash.h"
#include "base/memory.h"
#include "coordd/watch/watch_internal.h"

enum {
    FAVOR_MS = 200,        /* A favored watcher that takes no chunk for this long yields to another. */
    UNUSED_KEPT_MS = 200,  /* how long a chunk that no stream holds is kept for slower watchers */
    STARVED_MAX_MS = 10000 /* how long an etcd watch holds a partial revision at the ceiling */
};

/* --- shared chunks --- */

struct shared_chunk {
    CHAIN_LINK(shared_chunk) link;
    struct part part;
    struct chunk *chunk;
    uint64_t used_ms;
};

static uint64_t hash_of(const struct part *part)
{
    return hash_bytes(HASH_BEGIN, slice_of(part, sizeof *part)) | 1;
}

struct chunk *shared_find(struct watches *watches, const struct part *part)
{
    if (!watches->shared.by_hash.count) return NULL;
    struct shared_chunk *shared = map_get(&watches->shared.by_hash, hash_of(part));
    if (!shared || memcmp(&shared->part, part, sizeof *part) != 0) return NULL;
    shared->used_ms = watches->view.now_ms;
    chunk_hold(shared->chunk);
    return shared->chunk;
}

void shared_add(struct watches *watches, const struct part *part, struct chunk *chunk)
{
    uint64_t hash = hash_of(part);
    if (map_get(&watches->shared.by_hash, hash)) return;
    struct shared_chunk *shared = memory_new(sizeof *shared);
    *shared = (struct shared_chunk){.part = *part, .chunk = chunk, .used_ms = watches->view.now_ms};
    chunk_hold(chunk);
    CHAIN_APPEND(&watches->shared.all, shared, link);
    map_put(&watches->shared.by_hash, hash, shared);
}

static void forget(struct watches *watches, struct shared_chunk *shared)
{
    map_remove(&watches->shared.by_hash, hash_of(&shared->part));
    CHAIN_REMOVE(&watches->shared.all, shared, link);
    chunk_release(shared->chunk);
    free(shared);
}

void shared_free(struct watches *watches)
{
    CHAIN_EACH (shared, &watches->shared.all, link) forget(watches, shared);
    map_free(&watches->shared.by_hash);
}

static void sweep(struct watches *watches)
{
    uint64_t now_ms = watches->view.now_ms, half = chunk_bytes_budget() / 2;
    if (now_ms < watches->shared.sweep_ms) return;
    watches->shared.sweep_ms = now_ms + (chunk_bytes_alive() > half ? 1 : WATCH_RETRY_MS);
    CHAIN_EACH (shared, &watches->shared.all, link) {
        if (atomic_load_explicit(&shared->chunk->references, memory_order_relaxed) > 1) continue;
        if (now_ms >= shared->used_ms + UNUSED_KEPT_MS || chunk_bytes_alive() > half) forget(watches, shared);
    }
}

/* --- the budget --- */

bool watch_memory_admits(struct watches *watches, struct watcher *watcher)
{
    uint64_t alive = chunk_bytes_alive(), now_ms = watches->view.now_ms;
    if (alive < chunk_bytes_budget()) return true;
    if (alive >= chunk_bytes_ceiling()) return false;
    if (watches->favored && watches->favored != watcher && now_ms < watches->favored_until_ms) return false;
    watches->favored = watcher;
    watches->favored_until_ms = now_ms + FAVOR_MS;
    return true;
}

void watch_memory_await(struct watches *watches, struct watcher *watcher)
{
    if (!watcher->starved_ms) watcher->starved_ms = watches->view.now_ms;
    watcher_enter(watches, watcher, WATCHER_STARVED);
}

void watch_memory_done(struct watches *watches, struct watcher *watcher)
{
    watcher->starved_ms = 0;
    if (watches->favored == watcher) watches->favored = NULL;
}

/* Partial revisions may have filled the memory up to the ceiling. Ending a stream frees its share. */
static bool is_deadlocked(const struct watches *watches, const struct watcher *watcher)
{
    return watcher->keys && watcher_is_within_revision(watcher) &&
           watches->view.now_ms >= watcher->starved_ms + STARVED_MAX_MS &&
           chunk_bytes_alive() >= chunk_bytes_ceiling();
}

static void end_deadlocked(struct watches *watches, struct watcher *watcher)
{
    struct chunk *chunk =
        watch_control("end", watches->view.applied, false,
                      "this node has no memory left for large events; resume the watch", watcher->form);
    watcher_end(watches, watcher, chunk);
    chunk_release(chunk);
}

void watch_memory_step(struct watches *watches)
{
    sweep(watches);
    if (watches->view.now_ms < watches->starved_retry_ms) return;
    watches->starved_retry_ms = watches->view.now_ms + WATCH_RETRY_MS;
    CHAIN_EACH (watcher, &watches->states[WATCHER_STARVED], of_state) {
        if (watch_memory_admits(watches, watcher)) {
            watcher_resume(watches, watcher);
        } else if (is_deadlocked(watches, watcher)) {
            end_deadlocked(watches, watcher);
            return;
        }
    }
}
