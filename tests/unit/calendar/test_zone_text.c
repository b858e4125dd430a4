// links: lib
/* Time zones as users write them and as they are stored. */
#include "coord/codec/record.h"
#include "coord/calendar/zone.h"
#include "tests/unit/cmocka_all.h"

enum { HOUR = 3600 };

/* What is stored for what somebody writes; "": it is refused. */
static void knows_names(void **state)
{
    (void)state;
    struct arena arena = {0};
    struct slice stored;
    static const struct {
        const char *text, *stored;
    } cases[] = {
        {"Europe/Berlin", "Europe/Berlin CET-1CEST,M3.5.0,M10.5.0/3"},
        {"europe/berlin", "Europe/Berlin CET-1CEST,M3.5.0,M10.5.0/3"},
        {"America/New York", "America/New_York EST5EDT,M3.2.0,M11.1.0"},
        {"utc", "UTC UTC0"},
        {"Etc/GMT+1", "Etc/GMT+1 <-01>1"},
        {"UTC+1", "UTC+1 <+01>-1"},
        {"UTC 1", "UTC+1 <+01>-1"}, /* of a query */
        {"utc+01:00", "UTC+1 <+01>-1"},
        {"GMT-3", "UTC-3 <-03>+3"},
        {"UTC -03:30", "UTC-3:30 <-0330>+3:30"},
        {"+05:30", "UTC+5:30 <+0530>-5:30"},
        {"05:30", "UTC+5:30 <+0530>-5:30"}, /* of a query */
        {"Etc/GMT 1", "Etc/GMT+1 <-01>1"},
        {"+0530", "UTC+5:30 <+0530>-5:30"},
        {"-11", "UTC-11 <-11>+11"},
        {"UTC+14", "UTC+14 <+14>-14"},
        {"EST5EDT,M3.2.0,M11.1.0", "EST5EDT,M3.2.0,M11.1.0"},
        {"<+01>-1", "<+01>-1"},
        {"Europe", ""},
        {"Berlin", ""},
        {"Europe/Berlin Europe/Busingen", ""},
        {"Mars/Olympus", ""},
        {"localtime", ""},
        {"", ""},
        {"+", ""},
        {"+1:60", ""},
        {"+5:3", ""},
        {"+15", ""},
        {"UTC+15", "UTC+15 <+15>-15"}, /* as a rule it would be 15 hours behind */
        {"UTC 15", "UTC+15 <+15>-15"},
        {"utc+05:30:00", "UTC+5:30 <+0530>-5:30"},
        {"UTC-05:30:15", "UTC-5:30:15 <-053015>+5:30:15"},
        {"GMT-1:3", "UTC-1:03 <-0103>+1:03"},
        {"UTC+25", ""},
        {"GMT+0BST,M3.5.0/1,M10.5.0", "GMT+0BST,M3.5.0/1,M10.5.0"},
        {"US/Pacific", "US/Pacific PST8PDT,M3.2.0,M11.1.0"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct zone zone;
        enum zone_known known = zone_from_text(slice_text(cases[i].text), &arena, &stored);
        bool right = *cases[i].stored ? known == ZONE_KNOWN && slice_is(stored, cases[i].stored)
                                      : known == ZONE_UNKNOWN;
        if (!right) fail_msg("\"%s\" is stored as %.*s", cases[i].text, SLICE_ARGS(stored));
        assert_true(known == ZONE_UNKNOWN || zone_of(stored, &zone));
    }
    assert_int_equal(zone_from_text(SLICE("Asia/Gaza"), &arena, &stored), ZONE_IRREGULAR);
    for (const struct zone_table_row *row = zone_table; row->rule; row++) {
        struct zone zone;
        assert_true(!row->rule[0] || zone_of(arena_printf(&arena, "Name %s", row->rule), &zone));
        assert_true(row->names[0] == ' ' && row->names[strlen(row->names) - 1] == ' ');
    }
    arena_free(&arena);
}

static enum zone_known find_nothing(struct slice name, struct arena *arena, struct slice *stored)
{
    (void)name, (void)arena, (void)stored;
    return ZONE_UNKNOWN;
}

/* Old names are in a package of their own. */
static void names_that_the_machine_lacks_are_built_in(void **state)
{
    (void)state;
    static const struct zone_source poor = {find_nothing, NULL};
    struct arena arena = {0};
    struct slice stored;
    zone_source = &poor;
    assert_int_equal(zone_from_text(SLICE("us/pacific"), &arena, &stored), ZONE_KNOWN);
    assert_true(slice_is(stored, "US/Pacific PST8PDT,M3.2.0,M11.1.0"));
    zone_source = &zone_built_in;
    arena_free(&arena);
}

/* An hour back for the month of Ramadan: 2027 and 2028. */
#define RAMADAN "Africa/Casablanca <+01>-1 3600,1802052000=0,1805076000=3600,1832292000=0,1835920800=3600"

static void follows_what_is_listed(void **state)
{
    (void)state;
    struct zone zone;
    assert_true(zone_of(SLICE(RAMADAN), &zone));
    assert_true(slice_is(zone_stored_at(SLICE(RAMADAN), 2), "Africa/Casablanca <+01>-1") &&
                slice_is(zone_stored_at(SLICE(RAMADAN), 3), RAMADAN) && !zone_stored_at(SLICE(""), 2).size);
    assert_true(slice_is(zone_rule(SLICE(RAMADAN)), "<+01>-1") &&
                slice_is(zone_shown(SLICE(RAMADAN)), "Africa/Casablanca"));
    assert_int_equal(zone_offset(&zone, 1802051999), HOUR);
    assert_int_equal(zone_offset(&zone, 1802052000), 0);
    assert_int_equal(zone_next_change(&zone, 1802052000), 1805076000);
    assert_int_equal(zone_offset(&zone, 1805076000), HOUR);
    assert_int_equal(zone_offset(&zone, 1900000000), HOUR);
    assert_true(zone_next_change(&zone, 1900000000) == INT64_MAX);
    assert_int_equal(zone_offset(&zone, 0), HOUR);
    /* 2:30 comes twice at the beginning, and never at the end */
    assert_int_equal(zone_instant(&zone, 1802052000 + 1800), 1802052000 - 1800);
    assert_int_equal(zone_instant(&zone, 1805076000 + 1800), 1805076000);
    assert_true(zone_agrees(SLICE(RAMADAN), SLICE("X <+01>-1"), 1835920800));
    assert_false(zone_agrees(SLICE(RAMADAN), SLICE("X <+01>-1"), 1835920799));
    assert_true(
        zone_agrees(SLICE("A CET-1CEST,M3.5.0,M10.5.0/3"), SLICE("B ABC-1DEF-2,M3.5.0/2,M10.5.0/3"), 0));
    static const char *const bad[] = {
        "A UTC0 x",         "A UTC0 3600",         "A UTC0 3600,",     "A UTC0 3600,1=0,2=1",
        "A UTC0 99999,1=0", "A UTC0 3600,1=99999", "A UTC0 3600,1=0,", "A UTC0 3600,1"};
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        if (zone_of(slice_text(bad[i]), &zone)) fail_msg("\"%s\" is taken", bad[i]);
}

/* --- the type of field --- */

struct place {
    struct slice zone, cron;
};
static const struct field fields[] = {
    FIELD(1, ZONE, place, zone, "time_zone"),
    FIELD(2, CRON, place, cron, "cron", .flags = FIELD_NULL),
};
static const struct record record = RECORD("place", place, fields);

static void is_a_type_of_field(void **state)
{
    (void)state;
    struct arena arena = {0};
    struct place place = {0}, back;
    struct setting setting = {.record = &record, .data = &place, .arena = &arena};
    struct buffer out = {0};
    record_json(&record, &place, &(struct json){&out, false});
    assert_true(slice_is(buffer_slice(&out), "{\"time_zone\":\"UTC\",\"cron\":null}"));
    assert_true(setting_text(&setting, &fields[0], SLICE("Europe/Berlin")));
    assert_true(setting_text(&setting, &fields[1], SLICE("@daily")));
    assert_true(slice_is(place.zone, "Europe/Berlin CET-1CEST,M3.5.0,M10.5.0/3"));
    assert_true(slice_is(zone_rule(place.zone), "CET-1CEST,M3.5.0,M10.5.0/3"));
    assert_true(slice_is(zone_rule(SLICE("")), "UTC0"));
    out.size = 0;
    record_encode(&record, &place, &out);
    assert_true(record_decode(&record, &back, buffer_slice(&out), &arena));
    struct buffer json = {0};
    record_json(&record, &back, &(struct json){&json, false});
    assert_true(slice_is(buffer_slice(&json), "{\"time_zone\":\"Europe/Berlin\",\"cron\":\"@daily\"}"));
    assert_false(setting_text(&setting, &fields[0], SLICE("UTC")));
    assert_true(slice_is(setting.complaint, "time_zone is given twice"));
    setting.given = 0;
    assert_true(setting_text(&setting, &fields[0], SLICE("<+01>-1")));
    assert_true(slice_is(place.zone, "<+01>-1") && slice_is(zone_shown(place.zone), "<+01>-1"));
    struct zone zone;
    assert_true(zone_of(place.zone, &zone) && zone.offset_s == HOUR);
    assert_true(zone_of(back.zone, &zone) && zone.changes);
    assert_false(zone_of(SLICE("Europe/Berlin nonsense"), &zone));
    buffer_free(&json);
    buffer_free(&out);
    arena_free(&arena);
}

/* Older versions took the name, and know no lists. */
static void is_stored_without_a_list_below_level_3(void **state)
{
    (void)state;
    struct arena arena = {0};
    struct place place = {.zone = SLICE(RAMADAN)}, back;
    assert_int_equal(record_level(&record, &place), 0);
    for (uint64_t level = 2; level <= 3; level++) {
        struct buffer out = {0};
        record_encode_at(&record, &place, level, &out);
        assert_true(record_decode(&record, &back, buffer_slice(&out), &arena));
        assert_true(slice_is(back.zone, level == 2 ? "Africa/Casablanca <+01>-1" : RAMADAN));
        buffer_free(&out);
    }
    arena_free(&arena);
}

static void names_the_field_that_it_refuses(void **state)
{
    (void)state;
    struct arena arena = {0};
    struct place place = {0};
    static const struct {
        const char *zone, *cron, *complaint;
    } bad[] = {
        {"Mars/Olympus", NULL, "time_zone must be a time zone: "},
        {"", NULL, "time_zone must be a time zone: "},
        {"a\x01z", NULL, "time_zone must be UTF-8"},
        {"Asia/Gaza", NULL, "time_zone is a time zone with irregular clock changes"},
        {NULL, "61 * * * *", "cron: minutes must be 0 to 59"},
        {NULL, "", "cron: must have 5 fields"},
        {NULL, "*\x01* * * *", "cron must be UTF-8 without control characters"},
    };
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        struct setting setting = {.record = &record, .data = &place, .arena = &arena};
        const char *text = bad[i].zone ? bad[i].zone : bad[i].cron;
        assert_false(setting_text(&setting, &fields[bad[i].zone ? 0 : 1], slice_text(text)));
        if (!slice_starts_with(setting.complaint, slice_text(bad[i].complaint)))
            fail_msg("%s: %.*s", text, SLICE_ARGS(setting.complaint));
        assert_false(setting_uint(&setting, &fields[0], 1));
        assert_false(setting_bytes(&setting, &fields[1], SLICE("x")));
    }
    arena_free(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(knows_names),
        cmocka_unit_test(names_that_the_machine_lacks_are_built_in),
        cmocka_unit_test(follows_what_is_listed),
        cmocka_unit_test(is_a_type_of_field),
        cmocka_unit_test(is_stored_without_a_list_below_level_3),
        cmocka_unit_test(names_the_field_that_it_refuses),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
