/* Writes a new bbolt file in one pass. It keeps only one leaf, and the first key of each earlier leaf, in memory. */
#ifndef COORDD_OFFLINE_BOLT_WRITER_H
#define COORDD_OFFLINE_BOLT_WRITER_H

#include "base/slice.h"

struct bolt_writer;

struct bolt_writer *bolt_writer_new(int fd);
/* Adds a pair to the current bucket. The keys must ascend, and have at most 255 bytes. */
void bolt_writer_put(struct bolt_writer *writer, struct slice key, struct slice value);
/* Names the current bucket, which may be empty, and begins the next. The names must ascend. */
void bolt_writer_end_bucket(struct bolt_writer *writer, const char *name);
/* Frees the writer. Returns the size of the file, or the negative errno of the first write that failed. */
int64_t bolt_writer_finish(struct bolt_writer *writer);

#endif
