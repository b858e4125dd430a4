/* LD_PRELOAD: the kernel seems to have memory pages of TEST_PAGE_KIB. LMDB gives a new file pages of that size, up to
 * 32 KiB. */
#include <dlfcn.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

long sysconf(
    int name) // NOLINT(readability-inconsistent-declaration-parameter-name): glibc's name is reserved
{
    long (*real)(int);
    void *symbol = dlsym(RTLD_NEXT, "sysconf");
    memcpy((void *)&real, (void *)&symbol, sizeof real);
    const char *kib = getenv("TEST_PAGE_KIB");
    if (!kib || (name != _SC_PAGESIZE && name != _SC_PHYS_PAGES)) return real(name);
    long bytes = strtol(kib, NULL, 10) * 1024;
    return name == _SC_PAGESIZE ? bytes : real(name) * real(_SC_PAGESIZE) / bytes;
}
