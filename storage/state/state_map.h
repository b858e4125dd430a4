/* The size of LMDB's memory map, which is the upper bound of the state file. The map reserves address space
 * and uses no memory or disk space by itself.
 *
 * A full map cannot be handled when it is reached: the entry is already committed, and even a delete needs
 * new pages. The map is therefore doubled as soon as the file fills half of it. That is impossible while a
 * view is open or when the process is out of address space, so the state also reports when the map is nearly
 * full, and the node then treats it like a full disk. */
#ifndef COORDD_STORAGE_STATE_MAP_H
#define COORDD_STORAGE_STATE_MAP_H

#include "storage/state/state.h"

struct stored;

#define STATE_MAP_TOO_LARGE "not enough address space to map %s; raise or remove the limit (ulimit -v)"

/* The map size with which to open a file. `wanted` is the minimum; 0 selects the default. */
size_t state_map_initial(size_t wanted, uint64_t file_bytes);
/* Grows the map if that is due and possible, then sets the fields of `space` that describe the map. No commit
 * may be in progress. Pointers into the map are invalid afterwards. */
void state_map_fit(struct stored *stored, struct state_space *space);
/* Records in stored->file where LMDB has mapped the file. */
void state_map_locate(struct stored *stored);

#endif
