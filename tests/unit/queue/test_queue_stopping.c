// links: api lib support
/* Tasks that are asked to stop: when they are over, and what is asked for under their key meanwhile. */
#include "coord/level.h"
#include "coord/grant/former.h"
#include "tests/unit/queue/queue_world.h"

#define Q "'queue':'q'"
#define N(number) ((unsigned long long)(number))

/* Task 1, with the key k, claimed and asked to stop within 30 s; its token. */
static uint64_t stopping(struct coord_world *world)
{
    DO("queue.enqueue", "{" Q ",'key':'k','payload':'old'}");
    assert_int_equal(DO("queue.claim", "{" Q ",'worker':'w','ttl':'1h'}"), OUTCOME_OK);
    uint64_t token = world->index;
    assert_int_equal(DO("queue.cancel", "{" Q ",'id':'1'}"), OUTCOME_OK);
    SAYS("\"cancel_requested\":true");
    return token;
}

static void what_is_asked_for_under_its_key_is_another_task(void **state)
{
    struct coord_world *world = *state;
    uint64_t token = stopping(world);
    assert_int_equal(DO("queue.enqueue", "{" Q ",'key':'k','payload':'new'}"), OUTCOME_CREATED);
    SAYS("\"id\":\"2\"");
    assert_int_equal(DO("queue.enqueue", "{" Q ",'key':'k'}"), OUTCOME_OK);
    SAYS("\"id\":\"2\"");
    assert_int_equal(DO("queue.release", "{" Q ",'id':'1','token':%llu}", N(token)), OUTCOME_OK);
    assert_state(world, 1, TASK_CANCELLED);
    assert_int_equal(DO("queue.enqueue", "{" Q ",'key':'k'}"), OUTCOME_OK); /* the key is that of 2 still */
    SAYS("\"id\":\"2\"");
}

static void it_may_be_rejected_by_no_key_of_it(void **state)
{
    struct coord_world *world = *state;
    stopping(world);
    assert_int_equal(DO("queue.enqueue", "{" Q ",'key':'k','duplicate':'reject'}"), OUTCOME_CREATED);
    assert_int_equal(DO("queue.enqueue", "{" Q ",'key':'k','duplicate':'reject'}"), OUTCOME_TASK_DUPLICATE);
    SAYS("\"id\":\"2\"");
}

/* Nothing was made: nothing has the key but the one that is stopping. */
static void a_refusal_leaves_the_key(void **state)
{
    struct coord_world *world = *state;
    stopping(world);
    DO("queue.put", "{" Q ",'max_len':1}");
    DO("queue.enqueue", "{" Q "}");
    uint64_t digest = rows_digest(world->rows);
    assert_int_equal(DO("queue.enqueue", "{" Q ",'key':'k'}"), OUTCOME_QUEUE_FULL);
    assert_true(rows_digest(world->rows) == digest);
}

static void with_one_slot_a_key_it_waits_until_that_one_has_stopped(void **state)
{
    struct coord_world *world = *state;
    DO("queue.put", "{" Q ",'key_concurrency':1}");
    stopping(world);
    assert_int_equal(DO("queue.enqueue", "{" Q ",'key':'k'}"), OUTCOME_CREATED);
    assert_false(claim(world));
    pass(world, 30000);
    assert_true(claim(world));
    assert_state(world, 2, TASK_CLAIMED);
}

/* Dead, its key taken by another that is then asked to stop: it can have the key back. */
static void a_dead_task_gets_its_key_back(void **state)
{
    struct coord_world *world = *state;
    DO("queue.enqueue", "{" Q ",'key':'k'}");
    DO("queue.fail", "{" Q ",'id':'1','token':%llu,'permanent':true}", N(claim(world)));
    DO("queue.enqueue", "{" Q ",'key':'k'}");
    assert_true(claim(world));
    assert_int_equal(DO("queue.redrive", "{" Q ",'force':true}"), OUTCOME_OK);
    SAYS("\"redriven\":0,\"kept\":1");
    DO("queue.cancel", "{" Q ",'id':'2'}");
    assert_int_equal(DO("queue.redrive", "{" Q ",'force':true}"), OUTCOME_OK);
    SAYS("\"redriven\":1,\"kept\":0");
    assert_int_equal(DO("queue.enqueue", "{" Q ",'key':'k'}"), OUTCOME_OK);
    SAYS("\"id\":\"1\"");
}

/* It is not there to answer for what is to come after it. */
static void one_that_needs_the_owner_of_its_key_takes_it_over(void **state)
{
    struct coord_world *world = *state;
    DO("queue.enqueue", "{" Q ",'key':'k'}");
    assert_int_equal(DO("queue.enqueue", "{" Q ",'key':'k','after':['1']}"), OUTCOME_CREATED);
    assert_state(world, 2, TASK_BLOCKED);
    assert_int_equal(DO("queue.enqueue", "{" Q ",'key':'k','after':['1']}"), OUTCOME_OK); /* asked again */
    SAYS("\"id\":\"2\"");
    DO("queue.complete", "{" Q ",'id':'1','token':%llu}", N(claim(world)));
    settle(world);
    assert_state(world, 2, TASK_READY);
}

static void asking_again_does_not_put_the_end_off(void **state)
{
    struct coord_world *world = *state;
    stopping(world);
    for (int i = 0; i < 29; i++) {
        pass(world, 1000);
        assert_int_equal(DO("queue.cancel", "{" Q ",'id':'1','grace':'30s'}"), OUTCOME_OK);
    }
    pass(world, 999);
    assert_state(world, 1, TASK_CLAIMED);
    pass(world, 1);
    assert_state(world, 1, TASK_CANCELLED);
}

static void it_may_be_asked_to_hurry(void **state)
{
    struct coord_world *world = *state;
    stopping(world);
    assert_int_equal(DO("queue.cancel", "{" Q ",'id':'1','grace':'5s'}"), OUTCOME_OK);
    pass(world, 5000);
    assert_state(world, 1, TASK_CANCELLED);
}

static void at_level_1_it_answers_and_goes_on(void **state)
{
    struct coord_world *world = *state;
    level_begin(world->rows, 1);
    stopping(world);
    assert_int_equal(DO("queue.enqueue", "{" Q ",'key':'k'}"), OUTCOME_OK);
    SAYS("\"id\":\"1\"");
    assert_int_equal(DO("queue.enqueue", "{" Q ",'key':'k','after':['1']}"), OUTCOME_OK);
    SAYS("\"id\":\"1\"");
    pass(world, 20000);
    DO("queue.cancel", "{" Q ",'id':'1'}");
    pass(world, 29999);
    assert_state(world, 1, TASK_CLAIMED);
}

/* What was asked to stop before the level rose has its key still. */
static void what_was_stopping_when_the_level_rose_gives_its_key_up(void **state)
{
    struct coord_world *world = *state;
    level_begin(world->rows, 1);
    stopping(world);
    level_begin(world->rows, 2);
    assert_int_equal(DO("queue.enqueue", "{" Q ",'key':'k'}"), OUTCOME_CREATED);
    pass(world, 30000);
    assert_state(world, 1, TASK_CANCELLED);
    assert_state(world, 2, TASK_READY);
}

int main(void)
{
    former_default = ASSUME_DEAD; /* These cases are about what follows the end of a grant. */
    const struct CMUnitTest tests[] = {
        COORD_TEST(what_is_asked_for_under_its_key_is_another_task),
        COORD_TEST(it_may_be_rejected_by_no_key_of_it),
        COORD_TEST(a_refusal_leaves_the_key),
        COORD_TEST(with_one_slot_a_key_it_waits_until_that_one_has_stopped),
        COORD_TEST(a_dead_task_gets_its_key_back),
        COORD_TEST(one_that_needs_the_owner_of_its_key_takes_it_over),
        COORD_TEST(asking_again_does_not_put_the_end_off),
        COORD_TEST(it_may_be_asked_to_hurry),
        COORD_TEST(at_level_1_it_answers_and_goes_on),
        COORD_TEST(what_was_stopping_when_the_level_rose_gives_its_key_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
