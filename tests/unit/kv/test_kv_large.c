// links: api lib support
/* The bounds that long keys must respect, and the deletion of a range in several entries. */
#include "coord/access/access.h"
#include "coord/primitive/kv/kv.h"
#include "tests/unit/cmocka_all.h"
#include "tests/unit/coord_world.h"

#include <stdarg.h>
#include <stdio.h>

enum { MANY = KV_DELETE_MAX + 1, LONG_FITTING = KV_DELETE_KEY_BYTES_MAX / KV_KEY_MAX };

static struct coord_world *world;

/* Formats a request in which ' stands for ". */
__attribute__((format(printf, 1, 2))) static const char *body(const char *format, ...)
{
    static char json[2 * ACCESS_PATHS_MAX];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(json, sizeof json, format, arguments);
    va_end(arguments);
    for (char *at = json; (at = strchr(at, '\''));) *at = '"';
    return json;
}

#define DO(outcome, name, ...)                                                                               \
    assert_int_equal(coord_world_do(world, name, body(__VA_ARGS__)), OUTCOME_##outcome)
#define SAYS(...) assert_true(coord_world_says(world, body(__VA_ARGS__)))
#define CONTINUES 0

static int set_up(void **state)
{
    coord_world_set_up(state);
    world = *state;
    world->is_large = true;
    return 0;
}

static int tear_down(void **state)
{
    coord_check(world->rows, &world->arena);
    return coord_world_tear_down(state);
}

/* Each key is "k" and a number with that many digits. */
static void fill(int count, int digits)
{
    for (int i = 0; i < count; i++) DO(CREATED, "kv.put", "{'key':'k%0*d'}", digits, i);
    while (coord_has_deferred(world->rows)) DO(OK, "pulse", "{}");
}

static uint64_t key_count(void)
{
    return kv_space(&(struct apply){.rows = world->rows, .arena = &world->arena}).keys;
}

static enum outcome delete_all(const char *retry_key, uint64_t token)
{
    return coord_world_guarded(world, retry_key, token ? "l" : NULL, token, "kv.delete_prefix",
                               body("{'prefix':'k'}"));
}

static void step(void)
{
    assert_true(coord_has_deferred(world->rows));
    DO(OK, "pulse", "{}");
    assert_in_range(world->allocated, 0, 4 * 1024 * 1024);
}

static enum outcome finish(void)
{
    do step();
    while (!world->others);
    return world->other_outcome;
}

static void expect_stop(void)
{
    uint64_t before = key_count();
    assert_in_range(before, 1, MANY - 1);
    assert_int_equal(finish(), OUTCOME_DELETE_INCOMPLETE);
    assert_int_equal(key_count(), before);
}

/* --- long keys --- */

static void the_keys_of_a_lease_are_limited_in_size(void **state)
{
    (void)state;
    enum { FITTING = KV_LEASE_EXCESS_MAX / (KV_KEY_MAX - KV_KEY_FIRST_MAX) };
    DO(CREATED, "lease.create", "{'ttl':'1h'}");
    unsigned long long lease = world->index << LEASE_ENTRY_BITS;
#define PUT(outcome, size, number)                                                                           \
    DO(outcome, "kv.put", "{'key':'%0*d','lease':'L%llx'}", size, number, lease)
    for (int i = 0; i < FITTING; i++) PUT(CREATED, KV_KEY_MAX, i);
    PUT(LEASE_FULL, KV_KEY_MAX, FITTING);
    PUT(OK, KV_KEY_MAX, 0);
    PUT(CREATED, KV_KEY_FIRST_MAX, 0);
    DO(OK, "kv.delete", "{'key':'%0*d'}", KV_KEY_MAX, 0);
    PUT(CREATED, KV_KEY_MAX, FITTING);
    coord_check(world->rows, &world->arena);
    DO(NOTHING, "lease.revoke", "{'id':'L%llx'}", lease);
    assert_int_equal(key_count(), 0);
}

static void pages_and_deletes_of_long_keys_are_limited_in_size(void **state)
{
    (void)state;
    fill(2 * LONG_FITTING + 1, KV_KEY_MAX - 1);
    coord_world_ask(world, "kv.list", body("{'limit':1000,'keys_only':true}"));
    SAYS("'count':512,'more':true");
    DO(OK, "txn", "{'if':[{'op':'kv.compare','prefix':'k','version':1}]}");
    SAYS("'succeeded':true");
    DO(OK, "kv.delete_prefix", "{'prefix':'k','limit':10000}");
    SAYS("'deleted':%d,'more':true", LONG_FITTING);
    DO(TXN_REFUSED, "txn",
       "{'then':[{'op':'kv.delete_prefix','prefix':'k','limit':9},{'op':'kv.delete_prefix','prefix':'k'}]}");
    SAYS("8 MiB");
    assert_int_equal(delete_all(NULL, 0), CONTINUES);
    assert_int_equal(finish(), OUTCOME_OK);
    assert_int_equal(key_count(), 0);
}

static void the_paths_of_a_policy_are_limited_in_size(void **state)
{
    (void)state;
    struct buffer rules = {0};
    for (int i = 0; i < ACCESS_PATHS_MAX / 4000; i++)
        buffer_printf(&rules, "%s{'path':'/kv/%03996d','may':['read']}", i ? "," : "", i);
    DO(OK, "policy.put", "{'name':'p','rules':[%.*s]}", SLICE_ARGS(buffer_slice(&rules)));
    DO(SENSELESS, "policy.put", "{'name':'p','rules':[%.*s,{'path':'/kv/a','may':['read']}]}",
       SLICE_ARGS(buffer_slice(&rules)));
    buffer_free(&rules);
}

/* --- large ranges --- */

static void a_deletion_spares_later_writes_and_is_replayed(void **state)
{
    (void)state;
    fill(MANY, 5);
    DO(CREATED, "kv.put", "{'key':'l'}");
    DO(TOO_MANY_KEYS, "kv.delete_prefix", "{'prefix':'k','prev':true}");
    assert_int_equal(delete_all("retry", 0), CONTINUES);
    step();
    coord_check(world->rows, &world->arena);
    DO(CREATED, "kv.put", "{'key':'k00000'}");
    DO(OK, "kv.put", "{'key':'k05000'}");
    DO(CREATED, "kv.put", "{'key':'k05000x'}");
    assert_int_equal(delete_all("retry", 0), OUTCOME_RETRY_IN_FLIGHT);
    assert_int_equal(finish(), OUTCOME_OK);
    assert_int_equal(delete_all("retry", 0), OUTCOME_OK);
    SAYS("'deleted':%d,'more':false,'revision':%d", MANY - 1, (int)world->index - 1);
    assert_int_equal(key_count(), 4);
}

static void a_deletion_needs_its_fence_in_each_step(void **state)
{
    (void)state;
    fill(MANY + 1, 5);
    DO(CREATED, "guard.put", "{'prefix':'k%05d','lock':'l'}", MANY);
    assert_int_equal(delete_all(NULL, 0), OUTCOME_GUARDED);
    DO(CREATED, "guard.put", "{'prefix':'k','lock':'l'}");
    DO(CREATED, "lock.acquire", "{'name':'l','ttl':'1h'}");
    assert_int_equal(delete_all(NULL, world->index), CONTINUES);
    step();
    DO(OK, "lock.break", "{'name':'l'}");
    expect_stop();
}

static void a_new_guard_stops_a_deletion(void **state)
{
    (void)state;
    fill(MANY, 5);
    assert_int_equal(delete_all("retry", 0), CONTINUES);
    step();
    DO(CREATED, "guard.put", "{'prefix':'k','lock':'l'}");
    expect_stop();
    DO(OK, "guard.delete", "{'prefix':'k'}");
    assert_int_equal(delete_all("retry", 0), OUTCOME_OK);
    assert_int_equal(key_count(), 0);
}

static void a_deletion_is_audited_and_stops_without_its_right(void **state)
{
    (void)state;
    const struct caller caller = {.kind = CALLER_CERTIFICATE, .key = SLICE("team")};
    fill(MANY, 5);
    DO(OK, "policy.put", "{'name':'cert:team','rules':[{'path':'/kv/k*','may':['manage']}]}");
    DO(OK, "auth.begin", "{}");
    world->caller = &caller;
    assert_int_equal(delete_all(NULL, 0), CONTINUES);
    world->caller = NULL;
    step();
    DO(OK, "policy.put", "{'name':'cert:team','rules':[{'path':'/kv/k','may':['manage']}]}");
    expect_stop();
    coord_world_ask(world, "journal.list", "{}");
    SAYS("kv.delete_prefix");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_keys_of_a_lease_are_limited_in_size),
        TEST(pages_and_deletes_of_long_keys_are_limited_in_size),
        TEST(the_paths_of_a_policy_are_limited_in_size),
        TEST(a_deletion_spares_later_writes_and_is_replayed),
        TEST(a_deletion_needs_its_fence_in_each_step),
        TEST(a_new_guard_stops_a_deletion),
        TEST(a_deletion_is_audited_and_stops_without_its_right),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
