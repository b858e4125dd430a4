// links: daemon support
/* The interval tree of watched ranges. */
#include "coordd/watch/watch_internal.h"
#include "tests/unit/cmocka_all.h"

#include <stdio.h>
#include <stdlib.h>

enum { RANGES_MAX = 20000 };

static struct item {
    struct range range;
    char from[8], to[8];
    bool added, found;
} items[RANGES_MAX];

static struct slice name(char *text, unsigned number)
{
    snprintf(text, 8, "%06u", number % 1000000);
    return slice_text(text);
}

static void add(struct ranges *ranges, struct item *item, unsigned from, unsigned to)
{
    item->range.from = name(item->from, from);
    item->range.to = name(item->to, to);
    item->added = true;
    ranges_add(ranges, &item->range);
}

static void mark(void *context, struct range *range)
{
    struct item *item = CONTAINER_OF(range, struct item, range);
    (void)context;
    assert_false(item->found);
    item->found = true;
}

/* Compares a search with a scan of the first `count` items, and returns its cost. */
static size_t check(const struct ranges *ranges, size_t count, unsigned number)
{
    char text[8];
    struct slice path = name(text, number);
    size_t inspected = ranges_find(ranges, path, mark, NULL);
    for (struct item *item = items; item < items + count; item++) {
        assert_int_equal(item->found, item->added && slice_compare(item->range.from, path) <= 0 &&
                                          slice_compare(path, item->range.to) < 0);
        item->found = false;
    }
    return inspected;
}

static void a_search_finds_exactly_the_ranges_around_a_path(void **state)
{
    struct ranges ranges = {0};
    unsigned seed = 1;
    (void)state;
    memset(items, 0, sizeof items);
    for (int step = 0; step < 5000; step++) {
        struct item *item = &items[rand_r(&seed) % 200];
        unsigned from = (unsigned)rand_r(&seed) % 50, length = (unsigned)rand_r(&seed) % (step % 5 ? 4 : 50);
        if (item->added) {
            ranges_remove(&ranges, &item->range);
            item->added = false;
        } else {
            add(&ranges, item, from, from + length);
        }
        check(&ranges, 200, (unsigned)rand_r(&seed) % 60);
    }
}

static void unrelated_ranges_add_little_to_a_search(void **state)
{
    struct ranges ranges = {0};
    (void)state;
    memset(items, 0, sizeof items);
    for (unsigned i = 0; i < RANGES_MAX; i++) add(&ranges, &items[i], 10 * i, 10 * i + 5);
    for (unsigned number = 0; number < 10 * RANGES_MAX; number += 9973)
        assert_in_range(check(&ranges, RANGES_MAX, number), 1, 80);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_search_finds_exactly_the_ranges_around_a_path),
        cmocka_unit_test(unrelated_ranges_add_little_to_a_search),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
