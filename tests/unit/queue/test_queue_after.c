// links: api lib support
/* Tasks that need others: fan-out, fan-in, failures on the way, and who is kept for whose sake. */
#include "coord/level.h"
#include "coord/thresholds.h"
#include "tests/unit/queue/queue_world.h"

#define Q "'queue':'q'"

#define N(id) ((unsigned long long)(id))

static void enqueue(struct coord_world *world, const char *more)
{
    assert_int_equal(DO("queue.enqueue", "{" Q "%s}", more), OUTCOME_CREATED);
}

/* Claims the next one, which is that. */
static void take(struct coord_world *world, uint64_t id)
{
    assert_true(claim(world));
    assert_state(world, id, TASK_CLAIMED);
}

static void complete(struct coord_world *world, uint64_t id, const char *result)
{
    assert_int_equal(DO("queue.complete", "{" Q ",'id':'%llu','token':%llu,'result':%s}", N(id),
                        N(task_of(world, id).token), result),
                     OUTCOME_OK);
}

static void die(struct coord_world *world, uint64_t id)
{
    assert_int_equal(DO("queue.fail", "{" Q ",'id':'%llu','token':%llu,'permanent':true}", N(id),
                        N(task_of(world, id).token)),
                     OUTCOME_OK);
}

static void cancel(struct coord_world *world, uint64_t id)
{
    assert_int_equal(DO("queue.cancel", "{" Q ",'id':'%llu'}", N(id)), OUTCOME_OK);
}

static size_t edges(struct coord_world *world)
{
    struct key from = key_of(KEY_TASK_AFTER);
    struct slice key, value;
    size_t count = 0;
    while (rows_next(world->rows, &from, 1, &key, &value)) count++;
    return count;
}

static void a_task_waits_for_all_that_it_needs_and_gets_their_results(void **state)
{
    struct coord_world *world = *state;
    enqueue(world, "");
    enqueue(world, "");
    enqueue(world, ",'after':['1','2','1']");
    SAYS("\"state\":\"blocked\"");
    assert_int_equal(task_of(world, 3).needs, 2);
    take(world, 1);
    take(world, 2);
    assert_int_equal(claim(world), 0);
    complete(world, 2, "'two'");
    settle(world);
    assert_state(world, 3, TASK_BLOCKED);
    complete(world, 1, "{'one':1}");
    settle(world);
    assert_state(world, 3, TASK_READY);
    assert_int_equal(task_of(world, 1).dependants, 1);
    assert_true(claim(world));
    SAYS("\"inputs\":[{\"id\":\"1\",\"state\":\"done\",\"result\":{\"one\":1}},"
         "{\"id\":\"2\",\"state\":\"done\",\"result\":\"two\"}]");
    complete(world, 3, "3");
    assert_int_equal(task_of(world, 1).dependants + task_of(world, 2).dependants, 0);
    assert_int_equal(edges(world), 0);
}

static void who_is_done_already_is_not_waited_for(void **state)
{
    struct coord_world *world = *state;
    enqueue(world, "");
    enqueue(world, "");
    take(world, 1);
    complete(world, 1, "1");
    enqueue(world, ",'after':['1','2']");
    assert_int_equal(task_of(world, 3).needs, 1);
    take(world, 2);
    complete(world, 2, "2");
    settle(world);
    assert_state(world, 3, TASK_READY);
    enqueue(world, ",'after':['1','2'],'delay':'10s'");
    SAYS("\"state\":\"scheduled\"");
    pass(world, 10000);
    assert_state(world, 4, TASK_READY);
}

static void one_that_has_its_time_waits_for_that_too(void **state)
{
    struct coord_world *world = *state;
    enqueue(world, "");
    enqueue(world, ",'after':['1'],'delay':'10s'");
    SAYS("\"state\":\"blocked\"");
    take(world, 1);
    complete(world, 1, "1");
    settle(world);
    assert_state(world, 2, TASK_SCHEDULED);
    pass(world, 9999);
    assert_state(world, 2, TASK_SCHEDULED);
    pass(world, 1);
    assert_state(world, 2, TASK_READY);
}

/* --- one that is needed fails --- */

static void those_that_need_a_task_that_failed_are_cancelled_and_so_on(void **state)
{
    struct coord_world *world = *state;
    enqueue(world, "");
    enqueue(world, ",'after':['1']");
    enqueue(world, ",'after':['2']");
    take(world, 1);
    die(world, 1);
    settle(world);
    assert_state(world, 2, TASK_CANCELLED);
    assert_text(task_of(world, 2).cancel_reason, "it needs task 1, which is dead");
    assert_state(world, 3, TASK_CANCELLED);
    assert_text(task_of(world, 3).cancel_reason, "it needs task 2, which is cancelled");
    assert_int_equal(edges(world), 0);
}

static void expired_is_failed_too(void **state)
{
    struct coord_world *world = *state;
    enqueue(world, ",'ttl':'1s'");
    enqueue(world, ",'after':['1']");
    pass(world, 1000);
    assert_state(world, 1, TASK_EXPIRED);
    assert_text(task_of(world, 2).cancel_reason, "it needs task 1, which is expired");
}

static void some_run_nevertheless(void **state)
{
    struct coord_world *world = *state;
    enqueue(world, "");
    enqueue(world, "");
    enqueue(world, ",'after':['1','2'],'on_dep_fail':'run'");
    cancel(world, 1);
    settle(world);
    assert_state(world, 3, TASK_BLOCKED);
    take(world, 2);
    die(world, 2);
    settle(world);
    assert_state(world, 3, TASK_READY);
    assert_true(claim(world));
    SAYS("\"inputs\":[{\"id\":\"1\",\"state\":\"cancelled\",\"result\":null},"
         "{\"id\":\"2\",\"state\":\"dead\",\"result\":null}]");
}

static void some_are_held_until_it_is_redriven_and_done(void **state)
{
    struct coord_world *world = *state;
    enqueue(world, "");
    enqueue(world, ",'after':['1'],'on_dep_fail':'hold'");
    take(world, 1);
    die(world, 1);
    pass(world, 60000);
    assert_state(world, 2, TASK_BLOCKED);
    assert_int_equal(DO("queue.redrive", "{" Q ",'id':'1'}"), OUTCOME_OK);
    take(world, 1);
    complete(world, 1, "1");
    settle(world);
    assert_state(world, 2, TASK_READY);
}

/* It died of its deadline while it waited for others. */
static void who_is_redriven_waits_again(void **state)
{
    struct coord_world *world = *state;
    enqueue(world, ",'delay':'1m'");
    enqueue(world, "");
    enqueue(world, ",'after':['1','2'],'deadline':'1s'");
    take(world, 2);
    complete(world, 2, "2");
    pass(world, 1000);
    assert_state(world, 3, TASK_DEAD);
    assert_int_equal(DO("queue.redrive", "{" Q ",'force':true}"), OUTCOME_OK);
    SAYS("\"redriven\":1,\"kept\":0");
    assert_state(world, 3, TASK_BLOCKED);
    pass(world, 59000);
    take(world, 1);
    assert_int_equal(claim(world), 0);
    complete(world, 1, "1");
    settle(world);
    take(world, 3);
    complete(world, 3, "3");
    assert_int_equal(edges(world), 0);
}

/* It waits for nothing that will never be done. */
static void who_needs_one_that_failed_is_not_redriven(void **state)
{
    struct coord_world *world = *state;
    static const char *const ends[] = {"cancel", "hold", "run"};
    static const enum task_state expected[] = {TASK_DEAD, TASK_BLOCKED, TASK_READY};
    enqueue(world, ",'deadline':'2s'");
    for (size_t i = 0; i < 3; i++)
        DO("queue.enqueue", "{" Q ",'key':'k%zu','after':['1'],'deadline':'1s','on_dep_fail':'%s'}", i,
           ends[i]);
    pass(world, 2000);
    for (uint64_t i = 0; i < 3; i++) {
        DO("queue.redrive", "{" Q ",'id':'%llu'}", N(2 + i));
        assert_state(world, 2 + i, expected[i]);
        assert_int_equal(task_of(world, 2 + i).owns_key, i > 0);
    }
    DO("queue.redrive", "{" Q ",'id':'1'}");
    DO("queue.redrive", "{" Q ",'force':true}");
    assert_state(world, 2, TASK_BLOCKED);
}

/* Level 1 held it for ever. */
static void who_was_held_in_vain_is_cancelled(void **state)
{
    struct coord_world *world = *state;
    level_begin(world->rows, 1);
    enqueue(world, "");
    enqueue(world, ",'after':['1'],'on_dep_fail':'hold'");
    cancel(world, 1);
    pass(world, 1000);
    level_begin(world->rows, LEVEL_NEWEST);
    assert_state(world, 2, TASK_BLOCKED);
    pass(world, 25ull * 3600 * 1000);
    assert_state(world, 2, TASK_CANCELLED);
}

static void a_purge_counts_each_once(void **state)
{
    struct coord_world *world = *state;
    enqueue(world, ",'delay':'1h'");
    enqueue(world, ",'after':['1']");
    assert_int_equal(DO("queue.purge", "{" Q "}"), OUTCOME_OK);
    SAYS("\"purged\":2,\"kept\":0");
}

/* What counted once as failed does not count again when that one is redriven and done. */
static void nothing_counts_twice(void **state)
{
    struct coord_world *world = *state;
    enqueue(world, "");
    enqueue(world, "");
    enqueue(world, ",'after':['1','2'],'on_dep_fail':'run'");
    take(world, 1);
    die(world, 1);
    settle(world);
    assert_int_equal(task_of(world, 3).needs, 1);
    pass(world, 1);
    DO("queue.redrive", "{" Q ",'id':'1'}");
    take(world, 2); /* it has waited longer */
    take(world, 1);
    complete(world, 1, "1");
    settle(world);
    assert_int_equal(task_of(world, 3).needs, 1);
    assert_state(world, 3, TASK_BLOCKED);
    complete(world, 2, "2");
    settle(world);
    assert_state(world, 3, TASK_READY);
}

/* From level 8 on, the dependent is cancelled whenever it is visited (test_slices.c). */
static void at_level_7_a_quick_redrive_spares_the_dependents(void **state)
{
    struct coord_world *world = *state;
    level_begin(world->rows, 7);
    enqueue(world, "");
    enqueue(world, ",'after':['1']");
    take(world, 1);
    die(world, 1);
    DO("queue.redrive", "{" Q ",'id':'1'}");
    settle(world);
    assert_state(world, 2, TASK_BLOCKED);
    take(world, 1);
    complete(world, 1, "1");
    settle(world);
    assert_state(world, 2, TASK_READY);
}

static void one_that_failed_already_counts_at_once(void **state)
{
    struct coord_world *world = *state;
    enqueue(world, "");
    cancel(world, 1);
    enqueue(world, ",'after':['1'],'key':'k'");
    SAYS("\"state\":\"cancelled\"");
    assert_text(task_of(world, 2).cancel_reason, "it needs task 1, which is cancelled");
    enqueue(world, ",'after':['1'],'on_dep_fail':'run'");
    SAYS("\"state\":\"ready\"");
    enqueue(world, ",'key':'k'"); /* the one that was cancelled did not keep its key */
    SAYS("\"id\":\"4\"");
}

/* What was cancelled or expired is not redriven: whoever were held behind it would be so for ever. */
static void nobody_is_held_behind_what_cannot_come(void **state)
{
    struct coord_world *world = *state;
    enqueue(world, "");
    enqueue(world, ",'after':['1'],'on_dep_fail':'hold'");
    enqueue(world, ",'after':['2'],'on_dep_fail':'hold'");
    cancel(world, 1);
    settle(world);
    assert_state(world, 2, TASK_CANCELLED);
    assert_state(world, 3, TASK_CANCELLED);
    enqueue(world, ",'after':['1'],'on_dep_fail':'hold'");
    SAYS("\"state\":\"cancelled\"");
    enqueue(world, ",'ttl':'1s'");
    enqueue(world, ",'after':['5'],'on_dep_fail':'hold'");
    pass(world, 1000);
    assert_state(world, 6, TASK_CANCELLED);
    assert_text(task_of(world, 6).cancel_reason, "it needs task 5, which is expired");
}

static void at_level_1_they_are_held(void **state)
{
    struct coord_world *world = *state;
    level_begin(world->rows, 1);
    enqueue(world, "");
    enqueue(world, ",'after':['1'],'on_dep_fail':'hold'");
    cancel(world, 1);
    enqueue(world, ",'after':['1'],'on_dep_fail':'hold'");
    settle(world);
    assert_state(world, 2, TASK_BLOCKED);
    assert_state(world, 3, TASK_BLOCKED);
}

/* --- what is kept, and bounds --- */

static void a_task_is_kept_as_long_as_another_needs_it(void **state)
{
    struct coord_world *world = *state;
    DO("queue.put", "{" Q ",'retain_done':0,'retain_cancelled':0,'retain_max':1}");
    enqueue(world, "");
    enqueue(world, ",'delay':'1h','after':['1']");
    take(world, 1);
    complete(world, 1, "'kept'");
    pass(world, 3500000);
    assert_state(world, 1, TASK_DONE);
    pass(world, 100000);
    assert_true(claim(world));
    SAYS("\"result\":\"kept\"");
    complete(world, 2, "2");
    pass(world, 2000);
    assert_state(world, 1, (enum task_state)0);
    assert_state(world, 2, (enum task_state)0);
}

static void dependencies_go_across_queues(void **state)
{
    struct coord_world *world = *state;
    DO("queue.enqueue", "{'queue':'first'}");
    enqueue(world, ",'after':['1']");
    assert_int_equal(DO("queue.claim", "{" Q ",'wait':'1m'}"), 0);
    uint64_t waiting = world->index;
    DO("queue.claim", "{'queue':'first'}");
    DO("queue.complete", "{'queue':'first','id':'1','token':%llu}", N(world->index));
    assert_int_equal(world->others, 0);
    DO("pulse", "{}");
    assert_int_equal(world->others, 1); /* handed to the claim that waited, in the entry that told it */
    assert_int_equal(world->other_index, waiting);
    assert_state(world, 2, TASK_CLAIMED);
    assert_int_equal(task_of(world, 2).token, world->index);
}

enum { CHILDREN = 600 };

static void enqueue_many(struct coord_world *world, const char *item)
{
    static char items[1 << 14];
    size_t size = 0;
    for (int i = 0; i < CHILDREN; i++)
        size += (size_t)snprintf(items + size, sizeof items - size, "%s%s", i ? "," : "", item);
    assert_int_equal(DO("queue.enqueue_many", "{" Q ",'tasks':[%s]}", items), OUTCOME_CREATED);
}

static void an_entry_tells_a_bounded_number(void **state)
{
    struct coord_world *world = *state;
    enqueue(world, "");
    enqueue_many(world, "{'after':['1']}");
    assert_int_equal(task_of(world, 1).dependants, CHILDREN);
    take(world, 1);
    complete(world, 1, "1");
    DO("pulse", "{}");
    assert_int_equal(queue_of(world, "q").row.counts[TASK_READY], thresholds.task_step);
    DO("pulse", "{}");
    assert_int_equal(queue_of(world, "q").row.counts[TASK_READY], 2 * thresholds.task_step);
    DO("pulse", "{}");
    assert_int_equal(queue_of(world, "q").row.counts[TASK_READY], CHILDREN);
    assert_false(coord_has_deferred(world->rows));
}

static void enqueue_after_all(struct coord_world *world, uint64_t count, const char *more)
{
    static char ids[1 << 14];
    size_t size = 0;
    for (uint64_t id = 1; id <= count; id++)
        size += (size_t)snprintf(ids + size, sizeof ids - size, "%s\"%llu\"", id > 1 ? "," : "", N(id));
    assert_int_equal(DO("queue.enqueue", "{" Q ",'after':[%s]%s}", ids, more), OUTCOME_CREATED);
}

static void a_task_that_needed_many_lets_them_go_by_and_by(void **state)
{
    struct coord_world *world = *state;
    DO("queue.put", "{" Q ",'retain_cancelled':0,'retain_max':1}");
    enqueue_many(world, "{}");
    enqueue_after_all(world, CHILDREN, "");
    assert_int_equal(edges(world), CHILDREN);
    cancel(world, CHILDREN + 1);
    assert_int_equal(edges(world), CHILDREN);
    DO("pulse", "{}");
    assert_int_equal(edges(world), CHILDREN - thresholds.task_step);
    world->time_ms += 2000;
    DO("due", "{}");
    assert_state(world, CHILDREN + 1, TASK_CANCELLED); /* its row is needed until the last is let go of */
    DO("pulse", "{}");
    settle(world);
    assert_int_equal(edges(world), 0);
    assert_int_equal(task_of(world, 1).dependants, 0);
    assert_int_equal(task_of(world, CHILDREN).dependants, 0);
    pass(world, 3000);
    assert_state(world, CHILDREN + 1, (enum task_state)0);
}

static void a_dead_task_with_many_parents_is_redriven_immediately(void **state)
{
    struct coord_world *world = *state;
    enqueue_many(world, "{}");
    enqueue_after_all(world, CHILDREN, ",'deadline':'1s'");
    world->time_ms += 1000;
    DO("due", "{}");
    assert_state(world, CHILDREN + 1, TASK_DEAD);
    DO("queue.redrive", "{" Q ",'id':'%d'}", CHILDREN + 1);
    settle(world);
    assert_state(world, CHILDREN + 1, TASK_BLOCKED);
    assert_int_equal(task_of(world, CHILDREN + 1).parents, CHILDREN);
}

/* So that an entry is soon done with, also where none of them is redriven. */
static void a_redrive_looks_at_a_bounded_number(void **state)
{
    enum { LOOKED_AT = 10000 };
    struct coord_world *world = *state;
    enqueue_many(world, "{}");
    for (int i = 0; i <= LOOKED_AT / CHILDREN + 1; i++)
        enqueue_after_all(world, CHILDREN, ",'deadline':'1s'");
    pass(world, 1000);
    cancel(world, CHILDREN);
    settle(world);
    DO("queue.redrive", "{" Q "}");
    SAYS("\"redriven\":0,\"kept\":17,\"more\":true");
}

/* A worker dies with the last attempt of a task, and what another lease does on its expiry needs that task:
 * it comes to the same in one entry and in two. */
static void it_may_be_enqueued_as_the_other_dies(void **state)
{
    static const char *const policies[] = {"cancel", "run", "hold"};
    static const enum task_state states[] = {TASK_CANCELLED, TASK_READY, TASK_BLOCKED};
    struct coord_world *world = *state;
    for (unsigned i = 0; i < 6; i++) {
        unsigned worker = (unsigned)world->index + 2, other = worker + 1, touched = worker + 2;
        uint64_t needed = 2 * i + 1;
        enqueue(world, ",'max_losses':1");
        DO("lease.create", "{}");
        DO("lease.create",
           "{'on_expire':[{'op':'queue.enqueue','queue':'r','after':['%llu'],'on_dep_fail':'%s'}]}",
           N(needed), policies[i % 3]);
        assert_int_equal(DO("queue.claim", "{" Q ",'lease':'L%x00000'}", worker), OUTCOME_OK);
        if (i < 3)
            DO("lease.expire", "{'term':1,'items':[{'lease':'L%x00000','generation':%u}]}", other, other);
        DO("lease.expire",
           "{'term':1,'items':[{'lease':'L%x00000','generation':%u},{'lease':'L%x00000','generation':%u}]}",
           other, other, worker, touched);
        settle(world);
        assert_state(world, needed, TASK_DEAD);
        assert_state(world, needed + 1, states[i % 3]);
    }
}

/* Fan-out to twenty maps, fan-in to one reduce, in one request. */
static void a_whole_graph_is_made_in_one_request(void **state)
{
    struct coord_world *world = *state;
    assert_int_equal(DO("queue.enqueue_many",
                        "{" Q
                        ",'tasks':[{'payload':'split'},{'after':['#1']},{'after':['#1']},{'after':['#1']},"
                        "{'payload':'reduce','after':['#2','#3','#4']}]}"),
                     OUTCOME_CREATED);
    SAYS("{\"id\":\"5\",\"queue\":\"q\",\"state\":\"blocked\",\"deduplicated\":false,\"replaced\":false}]");
    take(world, 1);
    complete(world, 1, "1");
    settle(world);
    for (uint64_t id = 2; id <= 4; id++) take(world, id);
    for (uint64_t id = 2; id <= 4; id++) complete(world, id, "1");
    settle(world);
    take(world, 5);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, queue_world_begin, queue_world_end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_task_waits_for_all_that_it_needs_and_gets_their_results),
        TEST(who_is_done_already_is_not_waited_for),
        TEST(one_that_has_its_time_waits_for_that_too),
        TEST(those_that_need_a_task_that_failed_are_cancelled_and_so_on),
        TEST(expired_is_failed_too),
        TEST(some_run_nevertheless),
        TEST(some_are_held_until_it_is_redriven_and_done),
        TEST(who_was_held_in_vain_is_cancelled),
        TEST(a_purge_counts_each_once),
        TEST(who_is_redriven_waits_again),
        TEST(who_needs_one_that_failed_is_not_redriven),
        TEST(nothing_counts_twice),
        TEST(at_level_7_a_quick_redrive_spares_the_dependents),
        TEST(one_that_failed_already_counts_at_once),
        TEST(nobody_is_held_behind_what_cannot_come),
        TEST(at_level_1_they_are_held),
        TEST(a_task_is_kept_as_long_as_another_needs_it),
        TEST(dependencies_go_across_queues),
        TEST(an_entry_tells_a_bounded_number),
        TEST(a_task_that_needed_many_lets_them_go_by_and_by),
        TEST(a_dead_task_with_many_parents_is_redriven_immediately),
        TEST(a_redrive_looks_at_a_bounded_number),
        TEST(it_may_be_enqueued_as_the_other_dies),
        TEST(a_whole_graph_is_made_in_one_request),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
