// links: api lib support
/* Tasks that are tried again before their time, that are replaced, and that a worker leaves behind. */
#include "coord/level.h"
#include "tests/support/level_jump.h"
#include "tests/unit/queue/queue_finish_test.h"

enum { MINUTE_MS = 60000, RETRY_MS = 10 * MINUTE_MS, HOUR_MS = 60 * MINUTE_MS };

#define N(number) ((unsigned long long)(number))

static uint64_t claimed_id(struct coord_world *world)
{
    uint64_t token = claim(world);
    for (uint64_t id = 1; token && id < 100; id++)
        if (task_of(world, id).token == token) return id;
    return 0;
}

/* --- redrive of what waits for another attempt --- */

static void fail_for_long(struct coord_world *world, uint64_t id, uint64_t token)
{
    assert_int_equal(finish(world, "queue.fail", id, token, ",'retry_after':'10m'"), OUTCOME_OK);
    assert_state(world, id, TASK_SCHEDULED);
}

static void a_task_that_waits_for_another_attempt_is_tried_now(void **state)
{
    struct coord_world *world = *state;
    fail_for_long(world, 1, enqueue_and_claim(world, ""));
    assert_int_equal(DO("queue.redrive", "{" Q ",'id':'1'}"), OUTCOME_OK);
    SAYS("\"redriven\":1,\"kept\":0");
    assert_int_equal(claimed_id(world), 1);
    assert_int_equal(task_of(world, 1).failures, 1); /* it is not dead: its budget is what is left */
}

static void all_that_wait_for_another_attempt_are_tried_now(void **state)
{
    struct coord_world *world = *state;
    for (uint64_t id = 1; id <= 3; id++) fail_for_long(world, id, enqueue_and_claim(world, ""));
    DO("queue.enqueue", "{" Q ",'delay':'1h'}"); /* has a time of its own */
    assert_int_equal(DO("queue.redrive", "{" Q "}"), OUTCOME_OK);
    SAYS("\"redriven\":0");
    assert_int_equal(DO("queue.redrive", "{" Q ",'state':'scheduled','limit':2}"), OUTCOME_OK);
    SAYS("\"redriven\":2,\"kept\":0,\"more\":true");
    assert_int_equal(DO("queue.redrive", "{" Q ",'state':'scheduled'}"), OUTCOME_OK);
    SAYS("\"redriven\":1,\"kept\":0,\"more\":false");
    assert_state(world, 3, TASK_READY);
    assert_state(world, 4, TASK_SCHEDULED);
    assert_int_equal(DO("queue.redrive", "{" Q ",'id':'4'}"), OUTCOME_OK);
    SAYS("\"redriven\":0");
    assert_int_equal(DO("queue.redrive", "{" Q ",'id':'4','state':'dead'}"), OUTCOME_SENSELESS);
}

static void at_level_2_it_waits(void **state)
{
    struct coord_world *world = *state;
    level_begin(world->rows, 2);
    fail_for_long(world, 1, enqueue_and_claim(world, ""));
    DO("queue.redrive", "{" Q ",'id':'1'}");
    SAYS("\"redriven\":0");
}

/* --- replace --- */

static void replace(struct coord_world *world, const char *more)
{
    assert_int_equal(DO("queue.enqueue", "{" Q ",'key':'k','duplicate':'replace'%s}", more), OUTCOME_OK);
    SAYS("\"deduplicated\":true");
}

static void a_replaced_task_waits_as_the_new_one_says(void **state)
{
    struct coord_world *world = *state;
    DO("queue.enqueue", "{" Q ",'key':'k','group':'g','ttl':'1m'}");
    DO("queue.enqueue", "{" Q ",'group':'g'}");
    replace(world, ",'delay':'1h','ttl':'5m'");
    SAYS("\"state\":\"scheduled\"");
    assert_int_equal(claimed_id(world), 2); /* the group is not held up */
    DO("queue.complete", "{" Q ",'id':'2','token':%llu}", N(world->index));
    pass(world, HOUR_MS - 1);
    assert_state(world, 1, TASK_SCHEDULED);
    pass(world, 1 + 5 * MINUTE_MS - 1);
    assert_state(world, 1, TASK_READY);
    pass(world, 1);
    assert_state(world, 1, TASK_EXPIRED);
}

static void a_replaced_task_goes_by_its_new_priority(void **state)
{
    struct coord_world *world = *state;
    DO("queue.enqueue", "{" Q "}");
    DO("queue.enqueue", "{" Q ",'key':'k'}");
    replace(world, ",'priority':0");
    assert_int_equal(claimed_id(world), 2);
}

static void a_replaced_task_has_its_key_as_the_new_one_says(void **state)
{
    struct coord_world *world = *state;
    DO("queue.enqueue", "{" Q ",'key':'k'}");
    replace(world, ",'dedup':'waiting'");
    assert_int_equal(claimed_id(world), 1);
    assert_int_equal(DO("queue.enqueue", "{" Q ",'key':'k','dedup':'waiting'}"), OUTCOME_CREATED);
}

static void a_deadline_is_not_before_the_time_that_stays(void **state)
{
    struct coord_world *world = *state;
    DO("queue.enqueue", "{" Q ",'key':'k','delay':'3s'}");
    assert_int_equal(DO("queue.enqueue", "{" Q ",'key':'k','duplicate':'replace','deadline':'3s'}"),
                     OUTCOME_SENSELESS);
    replace(world, ",'deadline':'3001ms'");
    replace(world, ",'deadline':'2s','delay':'1s'");
    pass(world, 1000);
    assert_state(world, 1, TASK_READY);
}

static void a_replacement_ends_the_backoff(void **state)
{
    struct coord_world *world = *state;
    fail_for_long(world, 1, enqueue_and_claim(world, ",'key':'k'"));
    replace(world, ",'payload':2");
    assert_state(world, 1, TASK_READY);
    replace(world, ",'delay':'1h'");
    assert_state(world, 1, TASK_SCHEDULED);
}

static void at_level_2_it_stays_as_it_stood(void **state)
{
    struct coord_world *world = *state;
    level_begin(world->rows, 2);
    DO("queue.enqueue", "{" Q "}");
    DO("queue.enqueue", "{" Q ",'key':'k'}");
    replace(world, ",'priority':0");
    replace(world, ",'delay':'1h'");
    assert_int_equal(claimed_id(world), 1);
    assert_int_equal(claimed_id(world), 2);
}

/* Who polls the task, or watches it, would not know. */
static void a_replaced_task_tells_so(void **state)
{
    struct coord_world *world = *state;
    for (uint64_t level = 3; level <= LEVEL_NEWEST; level++) {
        level_jump(world->rows, level, world->index);
        DO("queue.enqueue", "{" Q ",'key':'k','delay':'1m'}");
        replace(world, ",'payload':2,'delay':'1h'");
        struct event *event = events_next(world->rows, &world->arena, world->index - 1);
        assert_true((event != NULL) == (level > 3));
        if (!event) continue;
        assert_string_equal(event->kind->name, "replaced");
        assert_int_equal(record_number(event->shape, event->data, "state"), TASK_SCHEDULED);
        assert_int_equal(record_number(event->shape, event->data, "not_before"), world->time_ms + HOUR_MS);
    }
}

/* --- a worker that stops --- */

static void what_a_worker_leaves_keeps_its_place(void **state)
{
    struct coord_world *world = *state;
    enqueue_and_claim(world, ",'max_losses':1,'max_attempts':1");
    DO("queue.enqueue", "{" Q "}");
    pass(world, 1000);
    assert_int_equal(DO("lease.revoke", "{'id':'L%llx'}", N(task_of(world, 1).lease)), OUTCOME_NOTHING);
    assert_state(world, 1, TASK_READY);
    assert_int_equal(task_of(world, 1).releases, 1);
    assert_int_equal(task_of(world, 1).losses, 0);
    assert_int_equal(claimed_id(world), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        COORD_TEST(a_task_that_waits_for_another_attempt_is_tried_now),
        COORD_TEST(all_that_wait_for_another_attempt_are_tried_now),
        COORD_TEST(at_level_2_it_waits),
        COORD_TEST(a_replaced_task_waits_as_the_new_one_says),
        COORD_TEST(a_replaced_task_goes_by_its_new_priority),
        COORD_TEST(a_replaced_task_has_its_key_as_the_new_one_says),
        COORD_TEST(a_deadline_is_not_before_the_time_that_stays),
        COORD_TEST(a_replacement_ends_the_backoff),
        COORD_TEST(at_level_2_it_stays_as_it_stood),
        COORD_TEST(a_replaced_task_tells_so),
        COORD_TEST(what_a_worker_leaves_keeps_its_place),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
