// links: api lib support
/* No entry reads, allocates or writes more than a fixed number of bytes, however large the objects are. The
 * bytes are measured at the arena and the store, independently of the count in coord/budget.h. */
#include "coord/primitive/kv/kv.h"
#include "coord/lease/lease.h"
#include "coord/grant/wait.h"
#include "tests/unit/cmocka_all.h"
#include "tests/unit/coord_world.h"

#include <stdarg.h>
#include <stdio.h>

enum { MIB = 1024 * 1024, TASKS = 80 };

static struct coord_world *world;
static char filler[MIB]; /* Requests take strings of any length from here, with "%.*s". */
static struct usage {
    size_t allocated, written, read;
} limit;

static int set_up(void **state)
{
    coord_world_set_up(state);
    world = *state;
    world->is_large = true;
    limit = (struct usage){.allocated = 32UL * MIB, .written = 20UL * MIB, .read = 72UL * MIB};
    memset(filler, 'x', sizeof filler);
    return 0;
}

static struct usage usage_so_far(void)
{
    return (struct usage){0, rows_memory_bytes_written, rows_memory_bytes_read};
}

static void check_usage(struct usage before)
{
    struct usage now = usage_so_far();
    assert_in_range(world->allocated, 0, limit.allocated);
    assert_in_range(now.written - before.written, 0, limit.written);
    assert_in_range(now.read - before.read, 0, limit.read);
}

__attribute__((format(printf, 2, 3))) static enum outcome run(const char *name, const char *format, ...)
{
    static char json[2 * MIB];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(json, sizeof json, format, arguments);
    va_end(arguments);
    struct usage before = usage_so_far();
    bool reads = operation_by_name(slice_text(name))->kind == OPERATION_QUERY;
    enum outcome outcome = (reads ? coord_world_ask : coord_world_do)(world, name, json);
    check_usage(before);
    return outcome;
}

#define SAYS(part) assert_true(coord_world_says(world, part))

/* Returns the items, separated by commas. The format gets the numbers from 1 to `count`. */
static const char *list_of(const char *format, unsigned count)
{
    static char text[MIB];
    size_t size = 0;
    for (unsigned i = 1; i <= count; i++) {
        size += (size_t)snprintf(text + size, sizeof text - size, format, i);
        text[size++] = i < count ? ',' : 0;
    }
    return text;
}

/* Applies entries as a leader would until no work is left, and returns how many that took. */
static unsigned finish_work(void)
{
    unsigned entries = 0;
    coord_check(world->rows, &world->arena);
    arena_reset(&world->arena);
    for (; coord_has_deferred(world->rows) || coord_timer_ms(world->rows) <= world->time_ms; entries++)
        run(coord_has_deferred(world->rows) ? "pulse" : "due", "{}");
    coord_check(world->rows, &world->arena);
    arena_reset(&world->arena);
    return entries;
}

static unsigned long long new_lease(const char *json)
{
    assert_int_equal(run("lease.create", "%s", json), OUTCOME_CREATED);
    return world->index << LEASE_ENTRY_BITS;
}

static void expire(unsigned long long lease)
{
    struct apply apply;
    struct lease_row row;
    apply_begin(&apply, world->rows, &world->arena, world->index, 1, world->time_ms);
    assert_true(lease_get(&apply, lease, &row));
    run("lease.expire", "{\"term\":1,\"items\":[{\"lease\":\"L%llx\",\"generation\":%llu}]}", lease,
        (unsigned long long)row.generation);
}

/* `options` are further fields of each task, in which %u is the task's number. */
static void enqueue_large(const char *options)
{
    for (unsigned i = 1; i <= TASKS; i++) {
        char fields[100];
        snprintf(fields, sizeof fields, options, i);
        assert_int_equal(
            run("queue.enqueue", "{\"queue\":\"q\",%s\"payload\":\"%.*s\"}", fields, MIB - 2, filler),
            OUTCOME_CREATED);
    }
}

/* Returns the lease. The token of task N is *first_token + N - 1. */
static unsigned long long claim_doomed_tasks(const char *lease_json, unsigned long long *first_token)
{
    run("queue.put", "{\"queue\":\"q\",\"dead_letter\":\"dead\",\"max_attempts\":1}");
    enqueue_large("");
    unsigned long long lease = new_lease(lease_json);
    *first_token = world->index + 1;
    for (unsigned i = 0; i < TASKS; i++)
        assert_int_equal(run("queue.claim", "{\"queue\":\"q\",\"lease\":\"L%llx\"}", lease), OUTCOME_OK);
    return lease;
}

static void expect_count(const char *queue, const char *state, unsigned count)
{
    char part[40];
    snprintf(part, sizeof part, "\"%s\":%u,", state, count);
    run("queue.get", "{\"queue\":\"%s\"}", queue);
    SAYS(part);
}

/* --- dead letters --- */

static void a_dead_workers_tasks_are_copied_over_several_entries(void **state)
{
    (void)state;
    unsigned long long token, lease = claim_doomed_tasks("{}", &token);
    expire(lease);
    assert_in_range(finish_work(), 2, TASKS);
    expect_count("q", "dead", TASKS);
    expect_count("dead", "ready", TASKS);
}

static void level_5_copies_them_in_one_entry_without_keeping_them_in_the_arena(void **state)
{
    (void)state;
    level_begin(world->rows, 5);
    unsigned long long token, lease = claim_doomed_tasks("{}", &token);
    limit.written = limit.read = SIZE_MAX / 2;
    expire(lease);
    assert_int_equal(finish_work(), 0);
    expect_count("dead", "ready", TASKS);
}

static void tasks_whose_deadlines_pass_together_are_copied_over_several_entries(void **state)
{
    (void)state;
    run("queue.put", "{\"queue\":\"q\",\"dead_letter\":\"dead\"}");
    enqueue_large("\"deadline\":\"1s\",");
    world->time_ms += 1000;
    finish_work();
    expect_count("dead", "ready", TASKS);
}

static void fail_all(unsigned long long first_token)
{
    struct buffer items = {0};
    for (unsigned i = 0; i < TASKS; i++)
        buffer_printf(&items, "%s{\"id\":\"%u\",\"token\":%llu}", i ? "," : "", i + 1, first_token + i);
    assert_int_equal(
        run("queue.next", "{\"queue\":\"q\",\"failed\":[%.*s]}", SLICE_ARGS(buffer_slice(&items))),
        OUTCOME_OK);
    buffer_free(&items);
}

static void tasks_that_fail_in_one_request_stay_until_they_are_copied(void **state)
{
    (void)state;
    unsigned long long token;
    claim_doomed_tasks("{}", &token);
    run("queue.patch", "{\"queue\":\"q\",\"retain_dead\":0}");
    fail_all(token);
    assert_int_equal(run("queue.delete", "{\"queue\":\"q\",\"force\":true}"), 0); /* It waits. */
    run("queue.purge", "{\"queue\":\"q\"}");
    run("due", "{}");
    finish_work();
    expect_count("dead", "ready", TASKS);
}

static void a_task_that_is_redriven_before_its_copy_is_made_gets_none(void **state)
{
    (void)state;
    unsigned long long token;
    claim_doomed_tasks("{}", &token);
    fail_all(token);
    run("queue.redrive", "{\"queue\":\"q\",\"id\":\"%d\"}", TASKS);
    SAYS("\"redriven\":1");
    finish_work();
    expect_count("q", "ready", 1);
    expect_count("dead", "ready", TASKS - 1);
}

/* --- a lease that ends over several entries --- */

static void an_ending_lease_cannot_be_used_and_has_run_its_actions(void **state)
{
    (void)state;
    unsigned long long token,
        lease = claim_doomed_tasks("{\"on_expire\":[{\"op\":\"kv.put\",\"key\":\"done\",\"value\":\"1\"}]}",
                                   &token);
    run("once.begin", "{\"name\":\"o\",\"lease\":\"L%llx\"}", lease);
    expire(lease);
    assert_int_equal(run("lease.get", "{\"id\":\"L%llx\"}", lease), OUTCOME_LEASE_OVER);
    assert_int_equal(run("lock.acquire", "{\"name\":\"a\",\"lease\":\"L%llx\"}", lease), OUTCOME_LEASE_OVER);
    assert_int_equal(run("queue.progress", "{\"queue\":\"q\",\"id\":\"%d\",\"token\":%llu,\"progress\":1}",
                         TASKS, token + TASKS - 1),
                     OUTCOME_CLAIM_LOST);
    run("lease.list", "{}");
    SAYS("\"leases\":[]");
    assert_true(coord_has_deferred(world->rows));
    assert_int_equal(run("once.begin", "{\"name\":\"o\"}"), OUTCOME_CREATED);

    /* The actions must not overwrite what a successor writes. */
    assert_int_equal(run("kv.put", "{\"key\":\"done\",\"value\":\"successor\"}"), OUTCOME_OK);
    finish_work();
    run("kv.get", "{\"key\":\"done\"}");
    SAYS("successor");
    expect_count("dead", "ready", TASKS);
}

static void a_transaction_revokes_a_lease_completely(void **state)
{
    (void)state;
    unsigned long long lease = new_lease("{}");
    run("lock.acquire", "{\"name\":\"a\",\"lease\":\"L%llx\"}", lease);
    run("queue.enqueue", "{\"queue\":\"q\",\"payload\":\"%.*s\"}", MIB - 2, filler);
    assert_int_equal(run("txn",
                         "{\"if\":[%s],\"then\":[{\"op\":\"lease.revoke\",\"id\":\"L%llx\"},"
                         "{\"op\":\"lock.acquire\",\"name\":\"a\"}]}",
                         list_of("{\"op\":\"queue.get_task\",\"queue\":\"q\",\"id\":\"1\"}", 9), lease),
                     OUTCOME_OK);
    SAYS("\"succeeded\":true");
}

static void a_transaction_that_cannot_revoke_a_lease_completely_changes_nothing(void **state)
{
    (void)state;
    unsigned long long lease = new_lease("{}");
    for (unsigned i = 0; i < 9900; i++)
        run("lock.acquire", "{\"name\":\"l%u\",\"lease\":\"L%llx\",\"meta\":\"%.*s\"}", i, lease, 4000,
            filler);
    limit = (struct usage){.allocated = 96UL * MIB, .written = 96UL * MIB, .read = 200UL * MIB};
    assert_int_not_equal(run("txn", "{\"then\":[{\"op\":\"lease.revoke\",\"id\":\"L%llx\"}]}", lease),
                         OUTCOME_OK);
    assert_int_equal(run("lease.get", "{\"id\":\"L%llx\"}", lease), OUTCOME_OK);
}

static void locks_with_large_metadata_are_released_over_several_entries(void **state)
{
    (void)state;
    enum { LOCKS = 9900, KEYS = 100 };
    unsigned long long lease = new_lease("{}");
    for (unsigned i = 0; i < KEYS; i++) run("kv.put", "{\"key\":\"k%u\",\"lease\":\"L%llx\"}", i, lease);
    for (unsigned i = 0; i < LOCKS; i++)
        run("lock.acquire", "{\"name\":\"l%u\",\"lease\":\"L%llx\",\"meta\":\"%.*s\"}", i, lease, 4000,
            filler);
    unsigned long long last_token = world->index;
    run("election.campaign", "{\"name\":\"e\",\"candidate\":\"c\",\"lease\":\"L%llx\"}", lease);
    run("lease.revoke", "{\"id\":\"L%llx\"}", lease);
    assert_int_equal(run("lock.check", "{\"name\":\"l9899\",\"token\":%llu}", last_token), OUTCOME_FENCED);
    assert_int_equal(run("election.check", "{\"name\":\"e\",\"token\":%llu}", last_token + 1),
                     OUTCOME_FENCED);
    assert_int_equal(run("lock.transfer", "{\"name\":\"l9899\",\"token\":%llu,\"to\":\"x\"}", last_token),
                     OUTCOME_STALE_TOKEN);
    assert_int_equal(run("election.proclaim", "{\"name\":\"e\",\"token\":%llu,\"value\":1}", last_token + 1),
                     OUTCOME_NOT_LEADER);
    assert_int_equal(coord_world_guarded(world, NULL, "l9899", last_token, "kv.put", "{\"key\":\"fenced\"}"),
                     OUTCOME_FENCED);
    for (bool keys_remain = true; keys_remain; keys_remain = !coord_world_says(world, "\"count\":0")) {
        run("pulse", "{}");
        run("kv.list", "{\"count_only\":true}");
        assert_true(coord_world_says(world, "\"count\":100") || coord_world_says(world, "\"count\":0"));
    }
    finish_work();
    assert_int_equal(run("lock.acquire", "{\"name\":\"l%d\"}", LOCKS - 1), OUTCOME_CREATED);
}

static void a_lone_task_of_a_lease_that_ends_slowly_gets_no_extra_attempt(void **state)
{
    (void)state;
    run("queue.put", "{\"queue\":\"q\",\"max_attempts\":2,\"max_losses\":9}");
    run("queue.enqueue", "{\"queue\":\"q\"}");
    for (unsigned attempt = 1; attempt <= 2; attempt++) {
        unsigned long long lease = new_lease("{}");
        assert_int_equal(run("queue.claim", "{\"queue\":\"q\",\"lease\":\"L%llx\"}", lease), OUTCOME_OK);
        for (unsigned i = 0; attempt == 2 && i < 2000; i++)
            run("lock.acquire", "{\"name\":\"%u\",\"lease\":\"L%llx\",\"meta\":\"%.*s\"}", i, lease, 4000,
                filler);
        expire(lease);
        assert_true(attempt == 1 || coord_has_deferred(world->rows));
        world->time_ms += 60000; /* The task's backoff ends. */
        finish_work();
    }
    expect_count("q", "dead", 1);
}

static void the_most_small_locks_still_end_in_one_entry(void **state)
{
    (void)state;
    unsigned long long lease = new_lease("{}");
    for (unsigned i = 0; i < LEASE_HOLDS_MAX; i++)
        run("lock.acquire", "{\"name\":\"jobs/nightly/%u\",\"lease\":\"L%llx\",\"owner\":\"host-17\"}", i,
            lease);
    run("lease.revoke", "{\"id\":\"L%llx\"}", lease);
    assert_false(coord_has_deferred(world->rows));
}

/* --- deleting large tasks --- */

static void expect_no_contents(void)
{
    struct key from = key_of(KEY_TASK_BODY);
    struct slice key, value;
    finish_work();
    assert_false(rows_seek(world->rows, key_slice(&from), &key, &value));
}

static void a_purge_in_a_transaction_deletes_the_payloads_later(void **state)
{
    (void)state;
    enqueue_large("");
    assert_int_equal(run("txn", "{\"then\":[{\"op\":\"queue.purge\",\"queue\":\"q\"}]}"), OUTCOME_OK);
    SAYS("\"purged\":80");
    expect_no_contents();
}

static void deleting_a_queue_deletes_the_payloads_later(void **state)
{
    (void)state;
    enqueue_large("");
    assert_int_equal(run("queue.delete", "{\"queue\":\"q\",\"force\":true}"), OUTCOME_OK);
    expect_no_contents();
}

static void the_children_of_a_failed_task_are_cancelled_and_swept_in_parts(void **state)
{
    (void)state;
    run("queue.put", "{\"queue\":\"q\",\"retain_cancelled\":\"1m\"}");
    run("queue.enqueue", "{\"queue\":\"q\"}");
    enqueue_large("\"after\":[\"1\"],");
    run("queue.cancel", "{\"queue\":\"q\",\"id\":\"1\"}");
    finish_work();
    expect_count("q", "cancelled", TASKS + 1);
    for (int i = 0; i < TASKS; i++, finish_work()) world->time_ms += 1000;
    expect_no_contents();
}

/* --- requests that are too large to be atomic --- */

static void a_batch_that_replaces_too_much_changes_nothing(void **state)
{
    (void)state;
    enqueue_large("\"key\":\"k%u\",");
    uint64_t digest = rows_digest(world->rows);
    /* The rollback reads and writes again what was replaced. */
    limit.written = 40UL * MIB;
    limit.read = 128UL * MIB;
    const char *tasks = list_of("{\"key\":\"k%u\",\"duplicate\":\"replace\"}", TASKS);
    assert_int_equal(run("queue.enqueue_many", "{\"queue\":\"q\",\"tasks\":[%s]}", tasks),
                     OUTCOME_BUDGET_EXCEEDED);
    assert_true(rows_digest(world->rows) == digest);
    tasks = list_of("{\"key\":\"k%u\",\"duplicate\":\"replace\"}", 16);
    assert_int_equal(run("queue.enqueue_many", "{\"queue\":\"q\",\"tasks\":[%s]}", tasks), OUTCOME_OK);
}

static void a_transaction_that_reads_too_much_is_rejected(void **state)
{
    (void)state;
    enqueue_large("");
    const char *reads = list_of("{\"op\":\"queue.get_task\",\"queue\":\"q\",\"id\":\"%u\"}", TASKS);
    assert_int_equal(run("txn", "{\"if\":[%s]}", reads), OUTCOME_BUDGET_EXCEEDED);
}

static void a_range_of_many_long_keys_is_not_deleted_in_one_entry(void **state)
{
    (void)state;
    struct apply apply;
    struct kv_version made;
    apply_begin(&apply, world->rows, &world->arena, ++world->index, 1, world->time_ms);
    for (unsigned i = 0; i <= KV_DELETE_KEY_BYTES_MAX / KV_KEY_MAX; i++)
        kv_write(&apply, arena_printf(&world->arena, "%0*u", KV_KEY_MAX, i), NULL, SLICE("v"), 0, &made);
    apply_begin(&apply, world->rows, &world->arena, ++world->index, 1, world->time_ms);
    kv_delete_prefix(&apply, &(struct kv_delete_prefix_args){.prefix = SLICE("0"), .bulk = true});
    assert_null(apply.events.first);
    assert_int_equal(apply.unfinished, apply.index);
}

/* --- scans --- */

static void scans_of_large_members_keep_no_copies(void **state)
{
    (void)state;
    enum { MEMBERS = 3000 };
    char tags[32 * 260];
    snprintf(tags, sizeof tags, "%s", list_of("\"%0255u\"", 32));
    for (unsigned i = 0; i < MEMBERS; i++)
        run("group.join",
            "{\"group\":\"g\",\"id\":\"m%u\",\"ttl\":\"1h\",\"weight\":0,\"tags\":[%s],\"meta\":\"%.*s\"}", i,
            tags, 4000, filler);
    limit.allocated = 8UL * MIB;
    limit.read = 80UL * MIB;
    assert_int_equal(run("group.broadcast", "{\"group\":\"g\",\"name\":\"n\"}"), OUTCOME_CREATED);
    assert_int_equal(run("group.nginx", "{\"group\":\"g\"}"), OUTCOME_OK);
    assert_int_equal(run("group.http_sd", "{\"group\":\"g\"}"), OUTCOME_OK);
    assert_int_equal(run("group.members", "{\"group\":\"g\",\"tag\":\"none\"}"), OUTCOME_OK);
    SAYS("\"cursor\":\"m");
    run("group.put", "{\"group\":\"g\",\"shards\":16}");
    world->time_ms += 30000;
    run("due", "{}");
}

static void a_list_of_tasks_with_large_rows_ends_its_page_early(void **state)
{
    (void)state;
    enum { CLAIMED = 9000 };
    level_begin(world->rows, 10);
    run("queue.put", "{\"queue\":\"q\",\"group_concurrency\":0}");
    for (unsigned i = 1; i <= CLAIMED; i++) {
        run("queue.enqueue", "{\"queue\":\"q\",\"group\":\"g\"}");
        run("queue.claim", "{\"queue\":\"q\"}");
        run("queue.progress", "{\"queue\":\"q\",\"id\":\"%u\",\"token\":%llu,\"progress\":\"%.*s\"}", i,
            (unsigned long long)world->index, 4000, filler);
    }
    run("cluster.raise", "{\"level\":11}"); /* A filter by group scans until the tasks are indexed. */
    const char *const orders[] = {"\"state\":\"claimed\"", "\"order\":\"newest\"", "\"order\":\"oldest\""};
    for (size_t i = 0; i < sizeof orders / sizeof *orders; i++) {
        run("queue.list_tasks", "{\"queue\":\"q\",\"group\":\"none\",%s}", orders[i]);
        SAYS("\"cursor\":\"");
    }
    run("queue.purge", "{\"queue\":\"q\",\"state\":\"claimed\",\"group\":\"none\"}");
    SAYS("\"more\":true");
    run("queue.cancel_many", "{\"queue\":\"q\",\"group\":\"none\"}");
    SAYS("\"more\":true");
    while (coord_has_deferred(world->rows)) run("pulse", "{}");
    for (size_t i = 0; i < sizeof orders / sizeof *orders; i++) {
        run("queue.list_tasks", "{\"queue\":\"q\",\"group\":\"g\",\"error\":\"none\",%s}", orders[i]);
        SAYS("\"cursor\":\"");
    }
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, set_up, coord_world_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(a_dead_workers_tasks_are_copied_over_several_entries),
        CASE(level_5_copies_them_in_one_entry_without_keeping_them_in_the_arena),
        CASE(tasks_whose_deadlines_pass_together_are_copied_over_several_entries),
        CASE(tasks_that_fail_in_one_request_stay_until_they_are_copied),
        CASE(a_task_that_is_redriven_before_its_copy_is_made_gets_none),
        CASE(an_ending_lease_cannot_be_used_and_has_run_its_actions),
        CASE(a_transaction_revokes_a_lease_completely),
        CASE(a_transaction_that_cannot_revoke_a_lease_completely_changes_nothing),
        CASE(locks_with_large_metadata_are_released_over_several_entries),
        CASE(a_lone_task_of_a_lease_that_ends_slowly_gets_no_extra_attempt),
        CASE(the_most_small_locks_still_end_in_one_entry),
        CASE(a_purge_in_a_transaction_deletes_the_payloads_later),
        CASE(deleting_a_queue_deletes_the_payloads_later),
        CASE(the_children_of_a_failed_task_are_cancelled_and_swept_in_parts),
        CASE(a_batch_that_replaces_too_much_changes_nothing),
        CASE(a_transaction_that_reads_too_much_is_rejected),
        CASE(a_range_of_many_long_keys_is_not_deleted_in_one_entry),
        CASE(scans_of_large_members_keep_no_copies),
        CASE(a_list_of_tasks_with_large_rows_ends_its_page_early),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
