/* Cron patterns: "MINUTE HOUR DAY MONTH WEEKDAY", with a field of seconds before it when there are six;
 * @hourly
 * @daily (@midnight) @weekly @monthly @yearly (@annually). A field is a list of items between commas: "*", a
 * number or a name ("jan", "Monday"), a range (22-2 and fri-mon go on behind the highest), each with a step
 * "/N" if wanted (with a lone number: from it to the highest). Weekdays are 0 to 7, 0 and 7 Sunday. Of a
 * month there are also the last day L, L-2 two before it, mon#1 the first Monday, friL the last Friday. For a
 * day or a weekday "?" is "*".
 *
 * A day matches when the day of the month and the weekday do; when both are restricted (begin with no "*"),
 * when either does.
 *
 * A pattern whose hours are all of them follows real time: it fires whenever the clock of the zone shows a
 * time that matches, so an hour that is lived through twice has twice the firings and one that is jumped over
 * has none. Any other names times of the day, each fired once a day: of a time that comes twice the first
 * counts, and one that is jumped over fires at the end of the jump. */
#ifndef COORDD_COORD_CALENDAR_CRON_H
#define COORDD_COORD_CALENDAR_CRON_H

#include "coord/calendar/zone.h"

enum { CRON_TEXT_MAX = 255 };

struct cron {
    uint64_t seconds, minutes, hours, days, months, weekdays; /* bit n: n matches */
    bool any_day, any_weekday;                                /* not restricted */
    uint32_t from_last; /* bit n: the day so many before the last of the month */
    uint8_t nth[7];     /* of each weekday; bit n: the nth of the month, bit 0: the last */
    bool newer;         /* it has something that cron_level is about */
};

/* False: `why` says what is wrong with it, a static text. */
bool cron_parse(struct slice text, struct cron *cron, const char **why);
bool cron_is_hourly(const struct cron *cron); /* its hours are all of them */
/* The level that the cluster must have for it (level.h): lower ones know no ? L # names in full, and no
 * ranges that go on behind the highest. 0: any. */
uint64_t cron_level(struct slice text);
/* The first firing after that instant, both in seconds since 1970. INT64_MAX: none (only when the pattern was
 * never parsed). */
int64_t cron_next(const struct cron *cron, struct zone *zone, int64_t after_s);

/* The zone's rules have turned out to be others, and that was the next firing: from when on firings are still
 * to come, so that each time of the day is met once. */
int64_t cron_resume(const struct cron *cron, struct zone *before, struct zone *after, int64_t next_s);

#endif
