/* Reads and writes the small files that a node keeps next to its log and its state. */
#ifndef COORDD_NODE_CLUSTER_SMALL_FILE_H
#define COORDD_NODE_CLUSTER_SMALL_FILE_H

#include "base/slice.h"

bool small_file_exists(const char *data_dir, const char *name);
/* Reads as much of the file as fits. Returns false if the file does not exist. */
bool small_file_read(const char *data_dir, const char *name, void *data, size_t capacity);
/* Creates the file, or overwrites its beginning. Returns 0 or a negative errno. */
int small_file_write(const char *data_dir, const char *name, struct slice data, bool flush);
void small_file_remove(const char *data_dir, const char *name);

#endif
