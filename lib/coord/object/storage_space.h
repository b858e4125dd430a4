/* Which rows count toward usage and quotas, and under which path.
 *
 * row_put and row_delete count these rows, so a primitive needs only a line in the table. An idle object counts
 * as nothing: its client cannot delete it, and eviction limits their number (object.h). */
#ifndef COORDD_COORD_OBJECT_STORAGE_SPACE_H
#define COORDD_COORD_OBJECT_STORAGE_SPACE_H

#include "coord/apply.h"

enum { SPACE_PARTS_MAX = 6, STORAGE_ROW_BYTES = 64 /* This stands for the indexes and timers of a row. */ };

struct storage_space {
    const char *parent;               /* such as "/once/" */
    bool (*in_use)(struct slice row); /* Whether a row of `kind` counts. NULL means that all do. */
    uint8_t kind;                     /* the rows whose key is the object's name, or 0 */
    uint8_t parts[SPACE_PARTS_MAX];   /* the rows whose key begins with the name and a zero byte */
    bool counts_itself; /* Its primitive calls storage_quota_count. Level 6 has only these spaces. */
    bool uses_reserve;  /* Running programs depend on these objects (storage_quota.h). */
    bool is_data;       /* Like keys and tasks, it has no allowance in a quota on all paths. */
    bool numbered;      /* All keys are numbers, so a path can select only the whole space. */
};
/* In path order, and terminated by one without a parent. */
extern const struct storage_space storage_spaces[];

/* Both return NULL if there is no such space. The second ignores the spaces that count themselves. */
const struct storage_space *storage_space_of_path(struct slice path);
const struct storage_space *storage_space_of_row(struct slice key);
struct slice storage_row_name(const struct storage_space *space, struct slice key);
uint64_t storage_row_bytes(const struct storage_space *space, struct slice key, struct slice value);

#endif
