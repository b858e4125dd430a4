/* The undo log behind rows_savepoint. For each put and delete, write_buffer.c records the key and its
 * previous value here. */
#ifndef COORDD_COORD_STORE_UNDO_H
#define COORDD_COORD_STORE_UNDO_H

#include "base/buffer.h"
#include "coord/store/rows.h"

struct undo {
    bool on;
    struct buffer notes; /* oldest first; each has the key, the old value, their sizes and an exists flag */
};

/* While `on` is set, call this before each put or delete. `value` is the row's current value, or NULL if the
 * row does not exist. */
void undo_note(struct undo *undo, struct slice key, const struct slice *value);
void undo_start(struct undo *undo);
/* Stops recording. If `keep` is false, reverts all changes, newest first, with rows_put and rows_delete. */
void undo_finish(struct undo *undo, struct rows *rows, bool keep);
void undo_free(struct undo *undo);

#endif
