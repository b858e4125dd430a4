/* The ballast is a file in the data directory that only reserves disk space. When a state commit fails on
 * a full disk, the file is removed so that the work that frees rows and log segments can continue. The log
 * recreates it once there is enough free space. */
#ifndef COORDD_STORAGE_BALLAST_H
#define COORDD_STORAGE_BALLAST_H

#include <stdbool.h>
#include <stdint.h>

/* Ensures that DIR/../ballast exists with `size` bytes, and returns whether it does. `dir` is the
 * directory of the log or of the state. The file is created only if twice its size is free, so that it
 * does not take back the space that was just released to the state. */
bool ballast_keep(const char *dir, uint64_t size);
void ballast_drop(const char *dir);

#endif
