/* The size of a new state's pages. tests/process/CMakeLists.txt also runs these tests with larger pages. */
#ifndef COORDD_TESTS_UNIT_STORAGE_FILE_PAGE_H
#define COORDD_TESTS_UNIT_STORAGE_FILE_PAGE_H

#include <unistd.h>

enum { FILE_PAGE_MAX = 32768 };

static inline size_t file_page(void)
{
    size_t size = (size_t)sysconf(_SC_PAGESIZE);
    return size < FILE_PAGE_MAX ? size : FILE_PAGE_MAX;
}

#endif
