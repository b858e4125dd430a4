// links: daemon support
/* Watchers that resume far back in a long history. */
#include "tests/unit/watch/watches_test.h"

static void a_watcher_near_the_end_does_not_wait_for_one_far_behind(void **state)
{
    struct world *world = *state;
    struct stream far = {0}, near = {0};
    for (unsigned i = 1; i <= 20000; i++) one(world, i % 10000 ? "b" : "a", i);
    open_since(world, &far, "a", 0);
    open_since(world, &near, "a", 19990);
    for (int i = 0; i < 2; i++) turn(world);
    assert_string_equal(told(&near), "made a 20000 at 20000;");
    while (watches_counts(world->watches).live < 2) turn(world);
    assert_string_equal(told(&far), "made a 10000 at 10000;made a 20000 at 20000;");
    assert_string_equal(told(&near), "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test_setup_teardown(
        a_watcher_near_the_end_does_not_wait_for_one_far_behind, open_world, close_world)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
