// links: api lib support
/* Dead-letter copies and their redrive. Task 1 of queue q is the original, and task 2 of dlq is its copy. */
#include "coord/level.h"
#include "tests/unit/queue/queue_world.h"

#define TEST(name) cmocka_unit_test_setup_teardown(name, queue_world_begin, queue_world_end)
#define ASK(name, ...) coord_world_ask(world, name, json_of(__VA_ARGS__))
#define REDRIVE(counts, ...)                                                                                 \
    do {                                                                                                     \
        assert_int_equal(DO("queue.redrive", __VA_ARGS__), OUTCOME_OK);                                      \
        SAYS(json_of(counts));                                                                               \
    } while (0)
#define ONE_REDRIVEN "'redriven':1,'kept':0,'more':false"
#define ONE_KEPT "'redriven':0,'kept':1,'more':false"
#define NOTHING "'redriven':0,'kept':0,'more':false"

static void claim_from(struct coord_world *world, const char *queue)
{
    assert_int_equal(DO("queue.claim", "{'queue':'%s'}", queue), OUTCOME_OK);
}

static void end(struct coord_world *world, const char *operation, const char *queue, int id, const char *more)
{
    unsigned long long token = task_of(world, (uint64_t)id).token;
    assert_int_equal(DO(operation, "{'queue':'%s','id':'%d','token':%llu%s}", queue, id, token, more),
                     OUTCOME_OK);
}

static void fail_next(struct coord_world *world, const char *queue, int id)
{
    claim_from(world, queue);
    end(world, "queue.fail", queue, id, ",'error':'no route','permanent':true");
}

static void add_dead(struct coord_world *world, const char *queue, int id)
{
    DO("queue.put", "{'queue':'%s','dead_letter':'dlq'}", queue);
    DO("queue.enqueue", "{'queue':'%s','payload':'p%d','key':'k%d','priority':3}", queue, id, id);
    fail_next(world, queue, id);
}

static void a_copy_has_the_error_and_the_history(void **state)
{
    struct coord_world *world = *state;
    add_dead(world, "q", 1);
    for (int round = 0; round < 2; round++) {
        ASK("queue.list_tasks", "{'queue':'dlq'}");
        SAYS(json_of("'error':'no route','dead_reason':'permanent'"));
        ASK("queue.get_task", "{'queue':'dlq','id':'2'}");
        SAYS(json_of("'end':'failed','error':'no route'}]"));
        claim_from(world, "dlq");
        SAYS(json_of("'error':'no route','dead_reason':'permanent'"));
        end(world, "queue.release", "dlq", 2, "");
    }
}

static void either_queue_redrives_the_task_once(void **state)
{
    static const char *const requests[] = {"'q'", "'dlq'", "'q','id':'1'", "'dlq','id':'2'"};
    (void)state;
    for (size_t i = 0; i < 8; i++) {
        struct coord_world *world = coord_world_new();
        add_dead(world, "q", 1);
        if (i >= 4) fail_next(world, "dlq", 2);
        REDRIVE(ONE_REDRIVEN, "{'queue':%s}", requests[i % 4]);
        assert_state(world, 1, TASK_READY);
        assert_state(world, 2, TASK_CANCELLED);
        REDRIVE(NOTHING, "{'queue':'dlq'}");
        REDRIVE(NOTHING, "{'queue':'q'}");
        coord_world_free(world);
    }
}

static void a_claimed_copy_blocks_the_redrive(void **state)
{
    struct coord_world *world = *state;
    add_dead(world, "q", 1);
    claim_from(world, "dlq");
    REDRIVE(ONE_KEPT, "{'queue':'q','force':true}");
    REDRIVE(ONE_KEPT, "{'queue':'dlq'}");
    assert_state(world, 1, TASK_DEAD);
    end(world, "queue.release", "dlq", 2, ",'delay':'1h'");
    REDRIVE(ONE_REDRIVEN, "{'queue':'dlq'}");
    assert_state(world, 2, TASK_CANCELLED);
}

static void a_completed_copy_counts_after_it_is_deleted(void **state)
{
    struct coord_world *world = *state;
    add_dead(world, "q", 1);
    claim_from(world, "dlq");
    end(world, "queue.complete", "dlq", 2, "");
    REDRIVE(NOTHING, "{'queue':'dlq'}");
    pass(world, 2ull * 3600 * 1000);
    assert_state(world, 2, 0);
    REDRIVE(ONE_KEPT, "{'queue':'q'}");
    REDRIVE(ONE_REDRIVEN, "{'queue':'q','force':true}");
    fail_next(world, "q", 1);
    REDRIVE(ONE_REDRIVEN, "{'queue':'q'}");
    assert_state(world, 3, TASK_CANCELLED);
}

static void a_purged_original_is_enqueued_again(void **state)
{
    struct coord_world *world = *state;
    add_dead(world, "a/b", 1);
    DO("queue.purge", "{'queue':'a/b'}");
    DO("queue.drain", "{'queue':'a/b'}");
    REDRIVE(ONE_KEPT, "{'queue':'dlq'}");
    DO("queue.delete", "{'queue':'a/b'}");
    REDRIVE(ONE_KEPT, "{'queue':'dlq'}");
    DO("queue.put", "{'queue':'a/b'}");
    REDRIVE(ONE_REDRIVEN, "{'queue':'dlq'}");
    assert_state(world, 2, 0);
    claim_from(world, "a/b");
    SAYS(json_of("'payload':'p1','attempt':1,'attempts':1,'failures':0,'losses':0,'priority':3,'key':'k1'"));
}

static void a_copy_stays_while_another_task_has_its_key(void **state)
{
    struct coord_world *world = *state;
    add_dead(world, "q", 1);
    DO("queue.enqueue", "{'queue':'q','key':'k1'}");
    REDRIVE(ONE_KEPT, "{'queue':'q'}");
    REDRIVE(ONE_KEPT, "{'queue':'dlq'}");
    DO("queue.purge", "{'queue':'q','state':'dead'}");
    REDRIVE(ONE_KEPT, "{'queue':'dlq'}");
    assert_state(world, 2, TASK_READY);
}

static void a_shared_queue_is_redriven_in_batches(void **state)
{
    struct coord_world *world = *state;
    add_dead(world, "done", 1);
    claim_from(world, "dlq");
    end(world, "queue.complete", "dlq", 2, "");
    add_dead(world, "a", 3);
    fail_next(world, "dlq", 4);
    add_dead(world, "b", 5);
    add_dead(world, "b", 7);
    DO("queue.enqueue", "{'queue':'dlq','payload':'not a copy'}");
    REDRIVE("'redriven':2,'kept':0,'more':true", "{'queue':'dlq','limit':2}");
    const char *cursor = strstr((const char *)world->answer.data, "\"cursor\":\"") + 10;
    REDRIVE(ONE_REDRIVEN, "{'queue':'dlq','cursor':'%.*s'}", (int)strcspn(cursor, "\""), cursor);
    for (uint64_t id = 3; id <= 9; id++) assert_state(world, id, id % 2 ? TASK_READY : TASK_CANCELLED);
}

static void state_dead_retries_a_copy_in_its_own_queue(void **state)
{
    struct coord_world *world = *state;
    add_dead(world, "q", 1);
    fail_next(world, "dlq", 2);
    REDRIVE(ONE_REDRIVEN, "{'queue':'dlq','state':'dead'}");
    assert_state(world, 1, TASK_DEAD);
    assert_state(world, 2, TASK_READY);
}

static void copies_of_level_4_are_redriven_after_the_upgrade(void **state)
{
    struct coord_world *world = *state;
    level_begin(world->rows, 4);
    add_dead(world, "q", 1);
    assert_int_equal(task_of(world, 2).error.size, 0);
    REDRIVE(NOTHING, "{'queue':'dlq'}");
    REDRIVE(ONE_REDRIVEN, "{'queue':'q'}");
    assert_state(world, 2, TASK_READY);
    fail_next(world, "q", 1);
    level_begin(world->rows, 5);
    REDRIVE("'redriven':2,'kept':0", "{'queue':'dlq'}");
    assert_int_equal(queue_of(world, "q").row.counts[TASK_READY], 1);
    assert_int_equal(queue_of(world, "dlq").row.counts[TASK_CANCELLED], 2);
}

static void a_copy_of_level_4_without_an_original_needs_force(void **state)
{
    struct coord_world *world = *state;
    level_begin(world->rows, 4);
    add_dead(world, "q", 1);
    DO("queue.purge", "{'queue':'q'}");
    level_begin(world->rows, 5);
    REDRIVE(ONE_KEPT, "{'queue':'dlq'}");
    REDRIVE(ONE_REDRIVEN, "{'queue':'dlq','force':true}");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_copy_has_the_error_and_the_history),
        cmocka_unit_test(either_queue_redrives_the_task_once),
        TEST(a_claimed_copy_blocks_the_redrive),
        TEST(a_completed_copy_counts_after_it_is_deleted),
        TEST(a_purged_original_is_enqueued_again),
        TEST(a_copy_stays_while_another_task_has_its_key),
        TEST(a_shared_queue_is_redriven_in_batches),
        TEST(state_dead_retries_a_copy_in_its_own_queue),
        TEST(copies_of_level_4_are_redriven_after_the_upgrade),
        TEST(a_copy_of_level_4_without_an_original_needs_force),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
