/* Durations and times as people and programs write them. What is finer than a millisecond is rounded up, so
 * that nothing ends or begins early. White space of any kind may stand around and between the parts. */
#ifndef COORDD_COORD_CODEC_TIME_TEXT_H
#define COORDD_COORD_CODEC_TIME_TEXT_H

#include "base/arena.h"

/* "30s" "1500ms" "1m30s" "1.5 h" "2 days", of Go ("1h0m0s"), of ISO 8601 ("PT1M30S", "P7D"), of Python
 * ("1 day, 0:01:30"); a number alone is milliseconds. Months and years have no fixed length. What has two
 * meanings is refused: "1M", "1,500 ms". */
bool duration_from_text(struct slice text, uint64_t *ms);
/* What a number alone stands for, which may have been meant as seconds; 0: it is no number alone. */
uint64_t duration_bare_ms(struct slice text);

/* ISO 8601 with Z or an offset ("2026-12-24T08:00:00+01:00", "20261224T070000Z"; a blank may stand for the T,
 * and for the + that a query turns into one), or a number: see time_from_number. */
bool time_from_text(struct slice text, uint64_t *ms);
/* Milliseconds since 1970, or seconds: a number that means 2001 to 5138 in seconds, and as milliseconds a day
 * of 1970 to 1973. */
uint64_t time_from_number(uint64_t number);

/* Without the white space around it. */
struct slice text_trim(struct slice text);
/* The same, and one blank wherever there is white space within. */
struct slice text_blanks(struct slice text, struct arena *arena);
uint8_t text_lower(uint8_t letter); /* of ASCII */
/* Is it that word, which is in lower case, in whatever case? */
bool text_is(struct slice text, const char *word);

#endif
