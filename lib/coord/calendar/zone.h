/* Time zones as POSIX TZ rules (IEEE 1003.1, 8.3, with the hours of RFC 8536): which offset holds when, and
 * which instant a local time is. The names of the IANA database are resolved once, where a request is parsed,
 * so that the log holds the rule itself and all replicas reckon alike; the leader brings standing schedules
 * up to date (coordd/node/leader/zone_updates.c).
 *
 * What is stored of a zone is "NAME RULE", or the rule alone when a rule was given; empty: UTC. Where the
 * next changes are not those of the rule, they are listed behind it, and it holds from the last of them on:
 * "Africa/Casablanca <+01>-1 3600,1802...=0,1805...=3600" has the offset of before, then times of UTC and the
 * offsets from then on. Below level 3 the cluster knows no lists (level.h): a zone that it had nevertheless
 * goes by its rule there, and gets the list when the level has risen.
 *
 * Times here are seconds since 1970: of UTC (an instant), or as a clock in the zone shows them ("local"). */
#ifndef COORDD_COORD_CALENDAR_ZONE_H
#define COORDD_COORD_CALENDAR_ZONE_H

#include "base/arena.h"

enum {
    ZONE_TEXT_MAX = 255,
    ZONE_LISTED_LEVEL = 3,
    ZONE_LISTED_MAX = 40,                /* of a zone with four changes a year: 10 years */
    ZONE_LISTED_APART_S = 2 * 24 * 3600, /* at least: more than offsets differ */
};

/* When the offset changes, every year. */
struct zone_change {
    char kind; /* 'M': month, week, day of the week; 'J': day 1 to 365 without the 29th of February; 'N': 0 to
                * 365
                */
    uint8_t month, week;
    uint16_t day;
    int32_t time_s; /* of the local clock before the change */
};

struct zone_listed {
    int64_t at_s;
    int32_t offset_s;
};

struct zone {
    int32_t offset_s, summer_s; /* what to add to UTC; summer_s only when it changes */
    bool changes;
    struct zone_change begins, ends; /* of summer time */
    size_t listed_count;
    int32_t before_s; /* the offset before the first that is listed */
    struct zone_listed listed[ZONE_LISTED_MAX];
    struct {
        int64_t since_s, until_s, offset_s;
    } known; /* internal: the time between changes that was looked at last */
};

/* A rule such as "CET-1CEST,M3.5.0,M10.5.0/3"; false: it is none, or its changes are less than a week apart.
 */
bool zone_parse(struct slice rule, struct zone *zone);
/* What is stored; false: it holds no rule. */
bool zone_of(struct slice stored, struct zone *zone);
/* What is stored, as people called it: the part before the blank; "UTC" when empty. */
struct slice zone_shown(struct slice stored);
struct slice zone_rule(struct slice stored);
/* All but the name. */
struct slice zone_times(struct slice stored);
/* The level that the cluster must have for it; 0: any. */
uint64_t zone_level(struct slice stored);
/* What is stored of it at that level. */
struct slice zone_stored_at(struct slice stored, uint64_t level);
/* Do both have the same offsets for the five years from then on? */
bool zone_agrees(struct slice stored, struct slice other, int64_t from_s);

enum zone_known {
    ZONE_UNKNOWN,
    ZONE_KNOWN,
    ZONE_IRREGULAR /* its clock follows no yearly rule, and its changes are not known here */
};
/* Where names are looked up, in any case: the tzdata of the machine once the program has read it, else a
 * table that is built in. To be set before there are threads. */
struct zone_source {
    /* *stored goes into the arena */
    enum zone_known (*find)(struct slice name, struct arena *arena, struct slice *stored);
    /* "2026f": a later one is greater; empty: nobody knows */
    struct slice (*version)(struct arena *arena);
};
extern const struct zone_source *zone_source;
extern const struct zone_source zone_built_in;

/* What is stored for what a user wrote: a name, a rule, or how far ahead of UTC it is (UTC+1, +05:30). */
enum zone_known zone_from_text(struct slice text, struct arena *arena, struct slice *stored);

int64_t zone_offset(struct zone *zone, int64_t utc_s);
/* The first change after utc_s; INT64_MAX: there is none. */
int64_t zone_next_change(struct zone *zone, int64_t utc_s);
/* The instant of a local time: of two the first; of none (the clock jumped over it) the end of the jump. */
int64_t zone_instant(struct zone *zone, int64_t local_s);

/* Days since 1970-01-01 in the proleptic Gregorian calendar. */
int64_t date_days(int64_t year, unsigned month, unsigned day);
void date_of(int64_t days, int64_t *year, unsigned *month, unsigned *day);
unsigned date_weekday(int64_t days); /* 0: Sunday */
unsigned date_month_size(int64_t year, unsigned month);

struct zone_table_row {
    const char *rule;  /* "": irregular */
    const char *names; /* between blanks, with one before the first and after the last */
};
extern const struct zone_table_row zone_table[]; /* rule NULL: the end */
extern const char zone_table_version[];

#endif
