/* The indexes KEY_TASK_STATE and KEY_READY. Each is an ordered set of entries, which are keys that end in a task ID.
 *
 * The entries of a batch differ only in their IDs, so from level 6 they share rows. A block holds the entries that
 * differ only in the lowest 6 bits. Its key is the last entry that it could hold, and its value has one bit for
 * each entry (8 bytes, little-endian).
 *
 * Below level 6, each entry is a row with an empty value. Such rows need no migration: these functions accept any
 * mix of the two forms, and no entry is in both. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_INDEX_H
#define COORDD_COORD_PRIMITIVE_QUEUE_INDEX_H

#include "coord/primitive/queue/queue.h"

/* These build a key in *key and return its bytes, which avoids copying the large struct. */
struct slice task_state_key(struct key *key, const struct task *task);
struct slice task_ready_key(struct key *key, const struct task *task);
/* Iterates like rows_next, and returns in *id the number at the end of each key. */
bool queue_next_id(struct apply *apply, struct key *from, size_t head, uint64_t *id);
/* The entry must not be in the index. */
void task_index_add(struct apply *apply, struct slice entry);
/* Returns false if the entry was not in the index. */
bool task_index_remove(struct rows *rows, struct slice entry);
bool task_index_has(struct rows *rows, struct slice entry);
/* Iterates like rows_next. *from must not end within an ID. */
bool task_index_next(struct rows *rows, struct key *from, size_t head, uint64_t *id);
/* Replaces *entry with the last entry before it that shares its first `head` bytes, or returns false. */
bool task_index_previous(struct rows *rows, struct key *entry, size_t head);
/* Returns the number of entries in a row with this value. */
uint64_t task_index_row_count(struct slice value);
uint64_t task_index_count(struct rows *rows, enum key_kind kind);

#endif
