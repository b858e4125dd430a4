/* The value of a row that holds one number (rows_number in rows.h). */
#ifndef COORDD_COORD_STORE_ROW_NUMBER_H
#define COORDD_COORD_STORE_ROW_NUMBER_H

#include "base/buffer.h"

/* Returns false unless the value has 8 bytes and is not zero. */
static inline bool row_number_decode(struct slice value, uint64_t *number)
{
    return take_u64be(&value, number) && *number && !value.size;
}

#endif
