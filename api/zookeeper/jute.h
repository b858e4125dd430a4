/* Jute, the encoding of ZooKeeper's messages and files. Integers are big-endian. A string, a buffer or a list
 * begins with a 32-bit count, in which -1 means null. A frame is encoded like a buffer. */
#ifndef COORDD_API_ZOOKEEPER_JUTE_H
#define COORDD_API_ZOOKEEPER_JUTE_H

#include "base/buffer.h"

enum { JUTE_INT_SIZE = 4 };

/* After a failure, all reads return zero, so one check of `failed` at the end is enough. */
struct jute_reader {
    struct slice rest;
    bool failed;
};

bool jute_read_bool(struct jute_reader *reader);
int32_t jute_read_int(struct jute_reader *reader);
int64_t jute_read_long(struct jute_reader *reader);
/* Reads a string or a buffer without copying it. The result's `data` is NULL only for null. */
struct slice jute_read_bytes(struct jute_reader *reader);
/* Reads the length of a list, which is 0 for null. Fails unless the rest could hold that many items of
 * `item_size_min` bytes. */
size_t jute_read_count(struct jute_reader *reader, size_t item_size_min);

void jute_write_bool(struct buffer *out, bool value);
void jute_write_int(struct buffer *out, int32_t value);
void jute_write_long(struct buffer *out, int64_t value);
void jute_write_bytes(struct buffer *out, struct slice bytes);
void jute_write_null(struct buffer *out);

/* Pass the result of the first function to the second, which fills in the frame's length. */
size_t jute_begin_frame(struct buffer *out);
void jute_end_frame(struct buffer *out, size_t start);

#endif
