/* The row KEY_ACCESS, which access.c stores. Other modules use the functions of access.h. */
#ifndef COORDD_COORD_ACCESS_ACCESS_ROW_H
#define COORDD_COORD_ACCESS_ACCESS_ROW_H

#include "coord/apply.h"

struct access_row {
    bool on;
    uint64_t changed;
    bool on_for_etcd, needs_callers;
    uint64_t protected_kinds, keys_since; /* See gap/protected_since.h. */
};

struct access_row access_row_of(struct rows *rows);
/* Stores the row as a change of rights. */
void access_row_store(struct apply *apply, struct access_row row);

#endif
