/* Numbers as programs write them. */
#ifndef COORDD_COORD_CODEC_NUMBER_TEXT_H
#define COORDD_COORD_CODEC_NUMBER_TEXT_H

#include "base/arena.h"

/* The same number without an exponent, and without zeros at the end of its fraction: "3e4" and "30000.0",
 * which languages with one kind of number write, become "30000". Whatever else it is stays as it is. */
struct slice number_plain(struct slice text, struct arena *arena);
/* A whole number below 2^53, in any of those forms. */
bool number_from_text(struct slice text, uint64_t *number);

#endif
