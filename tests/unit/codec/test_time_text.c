// links: lib
/* Durations and times as people and programs write them. */
#include "coord/codec/time_text.h"
#include "coord/calendar/zone.h"
#include "tests/unit/cmocka_all.h"

#include <stdio.h>
#include <stdlib.h>

#define SECOND 1000ull
#define MINUTE (60 * SECOND)
#define HOUR (60 * MINUTE)
#define DAY (24 * HOUR)

struct reading {
    const char *text;
    uint64_t ms;
};

static const struct reading durations[] = {
    {"0", 0},
    {"1500", 1500},
    {" 1500\n", 1500},
    {"1500ms", 1500},
    {"30s", 30 * SECOND},
    {"2m", 2 * MINUTE},
    {"24h", DAY},
    {"7d", 7 * DAY},
    {"1w", 7 * DAY},
    {"30 s", 30 * SECOND},
    {"30\xc2\xa0s", 30 * SECOND},
    {"30S", 30 * SECOND},
    {"30 Seconds", 30 * SECOND},
    {"1 min", MINUTE},
    {"1.5s", 1500},
    {"1,5 h", 90 * MINUTE},
    {"1 hour 30 minutes", 90 * MINUTE},
    {"1 day, 2h", 26 * HOUR},
    /* Go's time.Duration */
    {"0s", 0},
    {"1m30s", 90 * SECOND},
    {"2m0s", 2 * MINUTE},
    {"1h0m0s", HOUR},
    {"29.999999123s", 30 * SECOND},
    {"1.5\xc2\xb5s", 1},
    {"2000\xce\xbcs", 2},
    {"1ns", 1},
    {"0.000000000000001s", 1},
    /* ISO 8601 */
    {"PT30S", 30 * SECOND},
    {"pt0.5s", 500},
    {"P1DT2H3M4.5S", DAY + 2 * HOUR + 3 * MINUTE + 4500},
    {"PT36H", 36 * HOUR},
    {"P2W", 14 * DAY},
    /* Python's timedelta */
    {"0:01:30", 90 * SECOND},
    {"1 day, 0:00:30", DAY + 30 * SECOND},
    {"12:00:00.250000", 12 * HOUR + 250},
    {"9007199254740991", 9007199254740991},
    {"9007199254740991ms", 9007199254740991},
};
static const char *const no_durations[] = {
    "",
    " ",
    "s",
    "-1s",
    "1.5",
    "1y",
    "1 month",
    "+1",
    "99999999999999999s",
    "1s,",
    "30s1m",
    "1s1s",
    "1m30",
    "1:30",
    "0:60:00",
    "1.5h30m",
    "1.s",
    "9007199254740991h",
    "P",
    "PT",
    "P1DT",
    "P1Y",
    "P1M",
    "PT1D",
    "PT1S1M",
    "P1 D",
    "9007199254740992",
    "9007199254740991.1ms",
    "thirty",
    "1 sx",
    "1 m s",
    "1M", /* a minute, or a month? */
    "1H30M",
    "1,500 ms", /* or thousands? */
    "10,000s",
    "30s 1:00:00",
};

static void durations_are_read(void **state)
{
    (void)state;
    uint64_t ms;
    for (size_t i = 0; i < sizeof durations / sizeof *durations; i++)
        if (!duration_from_text(slice_text(durations[i].text), &ms) || ms != durations[i].ms)
            fail_msg("\"%s\" is not %llu ms", durations[i].text, (unsigned long long)durations[i].ms);
    for (size_t i = 0; i < sizeof no_durations / sizeof *no_durations; i++)
        if (duration_from_text(slice_text(no_durations[i]), &ms))
            fail_msg("\"%s\" is taken", no_durations[i]);
}

/* Of a query: %00. */
static void zero_bytes_mean_nothing(void **state)
{
    (void)state;
    const struct slice spans[] = {SLICE("5s\0"), SLICE("5 \0"), SLICE("5h\0x"), SLICE("1\0005s"),
                                  SLICE("5\0")},
                       moments[] = {SLICE("2026-12-24\00008:00:00Z"), SLICE("2026-12-24T08:00:00\00001:00"),
                                    SLICE("1798099200\0005")};
    uint64_t ms;
    for (size_t i = 0; i < sizeof spans / sizeof *spans; i++)
        if (duration_from_text(spans[i], &ms)) fail_msg("duration %zu is taken", i);
    for (size_t i = 0; i < sizeof moments / sizeof *moments; i++)
        if (time_from_text(moments[i], &ms)) fail_msg("time %zu is taken", i);
}

static uint64_t draw(uint64_t *seed)
{
    *seed = *seed * 6364136223846793005 + 1442695040888963407;
    return *seed >> 33;
}

/* Whatever is printed in one of the usual ways comes back as it was. */
static void durations_come_back(void **state)
{
    (void)state;
    uint64_t seed = 7;
    for (int i = 0; i < 20000; i++) {
        unsigned long long ms = draw(&seed) << 6 >> draw(&seed) % 37, read, s = ms / 1000, rest = ms % 1000;
        char texts[4][80];
        snprintf(texts[0], 80, "%lluh%llum%llu.%03llus", s / 3600, s / 60 % 60, s % 60, rest);
        snprintf(texts[1], 80, "P%lluDT%lluH%lluM%llu,%03lluS", s / 86400, s / 3600 % 24, s / 60 % 60, s % 60,
                 rest);
        snprintf(texts[2], 80, "%llu days, %llu:%02llu:%02llu.%03llu000", s / 86400, s / 3600 % 24,
                 s / 60 % 60, s % 60, rest);
        snprintf(texts[3], 80, "%llu.%03llu Sec", s, rest);
        for (size_t k = 0; k < 4; k++) {
            uint64_t back;
            read = duration_from_text(slice_text(texts[k]), &back) ? back : UINT64_MAX;
            if (read != ms) fail_msg("\"%s\" is read as %llu, not %llu", texts[k], read, ms);
        }
    }
}

static void times_are_read(void **state)
{
    (void)state;
    static const uint64_t at = 1798099200000; /* 2026-12-24T08:00:00Z */
    static const struct reading good[] = {
        {"2026-12-24T08:00:00Z", at},
        {"2026-12-24T08:00:00.000Z", at},
        {"2026-12-24t08:00z", at},
        {"2026-12-24 08:00:00Z", at},
        {"2026-12-24 08:00:00 UTC", at},
        {"2026-12-24T09:00:00+01:00", at},
        {"2026-12-24T09:00:00 01:00", at}, /* of a query */
        {"2026-12-24T00:00:00-0800", at},
        {"2026-12-24T13:30:00+05:30", at},
        {"20261224T080000Z", at},
        {"20261224T0900+01", at},
        {" 2026-12-24T08:00:00Z\n", at},
        {"2026-12-24T08:00:00.25Z", at + 250},
        {"2026-12-24T08:00:00,000001Z", at + 1},
        {"2026-12-31T23:59:60Z", 1798761600000},
        {"2028-02-29T00:00:00Z", 1835395200000},
        {"1970-01-01T00:00:00Z", 0},
        {"1798099200000", at},
        {"1798099200", at},
        {"1798099200.5", at + 500},
        {"1000", 1000},
        {"0", 0},
        {"999999999", 999999999},
        {"100000000000", 100000000000},
    };
    static const char *const bad[] = {
        "",
        "now",
        "2026-12-24",
        "2026-12-24T09+01",    /* minutes are wanted */
        "2026-12-24T08:00:00", /* whose? */
        "2026-12-24T08:00:00 CET",
        "2026-12-24T08:00:00+1",
        "2026-12-24T24:00:00Z",
        "2026-12-24T08:60:00Z",
        "2026-13-24T08:00:00Z",
        "2026-02-29T08:00:00Z",
        "2026-1224T08:00:00Z",
        "2026-12-24T08:0000Z",
        "1969-12-31T23:59:59Z",
        "1970-01-01T00:00:00+01:00",
        "2026-W52-4T08:00:00Z",
        "1000.5",
        "-1",
    };
    uint64_t ms;
    for (size_t i = 0; i < sizeof good / sizeof *good; i++)
        if (!time_from_text(slice_text(good[i].text), &ms) || ms != good[i].ms)
            fail_msg("\"%s\" is not %llu", good[i].text, (unsigned long long)good[i].ms);
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        if (time_from_text(slice_text(bad[i]), &ms)) fail_msg("\"%s\" is taken", bad[i]);
}

static void times_come_back(void **state)
{
    (void)state;
    uint64_t seed = 8;
    for (int i = 0; i < 20000; i++) {
        uint64_t at_s = DAY / 1000 + draw(&seed) * 50, read;
        int offset = (int)(draw(&seed) % 113) * 15 - 14 * 60; /* minutes */
        int64_t local_s = (int64_t)at_s + (int64_t)offset * 60, year;
        unsigned month, day, second = (unsigned)(local_s % 86400);
        char text[80];
        date_of(local_s / 86400, &year, &month, &day);
        if (year > 9999) continue;
        snprintf(text, sizeof text,
                 draw(&seed) % 2 ? "%04d-%02u-%02uT%02u:%02u:%02u%c%02d:%02d"
                                 : "%04d%02u%02uT%02u%02u%02u%c%02d%02d",
                 (int)year, month, day, second / 3600, second / 60 % 60, second % 60, offset < 0 ? '-' : '+',
                 abs(offset) / 60, abs(offset) % 60);
        if (!time_from_text(slice_text(text), &read) || read != at_s * 1000)
            fail_msg("\"%s\" is not %llu", text, (unsigned long long)at_s * 1000);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(durations_are_read),  cmocka_unit_test(zero_bytes_mean_nothing),
        cmocka_unit_test(durations_come_back), cmocka_unit_test(times_are_read),
        cmocka_unit_test(times_come_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
