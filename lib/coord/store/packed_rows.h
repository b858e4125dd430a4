/* The backing store may pack the values of one kind of row, the versions of keys, and then has to unpack them into
 * memory for each read. To bound that memory, these values have a shorter lifetime than rows.h promises for the
 * others: only those of the last PACKED_ROWS_HELD reads of this kind are valid. Their keys are not affected. */
#ifndef COORDD_COORD_STORE_PACKED_ROWS_H
#define COORDD_COORD_STORE_PACKED_ROWS_H

#include "coord/store/key.h"

struct rows;

enum {
    PACKED_KIND = KEY_VERSION,
    PACKED_ROWS_HELD = 4,
    ROW_HEAD_SIZE = 80 /* This many leading bytes of a value are never packed. The number is persisted. */
};

/* Like rows_get, but returns at most the first ROW_HEAD_SIZE bytes of the value. It unpacks nothing, and does not
 * count as one of those reads. */
bool rows_get_head(struct rows *rows, struct slice key, struct slice *head);

#endif
