// links: api lib support
/* The order of task groups without a concurrency limit, by setting and by the levels that a queue has seen. */
#include "tests/unit/cmocka_all.h"
#include "tests/unit/coord_world.h"

#include <stdio.h>

#define DO(name, ...) assert_true(outcome_facts(coord_world_do(world, name, #__VA_ARGS__))->status < 300)

static void declare(struct coord_world *world)
{
    DO("queue.put", {"queue" : "q", "group_concurrency" : 0});
}

static void enqueue_aab(struct coord_world *world)
{
    for (int i = 0; i < 2; i++) DO("queue.enqueue", {"queue" : "q", "group" : "a"});
    DO("queue.enqueue", {"queue" : "q", "group" : "b"});
}

static void expect_claims(struct coord_world *world, const char *groups)
{
    for (char expected[16]; *groups; groups++) {
        DO("queue.claim", {"queue" : "q"});
        snprintf(expected, sizeof expected, "\"group\":\"%c\"", *groups);
        assert_true(coord_world_says(world, expected));
    }
}

static void the_setting_applies_to_the_backlog(void **state)
{
    struct coord_world *world = *state;
    declare(world);
    enqueue_aab(world);
    DO("queue.patch", {"queue" : "q", "group_order" : "oldest"});
    expect_claims(world, "aab");
    enqueue_aab(world);
    declare(world);
    expect_claims(world, "aba");
}

static void a_queue_of_level_6_keeps_its_order_until_it_is_deleted(void **state)
{
    struct coord_world *world = *state;
    level_begin(world->rows, 6);
    declare(world);
    DO("cluster.raise", {"level" : 8});
    declare(world);
    assert_true(coord_world_says(world, "\"group_order\":\"oldest\""));
    enqueue_aab(world);
    expect_claims(world, "aab");
    DO("queue.delete", {"queue" : "q", "force" : true});
    declare(world);
    enqueue_aab(world);
    expect_claims(world, "aba");
}

static void a_queue_of_level_7_keeps_taking_turns(void **state)
{
    struct coord_world *world = *state;
    level_begin(world->rows, 6);
    declare(world);
    DO("cluster.raise", {"level" : 7});
    DO("cluster.raise", {"level" : 8});
    enqueue_aab(world);
    expect_claims(world, "aba");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        COORD_TEST(the_setting_applies_to_the_backlog),
        COORD_TEST(a_queue_of_level_6_keeps_its_order_until_it_is_deleted),
        COORD_TEST(a_queue_of_level_7_keeps_taking_turns),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
