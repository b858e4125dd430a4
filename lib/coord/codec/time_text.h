/* Parses durations and timestamps in the forms that people and programs commonly write. Fractions of a
 * millisecond are rounded up, so that nothing ends or starts early. White space is allowed around and
 * between the parts. */
#ifndef COORDD_COORD_CODEC_TIME_TEXT_H
#define COORDD_COORD_CODEC_TIME_TEXT_H

#include "base/arena.h"

/* Parses a duration such as "30s", "1500ms", "1m30s", "1.5 h" or "2 days", including the forms of Go
 * ("1h0m0s"), ISO 8601 ("PT1M30S", "P7D") and Python ("1 day, 0:01:30"). A bare number is in milliseconds.
 * Months and years are rejected because their length varies, and so is ambiguous input such as "1M" or
 * "1,500 ms". */
bool duration_from_text(struct slice text, uint64_t *ms);
/* Returns the value of a duration without a unit, or 0 for any other text. Callers use it to detect a
 * number that may have been meant as seconds. */
uint64_t duration_bare_ms(struct slice text);
/* Returns whether such a number was probably meant as seconds. That is so for any number below 10000. In a
 * field that allows an hour or more, it is also so for a number such as 86400, which is round in seconds but
 * not in milliseconds. `max_ms` is the maximum of the field, or 0 if it has none. */
bool duration_suggests_seconds(uint64_t bare_ms, uint64_t max_ms);

/* Parses ISO 8601 with Z or an offset ("2026-12-24T08:00:00+01:00", "20261224T070000Z"), or a Unix time
 * (see time_from_number). A space may replace the T. It may also replace the plus, which URL query
 * decoding turns into a space. */
bool time_from_text(struct slice text, uint64_t *ms);
/* Converts a Unix time in seconds or milliseconds to milliseconds. A number from 10^9 to below 10^11 is
 * taken as seconds (the years 2001 to 5138), because as milliseconds it would fall between 1970 and 1973. */
uint64_t time_from_number(uint64_t number);

/* Removes leading and trailing white space. */
struct slice text_trim(struct slice text);
/* Like text_trim, but also replaces each inner run of white space with one space. */
struct slice text_collapse_spaces(struct slice text, struct arena *arena);
/* Converts an ASCII letter to lowercase. */
uint8_t text_lower(uint8_t letter);
/* Compares the text with `word`, ignoring ASCII case. `word` must be lowercase. */
bool text_is(struct slice text, const char *word);

#endif
