// links: api
#include "api/server/connection_plan.h"

#include "tests/unit/cmocka_all.h"

static const size_t mib = (size_t)1 << 20;

static void the_default_follows_memory_and_never_falls_below_that_of_earlier_releases(void **state)
{
    (void)state;
    assert_int_equal(connection_plan(0, 16 * mib, SIZE_MAX).regular, 4096);
    assert_int_equal(connection_plan(0, 512 * mib, 4224).regular, 4096);
    assert_int_equal(connection_plan(0, 512 * mib, SIZE_MAX).regular, 43690);
    assert_in_range(connection_plan(0, 512 * mib, 16384).spares, 1000, 2000);
}

static void a_setting_comes_first_and_the_plan_fits_the_file_limit(void **state)
{
    (void)state;
    for (size_t files = 256; files < 100000; files += 997) {
        for (size_t setting = 0; setting < 100000; setting += 1009) {
            struct connection_plan plan = connection_plan(setting, 512 * mib, files);
            assert_in_range(plan.files, plan.regular + plan.margin + plan.spares + 64, files);
            if (setting && setting + 128 <= files) assert_int_equal(plan.regular, setting);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_default_follows_memory_and_never_falls_below_that_of_earlier_releases),
        cmocka_unit_test(a_setting_comes_first_and_the_plan_fits_the_file_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
