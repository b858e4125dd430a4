/* Claims that wait, in a coord_world. */
#ifndef COORDD_TESTS_UNIT_QUEUE_QUEUE_WAITS_TEST_H
#define COORDD_TESTS_UNIT_QUEUE_QUEUE_WAITS_TEST_H

#include "tests/unit/lease/lease_test.h"
#include "tests/unit/queue/queue_world.h"

#define Q "'queue':'q'"
#define N(number) ((unsigned long long)(number))

/* A claim that must wait, with those more members; the entry of its request. */
static inline uint64_t wait_with(struct coord_world *world, const char *more)
{
    assert_int_equal(DO("queue.claim", "{" Q ",'worker':'w','wait':'1m'%s}", more), 0);
    return world->index;
}

static inline void assert_as_it_was(struct coord_world *world, uint64_t id)
{
    struct task task = task_of(world, id);
    assert_int_equal(task.state, TASK_READY);
    assert_int_equal(task.attempts + task.losses + task.releases + task.failures, 0);
}

#endif
