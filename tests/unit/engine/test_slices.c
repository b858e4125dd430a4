// links: api lib support
/* The oracle for sliced work. Two state machines receive the same requests. The reference finishes all background
 * work before each request. The subject has small thresholds and falls behind. Their responses must agree, apart
 * from the exceptions in the guarantees, which the workloads allow for explicitly. */
#include "coord/primitive/queue/rows/task_row.h"
#include "tests/support/small_slices.h"
#include "tests/unit/access/access_world.h"

enum { REFERENCE, SUBJECT, SEEDS = 12, INDEX_STRIDE = 10000, TEXT_SIZE = 400 };

static struct {
    struct coord_world *worlds[2];
    struct thresholds thresholds[2];
    struct buffer seen[2];
    const struct caller *caller;
    uint64_t random, index;
    char difference[2000]; /* The first one, or empty. */
} pair;

static unsigned draw(unsigned below)
{
    pair.random = pair.random * 6364136223846793005u + 1442695040888963407u;
    return (unsigned)(pair.random >> 33) % below;
}

static struct coord_world *enter(int side)
{
    thresholds = pair.thresholds[side];
    return pair.worlds[side];
}

/* Returns false if there was nothing to do. */
static bool work_once(int side)
{
    struct coord_world *world = enter(side);
    bool due = coord_timer_ms(world->rows) <= world->time_ms, deferred = coord_has_deferred(world->rows);
    if (due) SEND(NULL, "due", "{}");
    if (deferred) SEND(NULL, "pulse", "{}");
    return due || deferred;
}

static void finish_work(int side)
{
    for (int entries = 0; work_once(side); entries += 2) assert_true(entries < INDEX_STRIDE / 2);
}

static void elapse(unsigned ms)
{
    for (int side = 0; side < 2; side++) pair.worlds[side]->time_ms += ms;
    finish_work(REFERENCE);
    work_once(SUBJECT);
}

/* --- comparing --- */

/* Revisions and timestamps depend on when the work ran, so only these fields are compared. */
static void note_fields(int side)
{
    static const char *const names[] = {
        "\"id\":",       "\"name\":",   "\"key\":",         "\"state\":",        "\"value\":",  "\"count\":",
        "\"attempts\":", "\"losses\":", "\"dead_reason\":", "\"deduplicated\":", "\"missing\":"};
    for (const char *text = (const char *)pair.worlds[side]->answer.data; (text = strchr(text, '"')); text++)
        for (size_t i = 0; i < sizeof names / sizeof *names; i++)
            if (strncmp(text, names[i], strlen(names[i])) == 0)
                buffer_add(&pair.seen[side], text, strcspn(text, ",}"));
}

static void compare(const char *operation, const char *json)
{
    struct slice expected = buffer_slice(&pair.seen[REFERENCE]), actual = buffer_slice(&pair.seen[SUBJECT]);
    if (!*pair.difference && !slice_equal(expected, actual))
        snprintf(pair.difference, sizeof pair.difference, "%s %s\nexpected %.*s\nactual   %.*s", operation,
                 json, SLICE_ARGS(expected), SLICE_ARGS(actual));
    pair.seen[REFERENCE].size = pair.seen[SUBJECT].size = 0;
}

/* The request has the same index on both sides, so that it gets the same token. */
static void send_both(const char *operation, const char *json)
{
    finish_work(REFERENCE);
    pair.index += INDEX_STRIDE;
    for (int side = 0; side < 2; side++) {
        struct coord_world *world = enter(side);
        world->index = pair.index - 1;
        SEND(pair.caller, operation, "%s", json);
    }
}

__attribute__((format(printf, 2, 3))) static void both(const char *operation, const char *format, ...)
{
    char json[TEXT_SIZE];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(json, sizeof json, format, arguments);
    va_end(arguments);
    send_both(operation, json);
    for (int side = 0; side < 2; side++) {
        buffer_add_slice(&pair.seen[side], slice_text(outcome_facts(pair.worlds[side]->outcome)->code));
        note_fields(side);
    }
    compare(operation, json);
}

/* Pages may end anywhere, but together they must be equal. */
static void list_both(const char *operation, const char *arguments)
{
    finish_work(REFERENCE);
    for (int side = 0; side < 2; side++) {
        struct coord_world *world = enter(side);
        char cursor[TEXT_SIZE] = "";
        for (const char *next = ""; next;) {
            SEND(NULL, operation, "{%s'limit':1000%s}", arguments, cursor);
            note_fields(side);
            next = strstr((const char *)world->answer.data, "\"cursor\":\"");
            if (next) snprintf(cursor, sizeof cursor, ",%.*s", (int)strcspn(next, ",}"), next);
        }
    }
    compare(operation, arguments);
}

/* A claim may find no task while its queue is catching up, so it is repeated. Returns the task's ID, or 0. */
static uint64_t claim_both(const char *queue)
{
    finish_work(REFERENCE);
    for (int side = 0; side < 2; side++) {
        struct coord_world *world = enter(side);
        do SEND(NULL, "queue.claim", "{'queue':'%s'}", queue);
        while (coord_world_says(world, "\"tasks\":[]") && work_once(side));
        note_fields(side);
    }
    compare("queue.claim", queue);
    const char *id = strstr((const char *)pair.worlds[REFERENCE]->answer.data, "\"id\":\"");
    return id ? strtoull(id + strlen("\"id\":\""), NULL, 10) : 0;
}

/* Each side uses the token of its own last claim. */
static void finish_both(const char *operation, const char *queue, uint64_t id)
{
    for (int side = 0; side < 2; side++) {
        struct coord_world *world = enter(side);
        struct apply apply;
        struct task task;
        apply_begin(&apply, world->rows, &world->arena, world->index, 1, world->time_ms);
        ull token = task_get(&apply, id, &task) && task.token ? task.token : 1;
        SEND(NULL, operation, "{'queue':'%s','id':'%llu','token':%llu}", queue, (ull)id, token);
        note_fields(side);
    }
    compare(operation, queue);
}

/* --- workloads --- */

static void tasks_with_deadlines(void)
{
    static const char *const limits[] = {"ttl", "deadline", "timeout"};
    both("queue.put", "{'queue':'q','max_attempts':1}");
    for (unsigned round = 0; round < 3; round++) {
        for (unsigned i = 0; i < 20; i++) {
            unsigned limit = draw(3), ms = 1000 + draw(3) * 1000;
            both("queue.enqueue", "{'queue':'q','key':'k%u','%s':%u}", i, limits[limit], ms);
            if (!draw(3)) claim_both("q");
        }
        elapse(2500);
        list_both("queue.list_tasks", "'queue':'q','state':'claimed',");
        for (unsigned i = 0; i < 12; i++) {
            unsigned id = 1 + round * 14 + draw(20), choice = draw(6);
            both("queue.get_task", "{'queue':'q','id':'%u'}", id);
            if (choice == 0) claim_both("q");
            if (choice == 1) both("queue.cancel", "{'queue':'q','id':'%u','grace':100}", id);
            if (choice == 2) both("queue.redrive", "{'queue':'q','id':'%u'}", id);
            if (choice == 3) both("queue.enqueue", "{'queue':'q','key':'k%u'}", draw(20));
            if (choice > 3) finish_both("queue.complete", "q", id);
        }
    }
}

/* The state in which a task begins may differ, so these responses are not compared. */
static void enqueue_some(unsigned count, const char *json)
{
    while (count--) send_both("queue.enqueue", json);
}

static void work_off(void)
{
    for (uint64_t id; (id = claim_both("q"));) finish_both("queue.complete", "q", id);
}

static void a_group_with_delays(void)
{
    enqueue_some(8 + draw(8), "{'queue':'other','delay':900}");
    enqueue_some(8 + draw(8), "{'queue':'q','delay':1000}");
    enqueue_some(3, "{'queue':'q','group':'g','delay':1000}");
    elapse(1000);
    enqueue_some(2, "{'queue':'q','group':'g'}");
    work_off();
}

static void a_group_with_a_parent(void)
{
    both("queue.enqueue", "{'queue':'parents'}");
    enqueue_some(draw(8), "{'queue':'other','after':['1']}");
    enqueue_some(3, "{'queue':'q','group':'g','after':['1']}");
    finish_both("queue.complete", "parents", claim_both("parents"));
    elapse(0);
    enqueue_some(2, "{'queue':'q','group':'g','after':['1']}");
    work_off();
}

static void a_parent_that_is_redriven(void)
{
    both("queue.enqueue", "{'queue':'parents','max_attempts':1}");
    for (unsigned i = 0; i < 10; i++)
        both("queue.enqueue", "{'queue':'q','after':['1'],'key':'k%u','on_dep_fail':'%s'}", i,
             draw(3) ? "cancel" : "hold");
    finish_both("queue.fail", "parents", claim_both("parents"));
    if (draw(2)) elapse(0);
    both("queue.enqueue", "{'queue':'q','key':'k9'}");
    both("queue.redrive", "{'queue':'parents'}");
    both("queue.enqueue", "{'queue':'q','after':['1']}");
    finish_both("queue.complete", "parents", claim_both("parents"));
    finish_work(SUBJECT);
    for (unsigned id = 2; id <= 13; id++) both("queue.get_task", "{'queue':'q','id':'%u'}", id);
}

enum { OBJECTS = 8 };

static void counters_and_latches(void)
{
    for (unsigned i = 0; i < OBJECTS; i++) {
        both("counter.add", "{'name':'n%u','ttl':%u}", i, 999 + draw(3));
        both("latch.set", "{'name':'n%u','count':2,'ttl':%u}", i, 999 + draw(3));
    }
    elapse(1000);
    list_both("counter.list", "");
    list_both("latch.list", "");
    for (unsigned i = 0; i < OBJECTS; i++) {
        both(draw(2) ? "counter.get" : "counter.add", "{'name':'n%u'}", i);
        both(draw(2) ? "latch.get" : "latch.down", "{'name':'n%u'}", i);
    }
}

static void once_runs(void)
{
    for (unsigned i = 0; i < OBJECTS; i++) {
        both("once.begin", "{'name':'n%u','%s':1000}", i, draw(2) ? "window" : "period");
        both("once.complete", "{'name':'n%u','token':%llu}", i, (ull)pair.index);
    }
    elapse(1000);
    list_both("once.list", "");
    for (unsigned i = 0; i < OBJECTS; i++) both("once.begin", "{'name':'n%u'}", i);
}

static void commits(void)
{
    for (unsigned round = 0; round < 2; round++) {
        for (unsigned i = 0; i < OBJECTS; i++) {
            both("commit.begin", "{'name':'n%u','participants':['a','b'],'timeout':%u}", i, 1000 + draw(2));
            both("commit.vote", "{'name':'n%u','participant':'%c','vote':'yes'}", i, "ab"[round]);
        }
        elapse(1000);
        list_both("commit.list", "");
    }
}

static void cooldowns(void)
{
    for (unsigned i = 0; i < OBJECTS; i++) {
        both("lock.acquire", "{'name':'n%u'}", i);
        both("lock.release", "{'name':'n%u','token':%llu,'cooldown':%u}", i, (ull)pair.index, 999 + draw(3));
    }
    elapse(1000);
    for (unsigned i = 0; i < OBJECTS; i++) {
        for (int side = 0; side < 2; side++) {
            struct coord_world *world = enter(side);
            SEND(NULL, i % 2 ? "lock.get" : "lock.list", "{'%s':'n%u'}", i % 2 ? "name" : "prefix", i);
            buffer_add_byte(&pair.seen[side], coord_world_says(world, "\"delayed_ms\":null") ? 'y' : 'n');
        }
        compare("the cooldown in a read", "");
    }
    for (unsigned i = 0; i < OBJECTS; i += 2) {
        both("lock.acquire", "{'name':'n%u'}", i);
        both("lock.acquire_many", "{'names':['n%u']}", i + 1);
    }
}

static void broadcasts(void)
{
    ull numbers[OBJECTS];
    both("group.join", "{'group':'g','id':'m'}");
    ull token = pair.index;
    for (unsigned i = 0; i < OBJECTS; i++) {
        both("group.broadcast", "{'group':'g','name':'b','timeout':%u}", 1000 + draw(2));
        numbers[i] = pair.index;
    }
    elapse(1000);
    both("group.broadcasts", "{'group':'g'}");
    for (unsigned i = 0; i < OBJECTS; i++) {
        both("group.broadcast_get", "{'group':'g','number':%llu}", numbers[i]);
        both("group.broadcast_ack", "{'group':'g','number':%llu,'member':'m','token':%llu}", numbers[i],
             token);
    }
}

static void use_secret(unsigned number)
{
    for (int side = 0; side < 2; side++) pair.worlds[side]->secret = secret(number);
}

static void access_tokens(void)
{
    both("auth.begin", "{}");
    both("policy.put", "{'name':'p','rules':[]}");
    for (unsigned i = 0; i < OBJECTS; i++) {
        use_secret(i);
        both("token.create", "{'name':'n%u','policies':['p'],'ttl':%u}", i, 1000 + draw(2));
        use_secret(OBJECTS + i);
        if (draw(2)) both("token.rotate", "{'name':'n%u','grace':1000}", i);
    }
    elapse(1000);
    list_both("token.list", "");
    for (unsigned i = 0; i < OBJECTS; i++) {
        pair.caller = TOKEN(i);
        both(draw(2) ? "counter.get" : "counter.add", "{'name':'c'}");
        pair.caller = NULL;
        use_secret(2 * OBJECTS + i);
        if (draw(2))
            both("token.rotate", "{'name':'n%u'}", i);
        else
            both("token.create", "{'name':'n%u','policies':['p']}", i);
    }
}

/* --- running --- */

struct workload {
    void (*run)(void);
};

static bool differs(const struct workload *workload, uint64_t level, uint64_t seed)
{
    memset(&pair, 0, sizeof pair);
    pair.random = seed * 0x9e3779b97f4a7c15u;
    pair.thresholds[REFERENCE] = thresholds_released(); /* No workload reaches these. */
    pair.thresholds[SUBJECT] = thresholds_drawn(seed);
    for (int side = 0; side < 2; side++) {
        pair.worlds[side] = coord_world_new();
        pair.worlds[side]->is_large = side == REFERENCE;
        level_begin(pair.worlds[side]->rows, level);
    }
    workload->run();
    finish_work(SUBJECT);
    for (int side = 0; side < 2; side++) {
        coord_world_free(pair.worlds[side]);
        buffer_free(&pair.seen[side]);
    }
    return *pair.difference;
}

/* Level 7 acts on half-finished work, so it shows that the workload can detect that. */
static void slices_are_invisible(void **state)
{
    bool detects = false;
    for (ull seed = 1; seed <= SEEDS; seed++) {
        if (differs(*state, LEVEL_NEWEST, seed)) fail_msg("seed %llu: %s", seed, pair.difference);
        detects = detects || differs(*state, 7, seed);
    }
    assert_true(detects);
}

#define WORKLOAD(run)                                                                                        \
    {                                                                                                        \
#run, slices_are_invisible, NULL, NULL, &(struct workload)                                           \
        {                                                                                                    \
            run                                                                                              \
        }                                                                                                    \
    }

int main(void)
{
    const struct CMUnitTest tests[] = {
        WORKLOAD(tasks_with_deadlines),
        WORKLOAD(a_group_with_delays),
        WORKLOAD(a_group_with_a_parent),
        WORKLOAD(a_parent_that_is_redriven),
        WORKLOAD(counters_and_latches),
        WORKLOAD(once_runs),
        WORKLOAD(commits),
        WORKLOAD(cooldowns),
        WORKLOAD(broadcasts),
        WORKLOAD(access_tokens),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
