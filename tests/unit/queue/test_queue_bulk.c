// links: api lib support
/* Purges, redrives and deletions in small slices, alone and while other clients change the queue. */
#include "coord/budget.h"
#include "coord/thresholds.h"
#include "tests/unit/queue/queue_world.h"

enum { SEEDS = 40, TASKS = 30, IDS = 3 * TASKS, PAGES_MAX = 2000 };

static struct thresholds defaults;
static uint64_t seed, dice;

static unsigned draw(unsigned bound)
{
    dice = dice * 6364136223846793005u + 1442695040888963407u;
    return (unsigned)(dice >> 33) % bound;
}

static struct coord_world *new_world(void)
{
    struct coord_world *world = coord_world_new();
    world->is_large = true;
    thresholds = defaults;
    dice = seed;
    return world;
}

static void end_world(struct coord_world *world)
{
    settle(world);
    coord_check(world->rows, &world->arena);
    coord_world_free(world);
}

static void draw_thresholds(void)
{
    thresholds.bulk_tasks = 1 + draw(6);
    thresholds.deleted_tasks = 1 + draw(3);
    thresholds.task_parents = 1 + draw(2);
    thresholds.task_step = 1 + draw(3);
}

#define EXPECT(condition) expect(condition, #condition)
static void expect(bool holds, const char *what)
{
    if (!holds) fail_msg("seed %d: %s", (int)seed, what);
}

/* Returns the number after `label` in the last response, or 0. */
static int number_after(const struct coord_world *world, const char *label)
{
    const char *at = strstr((const char *)world->answer.data, label);
    return at ? (int)strtol(at + strlen(label), NULL, 10) : 0;
}

/* Claims a task and applies the operation, if any, to it. Returns its ID, or 0. */
static int work(struct coord_world *world, const char *queue, const char *operation, const char *arguments)
{
    DO("queue.claim", "{'queue':'%s','ttl':'1h'}", queue);
    int id = number_after(world, "\"id\":\"");
    if (id && operation)
        EXPECT(DO(operation, "{'queue':'%s','id':'%d','token':%d%s}", queue, id, (int)world->index,
                  arguments) == OUTCOME_OK);
    return id;
}

static int kill_task(struct coord_world *world)
{
    return work(world, "q", "queue.fail", ",'permanent':true");
}

struct pages {
    const char *operation, *arguments;
    char cursor[201];
    int count, kept, requests;
};

/* Returns whether another page follows. */
static bool next_page(struct coord_world *world, struct pages *pages, unsigned limit)
{
    EXPECT(DO(pages->operation, "{%s,'limit':%u,'cursor':'%s'}", pages->arguments, limit, pages->cursor) ==
           OUTCOME_OK);
    int count = number_after(world, "\"purged\":") + number_after(world, "\"redriven\":");
    EXPECT(count <= (int)limit && ++pages->requests < PAGES_MAX);
    pages->count += count;
    pages->kept += number_after(world, "\"kept\":");
    const char *cursor = strstr((const char *)world->answer.data, "\"cursor\":\"");
    bool more = cursor && sscanf(cursor, "\"cursor\":\"%200[^\"]", pages->cursor) == 1;
    EXPECT(more == coord_world_says(world, "\"more\":true"));
    world->time_ms++;
    settle(world);
    return more;
}

/* Creates workflows whose tasks are in all states but expired. Dependencies stay within a task group. */
static struct coord_world *random_world(void)
{
    struct coord_world *world = new_world();
    DO("queue.put", "{'queue':'dead'}");
    DO("queue.put", "{'queue':'q','dead_letter':'dead','backoff':'10m','group_concurrency':%u}", draw(2) * 4);
    for (unsigned id = 1; id <= TASKS; id++) {
        char after[80] = "";
        int size = 0;
        for (unsigned left = id > 2 && draw(2) ? 1 + draw(4) : 0; left; left--)
            size += snprintf(after + size, sizeof after - (size_t)size, "%s'%u'", size ? "," : "",
                             id - 2 - 2 * draw((id - 1) / 2));
        const char *on_fail = dep_fail_choices[draw(3)];
        EXPECT(DO("queue.enqueue", "{'queue':'q','group':'g%u','after':[%s],'on_dep_fail':'%s'%s}", id % 2,
                  after, on_fail, draw(8) ? "" : ",'delay':'1h'") == OUTCOME_CREATED);
    }
    for (int i = 0; i < TASKS / 2; i++) {
        static const char *const ends[] = {"queue.complete", "queue.fail", NULL};
        if (draw(3))
            work(world, "q", ends[draw(3)], "");
        else
            kill_task(world);
        settle(world);
    }
    return world;
}

static void slices_have_the_result_of_one_request(void **state)
{
    static const struct pages requests[] = {
        {"queue.purge", .arguments = "'queue':'q'"},
        {"queue.purge", .arguments = "'queue':'q','dry_run':true"},
        {"queue.purge", .arguments = "'queue':'q','group':'g1'"},
        {"queue.purge", .arguments = "'queue':'q','state':'blocked'"},
        {"queue.purge", .arguments = "'queue':'q','state':'dead'"},
        {"queue.redrive", .arguments = "'queue':'q'"},
        {"queue.redrive", .arguments = "'queue':'q','state':'scheduled'"},
        {"queue.redrive", .arguments = "'queue':'dead'"},
    };
    enum { REQUESTS = sizeof requests / sizeof *requests };
    (void)state;
    for (seed = 0; seed < (uint64_t)SEEDS * REQUESTS; seed++) {
        struct coord_world *whole = random_world(), *sliced = random_world();
        struct pages one = requests[seed % REQUESTS], many = one;
        EXPECT(!next_page(whole, &one, QUEUE_MANY_MAX));
        draw_thresholds();
        while (next_page(sliced, &many, 1 + draw(4))) continue;
        EXPECT(one.count == many.count && one.kept == many.kept);
        for (uint64_t id = 1; id <= IDS; id++) EXPECT(task_of(whole, id).state == task_of(sliced, id).state);
        end_world(whole);
        end_world(sliced);
    }
}

static void a_redrive_runs_each_task_once_although_all_die_again(void **state)
{
    (void)state;
    for (seed = 0; seed < SEEDS; seed++) {
        struct coord_world *world = new_world();
        struct pages pages = {"queue.redrive", .arguments = seed % 2 ? "'queue':'q'" : "'queue':'dead'"};
        DO("queue.put", "{'queue':'q','dead_letter':'dead'}");
        enqueue_alike(world, TASKS, "");
        while (kill_task(world)) continue;
        draw_thresholds();
        for (bool more = true; more;) {
            more = next_page(world, &pages, 1 + draw(4));
            while (kill_task(world)) continue;
            work(world, "dead", "queue.release", ",'delay':'1h'");
        }
        EXPECT(pages.count == TASKS && !pages.kept);
        for (uint64_t id = 1; id <= TASKS; id++) EXPECT(task_of(world, id).attempts == 2);
        end_world(world);
    }
}

static void a_purge_follows_its_tasks_and_spares_the_others(void **state)
{
    (void)state;
    for (seed = 0; seed < SEEDS; seed++) {
        struct coord_world *world = new_world();
        struct pages pages = {"queue.purge", .arguments = "'queue':'q'"};
        enqueue_alike(world, TASKS, "");
        int token = (int)claim(world);
        uint64_t added = 0;
        draw_thresholds();
        for (; next_page(world, &pages, 1 + draw(4)); added++) {
            if (!added)
                DO(seed % 2 ? "queue.complete" : "queue.fail", "{'queue':'q','id':'1','token':%d}", token);
            DO("queue.enqueue", "{'queue':'q'}");
            work(world, "q", draw(2) ? "queue.fail" : "queue.complete", "");
        }
        EXPECT(pages.count == TASKS - 1 && !pages.kept);
        for (uint64_t id = 1; id <= TASKS + added; id++)
            EXPECT(!task_of(world, id).state == (id > 1 && id <= TASKS));
        end_world(world);
    }
}

static void a_purge_of_dead_tasks_spares_later_deaths(void **state)
{
    struct coord_world *world = *state;
    struct pages pages = {"queue.purge", .arguments = "'queue':'q','state':'dead'"};
    enqueue_alike(world, TASKS, "");
    for (int i = 0; i < 3; i++) kill_task(world);
    while (next_page(world, &pages, 1)) kill_task(world);
    assert_int_equal(pages.count, 3);
}

static void a_purge_counts_each_task_once(void **state)
{
    struct coord_world *world = *state;
    struct pages pages = {"queue.purge", .arguments = "'queue':'q'"};
    DO("queue.put", "{'queue':'q','retain_max':1}");
    enqueue_alike(world, 5, "");
    DO("queue.cancel", "{'queue':'q','id':'1'}");
    DO("queue.enqueue", "{'queue':'other','after':['2','3'],'on_dep_fail':'run'}");
    while (next_page(world, &pages, 1)) continue;
    assert_int_equal(pages.count, 3);
    assert_int_equal(pages.kept, 2);
}

static void a_purge_of_dependents_counts_toward_a_transaction(void **state)
{
    enum { PURGES = BUDGET_ROWS / BUDGET_PAGE + 1 };
    struct coord_world *world = *state;
    struct buffer parts = {0};
    enqueue_alike(world, 1, "");
    enqueue_alike(world, PURGES, "'after':['1']");
    for (int i = 0; i < PURGES; i++) buffer_printf(&parts, ",{'op':'queue.purge','queue':'q','limit':1}");
    enum outcome outcome = DO("txn", "{'then':[%.*s]}", (int)parts.size - 1, parts.data + 1);
    buffer_free(&parts);
    assert_int_equal(outcome, OUTCOME_BUDGET_EXCEEDED);
}

static void a_cursor_survives_an_upgrade(void **state)
{
    struct coord_world *world = *state;
    struct pages pages = {"queue.purge", .arguments = "'queue':'q'"};
    level_begin(world->rows, 7);
    enqueue_alike(world, 5, "");
    assert_true(next_page(world, &pages, 2));
    assert_string_equal(pages.cursor, "3.8.2");
    level_begin(world->rows, 8);
    while (next_page(world, &pages, 2)) continue;
    assert_int_equal(pages.count, 5);
}

static void invalid_cursors_are_rejected(void **state)
{
    static const char *const cursors[] = {"0.1.1.1.1.1.1.0.0", "4.1.1.1.1.1.1.0.0", "259.1.1.1.1.1.1.0.0",
                                          "3.1.1.1.1.1.1.0.", "3.1.1.1.1.1.1.0.0.0"};
    struct coord_world *world = *state;
    enqueue_alike(world, 1, "");
    for (size_t i = 0; i < sizeof cursors / sizeof *cursors; i++)
        assert_int_equal(DO("queue.purge", "{'queue':'q','cursor':'%s'}", cursors[i]), OUTCOME_SENSELESS);
}

/* --- deletion --- */

static uint64_t deletion, deleted;
static enum outcome deletion_outcome;

static void note_deletion(const struct answer *answer)
{
    if (answer->to_index != deletion) return;
    EXPECT(!deletion_outcome);
    deletion_outcome = answer->outcome;
    deleted = answer->shape ? record_number(answer->shape, answer->data, "tasks") : 0;
}

static void begin_deletion(struct coord_world *world)
{
    deletion_outcome =
        coord_world_guarded(world, "key", NULL, 0, "queue.delete", json_of("{'queue':'q','force':true}"));
    EXPECT(!deletion_outcome);
    deletion = world->index;
    world->on_other = note_deletion;
}

static void a_deletion_ends_whatever_clients_do(void **state)
{
    (void)state;
    for (seed = 0; seed < SEEDS; seed++) {
        struct coord_world *world = random_world();
        uint64_t letters = queue_of(world, "dead").row.counts[TASK_READY];
        draw_thresholds();
        begin_deletion(world);
        for (int steps = 0; !deletion_outcome; steps++) {
            EXPECT(steps < PAGES_MAX && !claim(world));
            EXPECT(DO("queue.enqueue", "{'queue':'q'}") == OUTCOME_QUEUE_DRAINING);
            EXPECT(DO("queue.resume", "{'queue':'q'}") == OUTCOME_QUEUE_NOT_EMPTY);
            EXPECT(DO("queue.put", "{'queue':'q'}") == OUTCOME_QUEUE_NOT_EMPTY);
            EXPECT(DO("queue.delete", "{'queue':'q','force':true}") == OUTCOME_QUEUE_NOT_EMPTY);
            DO("queue.redrive", "{'queue':'dead'}");
            if (!draw(8)) DO("queue.purge", "{'queue':'q'}");
            if (!draw(8)) coord_check(world->rows, &world->arena);
            DO("pulse", "{}");
        }
        settle(world);
        EXPECT(deletion_outcome == OUTCOME_OK && deleted == TASKS && !queue_of(world, "q").exists);
        EXPECT(queue_of(world, "dead").row.counts[TASK_READY] == letters);
        EXPECT(DO("queue.enqueue", "{'queue':'q'}") == OUTCOME_CREATED);
        coord_world_guarded(world, "key", NULL, 0, "queue.delete", json_of("{'queue':'q','force':true}"));
        EXPECT(world->replayed && number_after(world, "\"tasks\":") == TASKS && claim(world));
        end_world(world);
    }
}

static void a_dependent_in_another_queue_prevents_a_deletion(void **state)
{
    struct coord_world *world = *state;
    enqueue_alike(world, 5, "");
    enqueue_alike(world, 5, "'after':['1','2']");
    DO("queue.enqueue", "{'queue':'other','after':['5']}");
    assert_int_equal(DO("queue.delete", "{'queue':'q','force':true}"), OUTCOME_QUEUE_NOT_EMPTY);
    SAYS("depends on task 5");
    DO("queue.drain", "{'queue':'q'}");
    thresholds.bulk_tasks = 2;
    begin_deletion(world);
    settle(world);
    assert_int_equal(deletion_outcome, OUTCOME_QUEUE_NOT_EMPTY);
    struct queue queue = queue_of(world, "q");
    assert_true(queue_live(&queue.row) == 10 && queue.row.draining && claim(world));
}

/* Returns what the deferred work stores after the name of the queue. */
static struct slice stored_deletion(struct coord_world *world)
{
    struct key from = key_of(KEY_DEFERRED);
    struct slice key, value;
    assert_true(rows_next(world->rows, &from, 1, &key, &value));
    assert_memory_equal(value.data + 1, "xq", 3);
    return slice_skip(value, 4);
}

static void a_deletion_of_level_8_continues_as_a_record(void **state)
{
    struct coord_world *world = *state;
    level_begin(world->rows, 8);
    DO("queue.enqueue", "{'queue':'other'}");
    for (int id = 1; id < 20; id++) DO("queue.enqueue", "{'queue':'other','after':['%d']}", id);
    enqueue_alike(world, 5, "");
    DO("queue.enqueue", "{'queue':'other','after':['25']}");
    DO("queue.pause", "{'queue':'q'}");
    thresholds.bulk_tasks = 1;
    begin_deletion(world);
    const uint64_t numbers[] = {deletion, 5, 26, 1, UINT64_MAX, 1, 0};
    struct key released = {.size = 0};
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) key_number(&released, numbers[i]);
    assert_true(slice_equal(stored_deletion(world), key_slice(&released)));

    level_begin(world->rows, 9);
    DO("pulse", "{}");
    assert_int_equal(stored_deletion(world).data[0], 1);
    settle(world);
    assert_int_equal(deletion_outcome, OUTCOME_QUEUE_NOT_EMPTY);
    struct queue queue = queue_of(world, "q");
    assert_true(queue_live(&queue.row) == 5 && queue.row.paused && !queue.row.draining);
}

static void a_new_dependent_stops_a_deletion(void **state)
{
    struct coord_world *world = *state;
    enqueue_alike(world, 5, "");
    thresholds.deleted_tasks = 1;
    begin_deletion(world);
    DO("queue.enqueue", "{'queue':'other','after':['3'],'on_dep_fail':'run'}");
    settle(world);
    assert_int_equal(deletion_outcome, OUTCOME_DELETE_INCOMPLETE);
    assert_true(claim(world));
}

static void a_queue_that_is_being_deleted_gets_no_dead_letters(void **state)
{
    struct coord_world *world = *state;
    enqueue_alike(world, 5, "");
    DO("queue.put", "{'queue':'source','dead_letter':'q'}");
    DO("queue.enqueue", "{'queue':'source'}");
    thresholds.deleted_tasks = 1;
    begin_deletion(world);
    work(world, "source", "queue.fail", ",'permanent':true");
    assert_state(world, 6, TASK_DEAD);
    assert_int_equal(task_of(world, 6).copy, 0);
}

static void a_transaction_deletes_a_queue_atomically_or_not_at_all(void **state)
{
    struct coord_world *world = *state;
    enqueue_alike(world, QUEUE_MANY_MAX, "");
    enqueue_alike(world, 1, "");
    DO("txn", "{'then':[{'op':'queue.delete','queue':'q','force':true}]}");
    SAYS("purge it first");
    assert_state(world, 1, TASK_READY);
}

static int set_up(void **state)
{
    thresholds = defaults;
    return queue_world_begin(state);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, queue_world_end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(slices_have_the_result_of_one_request),
        TEST(a_redrive_runs_each_task_once_although_all_die_again),
        TEST(a_purge_follows_its_tasks_and_spares_the_others),
        TEST(a_purge_of_dead_tasks_spares_later_deaths),
        TEST(a_purge_counts_each_task_once),
        TEST(a_purge_of_dependents_counts_toward_a_transaction),
        TEST(a_cursor_survives_an_upgrade),
        TEST(invalid_cursors_are_rejected),
        TEST(a_deletion_ends_whatever_clients_do),
        TEST(a_dependent_in_another_queue_prevents_a_deletion),
        TEST(a_deletion_of_level_8_continues_as_a_record),
        TEST(a_new_dependent_stops_a_deletion),
        TEST(a_queue_that_is_being_deleted_gets_no_dead_letters),
        TEST(a_transaction_deletes_a_queue_atomically_or_not_at_all),
    };
    defaults = thresholds;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
