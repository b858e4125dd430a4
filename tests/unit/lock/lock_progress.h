/* Locks as a model in which everybody who waits for nothing lets go of all that it has: who gets what it
 * waits for then is in no deadlock. */
#ifndef COORDD_TESTS_UNIT_LOCK_LOCK_PROGRESS_H
#define COORDD_TESTS_UNIT_LOCK_LOCK_PROGRESS_H

#include "base/check.h"
#include "coord/primitive/lock/rows/lock_row.h"

enum { PROGRESS_LOCKS = 4 /* "a" and so on */, PROGRESS_CLAIMS = 200 };

/* A hold, or a place in a queue. */
struct claim {
    uint64_t party, many; /* its lease, or its arrival; of a wait for several locks: its arrival */
    uint64_t mode, permits, limit;
    bool any, upgrades;
};
struct claims {
    struct claim items[PROGRESS_CLAIMS];
    size_t count;
};
struct progress {
    struct claims held[PROGRESS_LOCKS], queue[PROGRESS_LOCKS];
};

static void claims_insert(struct claims *claims, size_t at, struct claim claim)
{
    CHECK(claims->count < PROGRESS_CLAIMS);
    for (size_t i = claims->count++; i > at; i--) claims->items[i] = claims->items[i - 1];
    claims->items[at] = claim;
}

static void claims_remove(struct claims *claims, size_t at)
{
    for (size_t i = at + 1; i < claims->count; i++) claims->items[i - 1] = claims->items[i];
    claims->count--;
}

static struct claim claim_of(const struct lock_request *waiter)
{
    return (struct claim){.party = waiter->lease ? waiter->lease : waiter->arrived,
                          .many = waiter->many ? waiter->arrived : 0,
                          .mode = waiter->mode,
                          .permits = waiter->permits,
                          .limit = waiter->limit,
                          .any = waiter->any,
                          .upgrades = waiter->upgrades != 0};
}

static void progress_read(struct progress *progress, struct apply *apply)
{
    for (size_t i = 0; i < PROGRESS_LOCKS; i++) {
        struct lock lock;
        struct lock_request waiter;
        struct holder_row holder;
        const char name = (char)('a' + i);
        lock_load(&lock, apply, slice_of(&name, 1));
        for (uint64_t last = 0; lock_next_holder(&lock, last, &holder); last = holder.token)
            claims_insert(
                &progress->held[i], 0,
                (struct claim){.party = holder.lease, .mode = holder.mode, .permits = holder.permits});
        for (struct slice at = {0}; lock_next_waiter(&lock, &at, &waiter);)
            claims_insert(&progress->queue[i], progress->queue[i].count, claim_of(&waiter));
    }
}

static bool party_waits(const struct progress *progress, uint64_t party)
{
    for (size_t i = 0; i < PROGRESS_LOCKS; i++)
        for (size_t k = 0; k < progress->queue[i].count; k++)
            if (progress->queue[i].items[k].party == party) return true;
    return false;
}

static bool claim_fits(const struct claims *held, const struct claim *claim)
{
    uint64_t used = claim->permits;
    for (size_t i = 0; i < held->count; i++) {
        const struct claim *other = &held->items[i];
        if (claim->upgrades && other->party == claim->party) continue;
        if (claim->mode != LOCK_SEMAPHORE && (claim->mode != LOCK_SHARED || other->mode != LOCK_SHARED))
            return false;
        used += other->permits;
    }
    return claim->mode != LOCK_SEMAPHORE || used <= claim->limit;
}

/* Of a wait for several locks: in how many of its queues it stands, and where it could have the lock now. */
static bool many_ready(const struct progress *progress, const struct claim *claim)
{
    size_t queues = 0, ready = 0;
    for (size_t i = 0; i < PROGRESS_LOCKS; i++)
        for (size_t k = 0; k < progress->queue[i].count; k++) {
            if (progress->queue[i].items[k].many != claim->many) continue;
            queues++;
            ready += k == 0 && claim_fits(&progress->held[i], claim);
        }
    return claim->any ? ready > 0 : ready == queues;
}

static void grant_claim(struct progress *progress, size_t lock, struct claim claim)
{
    struct claims *held = &progress->held[lock];
    for (size_t i = held->count; i-- > 0;)
        if (claim.upgrades && held->items[i].party == claim.party) claims_remove(held, i);
    claims_insert(held, 0, claim);
}

/* The first of a queue gets the lock, if it can: all of its locks, or one. */
static bool grant_first(struct progress *progress, size_t lock)
{
    struct claims *queue = &progress->queue[lock];
    if (!queue->count || !claim_fits(&progress->held[lock], &queue->items[0])) return false;
    struct claim claim = queue->items[0];
    if (!claim.many) {
        claims_remove(queue, 0);
        grant_claim(progress, lock, claim);
        return true;
    }
    if (!many_ready(progress, &claim)) return false;
    for (size_t i = 0; i < PROGRESS_LOCKS; i++)
        for (size_t k = progress->queue[i].count; k-- > 0;) {
            if (progress->queue[i].items[k].many != claim.many) continue;
            claims_remove(&progress->queue[i], k);
            if (!claim.any || i == lock) grant_claim(progress, i, claim);
        }
    return true;
}

static void progress_run(struct progress *progress)
{
    for (bool more = true; more;) {
        more = false;
        for (size_t i = 0; i < PROGRESS_LOCKS; i++) {
            while (grant_first(progress, i)) more = true;
            for (size_t k = progress->held[i].count; k-- > 0;) {
                if (party_waits(progress, progress->held[i].items[k].party)) continue;
                claims_remove(&progress->held[i], k);
                more = true;
            }
        }
    }
}

/* Who gets what then is not decided. */
static bool progress_has_any(const struct progress *progress)
{
    for (size_t i = 0; i < PROGRESS_LOCKS; i++)
        for (size_t k = 0; k < progress->queue[i].count; k++)
            if (progress->queue[i].items[k].any) return true;
    return false;
}

/* Had the request of that lease (0: it named none) waited too, would the lease wait for ever? `locks`: "ab".
 */
static bool progress_is_stuck(struct apply *apply, struct slice locks, struct claim claim, uint64_t priority)
{
    struct progress *progress = arena_alloc(apply->arena, sizeof *progress);
    progress_read(progress, apply);
    for (size_t n = 0; n < locks.size; n++) {
        size_t lock = (size_t)(locks.data[n] - 'a'), at = 0;
        struct lock_request waiter;
        struct lock held;
        lock_load(&held, apply, slice_of(&locks.data[n], 1));
        for (size_t i = 0; i < progress->held[lock].count; i++)
            claim.upgrades |= progress->held[lock].items[i].party == claim.party;
        for (struct slice place = {0}; lock_next_waiter(&held, &place, &waiter); at++)
            if (claim.upgrades || (!waiter.upgrades && waiter.priority < priority)) break;
        claims_insert(&progress->queue[lock], at, claim);
    }
    if (progress_has_any(progress)) return true;
    progress_run(progress);
    return party_waits(progress, claim.party);
}

#endif
