/* Clients of locks, as test_lock_told.c has them: what each was told, what it lost, and the entries that tell
 * it. */
#ifndef COORDD_TESTS_UNIT_LOCK_LOCK_CLIENTS_H
#define COORDD_TESTS_UNIT_LOCK_LOCK_CLIENTS_H

#include "coord/coord.h"
#include "coord/level.h"
#include "coord/grant/offer.h"
#include "coord/primitive/cluster.h"
#include "coord/primitive/lock/contract/lock_results.h"
#include "coord/primitive/lock/rows/lock_row.h"
#include "coord/grant/wait.h"
#include "tests/support/rows_memory.h"
#include "tests/support/words.h"
#include "tests/unit/cmocka_all.h"

#include <stdio.h>
#include <stdlib.h>

enum { STEPS = 600, LOCKS = 3, LEASES = 3, NODES = 2, CLIENTS = 8, LOST = 200, ENTRIES = 2000 };

enum { POOL = 'c' /* a semaphore */ };

enum doing { IDLE, WAITS, OFFERED, WORKS };

/* One thread of a client. It takes a lock once, and gives it back once with the token that it was told. */
struct client {
    enum doing doing;
    size_t node;    /* that its connection is at */
    size_t lease;   /* of all leases; LEASES: none of its own */
    uint64_t index; /* of its request's entry */
    char words[200];
    bool works_on; /* while it waits: it asked for more or less of what it has */
    bool plainly;  /* it asked to have it, not to take it once more */
    uint64_t mode, permits, granted_lease;
    char locks[3]; /* one or two */
    uint64_t tokens[2];
};

/* An answer that nobody read: the node has still to take back what it granted. */
struct lost {
    const struct operation *operation;
    void *args, *released; /* the latter as a client would release it */
    struct arena arena;
    uint64_t lease;
    char locks[3];
};

static struct world {
    struct rows *rows;
    struct arena arena;
    uint64_t index, random, time_ms;
    uint64_t leases[LEASES], sessions[NODES];
    struct client clients[CLIENTS];
    struct lost lost[LOST];
    size_t lost_count;
    uint64_t raised; /* entry from which on the level is the newest */
    /* By the entry with which a hold began: the most that somebody was told that it is. */
    uint64_t most_told[LOCKS][ENTRIES];
    bool late; /* most answers are lost, to one lease, and taken back only in the end */
} * world;

/* What the lives came to. */
enum seen {
    OFFERS,
    UPGRADES,
    TAKEN_BACK,
    NESTED,
    PAIRS,
    ASKED_AGAIN,
    HANDED_OVER,
    TXNS,
    BROKEN,
    PILES,
    SEEN
};
static size_t seen[SEEN];

static uint64_t draw(uint64_t below)
{
    world->random = world->random * 6364136223846793005u + 1442695040888963407u;
    return (world->random >> 33) % below;
}

static bool takes(const struct client *client, char lock)
{
    return strchr(client->locks, lock) != NULL;
}

static bool share_a_lock(const struct client *one, const struct client *other)
{
    return strpbrk(one->locks, other->locks) != NULL;
}

static bool works(const struct client *client)
{
    return client->doing == WORKS || client->works_on;
}

/* It has released that lock, or lost it. */
static void drop(struct client *client, char lock)
{
    size_t other = client->locks[0] == lock;
    if (client->locks[1]) {
        client->locks[0] = client->locks[other];
        client->tokens[0] = client->tokens[other];
        client->locks[1] = 0;
        return;
    }
    client->works_on = false;
    if (client->doing == WORKS) client->doing = IDLE;
}

/* --- entries --- */

static struct client *waiting(uint64_t index)
{
    for (size_t i = 0; i < CLIENTS; i++) {
        struct client *client = &world->clients[i];
        if (client->index == index && (client->doing == WAITS || client->doing == OFFERED)) return client;
    }
    return NULL;
}

/* Its request has come to nothing, as far as it knows. */
static void told_nothing(struct client *client)
{
    client->doing = client->works_on ? WORKS : IDLE;
    client->works_on = false;
}

static void lose(const char *locks, const struct operation_result *granted, uint64_t request)
{
    assert_true(world->lost_count < LOST);
    if (getenv("SHOW")) printf("   lost\n");
    struct lost *lost = &world->lost[world->lost_count++];
    *lost = (struct lost){.operation = operation_by_code(granted->operation->grant->undo),
                          .lease = record_number(granted->shape, granted->data, "lease")};
    memcpy(lost->locks, locks, sizeof lost->locks);
    void *args = grant_undo(&world->arena, granted->operation, granted->data, request).args;
    lost->args = record_copy(lost->operation->args, args, &lost->arena, NULL, NULL);
    struct buffer bytes = {0};
    record_encode_at(lost->operation->args, args, 1, &bytes);
    lost->released = arena_alloc(&lost->arena, lost->operation->args->size);
    assert_true(record_decode(lost->operation->args, lost->released,
                              arena_copy(&lost->arena, buffer_slice(&bytes)), &lost->arena));
    buffer_free(&bytes);
}

/* An upgrade that was asked for at level 1 forgets the holds before it. */
static void forget_others(const struct client *client)
{
    for (size_t i = 0; i < CLIENTS; i++) {
        struct client *other = &world->clients[i];
        bool same = share_a_lock(other, client) && other->granted_lease == world->leases[client->lease];
        if (same && other->doing == WORKS && other != client) other->doing = IDLE;
    }
}

static bool find_hold(char name, uint64_t token, struct holder_row *holder)
{
    struct apply reading;
    struct lock lock;
    apply_begin(&reading, world->rows, &world->arena, world->index, 1, world->time_ms);
    lock_load(&lock, &reading, slice_of(&name, 1));
    return lock_holder(&lock, token, holder);
}

static uint64_t began(const struct holder_row *holder)
{
    return holder->former.count ? *(const uint64_t *)holder->former.items : holder->token;
}

/* More is worse for others. */
static uint64_t strength(const struct holder_row *holder)
{
    return holder->mode == LOCK_SEMAPHORE ? holder->permits : holder->mode == LOCK_EXCLUSIVE ? 2 : 1;
}

static void note_told(char lock, const struct holder_row *holder)
{
    uint64_t *most = &world->most_told[lock - 'a'][began(holder)];
    if (*most < strength(holder)) *most = strength(holder);
}

static void note_grant(struct client *client, const struct answer *answer)
{
    const struct field *field = record_field(answer->shape, SLICE("locks"));
    struct list items = {0};
    struct holder_row holder;
    client->doing = WORKS;
    client->tokens[0] = record_number(answer->shape, answer->data, "token");
    client->mode = record_number(answer->shape, answer->data, "mode");
    client->permits = record_number(answer->shape, answer->data, "permits");
    client->granted_lease = record_number(answer->shape, answer->data, "lease");
    seen[NESTED] += record_number(answer->shape, answer->data, "count") > 1;
    if (field) {
        memcpy(&items, (const char *)answer->data + field->offset, sizeof items);
        assert_int_equal(items.count, 2);
        seen[PAIRS]++;
    }
    for (size_t i = 0; i < items.count; i++)
        client->tokens[i] = ((const struct lock_granted_item *)items.items)[i].token;
    for (size_t i = 0; client->locks[i]; i++)
        if (find_hold(client->locks[i], client->tokens[i], &holder)) note_told(client->locks[i], &holder);
}

static void answered(struct client *client, const struct answer *answer)
{
    if (client->index < world->raised && client->lease < LEASES) forget_others(client);
    if (answer->offered) {
        assert_int_equal(client->doing, WAITS);
        client->doing = OFFERED;
        seen[OFFERS]++;
        return;
    }
    told_nothing(client);
    if (outcome_facts(answer->outcome)->status >= 300) return;
    const struct operation *asked =
        operation_by_code(client->locks[1] ? LOCK_ACQUIRE_MANY_CODE : LOCK_ACQUIRE_CODE);
    if (draw(world->late ? 2 : 6))
        note_grant(client, answer);
    else
        lose(client->locks,
             &(struct operation_result){asked, answer->outcome, answer->shape, answer->data, answer->detail},
             client->index);
}

/* Its own answer; NULL: it waits. */
static const struct answer *apply(const struct operation *operation, const void *args, uint64_t origin)
{
    struct apply apply;
    const struct answer *own = NULL;
    apply_begin(&apply, world->rows, &world->arena, ++world->index, 1, world->time_ms += draw(50));
    coord_apply(&apply, &(struct command){.operation = operation, .args = args, .origin = origin});
    if (getenv("SHOW")) printf("%llu %s\n", (unsigned long long)world->index, operation->name);
    for (const struct answer *answer = apply.answers.first; answer; answer = answer->link.next) {
        struct client *client = waiting(answer->to_index);
        if (getenv("SHOW"))
            printf(
                "   %llu %s%s token %llu to client %d\n", (unsigned long long)answer->to_index,
                outcome_facts(answer->outcome)->code, answer->offered ? " offered" : "",
                (unsigned long long)(answer->shape ? record_number(answer->shape, answer->data, "token") : 0),
                client ? (int)(client - world->clients) : -1);
        if (client) answered(client, answer);
        if (answer->to_index == world->index) own = answer;
    }
    coord_check(world->rows, &world->arena);
    return own;
}

static void read_words(const struct record *record, void *args, const char *line)
{
    struct setting setting = {.record = record, .data = args, .arena = &world->arena};
    if (getenv("SHOW")) printf("%s\n", line);
    assert_true(words_set(&setting, slice_text(line)));
}

static const struct answer *run(const char *name, const char *line, uint64_t origin)
{
    const struct operation *operation = operation_by_name(slice_text(name));
    void *args = arena_alloc(&world->arena, operation->args->size);
    read_words(operation->args, args, line);
    return apply(operation, args, origin);
}

#endif
