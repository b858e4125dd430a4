// links: daemon
/* The time zones of a machine whose clock is wrong when the node starts, or whose tzdata says no version. */
#include "coordd/process/zones.h"
#include "api/call/mailbox.h"
#include "coord/calendar/zone.h"
#include "coordd/process/clock.h"
#include "tests/unit/cmocka_all.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { LOOK_MS = 5000 };
static const uint64_t NOW = 1798099200000; /* 2026-12-24T08:00:00Z */
static uint64_t wall_ms, boot_ms = 1000000;

uint64_t wallclock_ms(void)
{
    return wall_ms;
}

uint64_t boottime_ms(void)
{
    return boot_ms;
}

static void expect(const char *name, const char *stored)
{
    struct arena arena = {0};
    struct slice found;
    assert_int_equal(zone_source->find(slice_text(name), &arena, &found), ZONE_KNOWN);
    if (!slice_is(found, stored)) fail_msg("%.*s, not %s", SLICE_ARGS(found), stored);
    arena_free(&arena);
}

static void look_three_times(void)
{
    for (int look = 0; look < 3; look++) {
        boot_ms += LOOK_MS;
        zones_tick();
    }
}

/* It is set right while the node runs. */
static void a_clock_that_was_wrong_does_no_harm(void **state)
{
    (void)state;
    wall_ms = 0;
    zones_open();
    wall_ms = NOW;
    look_three_times();
    expect("Europe/Berlin", "Europe/Berlin CET-1CEST,M3.5.0,M10.5.0/3");
    zones_close();
}

/* Whatever does not look like a version would be newer than all to come. A package from before the build
 * knows less than what is built in. */
static void the_newest_version_counts(void **state)
{
    (void)state;
    static const struct {
        const char *text, *version, *japan;
    } cases[] = {{"2098a", "2098a", "Japan <+04>-4"},
                 {"unknown", "", "Japan <+04>-4"},
                 {"2025b", zone_table_version, "Japan JST-9"}};
    char directory[] = "/tmp/test_zones.XXXXXX";
    struct arena arena = {0};
    wall_ms = NOW;
    assert_non_null(mkdtemp(directory));
    setenv("TZDIR", directory, 1);
    assert_int_equal(chdir(directory), 0);
    assert_int_equal(symlink("/usr/share/zoneinfo/Asia", "Asia"), 0);
    assert_int_equal(symlink("Asia/Dubai", "Japan"), 0);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        FILE *file = fopen("tzdata.zi", "w");
        assert_true(file && fprintf(file, "# version %s\n", cases[i].text) > 0 && fclose(file) == 0);
        zones_open();
        assert_true(slice_is(zone_source->version(&arena), cases[i].version));
        expect("japan", cases[i].japan);
        zones_close();
    }
    assert_int_equal(unlink("tzdata.zi") + unlink("Asia") + unlink("Japan") + chdir("/") + rmdir(directory),
                     0);
    unsetenv("TZDIR");
    arena_free(&arena);
}

/* Runs only if the machine's tzdata (or TZDIR) is the version from which the table was generated. */
static void the_built_in_table_agrees_with_its_tzdata(void **state)
{
    (void)state;
    struct arena arena = {0};
    char path[512], line[64] = "";
    const char *directory = getenv("TZDIR") ? getenv("TZDIR") : "/usr/share/zoneinfo";
    snprintf(path, sizeof path, "%s/tzdata.zi", directory);
    FILE *file = fopen(path, "r");
    bool same_version = file && fgets(line, sizeof line, file) && strstr(line, zone_table_version);
    if (file) fclose(file);
    if (!same_version) skip();
    wall_ms = NOW;
    zones_open();
    for (const struct zone_table_row *row = zone_table; row->rule; row++)
        for (struct slice names = slice_text(row->names + 1), ours, theirs; *row->rule && names.size;) {
            struct slice name = slice_take_until(&names, ' ');
            assert_int_equal(zone_built_in.find(name, &arena, &ours), ZONE_KNOWN);
            if (zone_source->find(name, &arena, &theirs) == ZONE_KNOWN &&
                !zone_agrees(ours, theirs, (int64_t)(NOW / 1000)))
                fail_msg("%.*s, but tzdata has %.*s", SLICE_ARGS(ours), SLICE_ARGS(theirs));
        }
    zones_close();
    arena_free(&arena);
}

/* It is asked for by the refusal of a zone without a yearly rule. */
static void a_package_that_is_installed_later_is_found(void **state)
{
    (void)state;
    char name[] = "/tmp/test_zones.XXXXXX";
    wall_ms = NOW;
    assert_non_null(mkdtemp(name));
    assert_int_equal(rmdir(name), 0);
    setenv("TZDIR", name, 1);
    zones_open();
    look_three_times();
    expect("america/vancouver", "America/Vancouver MST7");
    struct arena arena = {0};
    struct slice found;
    assert_int_equal(zone_source->find(SLICE("Asia/Gaza"), &arena, &found), ZONE_UNKNOWN);
    assert_int_equal(symlink("/usr/share/zoneinfo", name), 0);
    look_three_times();
    assert_int_equal(zone_source->find(SLICE("Asia/Gaza"), &arena, &found), ZONE_KNOWN);
    zones_close();
    assert_int_equal(unlink(name), 0);
    unsetenv("TZDIR");
    arena_free(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_built_in_table_agrees_with_its_tzdata),
        cmocka_unit_test(a_clock_that_was_wrong_does_no_harm),
        cmocka_unit_test(the_newest_version_counts),
        cmocka_unit_test(a_package_that_is_installed_later_is_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
