// links: daemon support
/* Long polls of a task group during the indexing after an upgrade, which emits no events. */
#include "coord/primitive/queue/contract/task_group_fields.h"
#include "coord/primitive/queue/operations/task_indexing.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/task_lookup.h"

#define OTHER_PRIMITIVE (&queue_primitive)
#include "tests/unit/watch/watches_test.h"

/* Without `since`, the call waits until the group has finished. */
static void wait_for_group(struct world *world, uint64_t since)
{
    struct call *call = call_new();
    struct task_group_args *args = arena_alloc(&call->arena, sizeof *args);
    struct apply apply;
    struct answer answer;
    *args = (struct task_group_args){.queue = SLICE("q"), .group = SLICE("a")};
    call->request.operation = call->work.operation = operation_by_name(SLICE("queue.get_group"));
    call->work.args = args;
    call->work.arrived_ms = world->view.now_ms;
    call->request.wait_ms = 60000;
    call->request.since_given = call->work.since_given = since;
    call->request.since = call->work.since = since;
    apply_begin(&apply, world->rows, &world->arena, world->view.applied, 1, 5000);
    coord_query(&apply, call->work.operation, args);
    assert_true(watches_keep(world->watches, call, &apply, &answer));
}

static void the_end_of_the_indexing_ends_the_wait(void **state)
{
    struct world *world = *state;
    struct queue queue;
    begin(world);
    queue_load(&queue, &world->apply, SLICE("q"));
    queue.changed = true;
    queue_save(&queue);
    lookup_set_pending(world->rows, (struct id_range){1, 1});
    end(world);
    wait_for_group(world, 0);
    wait_for_group(world, world->view.applied);
    begin(world);
    end(world);
    turn(world);
    assert_int_equal(delivered_count, 0);
    begin(world);
    task_indexing_continue(&world->apply);
    end(world);
    turn(world);
    assert_int_equal(delivered_count, 2);
    for (size_t i = 0; i < delivered_count; i++) {
        assert_int_equal(delivered[i]->response.outcome, OUTCOME_OK);
        assert_false(((const struct task_group_view *)delivered[i]->response.result)->incomplete);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {TEST(the_end_of_the_indexing_ends_the_wait)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
