// links: node_fake support
/* Fair queuing, admission control and the time budget of reads, with a clock that the tests control. */
#include "api/call/release.h"
#include "base/resource.h"
#include "coord/codec/record_bounds.h"
#include "coord/grant/grant.h"
#include "coord/primitive/kv/kv.h"
#include "coord/txn/txn.h"
#include "tests/unit/node/leader_world.h"

enum { AMPLE_MS = 20 * TURN_MS, MANY = 400, EXPENSIVE_US = 20000 };

static uint64_t clock_us, step_us; /* Each reading advances the clock by step_us. */

static uint64_t work_us(void)
{
    return clock_us += step_us;
}

static int set_up(void **state)
{
    open_world(state);
    fake.clock.work_us = work_us;
    return 0;
}

/* --- the fair queue --- */

static void drain(struct fair_queue *queue)
{
    while (fair_take(queue)) continue;
    fair_free(queue);
}

static void flows_get_equal_time_whatever_their_items_cost(void **state)
{
    static struct fair_item cheap[MANY], expensive[MANY];
    struct fair_queue queue = {0};
    size_t cheap_count = 0, expensive_count = 0;
    (void)state;
    for (size_t i = 0; i < MANY; i++) expensive[i].cost_us = 1000, fair_add(&queue, 1, &expensive[i]);
    for (size_t i = 0; i < MANY; i++) cheap[i].cost_us = 100, fair_add(&queue, 2, &cheap[i]);
    while (cheap_count < MANY) {
        const struct fair_item *item = fair_take(&queue);
        assert_ptr_equal(item, item->cost_us == 100 ? &cheap[cheap_count++] : &expensive[expensive_count++]);
    }
    assert_in_range(expensive_count, MANY / 10 - 1, MANY / 10);
    drain(&queue);
}

static void only_measured_work_makes_an_excess_and_the_largest_flow_loses_it(void **state)
{
    static struct fair_item items[MANY];
    struct fair_item modest = {.cost_us = 1000}, vital = {.cost_us = 5000, .vital = true};
    struct fair_queue queue = {0};
    (void)state;
    for (size_t i = 0; i < MANY; i++) items[i].cost_us = 1000, fair_add(&queue, 1, &items[i]);
    fair_measured(&queue, fair_take(&queue), 10 * (uint64_t)FAIR_BACKLOG_US); /* The process was paused. */
    assert_false(fair_has_excess(&queue));
    for (size_t i = 0; i < 9; i++) fair_measured(&queue, fair_take(&queue), EXPENSIVE_US);
    assert_false(fair_has_excess(&queue)); /* The node has not been busy for long. */
    for (size_t i = 0; i < 50; i++) fair_measured(&queue, fair_take(&queue), EXPENSIVE_US);
    fair_add(&queue, 2, &modest);
    fair_add(&queue, 3, &vital);
    assert_ptr_equal(fair_victim(&queue), &items[MANY - 1]);
    while (fair_has_excess(&queue)) fair_remove(&queue, fair_victim(&queue));
    assert_in_range(queue.count, 40, FAIR_BACKLOG_US / EXPENSIVE_US);
    assert_true(modest.flow && vital.flow);
    while (fair_victim(&queue)) fair_remove(&queue, fair_victim(&queue));
    assert_ptr_equal(fair_take(&queue), &vital);
    for (size_t i = 0; i < MANY; i++) fair_add(&queue, 1, &items[i]);
    assert_false(fair_has_excess(&queue)); /* A new burst is judged by its own measurements. */
    drain(&queue);
}

static void a_later_part_does_not_count_as_a_whole_request(void **state)
{
    struct fair_item first = {.cost_us = 1000}, parts[20];
    struct fair_queue queue = {0};
    (void)state;
    fair_add(&queue, 1, &first);
    for (size_t i = 0; i < 20; i++) {
        parts[i] = (struct fair_item){.cost_us = 1000, .continues = true};
        fair_add(&queue, 1, &parts[i]);
    }
    for (size_t i = 0; i < 1000; i++) fair_measured(&queue, i % 100 ? parts : &first, 1000);
    assert_false(fair_has_excess(&queue));
    drain(&queue);
}

/* --- admission --- */

static struct ticket tickets[10000];

/* Requests admission for the command `count` times, and returns how many are admitted immediately. */
static size_t request_many(struct call *call, size_t first, size_t count)
{
    size_t admitted = 0;
    for (size_t i = first; i < first + count; i++)
        admitted += admission_request(&world.leader, &tickets[i], call);
    return admitted;
}

static void end_all(size_t count)
{
    for (size_t i = 0; i < count; i++) admission_end(&world.leader, &tickets[i]);
}

static void put_keys(size_t count)
{
    const struct operation *put = operation_by_name(SLICE("kv.put"));
    for (size_t i = 0; i < count; i++) {
        struct apply apply;
        char words[48];
        snprintf(words, sizeof words, "key=a/%zu value=x", i);
        apply_begin(&apply, world.leader.rows, &world.arena, 1, 1, 1);
        put->apply(&apply, words_args(&world.arena, put, words));
    }
}

static void a_small_command_over_many_keys_enters_the_log_alone(void **state)
{
    (void)state;
    struct call *sweep = new_call(&world.leader, "kv.delete_prefix", "prefix=a/");
    assert_int_equal(request_many(sweep, 0, 50), 50);
    end_all(50);
    put_keys(6000);
    assert_int_equal(request_many(sweep, 0, 50), 1);
    assert_int_equal(request_many(new_call(&world.leader, "kv.put", "key=b value=x"), 50, 1), 1);
    assert_null(admission_next(&world.leader));
    admission_measured(&world.leader, &tickets[0], 2 * (uint64_t)EXPENSIVE_US);
    admission_end(&world.leader, &tickets[0]);
    assert_ptr_equal(admission_next(&world.leader), &tickets[1]);
    assert_null(admission_next(&world.leader));
    end_all(51);
}

static struct call *largest_put(void)
{
    struct call *call = new_call(&world.leader, "kv.put", "key=a value=x");
    call->request.size = call->request.large = (size_t)1536 * 1024;
    return call;
}

static void the_largest_commands_overlap_only_after_they_have_proved_cheap(void **state)
{
    (void)state;
    struct call *put = largest_put();
    assert_int_equal(request_many(put, 0, 9), 1);
    for (size_t i = 0; i < 3; i++) admission_measured(&world.leader, &tickets[0], 1000);
    end_all(9);
    assert_int_equal(request_many(put, 0, 9), 2);
    end_all(9);
}

/* Returns how long the second of two large commands waits after the first one was applied. */
static uint64_t rest_after(uint64_t commit_ms, uint64_t apply_ms)
{
    struct node *node = &world.leader;
    node->now_ms += ADMISSION_WAIT_MS;
    assert_int_equal(request_many(largest_put(), 0, 2), 1);
    node->now_ms += commit_ms;
    admission_measured(node, &tickets[0], apply_ms * 1000);
    end_all(1);
    uint64_t applied_ms = node->now_ms += apply_ms;
    assert_int_equal(request_many(new_call(node, "kv.put", "key=b value=x"), 2, 1), 1);
    if (!admission_has_next(node)) node->now_ms = admission_next_ms(node);
    assert_null(admission_excess(node));
    assert_ptr_equal(admission_next(node), &tickets[1]);
    end_all(3);
    return node->now_ms - applied_ms;
}

static void heavy_commands_pause_if_they_make_the_cluster_slow(void **state)
{
    (void)state;
    assert_int_equal(rest_after(50, 100), 0);
    assert_int_equal(rest_after(500, 100), 400);
    assert_int_equal(rest_after(1500, 500), 1000);
    assert_int_equal(rest_after(1500, 1), 8); /* The disk or the network is slow. */
}

static void a_burst_of_cheap_commands_speeds_up_and_loses_none(void **state)
{
    enum { COUNT = sizeof tickets / sizeof *tickets };
    size_t admitted = request_many(new_call(&world.leader, "kv.put", "key=b value=x"), 0, COUNT), commits = 0;
    (void)state;
    assert_in_range(admitted, 64, 100);
    for (size_t applied = 0; applied < COUNT; commits++) {
        for (; applied < admitted; applied++) {
            admission_measured(&world.leader, &tickets[applied], 20);
            admission_end(&world.leader, &tickets[applied]);
        }
        while (admission_next(&world.leader)) admitted++;
        assert_null(admission_excess(&world.leader));
    }
    assert_in_range(commits, 1, 12);
}

static void a_slow_link_limits_large_commands_and_lets_small_ones_pass(void **state)
{
    struct node *node = &world.leader;
    struct call *put = new_call(node, "kv.put", "key=a value=x");
    (void)state;
    put->request.size = put->request.large = 100000;
    admission_set_link(node, 250000);
    assert_int_equal(request_many(put, 0, 20), 3);
    assert_int_equal(request_many(new_call(node, "kv.put", "key=b value=x"), 20, 1), 1);
    assert_null(admission_excess(node));
    end_all(1);
    assert_ptr_equal(admission_next(node), &tickets[3]);
    assert_null(admission_next(node));
    end_all(21);
}

enum { VALUE_BYTES = 100000, POOL_BYTES = 10 * VALUE_BYTES };

/* Returns a write with a large response. Its pool is full. */
static struct call *write_without_memory(struct node *node)
{
    struct call *call = new_call(node, "kv.delete", "key=a prev=true");
    struct slice value = slice_of(arena_alloc(&world.arena, VALUE_BYTES), VALUE_BYTES);
    struct apply apply;
    apply_begin(&apply, node->rows, &world.arena, 1, 1, 1);
    kv_operation(KV_OP_PUT)->apply(&apply, &(struct kv_put_args){.key = SLICE("a"), .value = value});
    call->pool = pool_new(POOL_BYTES, POOL_BYTES);
    pool_resize(call->pool, NULL, 0, POOL_BYTES);
    return call;
}

static void a_write_that_has_waited_too_long_for_memory_counts_as_backlog(void **state)
{
    struct node *node = &world.leader;
    struct call *call = write_without_memory(node);
    (void)state;
    proposals_add_call(node, call);
    node->now_ms += 2 * (uint64_t)ADMISSION_WAIT_MS;
    proposals_send(node);
    assert_int_equal(call->response.outcome, OUTCOME_OVERLOADED);
    assert_int_equal(resource_table[call->response.resource].metric, REFUSED_BACKLOG);
    pool_free(call->pool);
}

static void a_write_waits_for_the_memory_for_its_response(void **state)
{
    struct node *node = &world.leader;
    struct call *call = write_without_memory(node);
    (void)state;
    assert_int_equal(request_many(call, 0, 2), 0);
    assert_int_equal(request_many(new_call(node, "kv.delete", "key=b"), 2, 1), 1);
    assert_null(admission_next(node));
    pool_resize(call->pool, NULL, POOL_BYTES, POOL_BYTES - 3 * VALUE_BYTES);
    node->now_ms = admission_next_ms(node);
    assert_ptr_equal(admission_next(node), &tickets[0]);
    assert_null(admission_excess(node));
    node->now_ms += ADMISSION_WAIT_MS;
    assert_null(admission_next(node));
    assert_ptr_equal(admission_excess(node), &tickets[1]);
    end_all(3);
    assert_int_equal(admission_next_ms(node), UINT64_MAX);
    pool_free(call->pool);
}

/* Every string among the arguments is the name of a new object. */
static void name_object(struct call *call, const struct operation *operation, size_t number)
{
    struct slice name = arena_printf(&world.arena, "object-%zu", number);
    *call = (struct call){
        .work = {.operation = operation, .args = record_with_defaults(operation->args, &world.arena)}};
    for (size_t i = 0; i < operation->args->field_count; i++) {
        const struct field *field = &operation->args->fields[i];
        if (field->type == FIELD_NAME || field->type == FIELD_TEXT || field->type == FIELD_BYTES)
            memcpy((char *)call->work.args + field->offset, &name, sizeof name);
    }
}

static void check_burst(const struct operation *operation)
{
    enum { COUNT = 600, FLUSH_MS = 10, FLUSHES_MAX = 3, APPLY_US = 50 };
    struct call *calls = arena_alloc(&world.arena, COUNT * sizeof *calls);
    size_t admitted = 0, flushes = 0;
    for (size_t i = 0; i < COUNT; i++) {
        name_object(&calls[i], operation, i);
        admitted += request_many(&calls[i], i, 1);
    }
    for (size_t applied = 0; applied < COUNT; flushes++) {
        if (flushes == FLUSHES_MAX) fail_msg("%s: only %zu commands were applied", operation->name, applied);
        world.leader.now_ms += FLUSH_MS;
        for (; applied < admitted; applied++) {
            admission_measured(&world.leader, &tickets[applied], APPLY_US);
            admission_end(&world.leader, &tickets[applied]);
        }
        while (admission_next(&world.leader)) admitted++;
        assert_null(admission_excess(&world.leader));
    }
}

static void a_burst_of_any_command_on_distinct_objects_shares_its_flushes(void **state)
{
    (void)state;
    for (const struct primitive *const *primitive = primitives; *primitive; primitive++)
        for (size_t i = 0; i < (*primitive)->operation_count; i++) {
            const struct operation *operation = &(*primitive)->operations[i];
            if (operation->kind == OPERATION_COMMAND && operation->may) check_burst(operation);
        }
}

static void a_release_overtakes_the_writes_of_its_client_and_is_never_rejected(void **state)
{
    (void)state;
    size_t admitted = request_many(new_call(&world.leader, "kv.put", "key=b value=x"), 0, MANY);
    assert_int_equal(request_many(new_call(&world.leader, "lock.release", "name=a token=1"), MANY, 2), 0);
    end_all(2);
    const struct ticket *first = admission_next(&world.leader), *second = admission_next(&world.leader);
    assert_true(first == &tickets[MANY] || second == &tickets[MANY]);
    world.leader.now_ms += ADMISSION_WAIT_MS;
    size_t rejected = 0;
    for (struct ticket *ticket; (ticket = admission_excess(&world.leader)); rejected++)
        admission_end(&world.leader, ticket);
    assert_int_equal(rejected, MANY - admitted - 1);
    assert_ptr_equal(admission_take_any(&world.leader), &tickets[MANY + 1]);
    end_all(MANY + 2);
}

static void every_grant_can_be_released_under_overload(void **state)
{
    (void)state;
    for (const struct primitive *const *primitive = primitives; *primitive; primitive++)
        for (size_t i = 0; i < (*primitive)->operation_count; i++) {
            const struct operation *operation = &(*primitive)->operations[i];
            if (grant_has_undo(operation))
                assert_true(command_releases(operation_by_code(operation->grant->undo), NULL));
        }
    struct operation_item items[] = {{operation_by_name(SLICE("kv.get")), NULL},
                                     {operation_by_name(SLICE("kv.delete")), NULL},
                                     {operation_by_name(SLICE("kv.put")), NULL}};
    for (size_t count = 1; count <= 3; count++)
        assert_int_equal(command_releases(operation_txn, &(struct txn_args){.then = {items, count}}),
                         count == 2);
}

/* --- reads and renewals --- */

static struct call *send_batch(uint64_t lease, size_t bytes)
{
    char arguments[32];
    snprintf(arguments, sizeof arguments, "id=L%llx", (unsigned long long)lease);
    struct call *call = new_call(&world.leader, "lease.renew", arguments);
    call->request.size = bytes;
    fake_node_add_question(&world.leader, call);
    return call;
}

static struct call *send_renewal(uint64_t lease)
{
    return send_batch(lease, 0);
}

static uint64_t create_lease(void)
{
    const struct operation *create = operation_by_name(SLICE("lease.create"));
    return commit(create, words_args(&world.arena, create, "ttl=1m"));
}

static void slow_reads_take_turns_and_those_of_departed_clients_never_run(void **state)
{
    struct call *reads[4];
    uint64_t lease = create_lease();
    (void)state;
    step_us = READS_BUDGET_US;
    for (size_t i = 0; i < 4; i++)
        fake_node_add_question(&world.leader, reads[i] = new_call(&world.leader, "lock.list", ""));
    const struct call *renewal = send_renewal(lease);
    for (uint64_t ms = 0; ms < AMPLE_MS && !renewal->response.outcome; ms += TURN_MS) run_connected(TURN_MS);
    assert_int_equal(renewal->response.outcome, OUTCOME_OK);
    assert_int_equal(reads[0]->response.outcome, OUTCOME_OK);
    assert_int_equal(reads[1]->response.outcome, 0);
    reads[1]->abandoned = true;
    turn();
    assert_int_equal(reads[1]->response.outcome, OUTCOME_OVERLOADED);
    assert_int_equal(reads[2]->response.outcome, OUTCOME_OK);
    assert_int_equal(reads[3]->response.outcome, 0);
}

static struct call *add_confirmed_read(void)
{
    struct call *read = new_call(&world.leader, "lock.list", "");
    reads_add(&world.leader, read, true);
    return read;
}

static void after_a_long_turn_reads_wait_for_the_renewals_that_it_delayed(void **state)
{
    const struct call *renewal = send_renewal(create_lease()), *read = add_confirmed_read();
    (void)state;
    step_us = 0;
    world.busy_ms = PAUSE_MS_MAX;
    turn();
    world.busy_ms = 0;
    for (uint64_t ms = 0; ms < AMPLE_MS && !renewal->response.outcome; ms += TURN_MS) run_connected(TURN_MS);
    assert_int_equal(renewal->response.outcome, OUTCOME_OK);
    assert_int_equal(read->response.outcome, 0);
    turn();
    assert_int_equal(read->response.outcome, OUTCOME_OK);
}

static void reads_continue_if_all_turns_are_long_and_renewals_stall(void **state)
{
    const struct call *renewal = send_renewal(create_lease()), *read = add_confirmed_read();
    (void)state;
    step_us = 0;
    world.busy_ms = LONG_TURN_MS;
    run_delayed(LONG_TURN_MS + TURN_MS);
    assert_int_equal(renewal->response.outcome, 0);
    assert_int_equal(read->response.outcome, OUTCOME_OK);
}

/* Begins the read rounds, commits an entry and confirms the rounds, without applying anything. */
static void commit_unapplied(const struct operation *operation, const void *args)
{
    uint64_t index = node_propose(&world.leader, operation, args, 0, 0);
    fake_node_send_questions(&world.leader);
    for (int i = 0; i < 4; i++) net_turn(world.net, world.leader.identity.node), net_deliver_all(world.net);
    assert_true(raft_committed(world.leader.raft) >= index);
    fake_node_serve_questions(&world.leader);
}

static void a_renewal_waits_for_a_committed_revocation(void **state)
{
    char words[48];
    uint64_t lease = create_lease();
    (void)state;
    snprintf(words, sizeof words, "id=L%llx", (unsigned long long)lease);
    commit_unapplied(operation_lease_revoke, words_args(&world.arena, operation_lease_revoke, words));
    const struct call *renewal = send_renewal(lease);
    commit_unapplied(operation_deferred, &(struct deferred_args){0});
    assert_int_equal(renewal->response.outcome, 0);
    run_connected(AMPLE_MS);
    assert_int_equal(renewal->response.outcome, OUTCOME_LEASE_OVER);
}

static void a_renewal_does_not_wait_for_entries_after_its_round(void **state)
{
    const struct call *renewal = send_renewal(create_lease());
    (void)state;
    commit_unapplied(operation_deferred, &(struct deferred_args){0});
    assert_true(world.leader.apply.index < raft_committed(world.leader.raft));
    assert_int_equal(renewal->response.outcome, OUTCOME_OK);
}

/* The last batch arrives just before its lease is due, and is still waiting when the expiry is confirmed. */
static void batches_take_turns_and_their_leases_do_not_expire_meanwhile(void **state)
{
    uint64_t other = create_lease(), due = create_lease();
    struct call *batches[CALLS_MAX - 1];
    (void)state;
    step_us = BATCH_BUDGET_US;
    world.leader.saved_ms = lease_clock_next_ms(world.leader.leases) - TURN_MS;
    lease_clock_renew(world.leader.leases, other, world.leader.saved_ms);
    world.leader.now_ms = world.leader.saved_ms = lease_clock_next_ms(world.leader.leases) - TURN_MS;
    for (size_t i = 0; i < CALLS_MAX - 1; i++)
        batches[i] = send_batch(i == CALLS_MAX - 2 ? due : other, BATCH_BYTES_MIN);
    const struct call *single = send_renewal(other);
    for (uint64_t ms = 0; ms < AMPLE_MS && !single->response.outcome; ms += TURN_MS) run_connected(TURN_MS);
    assert_int_equal(single->response.outcome, OUTCOME_OK);
    assert_int_equal(batches[CALLS_MAX - 2]->response.outcome, 0);
    run_connected(AMPLE_MS);
    for (size_t i = 0; i < CALLS_MAX - 1; i++) assert_int_equal(batches[i]->response.outcome, OUTCOME_OK);
}

static size_t begun_count(void)
{
    size_t count = 0;
    CHAIN_EACH (at, &world.leader.request.questions.all, link) count += at->state == QUESTION_IN_ROUND;
    return count;
}

/* A batch that has begun holds a copy of its leases and notes, and delays the rounds of other renewals. */
static void only_a_few_large_batches_are_in_flight(void **state)
{
    uint64_t lease = create_lease();
    struct call *batches[CALLS_MAX];
    (void)state;
    step_us = 0;
    for (size_t i = 0; i < CALLS_MAX; i++) batches[i] = send_batch(lease, BATCH_WINDOW_BYTES / 2);
    fake_node_send_questions(&world.leader);
    fake_node_send_questions(&world.leader);
    assert_int_equal(begun_count(), 2);
    run_connected(AMPLE_MS);
    for (size_t i = 0; i < CALLS_MAX; i++) assert_int_equal(batches[i]->response.outcome, OUTCOME_OK);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, close_world)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(flows_get_equal_time_whatever_their_items_cost),
        cmocka_unit_test(only_measured_work_makes_an_excess_and_the_largest_flow_loses_it),
        cmocka_unit_test(a_later_part_does_not_count_as_a_whole_request),
        cmocka_unit_test(every_grant_can_be_released_under_overload),
        TEST(a_small_command_over_many_keys_enters_the_log_alone),
        TEST(the_largest_commands_overlap_only_after_they_have_proved_cheap),
        TEST(heavy_commands_pause_if_they_make_the_cluster_slow),
        TEST(a_burst_of_cheap_commands_speeds_up_and_loses_none),
        TEST(a_burst_of_any_command_on_distinct_objects_shares_its_flushes),
        TEST(a_slow_link_limits_large_commands_and_lets_small_ones_pass),
        TEST(a_write_waits_for_the_memory_for_its_response),
        TEST(a_write_that_has_waited_too_long_for_memory_counts_as_backlog),
        TEST(a_release_overtakes_the_writes_of_its_client_and_is_never_rejected),
        TEST(slow_reads_take_turns_and_those_of_departed_clients_never_run),
        TEST(after_a_long_turn_reads_wait_for_the_renewals_that_it_delayed),
        TEST(reads_continue_if_all_turns_are_long_and_renewals_stall),
        TEST(batches_take_turns_and_their_leases_do_not_expire_meanwhile),
        TEST(only_a_few_large_batches_are_in_flight),
        TEST(a_renewal_waits_for_a_committed_revocation),
        TEST(a_renewal_does_not_wait_for_entries_after_its_round),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
