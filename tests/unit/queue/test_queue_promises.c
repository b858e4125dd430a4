// links: api lib support
/* The promises of a task where two features meet. Task IDs count from 1. */
#include "tests/unit/queue/queue_world.h"

#define MINUTE (60 * UINT64_C(1000))
#define HOUR (60 * MINUTE)

#define HAS(...) SAYS(json_of(__VA_ARGS__))

static void add(struct coord_world *world, const char *queue, const char *options)
{
    enum outcome outcome = DO("queue.enqueue", "{'queue':'%s'%s}", queue, options);
    assert_true(outcome == OUTCOME_CREATED || outcome == OUTCOME_OK);
}

/* Asserts that the next claim gets this task, or none for 0. */
static void take(struct coord_world *world, const char *queue, int id)
{
    settle(world);
    DO("queue.claim", "{'queue':'%s'}", queue);
    if (!coord_world_says(world, id ? json_of("'tasks':[{'id':'%d'", id) : "\"tasks\":[]"))
        fail_msg("expected task %d: %s", id, (const char *)world->answer.data);
}

static void end(struct coord_world *world, const char *operation, int id, const char *options)
{
    struct task task = task_of(world, (uint64_t)id);
    assert_int_equal(DO(operation, "{'queue':'%.*s','id':'%d','token':%d%s}", SLICE_ARGS(task.queue), id,
                        (int)task.token, options),
                     OUTCOME_OK);
    settle(world);
}

static void succeed(struct coord_world *world, const char *queue, int id)
{
    take(world, queue, id);
    end(world, "queue.complete", id, ",'result':'fine'");
}

static void die(struct coord_world *world, const char *queue, int id)
{
    take(world, queue, id);
    end(world, "queue.fail", id, ",'permanent':true");
}

static void redrive(struct coord_world *world, const char *queue, const char *options)
{
    assert_int_equal(DO("queue.redrive", "{'queue':'%s'%s}", queue, options), OUTCOME_OK);
}

static void is_kept(struct coord_world *world, const char *queue, int id, const char *reason)
{
    redrive(world, queue, "");
    HAS("{'id':'%d','reason':'%s'}", id, reason);
}

/* --- dead tasks --- */

static void a_dead_task_keeps_its_inputs_until_it_is_purged(void **state)
{
    struct coord_world *world = *state;
    add(world, "build", "");
    add(world, "q", ",'after':['1']");
    succeed(world, "build", 1);
    die(world, "q", 2);
    pass(world, 3 * HOUR);
    redrive(world, "q", "");
    take(world, "q", 2);
    HAS("'result':'fine'");
    end(world, "queue.fail", 2, ",'permanent':true");
    DO("queue.purge", "{'queue':'q'}");
    pass(world, 2 * HOUR);
    assert_state(world, 1, 0);
}

static void the_retention_of_a_dead_task_releases_its_dependencies(void **state)
{
    struct coord_world *world = *state;
    DO("queue.put", "{'queue':'q','retain_dead':'2h'}");
    add(world, "q", "");
    add(world, "q", ",'after':['1'],'key':'k'");
    succeed(world, "q", 1);
    die(world, "q", 2);
    pass(world, 4 * HOUR);
    assert_state(world, 2, 0);
    assert_state(world, 1, 0);
}

static void one_purge_deletes_a_dead_task_and_its_dependency(void **state)
{
    struct coord_world *world = *state;
    add(world, "q", "");
    add(world, "q", ",'after':['1']");
    succeed(world, "q", 1);
    die(world, "q", 2);
    DO("queue.purge", "{'queue':'q'}");
    HAS("'purged':2,'kept':0");
}

/* Each task runs after the previous one has died, and dies too. */
static void add_dead_chain(struct coord_world *world, int length)
{
    add(world, "q", "");
    die(world, "q", 1);
    for (int id = 2; id <= length; id++) {
        DO("queue.enqueue", "{'queue':'q','after':['%d'],'on_dep_fail':'run'}", id - 1);
        die(world, "q", id);
    }
}

static void one_purge_deletes_a_chain_of_dead_tasks(void **state)
{
    struct coord_world *world = *state;
    add_dead_chain(world, 5);
    add(world, "q", ",'after':['1'],'on_dep_fail':'hold'");
    DO("queue.purge", "{'queue':'q','state':'dead'}");
    HAS("'purged':4,'kept':1");
}

static void a_chain_of_dead_tasks_ends_with_its_retention(void **state)
{
    struct coord_world *world = *state;
    DO("queue.put", "{'queue':'q','retain_dead':'2h'}");
    add_dead_chain(world, 5);
    pass(world, 3 * HOUR);
    assert_int_equal(queue_of(world, "q").row.counts[TASK_DEAD], 0);
}

static void a_redrive_remembers_a_cancelled_dependency(void **state)
{
    struct coord_world *world = *state;
    add(world, "approvals", "");
    add(world, "q", ",'after':['1'],'deadline':'1s'");
    pass(world, 1000);
    DO("queue.cancel", "{'queue':'approvals','id':'1'}");
    pass(world, 48 * HOUR);
    is_kept(world, "q", 2, "dependency_failed");
    DO("queue.delete", "{'queue':'approvals'}");
    settle(world);
    assert_state(world, 1, 0);
    is_kept(world, "q", 2, "dependency_deleted");
    redrive(world, "q", ",'force':true");
    take(world, "q", 2);
}

static void a_bulk_redrive_respects_a_deadline(void **state)
{
    struct coord_world *world = *state;
    add(world, "q", ",'deadline':'1s'");
    pass(world, 1000);
    is_kept(world, "q", 1, "deadline");
    redrive(world, "q", ",'force':true");
    take(world, "q", 1);
}

static void a_redrive_names_the_dependants_that_stay_cancelled(void **state)
{
    struct coord_world *world = *state;
    add(world, "q", "");
    add(world, "other", ",'after':['1']");
    die(world, "q", 1);
    redrive(world, "q", "");
    HAS("'cancelled_dependants':['2']");
}

static void a_completed_copy_releases_held_tasks(void **state)
{
    struct coord_world *world = *state;
    DO("queue.put", "{'queue':'q','dead_letter':'d'}");
    add(world, "q", "");
    add(world, "q", ",'after':['1'],'on_dep_fail':'hold'");
    die(world, "q", 1);
    take(world, "q", 0);
    succeed(world, "d", 3);
    take(world, "q", 2);
    add(world, "q", ",'after':['1'],'on_dep_fail':'hold'");
    take(world, "q", 4);
}

static void a_copy_has_the_conditions_of_its_deleted_original(void **state)
{
    struct coord_world *world = *state;
    DO("queue.put", "{'queue':'q','dead_letter':'d'}");
    add(world, "q", ",'key':'k'");
    die(world, "q", 1);
    add(world, "q", ",'key':'k'");
    succeed(world, "q", 3);
    add(world, "q", ",'after':['3']");
    die(world, "q", 4);
    add(world, "q", ",'deadline':'1s'");
    pass(world, 1000);
    add(world, "q", ",'deadline':'1h'");
    die(world, "q", 8);
    DO("queue.purge", "{'queue':'q'}");
    is_kept(world, "d", 2, "superseded");
    is_kept(world, "d", 5, "dependency_deleted");
    is_kept(world, "d", 7, "deadline");
    assert_int_equal(task_of(world, 10).deadline_ms, world->time_ms + HOUR);
    redrive(world, "d", ",'force':true");
    HAS("'redriven':3,'kept':0");
}

/* --- cleanup tasks --- */

static void a_cleanup_waits_for_a_redriven_dependency(void **state)
{
    struct coord_world *world = *state;
    add(world, "q", "");
    add(world, "cleanup", ",'after':['1'],'on_dep_fail':'run'");
    die(world, "q", 1);
    redrive(world, "q", "");
    take(world, "cleanup", 0);
    assert_state(world, 2, TASK_BLOCKED);
    succeed(world, "q", 1);
    take(world, "cleanup", 2);
}

static void a_cleanup_waits_for_an_indirect_dependency_that_runs(void **state)
{
    struct coord_world *world = *state;
    add(world, "q", "");
    add(world, "q", "");
    add(world, "q", ",'after':['1','2']");
    add(world, "cleanup", ",'after':['3'],'on_dep_fail':'run'");
    take(world, "q", 1);
    die(world, "q", 2);
    take(world, "cleanup", 0);
    end(world, "queue.complete", 1, "");
    assert_state(world, 4, TASK_READY);
    redrive(world, "q", "");
    take(world, "q", 2);
    take(world, "cleanup", 0);
    end(world, "queue.complete", 2, "");
    succeed(world, "cleanup", 4);
    assert_int_equal(task_of(world, 2).dependants, 0);
}

/* --- replacements --- */

static void a_replacement_inherits_nothing_from_earlier_attempts(void **state)
{
    struct coord_world *world = *state;
    add(world, "q", ",'key':'k'");
    uint64_t enqueued_ms = world->time_ms++;
    take(world, "q", 1);
    end(world, "queue.progress", 1, ",'progress':500");
    add(world, "q", ",'key':'k','duplicate':'replace'");
    HAS("'deduplicated':true,'replaced':false");
    end(world, "queue.fail", 1, ",'error':'bad row'");
    add(world, "q", ",'key':'k','duplicate':'replace'");
    HAS("'state':'ready','deduplicated':true,'replaced':true");
    take(world, "q", 1);
    HAS("'attempts':1,'failures':0");
    HAS("'progress':null");
    HAS("'error':null");
    assert_int_equal(task_of(world, 1).enqueued_ms, enqueued_ms);
}

static void a_replacement_has_its_own_dependencies_and_group(void **state)
{
    struct coord_world *world = *state;
    add(world, "build", "");
    add(world, "q", ",'key':'k','after':['1'],'group':'a'");
    add(world, "build", "");
    add(world, "q", ",'key':'k','duplicate':'replace','after':['3'],'group':'b'");
    add(world, "q", ",'key':'k','duplicate':'replace'");
    succeed(world, "build", 1);
    take(world, "q", 0);
    succeed(world, "build", 3);
    take(world, "q", 2);
    HAS("'group':'b'");
    HAS("'inputs':[{'id':'3'");
}

static void an_explicit_zero_is_zero(void **state)
{
    struct coord_world *world = *state;
    add(world, "q", ",'key':'k','delay':'1h'");
    add(world, "q", ",'key':'k','duplicate':'replace'");
    take(world, "q", 0);
    add(world, "q", ",'key':'k','duplicate':'replace','delay':'0s'");
    take(world, "q", 1);
    end(world, "queue.fail", 1, ",'retry_after':'0s'");
    take(world, "q", 1);
    DO("queue.next", "{'queue':'q','failed':[{'id':'1','token':%d,'retry_after':0}]}", (int)world->index);
    take(world, "q", 1);
    end(world, "queue.fail", 1, ",'retry_after':null");
    take(world, "q", 0);
}

/* --- keys --- */

static void a_redrive_runs_only_the_newest_task_of_a_key(void **state)
{
    struct coord_world *world = *state;
    for (int id = 1; id <= 2; id++) {
        add(world, "q", ",'key':'k'");
        die(world, "q", id);
    }
    is_kept(world, "q", 1, "superseded");
    succeed(world, "q", 2);
    pass(world, 2 * HOUR);
    is_kept(world, "q", 1, "superseded");
    redrive(world, "q", ",'force':true");
    take(world, "q", 1);
}

static void tasks_without_deduplication_do_not_supersede_each_other(void **state)
{
    struct coord_world *world = *state;
    for (int id = 1; id <= 2; id++) {
        add(world, "q", ",'key':'k','dedup':'off'");
        die(world, "q", id);
    }
    redrive(world, "q", "");
    HAS("'redriven':2");
}

static void a_retry_does_not_follow_a_newer_task_of_its_key(void **state)
{
    struct coord_world *world = *state;
    add(world, "q", ",'key':'k','dedup':'waiting'");
    take(world, "q", 1);
    add(world, "q", ",'key':'k','dedup':'waiting'");
    pass(world, 1);
    end(world, "queue.release", 1, "");
    succeed(world, "q", 2);
    take(world, "q", 0);
    assert_state(world, 1, TASK_CANCELLED);
}

static void a_newer_task_of_a_key_waits_for_one_with_dependants(void **state)
{
    struct coord_world *world = *state;
    add(world, "q", ",'key':'k','dedup':'waiting'");
    take(world, "q", 1);
    add(world, "q", ",'key':'k','dedup':'waiting'");
    add(world, "next", ",'after':['1']");
    take(world, "q", 0);
    end(world, "queue.fail", 1, "");
    take(world, "q", 0);
    pass(world, MINUTE);
    succeed(world, "q", 1);
    take(world, "next", 3);
    take(world, "q", 2);
}

static void a_newer_task_of_a_key_runs_however_the_older_one_ends(void **state)
{
    struct coord_world *world = *state;
    DO("queue.put", "{'queue':'q','dedup':'waiting'}");
    add(world, "q", ",'key':'k'");
    add(world, "next", ",'after':['1']");
    take(world, "q", 1);
    add(world, "q", ",'key':'k'");
    add(world, "next", ",'after':['3']");
    take(world, "q", 0);
    end(world, "queue.fail", 1, ",'permanent':true");
    take(world, "q", 3);
    add(world, "q", ",'key':'k'");
    end(world, "queue.fail", 3, "");
    take(world, "q", 0);
    DO("queue.cancel", "{'queue':'q','id':'3'}");
    take(world, "q", 5);
}

static void a_retry_keeps_the_only_slot_of_its_key(void **state)
{
    struct coord_world *world = *state;
    DO("queue.put", "{'queue':'q','dedup':'waiting','key_concurrency':1}");
    add(world, "q", ",'key':'k'");
    take(world, "q", 1);
    add(world, "q", ",'key':'k'");
    end(world, "queue.fail", 1, "");
    take(world, "q", 0);
    pass(world, MINUTE);
    succeed(world, "q", 1);
    take(world, "q", 2);
}

static void steps_with_one_key_neither_deadlock_nor_merge(void **state)
{
    struct coord_world *world = *state;
    add(world, "q", ",'key':'k'");
    add(world, "q", ",'after':['1'],'on_dep_fail':'hold'");
    add(world, "q", ",'key':'k','after':['2']");
    die(world, "q", 1);
    redrive(world, "q", "");
    for (int id = 1; id <= 3; id++) succeed(world, "q", id);
}

static void the_retry_of_a_long_chain_is_deduplicated(void **state)
{
    struct coord_world *world = *state;
    struct buffer json = {0};
    buffer_printf(&json, "{'key':'1'}");
    for (int i = 2; i <= QUEUE_MANY_MAX; i++) buffer_printf(&json, ",{'key':'%d','after':['#%d']}", i, i - 1);
    buffer_add_byte(&json, 0);
    for (int i = 0; i < 2; i++)
        assert_int_equal(DO("queue.enqueue_many", "{'queue':'q','tasks':[%s]}", (const char *)json.data),
                         i ? OUTCOME_OK : OUTCOME_CREATED);
    buffer_free(&json);
}

/* --- groups --- */

static void a_group_keeps_its_order_after_a_redrive_or_a_delay(void **state)
{
    struct coord_world *world = *state;
    add(world, "q", ",'group':'g','delay':'1s'");
    for (int i = 0; i < 4; i++) add(world, "q", ",'group':'g'");
    die(world, "q", 2);
    die(world, "q", 3);
    redrive(world, "q", "");
    succeed(world, "q", 2);
    pass(world, 1000);
    succeed(world, "q", 1);
    for (int id = 3; id <= 5; id++) succeed(world, "q", id);
}

static void a_skipped_retry_hides_no_redriven_task(void **state)
{
    struct coord_world *world = *state;
    DO("queue.put", "{'queue':'q','group_on_fail':'skip'}");
    for (int i = 0; i < 3; i++) add(world, "q", ",'group':'g'");
    take(world, "q", 1);
    end(world, "queue.release", 1, "");
    die(world, "q", 2);
    take(world, "q", 1);
    end(world, "queue.release", 1, "");
    redrive(world, "q", "");
    for (int id = 1; id <= 3; id++) succeed(world, "q", id);
}

/* --- schedules --- */

static void schedule(struct coord_world *world, const char *queue, const char *options)
{
    DO("schedule.put", "{'schedule':'s','queue':'%s','every':'1m'%s}", queue, options);
}

static void redriven_and_manual_runs_wait_for_the_slot(void **state)
{
    struct coord_world *world = *state;
    schedule(world, "q", "");
    for (int id = 1; id <= 2; id++) {
        pass(world, MINUTE);
        die(world, "q", id);
    }
    redrive(world, "q", "");
    DO("schedule.run", "{'schedule':'s'}");
    pass(world, MINUTE);
    coord_world_ask(world, "schedule.get", json_of("{'schedule':'s'}"));
    HAS("'outcome':'skipped_overlap','task':null,'count':1,'detail':null,'blocked_by':'1'");
    for (int id = 1; id <= 3; id++) {
        take(world, "q", id);
        take(world, "q", 0);
        end(world, "queue.complete", id, "");
    }
    DO("queue.purge", "{'queue':'q'}");
    coord_world_ask(world, "schedule.get", json_of("{'schedule':'s'}"));
    HAS("'task':'3','count':1,'detail':null,'blocked_by':null,'task_state':'done'");
}

static void waiting_runs_start_when_overlaps_are_allowed(void **state)
{
    struct coord_world *world = *state;
    schedule(world, "q", "");
    for (int i = 0; i < 3; i++) DO("schedule.run", "{'schedule':'s'}");
    schedule(world, "q", ",'overlap':'allow'");
    for (int id = 1; id <= 3; id++) take(world, "q", id);
}

static void a_task_in_a_former_queue_neither_blocks_nor_overlaps(void **state)
{
    struct coord_world *world = *state;
    schedule(world, "typo", ",'overlap':'queue_one'");
    pass(world, 2 * MINUTE);
    schedule(world, "q", "");
    pass(world, MINUTE);
    take(world, "q", 3);
    take(world, "typo", 0);
    end(world, "queue.complete", 3, "");
    take(world, "typo", 1);
    pass(world, MINUTE);
    take(world, "q", 0);
}

static void a_run_is_cancelled_only_for_a_successor(void **state)
{
    struct coord_world *world = *state;
    schedule(world, "q", ",'overlap':'cancel_running','key':'k'");
    DO("queue.claim", "{'queue':'q','wait':'10m'}");
    pass(world, MINUTE);
    DO("queue.drain", "{'queue':'q'}");
    pass(world, MINUTE);
    assert_true(task_of(world, 1).state == TASK_CLAIMED && !task_of(world, 1).cancel_ms);
    DO("queue.resume", "{'queue':'q'}");
    pass(world, MINUTE);
    assert_true(task_of(world, 1).cancel_ms);
    end(world, "queue.release", 1, "");
    take(world, "q", 2);
}

static void caught_up_runs_wait_for_each_other(void **state)
{
    struct coord_world *world = *state;
    schedule(world, "q", ",'misfire':'all'");
    world->time_ms += 6 * MINUTE + 1;
    for (int id = 1; id <= 6; id++) {
        take(world, "q", id);
        take(world, "q", 0);
        if (id < 6) end(world, "queue.complete", id, "");
    }
    pass(world, MINUTE);
    assert_state(world, 7, 0);
}

static void a_replaced_run_keeps_the_slot(void **state)
{
    struct coord_world *world = *state;
    schedule(world, "q", ",'key':'k'");
    DO("queue.put", "{'queue':'q','dedup':'waiting'}");
    pass(world, MINUTE);
    add(world, "q", ",'key':'k','duplicate':'replace'");
    take(world, "q", 1);
    HAS("'origin':'@s'");
    pass(world, MINUTE);
    take(world, "q", 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        COORD_TEST(a_dead_task_keeps_its_inputs_until_it_is_purged),
        COORD_TEST(the_retention_of_a_dead_task_releases_its_dependencies),
        COORD_TEST(one_purge_deletes_a_dead_task_and_its_dependency),
        COORD_TEST(one_purge_deletes_a_chain_of_dead_tasks),
        COORD_TEST(a_chain_of_dead_tasks_ends_with_its_retention),
        COORD_TEST(a_redrive_remembers_a_cancelled_dependency),
        COORD_TEST(a_bulk_redrive_respects_a_deadline),
        COORD_TEST(a_redrive_names_the_dependants_that_stay_cancelled),
        COORD_TEST(a_completed_copy_releases_held_tasks),
        COORD_TEST(a_copy_has_the_conditions_of_its_deleted_original),
        COORD_TEST(a_cleanup_waits_for_a_redriven_dependency),
        COORD_TEST(a_cleanup_waits_for_an_indirect_dependency_that_runs),
        COORD_TEST(a_replacement_inherits_nothing_from_earlier_attempts),
        COORD_TEST(a_replacement_has_its_own_dependencies_and_group),
        COORD_TEST(an_explicit_zero_is_zero),
        COORD_TEST(a_redrive_runs_only_the_newest_task_of_a_key),
        COORD_TEST(tasks_without_deduplication_do_not_supersede_each_other),
        COORD_TEST(a_retry_does_not_follow_a_newer_task_of_its_key),
        COORD_TEST(a_newer_task_of_a_key_waits_for_one_with_dependants),
        COORD_TEST(a_newer_task_of_a_key_runs_however_the_older_one_ends),
        COORD_TEST(a_retry_keeps_the_only_slot_of_its_key),
        COORD_TEST(steps_with_one_key_neither_deadlock_nor_merge),
        COORD_TEST(the_retry_of_a_long_chain_is_deduplicated),
        COORD_TEST(a_group_keeps_its_order_after_a_redrive_or_a_delay),
        COORD_TEST(a_skipped_retry_hides_no_redriven_task),
        COORD_TEST(redriven_and_manual_runs_wait_for_the_slot),
        COORD_TEST(waiting_runs_start_when_overlaps_are_allowed),
        COORD_TEST(a_task_in_a_former_queue_neither_blocks_nor_overlaps),
        COORD_TEST(a_run_is_cancelled_only_for_a_successor),
        COORD_TEST(caught_up_runs_wait_for_each_other),
        COORD_TEST(a_replaced_run_keeps_the_slot),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
