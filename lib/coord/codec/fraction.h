/* Numbers that may have a fractional part, such as a load of 0.35 (the flag FIELD_FRACTION).
 *
 * These fields were integers below level 5, so an integer is still stored as itself. Any other value is
 * stored as FRACTION_MARK plus its number of millionths. The field's `max` must be at most 10^9. */
#ifndef COORDD_COORD_CODEC_FRACTION_H
#define COORDD_COORD_CODEC_FRACTION_H

#include "base/json.h"

enum { FRACTION_ONE = 1000000 };
#define FRACTION_MARK ((uint64_t)1 << 52)

static inline uint64_t fraction_millionths(uint64_t stored)
{
    return stored & FRACTION_MARK ? stored - FRACTION_MARK : stored * FRACTION_ONE;
}
/* Parses a decimal number such as "3", "0.35", ".35" or "3.5e-05", and rounds it to six decimal places.
 * Returns false if the text is no such number, or if the number is not between `min` and `max`. */
bool fraction_from_text(struct slice text, uint64_t min, uint64_t max, uint64_t *stored);
/* Returns the value to encode at that cluster feature level. Levels below FRACTION_LEVEL store only integers, so a fraction is
 * rounded up there. */
uint64_t fraction_at_level(uint64_t stored, uint64_t level);
void fraction_json(struct json *json, uint64_t stored);

#endif
