// links: api lib support
/* What is done when a lease expires: in that entry, together or not at all, once, and never when the lease is
 * given back. */
#include "coord/access/access.h"
#include "coord/event.h"
#include "coord/lease/lease.h"
#include "coord/lease/lease_clock.h"
#include "tests/unit/cmocka_all.h"
#include "tests/unit/coord_world.h"

#include <stdio.h>

#define DO(name, json) coord_world_do(world, name, json)
#define ASK(name, json) coord_world_ask(world, name, json)
#define SAYS(part) assert_true(coord_world_says(world, part))

/* Leases that were made in the entries from..to, by that leader's word. */
static void expire(struct coord_world *world, unsigned from, unsigned to)
{
    char line[400] = "{\"term\":1,\"items\":[";
    size_t size = strlen(line);
    for (unsigned entry = from; entry <= to; entry++)
        size +=
            (size_t)snprintf(line + size, sizeof line - size, "%s{\"lease\":\"L%x00000\",\"generation\":%u}",
                             entry > from ? "," : "", entry, entry);
    snprintf(line + size, sizeof line - size, "]}");
    assert_int_equal(DO("lease.expire", line), OUTCOME_OK);
}

/* Of the last entry: "all was done", why not, or that nothing was to be done. */
static const char *told(struct coord_world *world)
{
    for (const struct event *event = events_next(world->rows, &world->arena, world->index - 1); event;
         event = event->link.next) {
        const struct lease_done *done = event->data;
        if (event->primitive != &lease_primitive || event->kind->code != LEASE_ON_EXPIRE) continue;
        return done->refused.size
                   ? (const char *)arena_printf(&world->arena, "%.*s", SLICE_ARGS(done->refused)).data
                   : "done";
    }
    return "nothing";
}

static void it_is_done_with_the_expiry_behind_all_that_ends(void **state)
{
    struct coord_world *world = *state;
    assert_int_equal(DO("lease.create", "{\"owner\":\"w\",\"on_expire\":["
                                        "{\"op\":\"kv.put\",\"key\":\"workers/w\",\"value\":\"dead\"},"
                                        "{\"op\":\"lock.acquire\",\"name\":\"a\",\"owner\":\"heir\"}]}"),
                     OUTCOME_CREATED); /* L800000 */
    assert_int_equal(DO("lock.acquire", "{\"name\":\"a\",\"lease\":\"L800000\"}"), OUTCOME_CREATED);
    expire(world, 8, 8); /* the lock touched it since */
    assert_string_equal(told(world), "nothing");
    assert_int_equal(DO("lease.expire", "{\"term\":1,\"items\":[{\"lease\":\"L800000\",\"generation\":9}]}"),
                     OUTCOME_OK);
    assert_string_equal(told(world), "done");
    assert_int_equal(ASK("kv.get", "{\"key\":\"workers/w\"}"), OUTCOME_OK);
    SAYS("dead");
    ASK("lock.get", "{\"name\":\"a\"}");
    SAYS("\"owner\":\"heir\"");
    assert_int_equal(DO("kv.delete", "{\"key\":\"workers/w\"}"), OUTCOME_OK);
    expire(world, 8, 8);
    assert_string_equal(told(world), "nothing");
    assert_int_equal(ASK("kv.get", "{\"key\":\"workers/w\"}"), OUTCOME_KEY_NOT_FOUND);
}

/* Who is lost stands where it stood as long as it lived. */
static void a_key_of_the_lease_may_say_so(void **state)
{
    struct coord_world *world = *state;
    DO("lease.create",
       "{\"on_expire\":[{\"op\":\"kv.put\",\"key\":\"w\",\"value\":\"lost\"}]}"); /* L800000 */
    assert_int_equal(DO("kv.put", "{\"key\":\"w\",\"value\":\"here\",\"lease\":\"L800000\"}"),
                     OUTCOME_CREATED);
    expire(world, 8, 8);
    assert_string_equal(told(world), "done");
    ASK("kv.get", "{\"key\":\"w\"}");
    SAYS("lost");
    assert_int_equal(DO("kv.put", "{\"key\":\"w\",\"value\":\"back\"}"), OUTCOME_OK);
}

static void a_lease_that_is_given_back_does_nothing(void **state)
{
    struct coord_world *world = *state;
    DO("lease.create", "{\"on_expire\":[{\"op\":\"kv.put\",\"key\":\"k\",\"value\":\"x\"}]}");
    assert_int_equal(DO("lease.revoke", "{\"id\":\"L800000\"}"), OUTCOME_NOTHING);
    assert_string_equal(told(world), "nothing");
    expire(world, 8, 8);
    assert_int_equal(ASK("kv.get", "{\"key\":\"k\"}"), OUTCOME_KEY_NOT_FOUND);
}

static void what_is_refused_leaves_nothing_behind(void **state)
{
    struct coord_world *world = *state;
    DO("lease.create", "{\"on_expire\":[{\"op\":\"kv.put\",\"key\":\"k\",\"value\":\"x\"},"
                       "{\"op\":\"lock.release\",\"name\":\"a\",\"token\":3}]}");
    DO("lease.create", "{\"on_expire\":[{\"op\":\"kv.put\",\"key\":\"other\",\"value\":\"x\"}]}");
    DO("lease.create", "{}");
    expire(world, 8, 10);
    assert_string_equal(told(world), "lock.release: stale_token");
    assert_int_equal(ASK("kv.get", "{\"key\":\"k\"}"), OUTCOME_KEY_NOT_FOUND);
    assert_int_equal(ASK("kv.get", "{\"key\":\"other\"}"), OUTCOME_OK);
}

/* The first gets the lock, the second finds it taken; and an entry grants it once. */
static void several_in_one_entry_follow_each_other(void **state)
{
    struct coord_world *world = *state;
    for (int i = 0; i < 2; i++)
        DO("lease.create", "{\"on_expire\":[{\"op\":\"lock.acquire\",\"name\":\"a\"},"
                           "{\"op\":\"counter.add\",\"name\":\"c\"}]}");
    expire(world, 8, 9);
    ASK("counter.get", "{\"name\":\"c\"}");
    SAYS("\"value\":1");
}

/* What the leader asks: may others end in that entry? Not where one of them may be needed. */
static void who_needs_another_lease_ends_alone(void **state)
{
    struct coord_world *world = *state;
    struct apply apply;
    struct map keys = {0};
    DO("lease.create", "{\"on_expire\":[{\"op\":\"kv.put\",\"key\":\"a\",\"lease\":\"L900000\"},"
                       "{\"op\":\"queue.enqueue\",\"queue\":\"q\"}]}"); /* L800000 */
    DO("lease.create", "{\"on_expire\":[{\"op\":\"kv.put\",\"key\":\"b\"}]}");
    apply_begin(&apply, world->rows, &world->arena, world->index, 0, 0);
    assert_true(lease_on_expire_work(&apply, 0x800000, &keys) == SIZE_MAX);
    assert_true(lease_on_expire_work(&apply, 0x900000, &keys) < SIZE_MAX);
    map_free(&keys);
    expire(world, 8, 8);
    assert_string_equal(told(world), "done");
    expire(world, 9, 9);
    assert_int_equal(ASK("kv.get", "{\"key\":\"a\"}"), OUTCOME_KEY_NOT_FOUND);
}

/* The size of the stored action does not show how much it will write. */
static void an_action_that_rewrites_a_value_gets_its_own_entry(void **state)
{
    struct coord_world *world = *state;
    struct apply apply;
    struct map keys = {0};
    DO("lease.create", "{\"on_expire\":[{\"op\":\"kv.put\",\"key\":\"a\",\"ignore_value\":true}]}");
    DO("lease.create", "{\"on_expire\":[{\"op\":\"kv.put\",\"key\":\"b\",\"ignore_lease\":true}]}");
    DO("kv.put", "{\"key\":\"a\",\"value\":\"kept\"}");
    apply_begin(&apply, world->rows, &world->arena, world->index, 0, 0);
    assert_true(lease_on_expire_work(&apply, 0x800000, &keys) == SIZE_MAX);
    assert_true(lease_on_expire_work(&apply, 0x900000, &keys) < SIZE_MAX);
    map_free(&keys);
    expire(world, 8, 8);
    assert_string_equal(told(world), "done");
    ASK("kv.get", "{\"key\":\"a\"}");
    SAYS("kept");
    SAYS("\"version\":2");
}

static void it_must_be_a_transaction(void **state)
{
    struct coord_world *world = *state;
    uint64_t digest = rows_digest(world->rows);
    assert_int_equal(
        DO("lease.create", "{\"on_expire\":[{\"op\":\"lock.acquire\",\"name\":\"a\",\"wait\":\"1s\"}]}"),
        OUTCOME_SENSELESS);
    assert_true(rows_digest(world->rows) == digest);
}

static enum outcome as(struct coord_world *world, const struct caller *caller, const char *name,
                       const char *json)
{
    world->caller = caller;
    enum outcome outcome = DO(name, json);
    world->caller = NULL;
    return outcome;
}

/* Those that it has when the lease expires. */
static void it_is_done_with_the_rights_of_who_wrote_it(void **state)
{
    static const struct caller admin = {.kind = CALLER_ADMIN},
                               web = {.kind = CALLER_CERTIFICATE, .key = {(const uint8_t *)"web", 3}};
    static const char put[] = "{\"on_expire\":[{\"op\":\"kv.put\",\"key\":\"app\",\"value\":\"x\"}]}";
    struct coord_world *world = *state;
    assert_int_equal(DO("auth.begin", "{}"), OUTCOME_OK);
    assert_int_equal(as(world, &admin, "policy.put",
                        "{\"name\":\"cert:web\",\"rules\":[{\"path\":\"/leases/\",\"may\":[\"use\"]},"
                        "{\"path\":\"/kv/app\",\"may\":[\"use\"]}]}"),
                     OUTCOME_OK);
    assert_int_equal(as(world, &web, "lease.create",
                        "{\"on_expire\":[{\"op\":\"kv.put\",\"key\":\"other\",\"value\":\"x\"}]}"),
                     OUTCOME_FORBIDDEN);
    assert_int_equal(as(world, &web, "lease.create", put), OUTCOME_CREATED);
    expire(world, (unsigned)world->index, (unsigned)world->index);
    assert_string_equal(told(world), "done");
    assert_int_equal(as(world, &web, "lease.create", put), OUTCOME_CREATED);
    unsigned lease = (unsigned)world->index;
    assert_int_equal(as(world, &admin, "policy.put", "{\"name\":\"cert:web\",\"rules\":[]}"), OUTCOME_OK);
    expire(world, lease, lease);
    assert_string_equal(told(world), "forbidden");
}

/* Before there was access control everybody might do it. */
static void what_nobody_wrote_is_done_with_the_rights_of_nobody(void **state)
{
    static const struct caller admin = {.kind = CALLER_ADMIN};
    static const char put[] = "{\"on_expire\":[{\"op\":\"kv.put\",\"key\":\"app\",\"value\":\"x\"}]}";
    struct coord_world *world = *state;
    assert_int_equal(DO("lease.create", put), OUTCOME_CREATED);
    assert_int_equal(DO("lease.create", put), OUTCOME_CREATED);
    unsigned lease = (unsigned)world->index;
    assert_int_equal(DO("auth.begin", "{}"), OUTCOME_OK);
    expire(world, lease, lease);
    assert_string_equal(told(world), "unauthenticated");
    assert_int_equal(as(world, &admin, "policy.put",
                        "{\"name\":\"anonymous\",\"rules\":[{\"path\":\"/kv/app\",\"may\":[\"use\"]}]}"),
                     OUTCOME_OK);
    expire(world, lease - 1, lease - 1);
    assert_string_equal(told(world), "done");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        COORD_TEST(it_is_done_with_the_expiry_behind_all_that_ends),
        COORD_TEST(a_key_of_the_lease_may_say_so),
        COORD_TEST(a_lease_that_is_given_back_does_nothing),
        COORD_TEST(what_is_refused_leaves_nothing_behind),
        COORD_TEST(several_in_one_entry_follow_each_other),
        COORD_TEST(who_needs_another_lease_ends_alone),
        COORD_TEST(an_action_that_rewrites_a_value_gets_its_own_entry),
        COORD_TEST(it_must_be_a_transaction),
        COORD_TEST(it_is_done_with_the_rights_of_who_wrote_it),
        COORD_TEST(what_nobody_wrote_is_done_with_the_rights_of_nobody),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
