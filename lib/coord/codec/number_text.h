/* Parses numbers in the forms that programming languages print. */
#ifndef COORDD_COORD_CODEC_NUMBER_TEXT_H
#define COORDD_COORD_CODEC_NUMBER_TEXT_H

#include "base/arena.h"

/* Rewrites a number without an exponent and without trailing zeros in its fraction. Languages that have
 * only floating-point numbers write "3e4" or "30000.0", and both become "30000". Any other text is
 * returned unchanged. */
struct slice number_plain(struct slice text, struct arena *arena);
/* Parses a non-negative integer below 2^53 in any of the forms that number_plain accepts. */
bool number_from_text(struct slice text, uint64_t *number);

#endif
