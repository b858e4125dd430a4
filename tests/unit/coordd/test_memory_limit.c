// links: daemon -Wl,--wrap=fopen
/* The memory limit is the lowest one of the process's cgroup and its ancestors. */
#include "coordd/process/limits.h"
#include "base/resource.h"
#include "tests/unit/cmocka_all.h"

#include <stdio.h>
#include <string.h>

static const char *lowest; /* The file that has the lowest limit. */

FILE *open_cgroup_file(const char *path, const char *mode) __asm__("__wrap_fopen");
FILE *open_cgroup_file(const char *path, const char *mode)
{
    const char *text = strstr(path, "/pod/memory.") ? "400000000\n" : "max\n";
    if (strcmp(path, "/proc/self/cgroup") == 0) text = "4:memory:/old\n0::/pod/node\n";
    if (strcmp(path, lowest) == 0) text = "300000000\n";
    return fmemopen((void *)text, strlen(text), mode);
}

static void the_lowest_limit_applies(void **unused)
{
    (void)unused;
    static const char *const files[] = {"/sys/fs/cgroup/pod/node/memory.max",
                                        "/sys/fs/cgroup/pod/node/memory.high",
                                        "/sys/fs/cgroup/pod/memory.high", "/sys/fs/cgroup/memory.high",
                                        "/sys/fs/cgroup/memory/old/memory.limit_in_bytes"};
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        lowest = files[i];
        limits_size_memory();
        assert_int_equal(memory_limit(), 300000000);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_lowest_limit_applies)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
