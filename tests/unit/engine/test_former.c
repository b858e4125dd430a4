// links: api lib support
/* The wait for a former holder, where a script cannot show it. The scripts named *_taken_away have the other rules. */
#include "coord/budget.h"
#include "coord/grant/former.h"
#include "coord/lease/lease.h"
#include "coord/primitive/lock/lock.h"
#include "coord/primitive/queue/rows/task_heirs.h"
#include "coord/thresholds.h"
#include "tests/unit/cmocka_all.h"
#include "tests/unit/coord_world.h"

#include <stdio.h>

static char json[200];
#define JSON(...) (snprintf(json, sizeof json, __VA_ARGS__), json)
#define DO(name, ...) coord_world_do(world, name, JSON(__VA_ARGS__))

static unsigned long long create_lease(struct coord_world *world)
{
    DO("lease.create", "{\"ttl\":\"9s\"}");
    return world->index << LEASE_ENTRY_BITS;
}

static void begin_reading(struct coord_world *world, struct apply *apply)
{
    apply_begin(apply, world->rows, &world->arena, world->index, 1, world->time_ms);
}

static void end_lease(struct coord_world *world, uint64_t lease, enum end_reason reason)
{
    struct apply apply;
    apply_begin(&apply, world->rows, &world->arena, ++world->index, 1, world->time_ms);
    lease_end(&apply, lease, reason);
}

static void the_wait_on_a_living_lease_has_a_timer_with_its_ttl(void **state)
{
    struct coord_world *world = *state;
    struct apply apply;
    struct lease_row timer;
    DO("lock.acquire", "{\"name\":\"a\",\"lease\":\"L%llx\"}", create_lease(world));
    DO("lock.break", "{\"name\":\"a\"}");
    begin_reading(world, &apply);
    assert_true(lease_get(&apply, world->index << LEASE_ENTRY_BITS, &timer));
    assert_int_equal(timer.ttl_ms, 9000);
    assert_int_equal(DO("lock.acquire", "{\"name\":\"a\"}"), OUTCOME_LOCK_HELD);
    end_lease(world, timer.id, END_EXPIRED);
    assert_int_equal(DO("lock.acquire", "{\"name\":\"a\"}"), OUTCOME_CREATED);
}

/* Only a new session of the node ends a lease for this reason. */
static void the_wait_for_a_hold_stream_outlasts_a_restart_of_its_node(void **state)
{
    struct coord_world *world = *state;
    unsigned long long session = create_lease(world);
    DO("lock.acquire", "{\"name\":\"a\",\"lease\":\"L%llx\"}", session);
    DO("lock.break", "{\"name\":\"a\"}");
    end_lease(world, session, END_CLIENT_GONE);
    assert_int_equal(DO("lock.acquire", "{\"name\":\"a\"}"), OUTCOME_LOCK_HELD);
}

/* Starts a renewal, runs the two commands during its read round, and returns its response. */
static const struct answer *renew_across(struct coord_world *world, const char *name, const char *arguments,
                                         const char *const commands[4])
{
    struct apply before, after;
    void *args;
    const struct operation *renewal = read_command(world, name, arguments, &args);
    struct arena kept = {0};
    args = record_copy(renewal->args, args, &kept, NULL, NULL);
    apply_begin(&before, world->rows, &kept, world->index, 1, world->time_ms);
    renewal->renews(&before, args);
    assert_int_equal(before.renewal_count, 1);
    for (size_t i = 0; i < 4 && commands[i]; i += 2) coord_world_do(world, commands[i], commands[i + 1]);
    before.renewals[0].renewed = true;
    begin_reading(world, &after);
    renewal->renewed(&after, record_copy(renewal->args, args, &world->arena, NULL, NULL), before.renewals, 1);
    arena_free(&kept);
    return after.answers.first;
}

static void a_renewal_fails_if_the_term_was_taken_during_its_round(void **state)
{
    struct coord_world *world = *state;
    DO("election.campaign", "{\"name\":\"e\",\"candidate\":\"a\",\"lease\":\"L%llx\"}", create_lease(world));
    const struct answer *answer = renew_across(
        world, "election.renew", JSON("{\"name\":\"e\",\"token\":%llu}", (unsigned long long)world->index),
        (const char *[]){"election.break", "{\"name\":\"e\",\"assume_dead\":true}", "election.campaign",
                         "{\"name\":\"e\",\"candidate\":\"b\"}"});
    assert_int_equal(answer->outcome, OUTCOME_NOT_LEADER);
}

static void a_batch_of_heartbeats_reports_a_member_that_was_replaced_during_its_round(void **state)
{
    struct coord_world *world = *state;
    DO("group.put", "{\"group\":\"g\",\"leader\":true}");
    DO("group.join", "{\"group\":\"g\",\"id\":\"m\"}");
    const struct answer *answer =
        renew_across(world, "group.heartbeats",
                     JSON("{\"members\":[{\"group\":\"g\",\"id\":\"m\",\"token\":%llu}]}",
                          (unsigned long long)world->index),
                     (const char *[]){"group.join", "{\"group\":\"g\",\"id\":\"m\"}", NULL, NULL});
    const struct field *gone = record_field(answer->shape, SLICE("gone"));
    assert_int_equal(((const struct list *)((const char *)answer->data + gone->offset))->count, 1);
}

static void a_retried_release_does_not_end_the_wait_for_a_reentrant_hold(void **state)
{
    struct coord_world *world = *state;
    unsigned long long lease = create_lease(world), token = world->index + 1;
    for (int i = 0; i < 2; i++)
        DO("lock.acquire", "{\"name\":\"a\",\"lease\":\"L%llx\",\"reentrant\":true}", lease);
    DO("lock.break", "{\"name\":\"a\"}");
    for (int i = 0; i < 2; i++)
        coord_world_guarded(world, "inner", NULL, 0, "lock.release",
                            JSON("{\"name\":\"a\",\"token\":%llu}", token));
    assert_int_equal(DO("lock.acquire", "{\"name\":\"a\"}"), OUTCOME_LOCK_HELD);
}

static void a_run_is_a_fence_until_it_is_taken_away(void **state)
{
    struct coord_world *world = *state;
    DO("once.begin", "{\"name\":\"a\"}");
    unsigned long long token = world->index;
    assert_int_equal(coord_world_guarded(world, NULL, "once/a", token, "lease.create", "{}"),
                     OUTCOME_CREATED);
    DO("lease.revoke", "{\"id\":\"L%llx\",\"assume_dead\":false}", token << LEASE_ENTRY_BITS);
    assert_int_equal(coord_world_guarded(world, NULL, "once/a", token, "lease.create", "{}"), OUTCOME_FENCED);
}

static void a_join_that_was_stored_below_level_11_declares_nothing(void **state)
{
    struct coord_world *world = *state;
    level_begin(world->rows, FORMER_LEVEL - 1);
    DO("lease.create", "{\"on_expire\":[{\"op\":\"group.join\",\"group\":\"g\",\"id\":\"m\"}]}");
    unsigned long long generation = world->index;
    level_begin(world->rows, FORMER_LEVEL);
    DO("group.put", "{\"group\":\"g\",\"leader\":true}");
    DO("group.join", "{\"group\":\"g\",\"id\":\"m\"}");
    DO("lease.expire", "{\"term\":1,\"items\":[{\"lease\":\"L%llx\",\"generation\":%llu}]}",
       generation << LEASE_ENTRY_BITS, generation);
    coord_world_ask(world, "group.get", "{\"group\":\"g\"}");
    assert_true(coord_world_says(world, "\"leader\":null"));
}

static uint64_t moved_by_deferred_work(struct coord_world *world)
{
    struct apply apply;
    apply_begin(&apply, world->rows, &world->arena, ++world->index, 1, world->time_ms);
    coord_apply(&apply, &(struct command){.time_ms = world->time_ms,
                                          .operation = operation_deferred,
                                          .args = &(struct deferred_args){0}});
    return apply.bytes_moved;
}

/* The bytes that an entry moves decide where its work stops, so an additional read makes replicas diverge. */
static void below_level_11_no_dependent_reads_its_parent_for_a_former_worker(void **state)
{
    enum { DEPENDENTS = 20, PROGRESS = 4000 };
    static char text[PROGRESS + 100];
    struct coord_world *world = *state;
    level_begin(world->rows, FORMER_LEVEL - 1);
    DO("queue.enqueue", "{\"queue\":\"p\"}");
    for (int i = 0; i < DEPENDENTS; i++)
        DO("queue.enqueue", "{\"queue\":\"c\",\"after\":[\"1\"],\"on_dep_fail\":\"run\"}");
    DO("queue.claim", "{\"queue\":\"p\"}");
    int token = (int)world->index;
    snprintf(text, sizeof text, "{\"queue\":\"p\",\"id\":\"1\",\"token\":%d,\"progress\":\"%*s\"}", token,
             PROGRESS, "");
    assert_int_equal(coord_world_do(world, "queue.progress", text), OUTCOME_OK);
    DO("queue.fail", "{\"queue\":\"p\",\"id\":\"1\",\"token\":%d,\"permanent\":true}", token);
    assert_in_range(moved_by_deferred_work(world), PROGRESS, DEPENDENTS * PROGRESS - 1);
}

static void below_level_11_an_abandoned_run_does_not_read_its_ending_lease(void **state)
{
    enum { META = 4000 };
    static char text[META + 100];
    struct coord_world *world = *state;
    struct apply apply;
    level_begin(world->rows, FORMER_LEVEL - 1);
    snprintf(text, sizeof text, "{\"meta\":\"%*s\"}", META, "");
    assert_int_equal(coord_world_do(world, "lease.create", text), OUTCOME_CREATED);
    unsigned long long lease = world->index << LEASE_ENTRY_BITS;
    assert_int_equal(DO("once.begin", "{\"name\":\"a\",\"lease\":\"L%llx\"}", lease), OUTCOME_CREATED);
    apply_begin(&apply, world->rows, &world->arena, ++world->index, 1, world->time_ms);
    apply.bytes_moved = MOVED_DEFER + 1;
    lease_end(&apply, lease, END_REVOKED);
    assert_in_range(moved_by_deferred_work(world), 2 * META, 3 * META - 1); /* 0.10.0 reads it twice. */
}

static void run_deferred(struct coord_world *world)
{
    while (coord_has_deferred(world->rows)) coord_world_do(world, operation_deferred->name, "{}");
}

static bool can_claim(struct coord_world *world, const char *queue)
{
    DO("queue.claim", "{\"queue\":\"%s\"}", queue);
    return !coord_world_says(world, "\"tasks\":[]");
}

static void a_dependent_waits_while_its_parent_releases_many_parents(void **state)
{
    struct coord_world *world = *state;
    const struct thresholds usual = thresholds;
    thresholds.task_parents = thresholds.task_step = 1;
    for (int i = 0; i < 2; i++) DO("queue.enqueue", "{\"queue\":\"idle\"}");
    DO("queue.enqueue", "{\"queue\":\"a\"}");
    DO("queue.enqueue", "{\"queue\":\"b\",\"after\":[\"1\",\"2\",\"3\"]}");
    DO("queue.enqueue", "{\"queue\":\"b\",\"after\":[\"1\",\"2\"]}");
    DO("queue.enqueue", "{\"queue\":\"waits\",\"after\":[\"4\"],\"on_dep_fail\":\"run\"}");
    DO("queue.enqueue", "{\"queue\":\"runs\",\"after\":[\"5\"],\"on_dep_fail\":\"run\"}");
    assert_true(can_claim(world, "a"));
    DO("queue.cancel", "{\"queue\":\"a\",\"id\":\"3\",\"grace\":\"0s\"}");
    DO("queue.cancel", "{\"queue\":\"b\",\"id\":\"4\"}");
    DO("queue.cancel", "{\"queue\":\"b\",\"id\":\"5\"}");
    DO("queue.enqueue", "{\"queue\":\"waits\",\"after\":[\"4\"],\"on_dep_fail\":\"run\"}");
    run_deferred(world);
    thresholds = usual;
    assert_false(can_claim(world, "waits"));
    assert_true(can_claim(world, "runs"));
    DO("queue.cancel", "{\"queue\":\"a\",\"id\":\"3\",\"assume_dead\":true}");
    run_deferred(world);
    assert_true(can_claim(world, "waits") && can_claim(world, "waits"));
}

static void the_longest_of_many_waits_is_reported(void **state)
{
    enum { HOLDERS = 70 };
    struct coord_world *world = *state;
    struct apply apply;
    for (int i = 1; i <= HOLDERS; i++)
        DO("lock.acquire", "{\"name\":\"a\",\"mode\":\"shared\",\"ttl\":\"%ds\"}", 10 + i);
    uint64_t longest = world->index << LEASE_ENTRY_BITS;
    DO("lock.break", "{\"name\":\"a\"}");
    begin_reading(world, &apply);
    assert_int_equal(former_wait(&apply, (struct former_object){.primitive = LOCK_CODE, .name = SLICE("a")}),
                     longest);
}

static void one_declaration_ends_any_number_of_waits_but_no_later_one(void **state)
{
    struct coord_world *world = *state;
    const struct thresholds usual = thresholds;
    thresholds.deleted_tasks = 2;
    DO("queue.put", "{\"queue\":\"q\",\"group_concurrency\":0}");
    for (int i = 0; i < 7; i++)
        DO("queue.enqueue", "{\"queue\":\"q\",\"group\":\"%s\"}", i == 3 ? "kept" : "g");
    DO("queue.claim", "{\"queue\":\"q\",\"max\":7}");
    DO("queue.purge", "{\"queue\":\"q\",\"state\":\"claimed\"}");
    DO("queue.purge", "{\"queue\":\"q\",\"state\":\"claimed\",\"group\":\"g\",\"assume_dead\":true}");
    DO("queue.enqueue", "{\"queue\":\"q\",\"group\":\"g\"}");
    assert_true(can_claim(world, "q"));
    DO("queue.delete", "{\"queue\":\"q\",\"force\":true}");
    run_deferred(world);
    struct apply apply;
    begin_reading(world, &apply);
    for (uint64_t id = 1; id <= 8; id++)
        assert_int_equal(task_waits_for_former(&apply, id), id == 4 || id == 8);
    thresholds.deleted_tasks = 1;
    assert_int_equal(DO("queue.delete", "{\"queue\":\"q\",\"assume_dead\":true}"), OUTCOME_OK);
    run_deferred(world);
    thresholds = usual;
    assert_int_equal(DO("queue.delete", "{\"queue\":\"q\",\"assume_dead\":true}"), OUTCOME_QUEUE_NOT_FOUND);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        COORD_TEST(the_wait_on_a_living_lease_has_a_timer_with_its_ttl),
        COORD_TEST(the_wait_for_a_hold_stream_outlasts_a_restart_of_its_node),
        COORD_TEST(a_renewal_fails_if_the_term_was_taken_during_its_round),
        COORD_TEST(a_batch_of_heartbeats_reports_a_member_that_was_replaced_during_its_round),
        COORD_TEST(a_retried_release_does_not_end_the_wait_for_a_reentrant_hold),
        COORD_TEST(a_run_is_a_fence_until_it_is_taken_away),
        COORD_TEST(a_join_that_was_stored_below_level_11_declares_nothing),
        COORD_TEST(below_level_11_no_dependent_reads_its_parent_for_a_former_worker),
        COORD_TEST(below_level_11_an_abandoned_run_does_not_read_its_ending_lease),
        COORD_TEST(a_dependent_waits_while_its_parent_releases_many_parents),
        COORD_TEST(the_longest_of_many_waits_is_reported),
        COORD_TEST(one_declaration_ends_any_number_of_waits_but_no_later_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
