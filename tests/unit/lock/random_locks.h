/* Requests for locks and terms of office that make sense more often than not: for test_random_all.c, whose
 * tables of fields know nothing of which go together. */
#ifndef COORDD_TESTS_UNIT_LOCK_RANDOM_LOCKS_H
#define COORDD_TESTS_UNIT_LOCK_RANDOM_LOCKS_H

#include "coord/coord.h"
#include "coord/primitive/election/election.h"
#include "coord/primitive/lock/rows/lock_row.h"
#include "tests/support/words.h"

#include <stdio.h>
#include <string.h>

struct lock_lines {
    uint64_t (*draw)(uint64_t below);
    struct rows *rows;
    struct arena *arena;
    uint64_t index;
};

static uint64_t lease_drawn(const struct lock_lines *lines)
{
    struct lease_row row = {0};
    uint64_t from = lines->draw(lines->index) << LEASE_ENTRY_BITS;
    while (lease_next(lines->rows, lines->arena, from, &row) && row.kind != LEASE_NAMED && lines->draw(30))
        from = row.id;
    return row.id;
}

static char pool_or_lock(const struct lock_lines *lines)
{
    return "aabbcp"[lines->draw(6)]; /* p: a semaphore */
}

/* A holder's, and the lease on which it hangs. */
static uint64_t token_of(const struct lock_lines *lines, char name, uint64_t *lease)
{
    struct apply apply;
    struct lock lock;
    struct holder_row holder = {0};
    apply_begin(&apply, lines->rows, lines->arena, lines->index, 1, 0);
    lock_load(&lock, &apply, slice_of(&name, 1));
    for (uint64_t last = 0; lock_next_holder(&lock, last, &holder) && lines->draw(2);) last = holder.token;
    bool former = holder.former.count && !lines->draw(3);
    *lease = holder.lease;
    return former ? *(const uint64_t *)holder.former.items : holder.token ? holder.token : 1;
}

static uint64_t term_of(const struct lock_lines *lines)
{
    struct apply apply;
    struct election election;
    apply_begin(&apply, lines->rows, lines->arena, lines->index, 1, 0);
    election_load(&election, &apply, SLICE("e"));
    return election.row.leader ? election.row.leader->token : 1;
}

/* On a lease of the client or of its own, short or long; waits or not. */
static const char *how(const struct lock_lines *lines, bool waits)
{
    static const char *const own[] = {"", " ttl=5s", " ttl=1h"};
    char lease[40] = "";
    if (lines->draw(2))
        snprintf(lease, sizeof lease, " lease=L%llx", (unsigned long long)lease_drawn(lines));
    else
        snprintf(lease, sizeof lease, "%s", own[lines->draw(3)]);
    struct slice text = arena_printf(lines->arena, "%s%s priority=%u%c", lease,
                                     waits && lines->draw(5) ? " wait=20s" : "", (unsigned)lines->draw(2), 0);
    return (const char *)text.data;
}

/* "OPERATION NAME=VALUE ..." */
static struct slice lock_line(const struct lock_lines *lines, bool waits)
{
    static const char *const modes[] = {"exclusive", "shared"};
    static const char *const several[] = {"a,b", "b,a", "a,b,c", "c,b"};
    static const char *const conflicts[] = {"", "", "", " on_conflict=takeover"};
    char name = pool_or_lock(lines), owner = (char)('x' + lines->draw(3));
    uint64_t lease, token = token_of(lines, name, &lease), dice = lines->draw(100);
    const char *mode = modes[lines->draw(2)], *rest = how(lines, waits);
    const char *conflict = conflicts[lines->draw(4)];
    bool own = !strstr(rest, "lease="), named = own || lines->draw(3);
    if (name == 'p') mode = lines->draw(2) ? "semaphore limit=3" : "semaphore limit=4 permits=2";
    if (dice < 35)
        return arena_printf(lines->arena, "lock.acquire name=%c owner=%.*s mode=%s%s%s%s%s", name, named,
                            &owner, mode, rest, own || lines->draw(2) ? "" : " reentrant=true",
                            lines->draw(4) ? "" : " delay=3s", conflict);
    if (dice < 48)
        return arena_printf(lines->arena, "lock.acquire_many names=%s owner=%c mode=%s any=%s%s",
                            several[lines->draw(4)], owner, modes[lines->draw(2)],
                            lines->draw(4) ? "false" : "true", rest);
    if (dice < 55)
        return arena_printf(lines->arena, "lock.take name=%c owner=%c mode=%s wait=20s%s", name, owner, mode,
                            conflict);
    if (dice < 57)
        return arena_printf(lines->arena, "%s=40s name=%c token=%llu",
                            dice == 55 ? "lock.extend ttl" : "lock.release cooldown", name,
                            (unsigned long long)token);
    if (dice < 67)
        return arena_printf(lines->arena, "lock.release name=%c token=%llu", name, (unsigned long long)token);
    if (dice < 70)
        return arena_printf(lines->arena, "lock.release_many lease=L%llx token=%llu",
                            (unsigned long long)(lease ? lease : 1), (unsigned long long)token);
    if (dice < 75)
        return arena_printf(lines->arena, "lock.transfer name=%c token=%llu to=%c", name,
                            (unsigned long long)token, owner);
    if (dice < 78)
        return arena_printf(lines->arena, "lock.transfer name=%c token=%llu to=L%llx", name,
                            (unsigned long long)token, (unsigned long long)lease_drawn(lines));
    if (dice < 79) return arena_printf(lines->arena, "lock.break name=%c", name);
    if (dice < 80) return arena_printf(lines->arena, "lock.yield name=%c", name);
    if (dice < 90)
        return arena_printf(lines->arena, "election.campaign name=e candidate=%c%s%s", owner, rest, conflict);
    if (dice < 93)
        return arena_printf(lines->arena, "election.resign name=e token=%llu",
                            (unsigned long long)term_of(lines));
    if (dice < 95)
        return arena_printf(lines->arena, "election.transfer name=e token=%llu to=%c",
                            (unsigned long long)term_of(lines), owner);
    if (dice < 96)
        return arena_printf(lines->arena, "lease.revoke id=L%llx", (unsigned long long)lease_drawn(lines));
    return arena_printf(lines->arena, "lease.create ttl=%s owner=%c", lines->draw(9) ? "10s" : "2d", owner);
}

/* Its operation, and the arguments; NULL: they do not fit. */
static void *lock_request_drawn(const struct lock_lines *lines, bool waits,
                                const struct operation **operation)
{
    struct slice line = lock_line(lines, waits);
    *operation = operation_by_name(words_take(&line));
    void *args = arena_alloc(lines->arena, (*operation)->args->size);
    return words_set(&(struct setting){.record = (*operation)->args, .data = args, .arena = lines->arena},
                     line)
               ? args
               : NULL;
}

#endif
