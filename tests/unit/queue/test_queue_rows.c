// links: api lib support
/* The rows that plain tasks do without, and the rows that the tasks of a batch share. */
#include "coord/primitive/queue/contract/queue_settings.h"
#include "coord/primitive/queue/rows/queue_worker.h"
#include "tests/unit/queue/queue_world.h"

#define N(number) ((unsigned long long)(number))

static bool has_body_row(struct coord_world *world, uint64_t id)
{
    struct key key = key_of(KEY_TASK_BODY);
    struct slice value;
    key_number(&key, id);
    return rows_get(world->rows, key_slice(&key), &value);
}

/* The payload is a JSON string of `size` bytes that ends with `mark`. */
static void enqueue_sized(struct coord_world *world, int size, int mark)
{
    DO("queue.enqueue", "{'queue':'q','key':'k','duplicate':'replace','payload':'%0*d'}", size - 2, mark);
}

/* Claims and completes the task, and waits until its retention has expired. */
static void expect_payload_and_finish(struct coord_world *world, uint64_t id, int size, int mark)
{
    uint64_t token = claim(world);
    SAYS(json_of("'payload':'%0*d'", size - 2, mark));
    assert_int_equal(DO("queue.complete", "{'queue':'q','id':'%llu','token':%llu}", N(id), N(token)),
                     OUTCOME_OK);
    pass(world, queue_config_default.retain_done_ms + 1);
    assert_state(world, id, 0);
    assert_false(has_body_row(world, id));
}

static void only_a_small_payload_is_in_the_row_of_its_task(void **state)
{
    struct coord_world *world = *state;
    for (uint64_t id = 1; id <= 2; id++) {
        int size = QUEUE_PLAIN_PAYLOAD_MAX + (int)id - 1;
        enqueue_sized(world, size, 7);
        assert_int_equal(has_body_row(world, id), id == 2);
        expect_payload_and_finish(world, id, size, 7);
    }
}

static void a_replacement_can_have_any_size(void **state)
{
    static const int sizes[][2] = {{10, 20}, {10, 1000}, {1000, 10}};
    struct coord_world *world = *state;
    for (uint64_t i = 0; i < 3; i++) {
        enqueue_sized(world, sizes[i][0], 1);
        enqueue_sized(world, sizes[i][1], 2);
        expect_payload_and_finish(world, i + 1, sizes[i][1], 2);
    }
}

static void a_task_from_level_4_keeps_its_body_row(void **state)
{
    struct coord_world *world = *state;
    level_begin(world->rows, 4);
    enqueue_sized(world, 10, 1);
    assert_true(has_body_row(world, 1));
    level_begin(world->rows, 5);
    enqueue_sized(world, 10, 2);
    assert_true(has_body_row(world, 1));
    expect_payload_and_finish(world, 1, 10, 2);
}

static void duplicates_in_a_batch_use_no_id(void **state)
{
    struct coord_world *world = *state;
    DO("queue.enqueue_many", "{'queue':'q','tasks':[{'key':'a'},{'key':'a'},{'key':'b'},{'key':'b'}]}");
    assert_text(task_of(world, 2).key, "b");
    DO("queue.enqueue", "{'queue':'q'}");
    SAYS("\"id\":\"3\"");
}

static void expect_worker(struct coord_world *world, const char *name, uint64_t claimed, uint64_t done)
{
    struct apply apply;
    struct worker_row row;
    apply_begin(&apply, world->rows, &world->arena, world->index, 1, world->time_ms);
    worker_load(&apply, SLICE("q"), slice_text(name), &row);
    assert_int_equal(row.claimed, claimed);
    assert_int_equal(row.done, done);
}

static void a_batch_can_finish_the_tasks_of_several_workers(void **state)
{
    struct coord_world *world = *state;
    enqueue_alike(world, 10, "");
    DO("queue.claim", "{'queue':'q','worker':'a','max':4}");
    unsigned long long a = world->index, b = a + 1;
    DO("queue.claim", "{'queue':'q','worker':'b','max':4}");
    DO("queue.next",
       "{'queue':'q','done':[{'id':'1','token':%llu},{'id':'2','token':%llu},{'id':'5','token':%llu},"
       "{'id':'6','token':%llu}],'claim':{'worker':'b'}}",
       a, a, b, b);
    expect_worker(world, "a", 2, 2);
    expect_worker(world, "b", 3, 2);
    DO("queue.next", "{'queue':'q','done':[{'id':'7','token':%llu},{'id':'8','token':%llu}]}", b, b);
    expect_worker(world, "b", 1, 4);
}

static void a_batch_deletes_the_oldest_done_tasks(void **state)
{
    struct coord_world *world = *state;
    level_begin(world->rows, 5);
    DO("queue.put", "{'queue':'q','retain_max':1}");
    enqueue_alike(world, 9, "");
    for (unsigned long long id = 1; id < 9; id += 3) {
        DO("queue.claim", "{'queue':'q','max':3}");
        unsigned long long token = world->index;
        if (id > 1) level_begin(world->rows, 6);
        DO("queue.next",
           "{'queue':'q','done':[{'id':'%llu','token':%llu},{'id':'%llu','token':%llu},"
           "{'id':'%llu','token':%llu}]}",
           id, token, id + 1, token, id + 2, token);
        for (uint64_t older = 1; older < id + 2; older++) assert_state(world, older, 0);
        assert_state(world, id + 2, TASK_DONE);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, queue_world_begin, queue_world_end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(only_a_small_payload_is_in_the_row_of_its_task),  TEST(a_replacement_can_have_any_size),
        TEST(a_task_from_level_4_keeps_its_body_row),          TEST(duplicates_in_a_batch_use_no_id),
        TEST(a_batch_can_finish_the_tasks_of_several_workers), TEST(a_batch_deletes_the_oldest_done_tasks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
