// links: lib support
/* What clients were told of locks, and what the state keeps for them. Random clients, some of one lease, ask
 * for one lock or two, wait, ask again, upgrade, hand over, release, leave at any moment, and lose their node
 * or an answer; operators break locks. After every entry: each count of each hold is somebody's who was told
 * of it and has not released it, or is about to be taken back; each token that somebody works with is
 * current; and nobody works beside somebody who excludes him. In the end all that was lost is taken back. */
#include "coord/level.h"
#include "coord/primitive/cluster.h"
#include "coord/grant/former.h"
#include "coord/grant/wait.h"
#include "tests/unit/lock/lock_clients.h"

/* --- steps --- */

static bool busy(const struct client *client)
{
    for (size_t i = 0; i < CLIENTS; i++) {
        const struct client *other = &world->clients[i];
        bool same = other->lease == client->lease && share_a_lock(other, client);
        if (other != client && other->doing != IDLE && same) return true;
    }
    return false;
}

/* Its lease waits for it: whoever takes the lock before would share it with that one. */
static bool would_share(const struct client *client)
{
    for (size_t i = 0; i < CLIENTS; i++) {
        const struct client *other = &world->clients[i];
        bool same = other->lease == client->lease && share_a_lock(other, client);
        bool waits = other->doing == WAITS || other->doing == OFFERED;
        if (other != client && same && waits && other->plainly && !other->works_on) return true;
    }
    return false;
}

/* For two locks, none of which anybody else of its lease has. */
static void ask_for_two(struct client *client)
{
    char lease[60] = " ttl=1h";
    if (client->lease < LEASES)
        snprintf(lease, sizeof lease, " lease=L%llx", (unsigned long long)world->leases[client->lease]);
    snprintf(client->words, sizeof client->words, "names=%c,%c mode=%s%s wait=1m priority=%u",
             client->locks[0], client->locks[1], draw(2) ? "exclusive" : "shared", lease, (unsigned)draw(2));
    run("lock.acquire_many", client->words, world->sessions[client->node]);
}

/* Who works, and asks for more or less of what it has, asks plainly: not for less while others of its lease
 * work under the same hold. They take it once more, each. */
static void ask_for_one(struct client *client)
{
    static const char *const modes[] = {"exclusive", "shared"};
    char lease[60] = "", mode[60];
    uint64_t which = draw(2), permits = 1 + draw(4);
    if (client->works_on && busy(client)) {
        which = 0, permits = 4;
    } else if (client->works_on) { /* who asks for less needs no more than that from then on */
        if (which) client->mode = LOCK_SHARED;
        if (permits < client->permits) client->permits = permits;
        if (client->locks[0] == POOL) client->mode = LOCK_SEMAPHORE;
    }
    if (client->lease < LEASES)
        snprintf(lease, sizeof lease, " reentrant=%s lease=L%llx", client->plainly ? "false" : "true",
                 (unsigned long long)world->leases[client->lease]);
    else if (client->works_on)
        snprintf(lease, sizeof lease, " lease=L%llx", (unsigned long long)client->granted_lease);
    else if (draw(2))
        snprintf(lease, sizeof lease, " ttl=1h");
    if (client->locks[0] == POOL)
        snprintf(mode, sizeof mode, "semaphore limit=4 permits=%u", (unsigned)permits);
    else
        snprintf(mode, sizeof mode, "%s", modes[which]);
    snprintf(client->words, sizeof client->words, "name=%c mode=%s%s%s priority=%u", client->locks[0], mode,
             lease, draw(4) ? " wait=1m" : "", (unsigned)draw(2));
    run("lock.acquire", client->words, world->sessions[client->node]);
}

static void question(struct client *client)
{
    client->node = draw(NODES);
    if (client->doing == IDLE) {
        client->lease = world->late && draw(4) ? 0 : draw(LEASES + 1);
        client->locks[0] = (char)('a' + draw(LOCKS));
        client->locks[1] = 0;
        if (world->raised && !draw(4)) memcpy(client->locks, draw(2) ? "ab" : "ba", sizeof client->locks);
        if (client->lease < LEASES && (would_share(client) || (client->locks[1] && busy(client)))) return;
    } else if (client->locks[1]) {
        return;
    }
    client->works_on = client->doing == WORKS;
    client->plainly = client->works_on || client->locks[1] || (!busy(client) && draw(2));
    client->index = world->index + 1;
    client->doing = WAITS;
    if (client->locks[1])
        ask_for_two(client);
    else
        ask_for_one(client);
}

/* The same by another node: it has heard nothing for too long. */
static void ask_again(struct client *client)
{
    if (!world->raised || client->lease == LEASES) return;
    seen[ASKED_AGAIN] += client->doing == OFFERED;
    client->node = draw(NODES);
    client->index = world->index + 1;
    client->doing = WAITS;
    run(client->locks[1] ? "lock.acquire_many" : "lock.acquire", client->words,
        world->sessions[client->node]);
}

static bool has_waiter(char name, uint64_t lease)
{
    struct apply reading;
    struct lock lock;
    struct lock_request waiter;
    apply_begin(&reading, world->rows, &world->arena, world->index, 1, world->time_ms);
    lock_load(&lock, &reading, slice_of(&name, 1));
    return lock_awaited_by(&lock, lease, &waiter);
}

/* It goes on under another lease, unless somebody of that waits for the lock. */
static void hand_over(struct client *client)
{
    char line[100], lock = client->locks[0];
    size_t to = draw(LEASES);
    struct holder_row holder;
    if (busy(client) || client->locks[1] || to == client->lease) return;
    bool awaited = has_waiter(lock, world->leases[to]);
    snprintf(line, sizeof line, "name=%c token=%llu to=L%llx", lock, (unsigned long long)client->tokens[0],
             (unsigned long long)world->leases[to]);
    const struct answer *answer = run("lock.transfer", line, world->sessions[client->node]);
    if (answer->outcome != OUTCOME_OK) return;
    seen[HANDED_OVER]++;
    client->lease = to;
    client->granted_lease = world->leases[to];
    client->tokens[0] = world->index;
    assert_true(find_hold(lock, world->index, &holder));
    note_told(lock, &holder);
    if (awaited) drop(client, lock);
}

/* A transaction makes sure that it has the lock, or takes it once more, and releases it. */
static void release_in_txn(struct client *client)
{
    const struct operation *txn = operation_by_name(SLICE("txn")), *inner;
    void *args = arena_alloc(&world->arena, txn->args->size);
    struct setting setting = {.record = txn->args, .data = args, .arena = &world->arena};
    const struct field *then = record_field(txn->args, SLICE("then"));
    struct holder_row holder;
    struct list results;
    char line[200], pool[40] = "", lock = client->locks[0];
    bool again = draw(2);
    assert_true(find_hold(lock, client->tokens[0], &holder));
    if (lock == POOL) snprintf(pool, sizeof pool, " limit=4 permits=%u", (unsigned)holder.permits);
    snprintf(line, sizeof line, "name=%c lease=L%llx reentrant=%s mode=%s%s", lock,
             (unsigned long long)holder.lease, again ? "true" : "false", lock_mode_choices[holder.mode - 1],
             pool);
    void *acquire = setting_operation(&setting, then, SLICE("lock.acquire"), &inner);
    read_words(inner->args, acquire, line);
    snprintf(line, sizeof line, "name=%c token=%llu", lock, (unsigned long long)client->tokens[0]);
    void *release = setting_operation(&setting, then, SLICE("lock.release"), &inner);
    read_words(inner->args, release, line);
    assert_true(setting_done(&setting));
    const char locks[3] = {lock};
    if (!again) drop(client, lock);
    const struct answer *answer = apply(txn, args, world->sessions[client->node]);
    assert_int_equal(answer->outcome, OUTCOME_OK);
    memcpy(&results, (const char *)answer->data + record_field(answer->shape, SLICE("results"))->offset,
           sizeof results);
    seen[TXNS]++;
    if (draw(2))
        lose(locks, results.items, world->index);
    else
        note_told(lock, &holder);
}

static void break_lock(char lock)
{
    char line[20];
    if (!world->raised) return;
    for (size_t i = 0; i < CLIENTS; i++) {
        struct client *client = &world->clients[i];
        if (works(client) && takes(client, lock)) drop(client, lock);
        seen[BROKEN] += client->doing == OFFERED && client->locks[1] && takes(client, lock);
    }
    snprintf(line, sizeof line, "name=%c", lock);
    run("lock.break", line, 0);
}

static void end_wait(struct client *client)
{
    bool gone = draw(2);
    struct wait_cancel_args args = {client->index, gone ? END_CLIENT_GONE : END_TIMEOUT, false};
    if (gone) told_nothing(client);
    apply(operation_wait_cancel, &args, 0);
}

static void work(struct client *client)
{
    char line[80], lock = client->locks[0];
    uint64_t dice = draw(world->raised ? 10 : 8);
    if (dice < 4) return;
    if (dice < 6) {
        question(client);
    } else if (dice < 8) {
        snprintf(line, sizeof line, "name=%c token=%llu", lock, (unsigned long long)client->tokens[0]);
        drop(client, lock);
        run("lock.release", line, 0);
    } else if (dice == 8) {
        hand_over(client);
    } else {
        release_in_txn(client);
    }
}

static void move(struct client *client)
{
    switch (client->doing) {
    case IDLE:
        question(client);
        break;
    case WAITS:
        if (!draw(4))
            end_wait(client);
        else if (!draw(4))
            ask_again(client);
        break;
    case OFFERED:
        if (client->locks[1] && !draw(6))
            break_lock(client->locks[draw(2)]);
        else if (draw(3))
            apply(operation_wait_take, &(struct wait_take_args){client->index}, 0);
        else if (draw(2))
            end_wait(client);
        else
            ask_again(client);
        break;
    case WORKS:
        work(client);
        break;
    }
}

static void take_back(size_t which)
{
    struct lost lost = world->lost[which];
    world->lost[which] = world->lost[--world->lost_count];
    seen[TAKEN_BACK]++;
    if (getenv("SHOW"))
        printf("nobody was told: locks %s, lease L%llx\n", lost.locks, (unsigned long long)lost.lease);
    bool own = true;
    for (size_t i = 0; i < LEASES; i++) own &= lost.lease != world->leases[i];
    if (world->raised)
        for (uint64_t times = 1 + !draw(3); times; times--) apply(lost.operation, lost.args, 0);
    else if (own) /* the node leaves out what level 1 does not know */
        apply(lost.operation, lost.released, 0);
    arena_free(&lost.arena);
}

/* Its clients go away; what it had to take back it had taken back. */
static void restart(size_t node)
{
    while (world->lost_count) take_back(0);
    for (size_t i = 0; i < CLIENTS; i++) {
        struct client *client = &world->clients[i];
        if (client->node == node && (client->doing == WAITS || client->doing == OFFERED))
            told_nothing(client);
    }
    apply(operation_lease_session, &(struct lease_session_args){node + 1, world->index, 10000}, 0);
    world->sessions[node] = world->index << LEASE_ENTRY_BITS;
}

static void end_lease(size_t which)
{
    char line[80];
    uint64_t lease = world->leases[which];
    for (size_t i = 0; i < CLIENTS; i++) {
        struct client *client = &world->clients[i];
        if ((client->doing != WORKS && !client->works_on) || client->granted_lease != lease) continue;
        client->works_on = false;
        if (client->doing == WORKS) client->doing = IDLE;
    }
    snprintf(line, sizeof line, "id=L%llx", (unsigned long long)lease);
    if (lease) run("lease.revoke", line, 0);
    run("lease.create", "ttl=30s", 0);
    world->leases[which] = world->index << LEASE_ENTRY_BITS;
}

/* --- what must be so --- */

/* How many work under it, or are about to. */
static uint64_t workers(const struct holder_row *holder, char lock)
{
    uint64_t count = 0;
    for (size_t i = 0; i < CLIENTS; i++) {
        const struct client *client = &world->clients[i];
        if (!takes(client, lock)) continue;
        if (works(client))
            count += client->granted_lease == holder->lease;
        else
            count += client->doing == OFFERED && client->index == holder->request;
    }
    return count;
}

/* Requests that nobody heard of; they may have taken it once more, or share a count. */
static uint64_t unheard(const struct holder_row *holder, char lock)
{
    uint64_t count = 0;
    for (size_t i = 0; i < world->lost_count; i++)
        count += strchr(world->lost[i].locks, lock) && world->lost[i].lease == holder->lease;
    return count;
}

static bool holds_as_told(const struct client *client)
{
    struct holder_row holder;
    uint64_t know = 0;
    if (!find_hold(client->locks[0], client->tokens[0], &holder)) return false;
    for (size_t i = 0; i < CLIENTS; i++)
        know += world->clients[i].doing == WORKS && share_a_lock(&world->clients[i], client) &&
                world->clients[i].granted_lease == client->granted_lease;
    return know <= holder.count;
}

/* Those whom level 1 has forgotten, or counted as one, are not judged any more. */
static void raise_level(void)
{
    bool forgotten[CLIENTS];
    for (size_t i = 0; i < CLIENTS; i++)
        forgotten[i] = works(&world->clients[i]) && !holds_as_told(&world->clients[i]);
    for (size_t i = 0; i < CLIENTS; i++)
        if (forgotten[i]) drop(&world->clients[i], world->clients[i].locks[0]);
    apply(operation_cluster_raise, &(struct level_raise_args){LEVEL_NEWEST}, 0);
    world->raised = world->index;
}

static bool is_offered(const struct holder_row *holder)
{
    for (size_t i = 0; i < CLIENTS; i++)
        if (world->clients[i].doing == OFFERED && world->clients[i].index == holder->request) return true;
    return false;
}

static void look_at(char name)
{
    struct apply reading;
    struct lock lock;
    struct holder_row holder;
    apply_begin(&reading, world->rows, &world->arena, world->index, 1, world->time_ms);
    lock_load(&lock, &reading, slice_of(&name, 1));
    for (uint64_t last = 0; lock_next_holder(&lock, last, &holder); last = holder.token) {
        if (!world->raised || began(&holder) < world->raised) continue;
        uint64_t least = workers(&holder, name), most = least + unheard(&holder, name);
        if (holder.count < least || holder.count > most)
            fail_msg("entry %llu: %c token %llu is taken %llu times, %llu know, %llu more were not told",
                     (unsigned long long)world->index, name, (unsigned long long)holder.token,
                     (unsigned long long)holder.count, (unsigned long long)least,
                     (unsigned long long)(most - least));
        bool known = most == least && holder.former.count < LOCK_FORMER_MAX && !is_offered(&holder);
        if (known && strength(&holder) > world->most_told[name - 'a'][began(&holder)])
            fail_msg("entry %llu: %c token %llu is more than anybody was told",
                     (unsigned long long)world->index, name, (unsigned long long)holder.token);
        seen[UPGRADES] += holder.former.count > 0;
        seen[PILES] += unheard(&holder, name) > 16;
    }
    for (size_t i = 0; i < CLIENTS; i++) {
        const struct client *client = &world->clients[i];
        if (!works(client) || !takes(client, name) || !world->raised) continue;
        uint64_t token = client->tokens[client->locks[0] != name];
        if (!lock_holder(&lock, token, &holder))
            fail_msg("entry %llu: client %zu works under token %llu, which is not current",
                     (unsigned long long)world->index, i, (unsigned long long)token);
        assert_true(holder.mode == LOCK_EXCLUSIVE || client->mode != LOCK_EXCLUSIVE);
        assert_true(holder.permits >= client->permits);
    }
}

static void do_what_is_due(void)
{
    if (coord_has_deferred(world->rows))
        apply(operation_deferred, &(struct deferred_args){0}, 0);
    else if (coord_timer_ms(world->rows) <= world->time_ms)
        apply(operation_timer, &(struct timer_args){0}, 0);
}

static void look_around(void)
{
    for (int i = 0; i < LOCKS; i++) look_at((char)('a' + i));
    arena_reset(&world->arena);
}

static void live(uint64_t seed)
{
    world->random = seed;
    world->time_ms = 1000000;
    world->late = seed % 4 < 2;
    if (seed % 2) level_begin(world->rows, 1);
    world->raised = seed % 2 == 0;
    for (size_t i = 0; i < NODES; i++) restart(i);
    for (size_t i = 0; i < LEASES; i++) end_lease(i);
    while (world->index < STEPS) {
        uint64_t dice = draw(100);
        if (dice < 75)
            move(&world->clients[draw(CLIENTS)]);
        else if (dice < 85 && world->lost_count && !world->late)
            take_back(draw(world->lost_count));
        else if (dice < 87 && !world->late)
            restart(draw(NODES));
        else if (dice < 89)
            end_lease(world->late ? LEASES - 1 : draw(LEASES));
        else if (dice < 90)
            break_lock((char)('a' + draw(LOCKS)));
        else
            do_what_is_due();
        if (!world->raised && world->index > 100 && !draw(100)) raise_level();
        if (world->lost_count > LOST - CLIENTS) take_back(draw(world->lost_count));
        look_around();
    }
    while (world->lost_count) {
        take_back(draw(world->lost_count));
        look_around();
    }
}

static void nobody_is_forgotten_and_nothing_kept_for_nobody(void **state)
{
    const char *only = getenv("SEED"), *many = getenv("SEEDS");
    uint64_t from = only ? strtoull(only, NULL, 10) : 1, to = only ? from : RANDOM_LIVES(100);
    if (many) to = strtoull(many, NULL, 10);
    (void)state;
    for (uint64_t seed = from; seed <= to; seed++) {
        if (getenv("SHOW")) printf("seed %llu\n", (unsigned long long)seed);
        world = test_calloc(1, sizeof *world);
        world->rows = rows_memory_begun();
        live(seed);
        rows_memory_free(world->rows);
        arena_free(&world->arena);
        test_free(world);
    }
    for (int i = 0; i < SEEN; i++) {
        if (getenv("SHOW")) printf("%d: %zu\n", i, seen[i]);
        assert_true(only || seen[i] > (to - from + 1) / 4);
    }
}

int main(void)
{
    former_default = ASSUME_DEAD; /* A client of this model stops when its lock is broken. */
    const struct CMUnitTest tests[] = {cmocka_unit_test(nobody_is_forgotten_and_nothing_kept_for_nobody)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
