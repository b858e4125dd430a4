/* run.py links this file into a unit test program, so that the program runs only the case that the
 * environment variable TEST_CASE names. */
#include "tests/unit/cmocka_all.h"

#include <stdlib.h>

__attribute__((constructor)) static void select_case(void)
{
    cmocka_set_test_filter(getenv("TEST_CASE"));
}
