/* The checksum of a page. It is never persisted, so it may differ between processors and versions. */
#ifndef COORDD_STORAGE_PAGE_SUM_H
#define COORDD_STORAGE_PAGE_SUM_H

#include <stddef.h>
#include <stdint.h>

enum { PAGE_SUM_UNIT = 512 };

/* `size` must be a multiple of PAGE_SUM_UNIT. */
uint64_t page_sum(const uint8_t *bytes, size_t size);

#endif
