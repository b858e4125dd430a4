// links: api lib support
/* What a quota counts, admits and evicts. coord_check compares the counters with the rows after each command. */
#include "coord/object/quota_rows.h"
#include "tests/unit/cmocka_all.h"
#include "tests/unit/coord_world.h"

#include <stdio.h>

static char request[8192];

static const char *quoted(void)
{
    for (char *at = request; (at = strchr(at, '\''));) *at = '"';
    return request;
}
#define JSON(...) (snprintf(request, sizeof request, __VA_ARGS__), quoted())
#define EXPECT(outcome, name, ...) assert_int_equal(coord_world_do(world, name, JSON(__VA_ARGS__)), outcome)
#define DO(name, ...) succeed(world, name, JSON(__VA_ARGS__))

static unsigned succeed(struct coord_world *world, const char *name, const char *json)
{
    if (outcome_facts(coord_world_do(world, name, json))->status >= 300)
        fail_msg("%s: %s", name, (const char *)world->answer.data);
    return (unsigned)world->index;
}

static struct storage_quota_use settled(struct coord_world *world)
{
    for (int steps = 0; coord_has_deferred(world->rows); steps++) {
        assert_true(steps < 100);
        DO("pulse", "{}");
    }
    return quota_use_of(world->rows, SLICE("t"));
}

static void limit(struct coord_world *world, const char *path, unsigned bytes)
{
    DO("quota.put", "{'name':'t','paths':['%s'],'max_bytes':%u}", path, bytes);
}

/* The task counts as 1,000 bytes. */
static enum outcome enqueue(struct coord_world *world, const char *queue)
{
    return coord_world_do(world, "queue.enqueue", JSON("{'queue':'%s','payload':'%0870d'}", queue, 0));
}

static void finish(struct coord_world *world, const char *queue, unsigned id)
{
    unsigned token = DO("queue.claim", "{'queue':'%s'}", queue);
    DO("queue.complete", "{'queue':'%s','id':'%u','token':%u}", queue, id, token);
}

static bool has_task(struct coord_world *world, unsigned id)
{
    struct key key = key_numbered(KEY_TASK, id);
    return rows_has(world->rows, key_slice(&key));
}

static const struct {
    const char *path, *create, *arguments, *remove, *removal;
} objects[] = {
    {"/barriers/a", "barrier.enter", "'name':'a','id':'i','parties':1", "barrier.leave",
     "'name':'a','id':'i','token':"},
    {"/breakers/a", "breaker.put", "'name':'a','probes':7", "breaker.put", "'name':'a'"},
    {"/commits/a", "commit.begin", "'name':'a','participants':['p']", NULL, NULL},
    {"/counters/a", "counter.add", "'name':'a'", "counter.delete", "'name':'a'"},
    {"/elections/a", "election.campaign", "'name':'a','candidate':'c'", "election.resign",
     "'name':'a','token':"},
    {"/groups/a", "group.put", "'group':'a','shards':4", "group.delete", "'group':'a'"},
    {"/groups/b", "group.join", "'group':'b','id':'m'", "group.delete", "'group':'b','force':true"},
    {"/guards/a", "guard.put", "'prefix':'a','lock':'l'", "guard.delete", "'prefix':'a'"},
    {"/latches/a", "latch.set", "'name':'a','count':1", "latch.delete", "'name':'a'"},
    {"/leases/", "lease.create", "'on_expire':[{'op':'kv.delete','key':'k'}]", NULL, NULL},
    {"/limits/a", "limit.take", "'name':'a','rate':1,'per':'1d'", "limit.reset", "'name':'a'"},
    {"/locks/a", "lock.acquire", "'name':'a'", "lock.release", "'name':'a','token':"},
    {"/once/a", "once.begin", "'name':'a'", "once.fail", "'name':'a','token':"},
    {"/queues/a", "queue.put", "'queue':'a','max_len':5", "queue.delete", "'queue':'a'"},
    {"/schedules/a", "schedule.put", "'schedule':'a','queue':'q','every':'1h'", "schedule.delete",
     "'schedule':'a'"},
};

static void every_object_is_limited_and_counts_while_it_is_in_use(void **state)
{
    struct coord_world *world = *state;
    for (size_t i = 0; i < sizeof objects / sizeof *objects; i++) {
        limit(world, objects[i].path, 0);
        EXPECT(OUTCOME_STORAGE_QUOTA, objects[i].create, "{%s}", objects[i].arguments);
        EXPECT(OUTCOME_TXN_REFUSED, "txn", "{'then':[{'op':'%s',%s}]}", objects[i].create,
               objects[i].arguments);
        limit(world, objects[i].path, 1000);
        unsigned token = DO(objects[i].create, "{%s}", objects[i].arguments);
        unsigned bytes = (unsigned)settled(world).bytes;
        coord_world_ask(world, "usage.get", JSON("{'path':'%s'}", objects[i].path));
        assert_true(bytes && coord_world_says(world, JSON("'bytes':%u,", bytes)));
        if (!objects[i].remove) continue;
        DO(objects[i].remove, "{%s%.0u}", objects[i].removal,
           strstr(objects[i].removal, "token") ? token : 0);
        if (settled(world).bytes) fail_msg("%s still counts", objects[i].path);
    }
}

static void a_full_quota_keeps_existing_objects_and_locks_working(void **state)
{
    struct coord_world *world = *state;
    DO("counter.add", "{'name':'a'}");
    DO("schedule.put", "{'schedule':'s','queue':'q','every':'1h'}");
    unsigned token = DO("once.begin", "{'name':'a'}");
    enqueue(world, "q");
    DO("quota.put", "{'name':'t','max_bytes':1000,'paths':['/counters/*','/locks/*','/once/*','/queues/*',"
                    "'/schedules/*']}");
    DO("counter.add", "{'name':'a'}");
    DO("lock.acquire", "{'name':'a'}");
    DO("queue.patch", "{'queue':'q','max_len':5}");
    DO("once.complete", "{'name':'a','token':%u,'result':'%04000d'}", token, 0);
    EXPECT(OUTCOME_ALREADY_DONE, "once.begin", "{'name':'a'}");
    DO("schedule.patch", "{'schedule':'s','paused':true}");
    EXPECT(OUTCOME_STORAGE_QUOTA, "schedule.patch", "{'schedule':'s','payload':'%04000d'}", 0);
}

static void a_lock_counts_during_its_cooldown(void **state)
{
    struct coord_world *world = *state;
    unsigned token = DO("lock.acquire", "{'name':'a'}");
    limit(world, "/locks/*", 40);
    DO("lock.release", "{'name':'a','token':%u,'cooldown':'366d'}", token);
    EXPECT(OUTCOME_STORAGE_QUOTA, "lock.acquire", "{'name':'b'}");
    DO("lock.break", "{'name':'a'}");
    assert_int_equal(settled(world).bytes, 0);
}

static void the_upgrade_counts_older_objects_and_finished_tasks(void **state)
{
    struct coord_world *world = *state;
    level_begin(world->rows, 6);
    limit(world, "/*", 1000);
    enqueue(world, "q");
    finish(world, "q", 1);
    for (size_t i = 0; i < sizeof objects / sizeof *objects; i++)
        DO(objects[i].create, "{%s}", objects[i].arguments);
    assert_int_equal(enqueue(world, "q"), OUTCOME_STORAGE_QUOTA);
    assert_int_equal(settled(world).bytes, 1000);
    DO("cluster.raise", "{'level':7}");
    DO("counter.delete", "{'name':'a'}");
    assert_int_equal(settled(world).evictable, 1000);
    DO("lock.acquire", "{'name':'new'}"); /* The quota has kept its scope. */
    DO("lock.release", "{'name':'new','token':%u}", (unsigned)world->index);
    assert_int_equal(settled(world).bytes, 1000 + 64 /* the settings of a queue */);
    limit(world, "/*", 1000);
    struct storage_quota_use use = settled(world);
    assert_true(use.bytes > 2000 && use.evictable == 1000);
    coord_world_ask(world, "usage.get", "{}");
    assert_true(coord_world_says(world, JSON("'bytes':%u,'count':14,'complete':true", (unsigned)use.bytes)));
}

static void the_oldest_results_of_the_largest_queue_are_evicted(void **state)
{
    struct coord_world *world = *state;
    limit(world, "/*", 5500);
    for (unsigned id = 1; id <= 4; id++) {
        enqueue(world, id == 1 ? "a" : "b");
        finish(world, id == 1 ? "a" : "b", id);
    }
    enqueue(world, "b");
    unsigned token = DO("queue.claim", "{'queue':'b'}");
    DO("queue.fail", "{'queue':'b','id':'5','token':%u,'permanent':true}", token);
    DO("kv.put", "{'key':'k','value':'%0999d'}", 0);
    assert_int_equal(settled(world).bytes, 5000);
    assert_false(has_task(world, 2));
    for (int i = 0; i < 4; i++)
        assert_int_equal(enqueue(world, "c"), i < 3 ? OUTCOME_CREATED : OUTCOME_STORAGE_QUOTA);
    assert_true(settled(world).bytes == 5000 && has_task(world, 5));
}

static void an_eviction_searches_many_queues(void **state)
{
    struct coord_world *world = *state;
    enqueue(world, "z");
    finish(world, "z", 1);
    world->is_large = true;
    for (int i = 0; i < 1100; i++) DO("queue.enqueue", "{'queue':'%d'}", i);
    limit(world, "/*", 1100 * 128 + 1000);
    assert_int_equal(enqueue(world, "a"), OUTCOME_CREATED);
    assert_int_equal(settled(world).evictable, 0);
}

static void a_result_that_a_task_needs_is_kept_and_counts(void **state)
{
    struct coord_world *world = *state;
    limit(world, "/queues/q", 1500);
    enqueue(world, "q");
    finish(world, "q", 1);
    DO("queue.enqueue", "{'queue':'other','after':['1']}");
    enqueue(world, "q");
    assert_true(!settled(world).evictable && has_task(world, 1));
    finish(world, "other", 2);
    assert_int_equal(settled(world).evictable, 1000);
}

#define NEXT_STAGE                                                                                           \
    "{'then':[{'op':'queue.enqueue','queue':'out','payload':'%0*d'},{'op':'queue.complete','queue':'in','"   \
    "id':'%d','token':%u}]}"

static void a_pipeline_drains_its_backlog(void **state)
{
    struct coord_world *world = *state;
    limit(world, "/queues/*", 2000);
    for (int i = 0; i < 2; i++) enqueue(world, "in");
    unsigned token = DO("queue.claim", "{'queue':'in','max':2}");
    EXPECT(OUTCOME_TXN_REFUSED, "txn", NEXT_STAGE, 2871, 0, 1, token);
    assert_true(coord_world_says(world, "storage_quota"));
    DO("txn", NEXT_STAGE, 1000, 0, 1, token);
    EXPECT(OUTCOME_TXN_REFUSED, "txn", NEXT_STAGE, 1, 0, 1, token); /* It finishes nothing. */
    limit(world, "/queues/*", 0);
    DO("txn", NEXT_STAGE, 870, 0, 2, token);
}

static void pass_time(struct coord_world *world, uint64_t ms)
{
    world->time_ms += ms;
    DO("due", "{}");
}

static void a_scheduled_run_is_admitted_or_postponed(void **state)
{
    enum { HOUR_MS = 3600 * 1000 };
    struct coord_world *world = *state;
    enqueue(world, "q");
    limit(world, "/queues/*", 500);
    DO("schedule.put", "{'schedule':'s','queue':'q','every':'1h','overlap':'allow'}");
    pass_time(world, HOUR_MS);
    pass_time(world, HOUR_MS);
    assert_true(has_task(world, 2) && !has_task(world, 3));
    finish(world, "q", 1);
    pass_time(world, 10000);
    assert_true(has_task(world, 3));
}

static void on_expire_is_checked_only_when_it_is_stored(void **state)
{
    struct coord_world *world = *state;
    unsigned index = DO("lease.create", "{'on_expire':[{'op':'queue.enqueue','queue':'q'}]}");
    limit(world, "/queues/*", 0);
    EXPECT(OUTCOME_STORAGE_QUOTA, "lease.create", "{'on_expire':[{'op':'queue.enqueue','queue':'q'}]}");
    DO("lease.expire", "{'term':1,'items':[{'lease':'L%x00000','generation':%u}]}", index, index);
    assert_true(has_task(world, 1));
}

static void an_explicit_retention_outlasts_a_full_quota(void **state)
{
    struct coord_world *world = *state;
    limit(world, "/queues/*", 2000);
    DO("queue.put", "{'queue':'kept','retain_done':'1h'}"); /* This is also the default. */
    DO("queue.patch", "{'queue':'kept','max_len':5}");
    DO("queue.put", "{'queue':'plain','max_len':5}");
    for (unsigned id = 1; id <= 2; id++) {
        enqueue(world, id == 1 ? "kept" : "plain");
        finish(world, id == 1 ? "kept" : "plain", id);
    }
    assert_int_equal(enqueue(world, "plain"), OUTCOME_CREATED);
    assert_true(!settled(world).evictable && has_task(world, 1) && !has_task(world, 2));
    assert_int_equal(enqueue(world, "plain"), OUTCOME_STORAGE_QUOTA);
    DO("queue.patch", "{'queue':'kept','retain_done':null}");
    assert_int_equal(settled(world).evictable, 1000);
    DO("queue.patch", "{'queue':'kept','retain_cancelled':'1d'}");
    assert_int_equal(settled(world).evictable, 0);
}

static void a_retention_from_before_the_upgrade_holds(void **state)
{
    struct coord_world *world = *state;
    level_begin(world->rows, 7);
    limit(world, "/queues/*", 1500);
    DO("queue.put", "{'queue':'q','retain_done':'7d'}");
    enqueue(world, "q");
    finish(world, "q", 1);
    DO("cluster.raise", "{'level':8}");
    enqueue(world, "other");
    assert_true(!settled(world).evictable && has_task(world, 1));
}

static void a_pipeline_drains_although_its_results_are_retained(void **state)
{
    struct coord_world *world = *state;
    DO("queue.put", "{'queue':'in','retain_done':'7d'}");
    a_pipeline_drains_its_backlog(state);
    assert_int_equal(settled(world).retained, 2000);
}

static void a_full_quota_on_everything_spares_coordination(void **state)
{
    struct coord_world *world = *state;
    level_begin(world->rows, 7);
    DO("counter.add", "{'name':'old'}");
    limit(world, "/*", 0);
    EXPECT(OUTCOME_STORAGE_QUOTA, "lock.acquire", "{'name':'a'}");
    DO("cluster.raise", "{'level':8}");
    assert_true(settled(world).objects);
    EXPECT(OUTCOME_STORAGE_QUOTA, "kv.put", "{'key':'k','value':'v'}");
    assert_int_equal(enqueue(world, "q"), OUTCOME_STORAGE_QUOTA);
    for (size_t i = 0; i < sizeof objects / sizeof *objects; i++)
        if (strcmp(objects[i].create, "queue.put") != 0) DO(objects[i].create, "{%s}", objects[i].arguments);
    DO("lease.create", "{'on_expire':[{'op':'queue.enqueue','queue':'q'}]}");
}

static void a_quota_on_everything_still_bounds_other_objects(void **state)
{
    struct coord_world *world = *state;
    world->is_large = true;
    limit(world, "/*", 0);
    int count = 0;
    while (coord_world_do(world, "schedule.put",
                          JSON("{'schedule':'%d','queue':'q','every':'1h','payload':'%08000d'}", count, 0)) !=
           OUTCOME_STORAGE_QUOTA)
        assert_true(++count < 200);
    assert_in_range(settled(world).bytes, 1000000, 1100000);
    DO("lock.acquire", "{'name':'a'}");
    DO("counter.add", "{'name':'a'}");
    struct storage_quota_use use = settled(world), flooded = use;
    flooded.bytes = flooded.objects = 64 << 20;
    quota_use_put(world->rows, &flooded);
    EXPECT(OUTCOME_STORAGE_QUOTA, "counter.add", "{'name':'b'}");
    quota_use_put(world->rows, &use);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        COORD_TEST(every_object_is_limited_and_counts_while_it_is_in_use),
        COORD_TEST(a_full_quota_keeps_existing_objects_and_locks_working),
        COORD_TEST(a_lock_counts_during_its_cooldown),
        COORD_TEST(the_upgrade_counts_older_objects_and_finished_tasks),
        COORD_TEST(the_oldest_results_of_the_largest_queue_are_evicted),
        COORD_TEST(an_eviction_searches_many_queues),
        COORD_TEST(a_result_that_a_task_needs_is_kept_and_counts),
        COORD_TEST(a_pipeline_drains_its_backlog),
        COORD_TEST(a_scheduled_run_is_admitted_or_postponed),
        COORD_TEST(on_expire_is_checked_only_when_it_is_stored),
        COORD_TEST(an_explicit_retention_outlasts_a_full_quota),
        COORD_TEST(a_retention_from_before_the_upgrade_holds),
        COORD_TEST(a_pipeline_drains_although_its_results_are_retained),
        COORD_TEST(a_full_quota_on_everything_spares_coordination),
        COORD_TEST(a_quota_on_everything_still_bounds_other_objects),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
