// links: api lib support
/* Leases that are lost with tasks on them: which task is to blame, or whether it is the workers. */
#include "coord/level.h"
#include "tests/unit/queue/queue_finish_test.h"

enum { TASKS = 10, POISON = 1, HOUR_MS = 3600000 };

static int begin(void **state)
{
    queue_world_begin(state);
    struct coord_world *world = *state;
    DO("queue.put", "{" Q ",'backoff':'1s','backoff_jitter':0,'retain_done':'9d'}");
    return 0;
}

static size_t count(struct coord_world *world, enum task_state in)
{
    size_t found = 0;
    for (uint64_t id = 1; id <= TASKS; id++) found += task_of(world, id).state == in;
    return found;
}

/* A worker comes up and claims; the lease of what it has got, 0: nothing. */
static uint64_t come_as(struct coord_world *world, int worker, const char *more)
{
    pass(world, HOUR_MS);
    assert_int_equal(DO("queue.claim", "{" Q ",'worker':'w%d'%s}", worker, more), OUTCOME_OK);
    for (uint64_t id = 1; id <= TASKS; id++)
        if (task_of(world, id).token == world->index) return task_of(world, id).lease;
    return 0;
}

static uint64_t come(struct coord_world *world, const char *more)
{
    return come_as(world, 0, more);
}

/* It works in the order given, until it comes to the poison. */
static void work_until_it_dies(struct coord_world *world, uint64_t lease)
{
    for (uint64_t id = 1; id <= TASKS; id++) {
        struct task task = task_of(world, id);
        if (task.lease != lease) continue;
        if (id == POISON) {
            expire_lease(world, lease);
            return;
        }
        assert_int_equal(finish(world, "queue.complete", id, task.token, ""), OUTCOME_OK);
    }
}

static void a_poison_task_dies_alone(void **state)
{
    struct coord_world *world = *state;
    enqueue_alike(world, TASKS, "");
    for (uint64_t lease; (lease = come(world, ",'max':10"));) work_until_it_dies(world, lease);
    assert_state(world, POISON, TASK_DEAD);
    assert_int_equal(task_of(world, POISON).dead_reason, DEAD_LOSSES);
    assert_int_equal(count(world, TASK_DONE), TASKS - 1);
    assert_in_range(task_of(world, POISON).attempts, 3, 4);
}

/* The same, by a worker that does all at once on a lease of its own. */
static void it_dies_alone_on_a_lease_of_many_claims(void **state)
{
    struct coord_world *world = *state;
    enqueue_alike(world, TASKS, "");
    for (int round = 0; round < 20 && task_of(world, POISON).state != TASK_DEAD; round++) {
        char more[64];
        uint64_t poisoned = 0, id;
        DO("lease.create", "{'ttl':'24h'}");
        uint64_t lease = world->index << LEASE_ENTRY_BITS;
        snprintf(more, sizeof more, ",'lease':'L%llx'", (unsigned long long)lease);
        pass(world, HOUR_MS);
        while (DO("queue.claim", "{" Q "%s}", more) == OUTCOME_OK && !coord_world_says(world, "\"tasks\":[]"))
            if (task_of(world, POISON).lease == lease) poisoned = lease;
        for (id = 1; id <= TASKS && !poisoned; id++) {
            struct task task = task_of(world, id);
            if (task.lease == lease) finish(world, "queue.complete", id, task.token, "");
        }
        expire_lease(world, lease);
    }
    assert_state(world, POISON, TASK_DEAD);
    assert_int_equal(count(world, TASK_DEAD), 1);
}

static void workers_that_crash_at_their_start_kill_no_task(void **state)
{
    struct coord_world *world = *state;
    static const char *const claims[] = {"", ",'max':10"};
    enqueue_alike(world, TASKS, "");
    for (int i = 0; i < 100; i++) expire_lease(world, come(world, claims[i / 50]));
    assert_int_equal(count(world, TASK_READY) + count(world, TASK_SCHEDULED), TASKS);
    for (uint64_t id = 1; id <= TASKS; id++) { /* now they are mended */
        uint64_t lease = come(world, "");
        for (uint64_t of = 1; of <= TASKS; of++)
            if (task_of(world, of).lease == lease)
                finish(world, "queue.complete", of, task_of(world, of).token, "");
    }
    assert_int_equal(count(world, TASK_DONE), TASKS);
}

/* All were lost twice, each worker finished one, and then they lose whatever they get once more. */
static void a_second_outage_kills_no_backlog(void **state)
{
    struct coord_world *world = *state;
    enum { ONE, FOUR, ALWAYS_NEW };
    for (int workers = ONE; workers <= ALWAYS_NEW; workers++) {
        int names = workers == ONE ? 1 : workers == FOUR ? 4 : 1000;
        uint64_t lease = 0;
        enqueue_alike(world, TASKS, "");
        for (int i = 0; i < 50; i++) expire_lease(world, come_as(world, i % names, ""));
        for (int i = 0; i < 4; i++) {
            come_as(world, (50 + i) % names, "");
            for (uint64_t id = 1; id <= TASKS; id++)
                if (task_of(world, id).state == TASK_CLAIMED)
                    finish(world, "queue.complete", id, task_of(world, id).token, "");
        }
        assert_int_equal(count(world, TASK_DONE), 4);
        for (int i = 54; i < 154 && (lease = come_as(world, i % names, "")); i++) expire_lease(world, lease);
        assert_in_range(count(world, TASK_DEAD), 0, 1); /* the first might have been to blame */
        queue_world_end(state);
        begin(state);
        world = *state;
    }
}

/* The same, and workers have new tasks beside the old ones, on one lease. */
static void nor_does_one_with_new_tasks_beside_it(void **state)
{
    struct coord_world *world = *state;
    enqueue_alike(world, TASKS, "");
    for (int i = 0; i < 50; i++) expire_lease(world, come(world, ""));
    uint64_t lease = come(world, ""), id = 1;
    while (task_of(world, id).lease != lease) id++;
    finish(world, "queue.complete", id, task_of(world, id).token, "");
    for (int i = 0; i < 100; i++) {
        char more[64];
        DO("lease.create", "{'ttl':'24h'}");
        lease = world->index << LEASE_ENTRY_BITS;
        snprintf(more, sizeof more, ",'lease':'L%llx'", (unsigned long long)lease);
        enqueue_alike(world, 1, "");
        come(world, more);
        come(world, more);
        expire_lease(world, lease);
    }
    assert_in_range(count(world, TASK_DEAD), 0, 1);
}

static void one_that_is_alone_is_to_blame(void **state)
{
    struct coord_world *world = *state;
    DO("queue.enqueue", "{" Q "}");
    for (int i = 0; i < 3; i++) {
        assert_true(task_of(world, 1).state != TASK_DEAD);
        expire_lease(world, come(world, ""));
    }
    assert_state(world, 1, TASK_DEAD);
}

/* Nothing else is ever finished: these tasks, or all workers. */
static void poison_alone_in_a_queue_ends(void **state)
{
    struct coord_world *world = *state;
    enqueue_alike(world, 2, "");
    for (int i = 0; i < 2 * (2 + QUEUE_DOUBTS_MAX); i++) {
        assert_int_not_equal(count(world, TASK_DEAD), 2);
        expire_lease(world, come(world, ""));
    }
    assert_int_equal(count(world, TASK_DEAD), 2);
    assert_int_equal(task_of(world, 2).dead_reason, DEAD_LOSSES);
    assert_int_equal(DO("queue.redrive", "{" Q "}"), OUTCOME_OK);
    assert_int_equal(task_of(world, 1).doubts, 0);
}

/* --- any mixture of tasks and workers --- */

enum { WORKERS = 4 };

struct mixture {
    struct coord_world *world;
    uint64_t dice, workers;
    bool poison[TASKS + 1], sick[WORKERS], own_lease[WORKERS];
};

static uint64_t roll(struct mixture *mixture, uint64_t sides)
{
    mixture->dice = mixture->dice * 6364136223846793005u + 1442695040888963407u;
    return (mixture->dice >> 33) % sides;
}

/* One that is well finishes in any order what it has claimed, until it comes to what kills it. */
static void work(struct mixture *mixture, size_t worker, uint64_t lease)
{
    struct coord_world *world = mixture->world;
    for (uint64_t i = 0, from = roll(mixture, TASKS); i < TASKS; i++) {
        uint64_t id = 1 + (from + i) % TASKS;
        struct task task = task_of(world, id);
        if (task.state != TASK_CLAIMED || task.lease != lease) continue;
        if (mixture->poison[id] || mixture->sick[worker]) {
            expire_lease(world, lease);
            return;
        }
        finish(world, "queue.complete", id, task.token, "");
    }
}

static void live(struct mixture *mixture)
{
    struct coord_world *world = mixture->world;
    size_t worker = roll(mixture, mixture->workers);
    unsigned most = 1 + (unsigned)roll(mixture, TASKS);
    unsigned long long lease = 0;
    char on[64] = "";
    pass(world, roll(mixture, 2) ? HOUR_MS : 1000);
    if (mixture->own_lease[worker]) {
        DO("lease.create", "{'ttl':'24h'}");
        lease = world->index << LEASE_ENTRY_BITS;
        snprintf(on, sizeof on, ",'lease':'L%llx'", lease);
    }
    for (int claims = lease ? 3 : 1; claims > 0; claims--) {
        DO("queue.claim", "{" Q ",'worker':'w%zu','max':%u%s}", worker, most, on);
        for (uint64_t id = 1; id <= TASKS && !lease; id++)
            if (task_of(world, id).token == world->index) lease = task_of(world, id).lease;
    }
    if (lease) work(mixture, worker, lease);
}

/* While one worker at least is well, what dies is what kills. */
static void only_poison_dies(void **state)
{
    struct coord_world *world = *state;
    uint64_t most = 0;
    for (uint64_t seed = 1; seed <= RANDOM_LIVES(30); seed++) {
        struct mixture mixture = {.world = world, .dice = seed, .workers = 1 + seed % WORKERS};
        for (size_t i = 1; i < WORKERS; i++) mixture.sick[i] = roll(&mixture, 3) == 0;
        for (size_t i = 0; i < WORKERS; i++) mixture.own_lease[i] = roll(&mixture, 3) == 0;
        for (uint64_t id = 1, odds = 1 + roll(&mixture, 3); id <= TASKS; id++)
            mixture.poison[id] = roll(&mixture, 4) < odds;
        mixture.poison[1 + roll(&mixture, TASKS)] = false;
        enqueue_alike(world, TASKS, "");
        while (count(world, TASK_DONE) + count(world, TASK_DEAD) < TASKS) live(&mixture);
        for (uint64_t id = 1; id <= TASKS; id++) {
            struct task task = task_of(world, id);
            assert_int_equal(task.state, mixture.poison[id] ? TASK_DEAD : TASK_DONE);
            if (task.attempts > most) most = task.attempts;
        }
        queue_world_end(state);
        begin(state);
        world = *state;
    }
    assert_in_range(most, 3, 2 + QUEUE_DOUBTS_MAX);
}

static void two_that_kill_die_soon_among_others(void **state)
{
    struct coord_world *world = *state;
    enqueue_alike(world, 2, "");
    for (int i = 0; i < 4; i++) expire_lease(world, come(world, ""));
    enqueue_alike(world, TASKS - 2, "");
    for (uint64_t lease; (lease = come(world, ""));) {
        uint64_t id = 1;
        while (task_of(world, id).lease != lease) id++;
        if (id <= 2)
            expire_lease(world, lease);
        else
            finish(world, "queue.complete", id, task_of(world, id).token, "");
    }
    assert_int_equal(count(world, TASK_DONE), TASKS - 2);
    for (uint64_t id = 1; id <= 2; id++) assert_in_range(task_of(world, id).attempts, 3, 6);
}

/* Whoever wants no second attempt gets none, also where others may be to blame. */
static void a_budget_of_one_is_used_up_at_once(void **state)
{
    struct coord_world *world = *state;
    enqueue_alike(world, 2, "\"max_losses\":1");
    enqueue_alike(world, 2, "\"max_attempts\":1");
    expire_lease(world, come(world, ",'max':10"));
    assert_int_equal(count(world, TASK_DEAD), 4);
}

/* On its last attempt a task comes alone; a claim that has others waits for what comes behind it. */
static void who_has_a_suspect_gets_others_and_no_second_one(void **state)
{
    struct coord_world *world = *state;
    enqueue_alike(world, 2, "\"max_losses\":2");
    expire_lease(world, come(world, ",'max':10"));
    DO("lease.create", "{'ttl':'24h'}");
    unsigned long long lease = world->index << LEASE_ENTRY_BITS;
    pass(world, HOUR_MS);
    assert_int_equal(DO("queue.claim", "{" Q ",'max':10,'lease':'L%llx'}", lease), OUTCOME_OK);
    assert_int_equal(count(world, TASK_CLAIMED), 1);
    assert_int_equal(DO("queue.claim", "{" Q ",'wait':'1m','lease':'L%llx'}", lease), 0);
    DO("queue.enqueue", "{" Q "}");
    assert_int_equal(world->others, 1);
    assert_state(world, 3, TASK_CLAIMED);
    assert_int_equal(DO("queue.claim", "{" Q ",'wait':'1m','lease':'L%llx'}", lease), 0);
    finish(world, "queue.complete", 1, task_of(world, 1).token, "");
    assert_int_equal(world->others, 1);
    assert_state(world, 2, TASK_CLAIMED);
}

/* All workers were down, and many tasks were lost. Who has one of them still gets others that lie behind all
 * of them, and no entry looks at all of them again. */
static void behind_many_suspects_come_others(void **state)
{
    enum { SUSPECTS = 3 * QUEUE_CLAIM_MAX };
    struct coord_world *world = *state;
    world->is_large = true;
    DO("queue.patch", "{" Q ",'max_losses':2}");
    enqueue_alike(world, SUSPECTS - 1, "");
    DO("queue.enqueue", "{" Q ",'key':'k'}");
    for (uint64_t id = 1; id <= SUSPECTS; id += QUEUE_CLAIM_MAX) {
        DO("queue.claim", "{" Q ",'max':256}");
        lose(world, id);
    }
    pass(world, HOUR_MS);
    DO("lease.create", "{'ttl':'24h'}");
    unsigned long long lease = world->index << LEASE_ENTRY_BITS;
    DO("queue.claim", "{" Q ",'lease':'L%llx'}", lease);
    assert_int_equal(queue_of(world, "q").row.counts[TASK_CLAIMED], 1);
    static const char *const others[] = {"queue.enqueue", "queue.enqueue", "queue.enqueue", "queue.patch"};
    static const char *const more[] = {"", "", ",'key':'k','duplicate':'replace','max_losses':9",
                                       ",'max_losses':3"};
    for (unsigned i = 0; i < 4; i++) {
        assert_int_equal(DO("queue.claim", "{" Q ",'wait':'1m','lease':'L%llx'}", lease), 0);
        if (i) settle(world);
        assert_int_equal(queue_of(world, "q").row.counts[TASK_CLAIMED], 1 + i);
        DO(others[i], "{" Q "%s}", more[i]);
        if (!i) settle(world);
        assert_int_equal(queue_of(world, "q").row.counts[TASK_CLAIMED], 2 + i);
        coord_check(world->rows, &world->arena);
    }
}

/* They are on their last attempt since something they need was down: still many are claimed together. */
static void many_failures_make_no_suspect(void **state)
{
    struct coord_world *world = *state;
    enqueue_alike(world, TASKS, "\"max_attempts\":2");
    come(world, ",'max':10");
    for (uint64_t id = 1; id <= TASKS; id++) finish(world, "queue.fail", id, task_of(world, id).token, "");
    uint64_t lease = come(world, ",'max':10");
    assert_int_equal(count(world, TASK_CLAIMED), TASKS);
    expire_lease(world, lease);
    assert_int_equal(count(world, TASK_DEAD), 0);
    for (lease = come(world, ",'max':10"); lease; lease = come(world, ",'max':10"))
        work_until_it_dies(world, lease);
    assert_int_equal(count(world, TASK_DONE), TASKS - 1);
    assert_state(world, POISON, TASK_DEAD);
}

/* One lease for claims in several queues. */
static void who_had_a_suspect_gets_one_of_another_queue(void **state)
{
    struct coord_world *world = *state;
    static const char *const queues[] = {"q", "r"};
    for (size_t i = 0; i < 2; i++) {
        DO("queue.enqueue", "{'queue':'%s','max_losses':2}", queues[i]);
        DO("queue.claim", "{'queue':'%s'}", queues[i]);
        lose(world, 1 + i);
    }
    pass(world, 3600 * 1000ull);
    DO("lease.create", "{'ttl':'24h'}");
    unsigned long long lease = world->index << LEASE_ENTRY_BITS;
    assert_int_equal(DO("queue.claim", "{" Q ",'lease':'L%llx'}", lease), OUTCOME_OK);
    assert_state(world, 1, TASK_CLAIMED);
    assert_int_equal(DO("queue.claim", "{'queue':'r','wait':'1m','lease':'L%llx'}", lease), 0);
    assert_state(world, 2, TASK_READY);
    finish(world, "queue.complete", 1, task_of(world, 1).token, "");
    settle(world);
    assert_state(world, 2, TASK_CLAIMED);
}

/* What is claimed is on its last loss from the very entry on that lowers their number. */
static void settings_make_suspects_at_once(void **state)
{
    struct coord_world *world = *state;
    enqueue_alike(world, 2, "");
    expire_lease(world, come(world, ",'max':10"));
    DO("lease.create", "{'ttl':'24h'}");
    unsigned long long lease = world->index << LEASE_ENTRY_BITS;
    pass(world, HOUR_MS);
    assert_int_equal(DO("queue.claim", "{" Q ",'lease':'L%llx'}", lease), OUTCOME_OK);
    assert_state(world, 1, TASK_CLAIMED);
    DO("queue.pause", "{" Q "}");
    assert_int_equal(DO("queue.claim", "{" Q ",'wait':'1m','lease':'L%llx'}", lease), 0);
    DO("queue.patch", "{" Q ",'max_losses':2,'paused':false}");
    assert_state(world, 2, TASK_READY);
    DO("queue.enqueue", "{" Q "}");
    settle(world);
    assert_state(world, 3, TASK_CLAIMED);
    assert_state(world, 2, TASK_READY);
}

static void at_level_2_all_die_together(void **state)
{
    struct coord_world *world = *state;
    level_begin(world->rows, 2);
    enqueue_alike(world, TASKS, "");
    for (int i = 0; i < 3; i++) expire_lease(world, come(world, ",'max':10"));
    assert_int_equal(count(world, TASK_DEAD), TASKS);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, queue_world_end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_poison_task_dies_alone),
        TEST(it_dies_alone_on_a_lease_of_many_claims),
        TEST(workers_that_crash_at_their_start_kill_no_task),
        TEST(a_second_outage_kills_no_backlog),
        TEST(nor_does_one_with_new_tasks_beside_it),
        TEST(one_that_is_alone_is_to_blame),
        TEST(poison_alone_in_a_queue_ends),
        TEST(only_poison_dies),
        TEST(two_that_kill_die_soon_among_others),
        TEST(a_budget_of_one_is_used_up_at_once),
        TEST(who_has_a_suspect_gets_others_and_no_second_one),
        TEST(behind_many_suspects_come_others),
        TEST(many_failures_make_no_suspect),
        TEST(who_had_a_suspect_gets_one_of_another_queue),
        TEST(settings_make_suspects_at_once),
        TEST(at_level_2_all_die_together),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
