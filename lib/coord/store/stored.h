/* What lies beneath the rows (rows.h): a sorted map, too, to which they are written some time after they were
 * put, so that what is soon gone again never comes here. storage/state_rows.c keeps it in LMDB, tests/support
 * in memory; the linker chooses. No call fails: a storage error ends the process and is never turned into a
 * result.
 *
 * Slices handed out stay valid until the next put, append or delete. */
#ifndef COORDD_COORD_STORE_STORED_H
#define COORDD_COORD_STORE_STORED_H

#include "coord/store/rows.h"

struct stored;

bool stored_get(struct stored *stored, struct slice key, struct slice *value);
void stored_put(struct stored *stored, struct slice key, struct slice value);
void stored_append(struct stored *stored, struct slice key,
                   struct slice value);                      /* behind all that there is */
void stored_delete(struct stored *stored, struct slice key); /* it is there */
bool stored_seek(struct stored *stored, struct slice from, struct slice *key, struct slice *value);
bool stored_seek_back(struct stored *stored, struct slice before, struct slice *key, struct slice *value);

/* The rows of whoever keeps them; `digest`: of what is stored. They hold back some `held_max` bytes at most
 * of what was put; with 0 each put is stored at once. */
struct rows *rows_new(struct stored *stored, uint64_t digest, size_t held_max);
void rows_free(struct rows *rows); /* what they hold back is lost */
struct stored *rows_stored(const struct rows *rows);
/* All that was put is stored when it returns. */
void rows_store(struct rows *rows);
/* So many rows of it, the first ones. */
void rows_store_some(struct rows *rows, size_t max);
/* What was stored is another by now: nothing is held back, nor remembered of it. */
void rows_anew(struct rows *rows, uint64_t digest);
/* A row behind all that there are, none of which is held back. */
void rows_append(struct rows *rows, struct slice key, struct slice value);
/* Puts and deletes so far that changed something, a large value counting as one for each 4 KiB. */
size_t rows_changes(const struct rows *rows);
size_t rows_held(const struct rows *rows); /* bytes */

#endif
