/* Heap allocation that terminates the process when memory runs out, because no caller could recover from
 * that. Release the memory with free(). */
#ifndef COORDD_BASE_MEMORY_H
#define COORDD_BASE_MEMORY_H

#include <stddef.h>
#include <stdlib.h>

/* Returns zeroed memory. */
void *memory_new(size_t size);
void *memory_resize(void *old, size_t size);

#endif
