/* The command with which the leader shortens the event history while a disk is full. The history keeps deleted
 * keys and their values, so deletes would otherwise need space instead of freeing it. */
#ifndef COORDD_COORD_HISTORY_TRIM_H
#define COORDD_COORD_HISTORY_TRIM_H

#include "coord/operation.h"

enum {
    HISTORY_TRIM_CODE = 122,
    HISTORY_TRIM_BYTES = 1024 * 1024 /* One entry removes at most this much, plus one row. */
};

struct history_trim_args {
    uint64_t kept_bytes;
};
extern const struct record history_trim_record;
/* Removes the oldest events until history_bytes is at most kept_bytes. The newest row always stays. */
void history_trim(struct apply *apply, const void *args);
/* Returns the size of the history without its oldest row. */
uint64_t history_bytes(struct rows *rows);

#endif
