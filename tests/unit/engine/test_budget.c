// links: api lib support
/* The work of one entry has a bound: transactions beyond it are refused, and change nothing. */
#include "coord/level.h"
#include "coord/primitive/kv/kv.h"
#include "coord/lease/lease.h"
#include "tests/unit/cmocka_all.h"
#include "tests/unit/coord_world.h"

#include <stdio.h>

#define DO(name, json) coord_world_do(world, name, json)
#define SAYS(part) assert_true(coord_world_says(world, part))

/* Without the checks of coord_world_do, which look at all there is after each. */
static void put_keys(struct coord_world *world, unsigned from, unsigned to)
{
    struct apply apply;
    struct kv_version made;
    char key[16];
    apply_begin(&apply, world->rows, &world->arena, ++world->index, 1, world->time_ms);
    for (; from < to; from++) {
        snprintf(key, sizeof key, "k%06u", from);
        kv_write(&apply, slice_text(key), NULL, SLICE("v"), 0, &made);
    }
    events_keep(&apply);
    arena_reset(&world->arena);
}

/* {"BRANCH":[OPERATION, ...]}, that many times, and behind them a put of "done". */
static const char *txn_of(const char *branch, const char *operation, unsigned times)
{
    static char text[1 << 20];
    int size = snprintf(text, sizeof text, "{\"%s\":[%s", branch, operation);
    while (--times) size += snprintf(text + size, sizeof text - (size_t)size, ",%s", operation);
    snprintf(text + size, sizeof text - (size_t)size,
             strcmp(branch, "then") == 0
                 ? ",{\"op\":\"kv.put\",\"key\":\"done\",\"value\":\"1\"}]}"
                 : "],\"then\":[{\"op\":\"kv.put\",\"key\":\"done\",\"value\":\"1\"}]}");
    return text;
}

#define COUNT "{\"op\":\"kv.list\",\"prefix\":\"k\",\"count_only\":true}"
#define COMPARE "{\"op\":\"kv.compare\",\"prefix\":\"k00\",\"exists\":true}"

static void counts_beyond_the_budget_are_refused(void **state)
{
    struct coord_world *world = *state;
    put_keys(world, 0, 20000);
    uint64_t digest = rows_digest(world->rows);
    assert_int_equal(DO("txn", txn_of("then", COUNT, 127)), OUTCOME_BUDGET_EXCEEDED);
    SAYS("split it");
    assert_true(rows_digest(world->rows) == digest);
    assert_int_equal(DO("txn", txn_of("then", COUNT, 7)), OUTCOME_OK);
    SAYS("\"count\":20000");
}

static void conditions_count_too(void **state)
{
    struct coord_world *world = *state;
    put_keys(world, 0, 10000);
    uint64_t digest = rows_digest(world->rows);
    assert_int_equal(DO("txn", txn_of("if", COMPARE, 127)), OUTCOME_BUDGET_EXCEEDED);
    assert_true(rows_digest(world->rows) == digest);
    assert_int_equal(DO("txn", txn_of("if", COMPARE, 14)), OUTCOME_OK);
}

/* As many as there may be of what looks at little. */
static void many_small_operations_are_none_too_many(void **state)
{
    struct coord_world *world = *state;
    put_keys(world, 0, 1000);
    assert_int_equal(DO("txn", txn_of("then", COUNT, 127)), OUTCOME_OK);
    assert_int_equal(DO("txn", txn_of("then", "{\"op\":\"kv.list\",\"prefix\":\"none\"}", 127)), OUTCOME_OK);
    assert_int_equal(DO("txn", txn_of("then", "{\"op\":\"lease.create\"}", 127)), OUTCOME_OK);
    assert_int_equal(DO("txn", txn_of("if", "{\"op\":\"queue.list\"}", 20)), OUTCOME_OK);
}

/* More deletions than one request may do are refused as ever. */
static void the_largest_delete_fits(void **state)
{
    struct coord_world *world = *state;
    put_keys(world, 0, 2 * KV_DELETE_MAX);
    static const char most[] = "{\"op\":\"kv.delete_prefix\",\"prefix\":\"k\",\"limit\":10000}";
    assert_int_equal(DO("txn", txn_of("then", most, 2)), OUTCOME_TXN_REFUSED);
    SAYS("too_many_keys");
    assert_int_equal(DO("txn", txn_of("then", most, 1)), OUTCOME_OK);
}

/* What looks at all that is attached to a lease. */
static void leases_on_which_much_hangs_count(void **state)
{
    struct coord_world *world = *state;
    struct apply apply;
    DO("lease.create", "{}");
    uint64_t lease = world->index << LEASE_ENTRY_BITS;
    apply_begin(&apply, world->rows, &world->arena, ++world->index, 1, world->time_ms);
    for (unsigned i = 0; i < LEASE_HOLDS_MAX; i++) {
        char key[16];
        struct kv_version made;
        snprintf(key, sizeof key, "k%06u", i);
        kv_write(&apply, slice_text(key), NULL, SLICE("v"), lease, &made);
        kv_attach(&apply, slice_text(key), lease);
    }
    events_keep(&apply);
    uint64_t digest = rows_digest(world->rows);
    static const char release[] = "{\"op\":\"lock.release_many\",\"lease\":\"L800000\",\"token\":1}";
    assert_int_equal(DO("txn", txn_of("then", release, 127)), OUTCOME_BUDGET_EXCEEDED);
    assert_true(rows_digest(world->rows) == digest);
    assert_int_equal(DO("txn", txn_of("then", release, 3)), OUTCOME_OK);
}

/* But so much that 1 MiB may be read by each operation. */
static void large_values_count_by_their_size(void **state)
{
    struct coord_world *world = *state;
    static uint8_t value[1024 * 1024];
    struct apply apply;
    struct kv_version made;
    apply_begin(&apply, world->rows, &world->arena, ++world->index, 1, world->time_ms);
    kv_write(&apply, SLICE("large"), NULL, slice_of(value, sizeof value), 0, &made);
    events_keep(&apply);
    assert_int_equal(DO("txn", txn_of("if", "{\"op\":\"kv.get\",\"key\":\"large\"}", 127)), OUTCOME_OK);
    static const char compare[] =
        "{\"op\":\"kv.compare\",\"prefix\":\"large\",\"value\":\"v\",\"result\":\"less\"}";
    assert_int_equal(DO("txn", txn_of("if", compare, 127)), OUTCOME_OK);
}

/* What lies in the log of an older cluster means what it did. */
static void at_level_1_there_is_none(void **state)
{
    struct coord_world *world = *state;
    level_begin(world->rows, 1);
    put_keys(world, 0, 20000);
    assert_int_equal(DO("txn", txn_of("then", COUNT, 40)), OUTCOME_OK);
    assert_int_equal(DO("txn", "{\"then\":[{\"op\":\"kv.delete_prefix\",\"prefix\":\"k00\"},"
                               "{\"op\":\"kv.delete_prefix\",\"prefix\":\"k01\"}]}"),
                     OUTCOME_TXN_REFUSED);
    SAYS("a transaction deletes no more than one request may");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        COORD_TEST(counts_beyond_the_budget_are_refused),    COORD_TEST(conditions_count_too),
        COORD_TEST(many_small_operations_are_none_too_many), COORD_TEST(the_largest_delete_fits),
        COORD_TEST(large_values_count_by_their_size),        COORD_TEST(at_level_1_there_is_none),
        COORD_TEST(leases_on_which_much_hangs_count),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
