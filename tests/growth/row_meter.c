/* Counts a node's accesses to rows in the file that ROW_METER names. The linker puts these functions in place of the
 * originals (CMakeLists.txt). */
#include "coord/store/packed_rows.h"
#include "coord/store/rows.h"
#include "tests/unit/node/fake/wrap.h"

#include <fcntl.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/mman.h>

static _Atomic uint64_t unread, *accesses = &unread;

__attribute__((constructor)) static void open_meter(void)
{
    const char *path = getenv("ROW_METER");
    if (!path) return;
    accesses =
        mmap(NULL, sizeof unread, PROT_READ | PROT_WRITE, MAP_SHARED, open(path, O_RDWR | O_CLOEXEC), 0);
}

#define COUNTED(name, arguments, ...)                                                                        \
    FAKE(bool, name, struct rows *rows, struct slice key, __VA_ARGS__)                                       \
    {                                                                                                        \
        ++*accesses;                                                                                         \
        return REAL(name) arguments;                                                                         \
    }

COUNTED(rows_get, (rows, key, value), struct slice *value)
COUNTED(rows_get_head, (rows, key, head), struct slice *head)
COUNTED(rows_seek, (rows, key, found, value), struct slice *found, struct slice *value)
COUNTED(rows_seek_back, (rows, key, found, value), struct slice *found, struct slice *value)

FAKE(bool, rows_delete, struct rows *rows, struct slice key)
{
    ++*accesses;
    return REAL(rows_delete)(rows, key);
}

/* The write buffer sorts new rows at the next seek. An uncounted seek charges that to the request that wrote them. */
FAKE(bool, rows_put, struct rows *rows, struct slice key, struct slice value)
{
    const uint8_t last_of_kind[] = {key.data[0], UINT8_MAX, UINT8_MAX};
    bool is_new = REAL(rows_put)(rows, key, value);
    ++*accesses;
    REAL(rows_seek)(rows, slice_of(last_of_kind, sizeof last_of_kind), &key, &value);
    return is_new;
}
