/* Checks a filled struct against the bounds in its field table. The state machine relies on those bounds, but
 * decoding does not check them, because old logs must replay. */
#ifndef COORDD_COORD_CODEC_RECORD_BOUNDS_H
#define COORDD_COORD_CODEC_RECORD_BOUNDS_H

#include "coord/codec/record.h"

/* Returns an error message if a value is outside the bounds of its field, and otherwise an empty slice. */
struct slice record_check_bounds(const struct record *record, const void *data, struct arena *arena);
/* Allocates the struct for a protocol that fills it without a parser, and sets its default values. */
void *record_with_defaults(const struct record *record, struct arena *arena);

#endif
