/* With this file, coordd begins with a memory map of TEST_MAP_MIB instead of the default size. */
#include <stdlib.h>

int __real_mdb_env_set_mapsize(void *env, size_t size);
int __wrap_mdb_env_set_mapsize(void *env, size_t size);

int __wrap_mdb_env_set_mapsize(void *env, size_t size)
{
    const char *mib = getenv("TEST_MAP_MIB");
    return __real_mdb_env_set_mapsize(env,
                                      mib && size == (size_t)64 << 30 ? strtoul(mib, NULL, 10) << 20 : size);
}
