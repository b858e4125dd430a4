// links: api lib support
/* The stack that an entry needs does not depend on the number of objects or waiters that it affects. Each
 * test builds a long line or chain, and applies the entry that sets it off on a thread with a small stack. */
#include "coord/lease/lease.h"
#include "coord/grant/former.h"
#include "coord/grant/wait.h"
#include "tests/unit/cmocka_all.h"
#include "tests/unit/coord_world.h"

#include <pthread.h>
#include <stdio.h>

enum { STACK_BYTES = 256 * 1024, LENGTH = 499 };
#define WAITS ((enum outcome)0)

/* Applies a command whose JSON body is given as for printf. */
#define DO(name, ...) coord_world_do(world, name, (const char *)arena_printf(&world->arena, __VA_ARGS__).data)

struct entry {
    struct coord_world *world;
    const struct operation *operation;
    const void *args;
    struct apply apply;
};

static void *apply_entry(void *context)
{
    struct entry *entry = context;
    struct coord_world *world = entry->world;
    apply_begin(&entry->apply, world->rows, &world->arena, ++world->index, 1, world->time_ms);
    coord_apply(&entry->apply, &(struct command){world->time_ms, entry->operation, 0, 0, entry->args, {0}});
    return NULL;
}

/* Returns the responses of the entry, which are valid until the next command. */
static const struct answer *on_small_stack(struct coord_world *world, const struct operation *operation,
                                           const void *args)
{
    struct entry entry = {.world = world, .operation = operation, .args = args};
    pthread_attr_t attributes;
    pthread_t thread;
    assert_int_equal(pthread_attr_init(&attributes), 0);
    assert_int_equal(pthread_attr_setstacksize(&attributes, STACK_BYTES), 0);
    assert_int_equal(pthread_create(&thread, &attributes, apply_entry, &entry), 0);
    assert_int_equal(pthread_join(thread, NULL), 0);
    pthread_attr_destroy(&attributes);
    return entry.apply.answers.first;
}

static const struct answer *do_on_small_stack(struct coord_world *world, const char *name, const char *json)
{
    void *args;
    const struct operation *operation = read_command(world, name, json, &args);
    return on_small_stack(world, operation, args);
}

static size_t count_outcome(const struct answer *answers, enum outcome outcome)
{
    size_t count = 0;
    for (; answers; answers = answers->link.next) count += answers->outcome == outcome;
    return count;
}

static void finish_deferred_work(struct coord_world *world)
{
    while (coord_has_deferred(world->rows)) {
        on_small_stack(world, operation_deferred, &(struct deferred_args){0});
        arena_reset(&world->arena);
    }
    coord_check(world->rows, &world->arena);
}

/* Starts a new session of the node, which ends its previous session. */
static const struct answer *restart_node(struct coord_world *world)
{
    struct lease_session_args args = {1, world->index, 10000};
    const struct answer *answers = on_small_stack(world, operation_lease_session, &args);
    world->origin = lease_session_of(world->rows, 1);
    return answers;
}

static int set_up(void **state)
{
    struct coord_world *world = *state = coord_world_new();
    world->is_large = true;
    restart_node(world);
    return 0;
}

static uint64_t create_lease(struct coord_world *world, const char *on_expire)
{
    assert_int_equal(DO("lease.create", "{\"ttl\":\"1m\",\"on_expire\":[%s]}", on_expire), OUTCOME_CREATED);
    return world->index << LEASE_ENTRY_BITS;
}

/* One party is inside, and all others gather for the next round. */
static void fill_barrier(struct coord_world *world, uint64_t lease)
{
    assert_int_equal(DO("barrier.enter", "{\"name\":\"b\",\"id\":\"in\",\"parties\":1}"), OUTCOME_CREATED);
    for (int i = 0; i < LENGTH; i++) {
        char attached[32] = "";
        if (lease) snprintf(attached, sizeof attached, ",\"lease\":\"L%llx\"", (unsigned long long)lease);
        assert_int_equal(DO("barrier.enter",
                            "{\"name\":\"b\",\"id\":\"%d\",\"parties\":250,\"wait\":\"1m\"%s}", i, attached),
                         WAITS);
    }
}

static void expect_in_order(const struct answer *answer, uint64_t first, enum outcome outcome)
{
    size_t count = 0;
    for (; answer; answer = answer->link.next)
        if (answer->outcome == outcome) assert_int_equal(answer->to_index, first + count++);
    assert_int_equal(count, LENGTH);
}

static void a_session_ends_with_a_full_barrier(void **state)
{
    struct coord_world *world = *state;
    uint64_t first = world->index + 2;
    fill_barrier(world, 0);
    expect_in_order(restart_node(world), first, OUTCOME_SESSION_OVER);
    finish_deferred_work(world);
    coord_world_ask(world, "barrier.get", "{\"name\":\"b\"}");
    assert_true(coord_world_says(world, "\"id\":\"in\"") && !coord_world_says(world, "\"inside\":false"));
}

static void a_lease_ends_with_a_full_barrier(void **state)
{
    struct coord_world *world = *state;
    uint64_t lease = create_lease(world, ""), first = world->index + 2;
    fill_barrier(world, lease);
    struct lease_expire_item item = {lease, first - 2};
    expect_in_order(on_small_stack(world, operation_lease_expire, &(struct lease_expire_args){1, {&item, 1}}),
                    first, OUTCOME_LEASE_OVER);
    finish_deferred_work(world);
}

static void a_session_ends_with_long_lines_of_every_kind(void **state)
{
    static const char *const requests[][2] = {
        {"lock.acquire", "\"name\":\"a\""},
        {"lock.acquire_many", "\"names\":[\"b\",\"c\"]"},
        {"election.campaign", "\"name\":\"a\",\"candidate\":\"c\""},
        {"once.begin", "\"name\":\"a\""},
        {"limit.take", "\"name\":\"a\",\"rate\":1,\"per\":\"1s\",\"burst\":1"},
        {"queue.claim", "\"queue\":\"a\""},
    };
    struct coord_world *world = *state;
    size_t kinds = sizeof requests / sizeof *requests;
    DO("queue.enqueue", "{\"queue\":\"a\"}");
    for (size_t k = 0; k < kinds; k++)
        for (int i = 0; i <= LENGTH; i++)
            assert_int_equal(DO(requests[k][0], "{%s,\"wait\":\"10m\"}", requests[k][1]) == WAITS, i > 0);
    assert_int_equal(count_outcome(restart_node(world), OUTCOME_SESSION_OVER), kinds * LENGTH);
    finish_deferred_work(world);
}

static void a_lock_passes_through_a_line_of_readers(void **state)
{
    struct coord_world *world = *state;
    DO("lock.acquire", "{\"name\":\"a\"}");
    for (int i = 0; i < LENGTH; i++)
        assert_int_equal(DO("lock.acquire", "{\"name\":\"a\",\"mode\":\"shared\",\"wait\":\"1m\"}"), WAITS);
    do_on_small_stack(world, "lock.break", "{\"name\":\"a\"}");
    finish_deferred_work(world);
    coord_world_ask(world, "lock.get", "{\"name\":\"a\"}");
    assert_true(coord_world_says(world, "\"waiters\":[]") && coord_world_says(world, "shared"));
}

static void a_cancellation_passes_through_a_chain_of_tasks(void **state)
{
    struct coord_world *world = *state;
    DO("queue.enqueue", "{\"queue\":\"a\"}");
    for (int i = 1; i < LENGTH; i++)
        assert_int_equal(
            DO("queue.enqueue", "{\"queue\":\"a\",\"after\":[\"%d\"],\"on_dep_fail\":\"cancel\"}", i),
            OUTCOME_CREATED);
    do_on_small_stack(world, "queue.cancel", "{\"queue\":\"a\",\"id\":\"1\"}");
    finish_deferred_work(world);
    coord_world_ask(world, "queue.get", "{\"queue\":\"a\"}");
    assert_true(coord_world_says(world, "\"cancelled\":499"));
}

/* A revoked lease does not run its on_expire, so the chain stops after one link. */
static void on_expire_does_not_start_a_chain(void **state)
{
    struct coord_world *world = *state;
    uint64_t lease = create_lease(world, "");
    for (int i = 0; i < LENGTH; i++) {
        char revoke[64];
        snprintf(revoke, sizeof revoke, "{\"op\":\"lease.revoke\",\"id\":\"L%llx\"}",
                 (unsigned long long)lease);
        lease = create_lease(world, revoke);
    }
    struct lease_expire_item item = {lease, world->index};
    struct lease_row row;
    on_small_stack(world, operation_lease_expire, &(struct lease_expire_args){1, {&item, 1}});
    assert_false(
        lease_next(world->rows, &world->arena, ((item.generation - 1) << LEASE_ENTRY_BITS) - 1, &row));
    assert_true(
        lease_next(world->rows, &world->arena, ((item.generation - 2) << LEASE_ENTRY_BITS) - 1, &row));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, coord_world_tear_down)

int main(void)
{
    former_default = ASSUME_DEAD; /* These cases are about what follows the end of a grant. */
    const struct CMUnitTest tests[] = {
        TEST(a_session_ends_with_long_lines_of_every_kind),
        TEST(a_lock_passes_through_a_line_of_readers),
        TEST(a_cancellation_passes_through_a_chain_of_tasks),
        TEST(on_expire_does_not_start_a_chain),
        TEST(a_session_ends_with_a_full_barrier),
        TEST(a_lease_ends_with_a_full_barrier),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
