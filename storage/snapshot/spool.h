/* A queue of byte strings in a nameless file. A stream moves its unread part here, so that a slow reader does not keep
 * LMDB from reusing pages. Only one thread at a time may use a spool. */
#ifndef COORDD_STORAGE_SPOOL_H
#define COORDD_STORAGE_SPOOL_H

#include "base/buffer.h"

struct datadir;
struct spool;

/* Returns NULL if the file cannot be created. */
struct spool *spool_open(struct datadir *directory);
bool spool_is_empty(const struct spool *spool);
/* These return false if the disk fails or is full. spool_take replaces the contents of `out` with the oldest string. */
bool spool_add(struct spool *spool, struct slice bytes);
bool spool_take(struct spool *spool, struct buffer *out);
/* Releases the space. It accepts NULL. */
void spool_close(struct spool *spool);

#endif
