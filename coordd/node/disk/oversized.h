/* Entries of old cluster feature levels whose changes do not fit into memory.
 *
 * Below level 6, one entry can write gigabytes, for example when it copies the tasks of a dead worker to a
 * dead-letter queue. The entry is committed, so every node must apply it, and it must keep its result. A node
 * that finds such an entry notes it in the data directory and exits. At its next start, it applies the entry to
 * a copy of the state, which may be committed in pieces because nothing uses it yet. */
#ifndef COORDD_NODE_DISK_OVERSIZED_H
#define COORDD_NODE_DISK_OVERSIZED_H

#include "coord/store/rows.h"

struct node;

/* --- oversized_note.c --- */

struct oversized_note {
    const char *directory;
    unsigned long long index, term;
};

/* Until the next rows_limit_buffer, changes that do not fit into memory write the note and end the process. */
void oversized_note_if_needed(struct rows *rows, struct oversized_note *note);
/* Sets the index and the term from the note in note->directory. Returns false if there is none. */
bool oversized_note_find(struct oversized_note *note);
void oversized_note_remove(const struct oversized_note *note);

/* --- oversized.c --- */

/* Call this at startup, before anything uses the state. If an entry has been noted, it replaces the state with
 * one that includes the entry. Returns false and sets `error` if that fails. */
bool oversized_resume(struct node *node, char *error, size_t error_size);

#endif
