// links: lib
/* Compiled zones: what is stored has the same offsets as the file, from then on. */
#include "coord/calendar/tzif.h"
#include "base/buffer.h"
#include "tests/unit/cmocka_all.h"

enum { HOUR = 3600, DAY = 24 * HOUR };

static struct buffer file;

static void add(uint64_t number, size_t size)
{
    while (size--) buffer_add_byte(&file, (uint8_t)(size < 8 ? number >> 8 * size : 0));
}

static void add_block(const struct zone_listed *changes, size_t count, size_t time_size, const char *version)
{
    buffer_add_text(&file, "TZif");
    buffer_add_text(&file, version);
    add(0, 15);
    const uint64_t counts[] = {0, 0, 0, count, count + 1, 4};
    for (size_t i = 0; i < 6; i++) add(counts[i], 4);
    for (size_t i = 0; i < count; i++) add((uint64_t)changes[i].at_s, time_size);
    for (size_t i = 0; i < count; i++) add(i + 1, 1);
    for (size_t i = 0; i <= count; i++) {
        add((uint64_t)(int64_t)(i ? changes[i - 1].offset_s : 0), 4);
        add(0, 2);
    }
    add(0, 4);
}

static struct slice make(const struct zone_listed *changes, size_t count, const char *rule)
{
    file.size = 0;
    add_block(changes, count, 4, "2");
    add_block(changes, count, 8, "2");
    buffer_add_text(&file, "\n");
    buffer_add_text(&file, rule);
    buffer_add_text(&file, "\n");
    return buffer_slice(&file);
}

static void stores(struct slice tzif, int64_t from_s, const char *expected)
{
    struct arena arena = {0};
    struct slice stored = {0};
    bool done = tzif_read(tzif, SLICE("A/B"), from_s, &arena, &stored);
    if (done != (*expected != 0) || (done && !slice_is(stored, expected)))
        fail_msg("\"%.*s\" is stored, not \"%s\"", SLICE_ARGS(stored), expected);
    arena_free(&arena);
}

static void only_what_the_rule_does_not_say_is_listed(void **state)
{
    (void)state;
    const int64_t a = 1800000000, month = (int64_t)30 * DAY;
    const struct zone_listed ramadan[] = {
        {a, HOUR}, {a + 10 * month, 0}, {a + 11 * month, HOUR}, {a + 22 * month, 0}, {a + 23 * month, HOUR}};
    stores(make(ramadan, 5, "<+01>-1"), a,
           "A/B <+01>-1 3600,1825920000=0,1828512000=3600,1857024000=0,1859616000=3600");
    stores(make(ramadan, 5, "<+01>-1"), a + 11 * month, "A/B <+01>-1 3600,1857024000=0,1859616000=3600");
    stores(make(ramadan, 5, "<+01>-1"), a + 23 * month, "A/B <+01>-1");
    stores(make(ramadan, 1, "<+01>-1"), 0, "A/B <+01>-1");
    stores(make(NULL, 0, "UTC0"), a, "A/B UTC0");
    /* what the rule says, too */
    const struct zone_listed berlin[] = {{1792890000, HOUR}, {1806195600, 2 * HOUR}, {1824944400, HOUR}};
    stores(make(berlin, 3, "CET-1CEST,M3.5.0,M10.5.0/3"), 1800000000, "A/B CET-1CEST,M3.5.0,M10.5.0/3");
    /* from the next summer on it stays */
    stores(make(berlin, 2, "<+02>-2"), 1800000000, "A/B <+02>-2 3600,1806195600=7200");
    stores(make(berlin, 2, "<+02>-2"), 1806195600, "A/B <+02>-2");
}

/* Nodes that have read the same file at different times know as much as each other. */
static void it_does_not_matter_when_it_was_read(void **state)
{
    (void)state;
    enum { CHANGES = 60, APART = 90 * DAY };
    const int64_t first = 1800000000;
    struct zone_listed changes[CHANGES];
    struct arena arena = {0};
    struct slice early, late;
    for (int i = 0; i < CHANGES; i++)
        changes[i] = (struct zone_listed){first + i * (int64_t)APART, i % 2 * HOUR};
    struct slice tzif = make(changes, CHANGES, "<+01>-1");
    assert_true(tzif_read(tzif, SLICE("A/B"), first, &arena, &early));
    for (int read = 1; read < 16; read++) {
        int64_t from_s = first + read * (int64_t)APART;
        assert_true(tzif_read(tzif, SLICE("A/B"), from_s, &arena, &late));
        assert_true(zone_agrees(early, late, from_s) && zone_agrees(late, early, from_s));
    }
    arena_free(&arena);
}

static void what_is_no_such_file_is_left_out(void **state)
{
    (void)state;
    const struct zone_listed one[] = {{1800000000, HOUR}};
    struct slice whole = make(one, 1, "<+01>-1");
    for (size_t size = 0; size < whole.size; size++) stores(slice_of(whole.data, size), 0, "");
    stores(make(one, 1, "nonsense"), 0, "");
    stores(make(one, 1, ""), 0, "");
    stores(SLICE("# version 2026f\n"), 0, "");
}

static int done(void **state)
{
    (void)state;
    buffer_free(&file);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_what_the_rule_does_not_say_is_listed),
        cmocka_unit_test(it_does_not_matter_when_it_was_read),
        cmocka_unit_test(what_is_no_such_file_is_left_out),
    };
    return cmocka_run_group_tests(tests, NULL, done);
}
