/* The blocks of memory that an arena consists of. Only the arena's own files include this. */
#ifndef COORDD_BASE_ARENA_CHUNK_H
#define COORDD_BASE_ARENA_CHUNK_H

#include "base/arena.h"

struct arena_chunk {
    struct arena_chunk *older;
    size_t size;
    _Alignas(16) uint8_t bytes[];
};

#endif
