#include "storage/state/state_map.h"

#include "storage/state/state_internal.h"

#include <sys/mman.h>

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define MAP_BYTES ((size_t)4 << 30)
#elif defined(__has_feature)
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
#define MAP_BYTES ((size_t)4 << 30)
#endif
#endif
#ifndef MAP_BYTES
#define MAP_BYTES ((size_t)64 << 30)
#endif

/* The map is at least an eighth larger than the file, so that a file that has filled its map has space for
 * deletes even if the map cannot be doubled. */
size_t state_map_initial(size_t wanted, uint64_t file_bytes)
{
    enum { UNIT = 1024 * 1024 };
    size_t minimum = (size_t)(file_bytes + file_bytes / 8 + UNIT - 1) / UNIT * UNIT;
    if (!wanted) wanted = MAP_BYTES;
    return wanted > minimum ? wanted : minimum;
}

/* LMDB removes the old map before it creates the new one, and is unusable if that fails. Testing while the
 * old map still exists also leaves as much address space as the old map for the rest of the process. */
static bool has_address_space(size_t bytes)
{
    void *probe = mmap(NULL, bytes, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (probe == MAP_FAILED) return false;
    munmap(probe, bytes);
    return true;
}

/* LMDB does not report the address, but it follows from a value whose position in the file is known. */
void state_map_locate(struct stored *stored)
{
    enum { MAIN_DBI = 1 };
    MDB_envinfo info;
    MDB_txn *txn;
    MDB_val k = state_val(SLICE("about")), v;
    state_must(mdb_env_info(stored->env, &info), "map size");
    state_must(mdb_txn_begin(stored->env, NULL, MDB_RDONLY, &txn), "begin");
    int error = mdb_get(txn, MAIN_DBI, &k, &v);
    mdb_txn_abort(txn);
    page_file_expect(stored->file, !error, "its tables are missing");
    stored->file->map = (const uint8_t *)v.mv_data - stored->file->about_offset;
    stored->file->map_size = info.me_mapsize;
}

void state_map_fit(struct stored *stored, struct state_space *space)
{
    size_t size = stored->file->map_size;
    while (space->file_bytes > size / 2 && !atomic_load(&stored->views) && has_address_space(2 * size)) {
        size *= 2;
        stored_end_reading(stored);
        pthread_mutex_lock(&stored->changing);
        state_must(mdb_env_set_mapsize(stored->env, size), "growing the map");
        state_map_locate(stored);
        pthread_mutex_unlock(&stored->changing);
    }
    space->map_bytes = size;
    /* Free pages normally count as space, so that writes resume after deletes. The file can still grow while
     * an open view pins those pages, or when they are too fragmented for large values. */
    space->map_exhausted = space->file_bytes > size - size / 16;
    uint64_t used_bytes = space->file_bytes - space->free_bytes;
    space->map_critical = space->map_exhausted || used_bytes > size - size / 8;
    space->map_full = space->map_critical || used_bytes > size - size / 4;
}
