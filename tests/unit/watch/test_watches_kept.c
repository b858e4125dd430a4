// links: daemon support
/* Requests that wait for a change: kept, looked at when something touched what they read, answered once. */
#include "tests/unit/watch/watches_test.h"

/* --- requests that wait --- */

static struct call *question(struct world *world, const char *name, uint64_t since, uint64_t wait_ms)
{
    struct call *call = call_new();
    struct thing *args = arena_alloc(&call->arena, sizeof *args);
    args->name = slice_text(name);
    call->request.operation = call->work.operation = &operations[0];
    call->work.args = args;
    call->work.arrived_ms = world->view.now_ms;
    call->request.wait_ms = wait_ms;
    call->work.since_given = true;
    call->work.since = since;
    return call;
}

static bool run(struct world *world, struct call *call)
{
    struct apply apply;
    struct answer answer;
    apply_begin(&apply, world->rows, &world->arena, world->view.applied, 1, 5000);
    coord_query(&apply, call->work.operation, call->work.args);
    bool kept = watches_keep(world->watches, call, &apply, &answer);
    if (!kept) pending_reply(world->pending, call, &answer, world->view.applied);
    arena_reset(&world->arena);
    return kept;
}

static void a_request_waits_for_a_change(void **state)
{
    struct world *world = *state;
    uint64_t revision = one(world, "a", 1);
    struct call *call = question(world, "a", revision, 60000),
                *absent = question(world, "b", revision, 60000);
    assert_true(run(world, call) && run(world, absent));
    one(world, "c", 2);
    turn(world);
    assert_int_equal(delivered_count, 0);
    assert_int_equal(watches_counts(world->watches).kept, 2);
    one(world, "a", 3);
    turn(world);
    assert_int_equal(delivered_count, 1);
    assert_ptr_equal(delivered[0], call);
    assert_int_equal(call->response.outcome, OUTCOME_OK);
    assert_int_equal(((const struct thing *)call->response.result)->number, 3);
    one(world, "b", 4);
    turn(world);
    assert_int_equal(absent->response.outcome, OUTCOME_OK);
    assert_int_equal(watches_counts(world->watches).kept, 0);
}

/* With a stale read this node may not have applied what the client saw elsewhere. */
static void what_was_seen_is_no_change_when_it_comes_here(void **state)
{
    struct world *world = *state;
    uint64_t revision = one(world, "a", 1);
    struct call *call = question(world, "a", revision + 1, 60000);
    assert_false(run(world, call)); /* but what else is ahead was seen in another cluster */
    deliver(world);
    call = question(world, "a", revision + 1, 60000);
    call->request.stale = true;
    assert_true(run(world, call));
    assert_int_equal(one(world, "a", 2), revision + 1);
    turn(world);
    assert_int_equal(delivered_count, 1);
    one(world, "a", 3);
    turn(world);
    assert_int_equal(delivered_count, 2);
}

static void a_request_that_is_late_does_not_wait(void **state)
{
    struct world *world = *state;
    one(world, "a", 1);
    one(world, "b", 1);
    struct call *call = question(world, "a", 0, 60000), *absent = question(world, "x", 0, 60000);
    assert_false(run(world, call));
    assert_true(run(world, absent)); /* the history tells that nothing of it changed */
    deliver(world);
    assert_int_equal(call->response.outcome, OUTCOME_OK);
}

static void write_elsewhere(struct world *world)
{
    for (unsigned i = 0; i < 1000; i++) one(world, "b", i);
}

static void unrelated_writes_do_not_end_a_wait(void **state)
{
    struct world *world = *state;
    write_elsewhere(world);
    struct call *call = question(world, "x", 1, 500);
    assert_true(run(world, call));
    turn(world);
    assert_int_equal(call->work.unchanged_through, world->view.applied);
    struct call *second = question(world, "x", 1, 0); /* It has no time for a search, but needs none. */
    assert_false(run(world, second));
    assert_int_equal(second->response.outcome, OUTCOME_UNCHANGED);
    world->view.now_ms += 501;
    turn(world);
    assert_ptr_equal(watches_due(world->watches).first, call);
    write_elsewhere(world);
    assert_false(run(world, call));
    assert_int_equal(call->response.outcome, OUTCOME_UNCHANGED);
}

static void a_change_among_unrelated_writes_is_found(void **state)
{
    struct world *world = *state;
    write_elsewhere(world);
    begin(world);
    tell_large(world, "x", 1, KIND_GONE, 0);
    end(world);
    uint64_t change = world->view.applied, since[] = {change, 1, change - 1, change + 1, 2, change};
    write_elsewhere(world);
    for (size_t i = 0; i < sizeof since / sizeof *since; i++) {
        struct call *call = question(world, "x", since[i], 60000);
        run(world, call);
        turn(world);
        assert_int_equal(call->work.wait == CALL_AWAITS_CHANGE, since[i] >= change);
    }
    struct call *hasty = question(world, "x", 1, 0);
    assert_false(run(world, hasty));
    assert_int_not_equal(hasty->response.outcome, OUTCOME_UNCHANGED);
}

static void a_crowd_of_long_searches_is_limited_and_delays_no_change(void **state)
{
    struct world *world = *state;
    size_t kept = 0;
    for (int i = 0; i < 18; i++) write_elsewhere(world);
    struct call *first = question(world, "x", 1, 60000);
    assert_true(run(world, first));
    for (int i = 0; i < 300; i++)
        kept +=
            run(world, question(world, (const char *)arena_printf(&first->arena, "x%d", i).data, 1, 60000));
    assert_int_equal(kept, 255);
    one(world, "x", 1);
    turn(world);
    assert_int_equal(first->response.outcome, OUTCOME_OK);
}

/* As after a restore: the rows are those of now, and what clients saw later never was. */
static void begin_anew(struct world *world)
{
    apply_begin(&world->apply, world->rows, &world->arena, world->view.applied + 1000, 1, 5000);
    events_reset(&world->apply, world->apply.index);
    world->view.applied = world->apply.index;
    watches_see(world->watches, &world->view);
}

static void what_was_seen_in_a_lost_future_is_no_answer(void **state)
{
    struct world *world = *state;
    uint64_t revision = one(world, "a", 1), lost = revision + 1;
    for (int restores = 0; restores < 3; restores++) {
        begin_anew(world);
        struct call *waits = question(world, "a", lost, 60000), *asks = question(world, "a", lost, 0);
        assert_false(run(world, waits) || run(world, asks));
        deliver(world);
        assert_int_equal(waits->response.outcome, OUTCOME_OK);
        assert_int_equal(asks->response.outcome, OUTCOME_OK);
        assert_int_equal(((const struct thing *)waits->response.result)->revision, revision);
        assert_false(run(world, question(world, "b", lost, 60000)));
        assert_true(run(world, question(world, "a", revision, 60000)));
        assert_true(run(world, question(world, "a", world->view.applied, 60000)));
    }
}

static void the_history_may_be_trimmed_during_a_wait(void **state)
{
    struct world *world = *state;
    one(world, "a", 1);
    struct call *call = question(world, "a", one(world, "b", 1), 500);
    assert_true(run(world, call));
    for (int i = 0; i < 4; i++) {
        begin(world);
        tell_large(world, "b", 1, KIND_MADE, UINT64_C(64) << 20);
        end(world);
    }
    assert_true(events_floor(world->rows) > 2);
    world->view.now_ms += 501;
    turn(world);
    assert_ptr_equal(watches_due(world->watches).first, call);
    assert_false(run(world, call));
    deliver(world);
    assert_int_equal(call->response.outcome, OUTCOME_UNCHANGED);
}

static void without_a_wait_or_a_change_nothing_is_new(void **state)
{
    struct world *world = *state;
    uint64_t revision = one(world, "a", 1);
    struct call *call = question(world, "a", revision, 0);
    assert_false(run(world, call));
    deliver(world);
    assert_int_equal(call->response.outcome, OUTCOME_UNCHANGED);
    assert_int_equal(call->response.revision, revision);
}

static void at_the_end_of_the_wait_the_newest_state_is_looked_at(void **state)
{
    struct world *world = *state;
    uint64_t revision = one(world, "a", 1);
    struct call *call = question(world, "a", revision, 500);
    assert_true(run(world, call));
    assert_int_equal(watches_next_ms(world->watches), world->view.now_ms + 501);
    turn(world);
    assert_null(watches_due(world->watches).first);
    world->view.now_ms += 500;
    turn(world);
    assert_null(watches_due(world->watches).first);
    world->view.now_ms++;
    turn(world);
    assert_ptr_equal(watches_due(world->watches).first, call);
    assert_null(call->link.next);
    assert_true(call->work.wait_expired);
    assert_false(run(world, call));
    deliver(world);
    assert_int_equal(call->response.outcome, OUTCOME_UNCHANGED);
}

static void what_happens_elsewhere_is_no_change(void **state)
{
    struct world *world = *state;
    struct call *absent = question(world, "x", one(world, "a", 1), 500);
    assert_true(run(world, absent));
    for (unsigned i = 0; i < 1000; i++) one(world, "b", i);
    world->view.now_ms += 501;
    turn(world);
    assert_ptr_equal(watches_due(world->watches).first, absent);
    assert_false(run(world, absent));
    deliver(world);
    assert_int_equal(absent->response.outcome, OUTCOME_UNCHANGED);
}

static struct call *wait_until(struct world *world, const char *name, uint64_t number, uint64_t revision)
{
    struct call *call = question(world, name, 0, 60000);
    struct thing *args = call->work.args;
    args->number = number;
    args->revision = revision;
    call->request.operation = call->work.operation = &operations[3];
    call->work.since_given = false;
    return call;
}

static void a_condition_is_looked_at_whenever_its_object_changes(void **state)
{
    struct world *world = *state;
    struct call *call = wait_until(world, "a", 3, 0), *held = wait_until(world, "a", 1, 0);
    assert_true(run(world, call));
    one(world, "a", 1);
    assert_false(run(world, held));
    for (unsigned i = 0; i < 300; i++) {
        one(world, "a", 2);
        turn(world);
        assert_int_equal(watches_counts(world->watches).kept, 1);
    }
    assert_true(watches_next_ms(world->watches) > world->view.now_ms);
    one(world, "a", 3);
    turn(world);
    assert_int_equal(call->response.outcome, OUTCOME_OK);
    assert_int_equal(watches_counts(world->watches).kept, 0);
    assert_int_equal(delivered_count, 2);
}

static void a_condition_is_looked_at_when_its_revision_is_reached(void **state)
{
    struct world *world = *state;
    one(world, "a", 5);
    struct call *call = wait_until(world, "a", 9, 4);
    assert_true(run(world, call));
    one(world, "b", 1);
    turn(world);
    struct rows *rows = world->rows; /* the thing changes, and nothing tells */
    struct thing thing = {SLICE("a"), 9, 0};
    apply_begin(&world->apply, rows, &world->arena, 2, 1, 1);
    row_put(&world->apply, thing_key(&world->arena, thing.name), &thing_record, &thing);
    one(world, "b", 1);
    turn(world);
    assert_int_equal(delivered_count, 0);
    one(world, "b", 1);
    turn(world);
    assert_int_equal(delivered_count, 1);
    assert_int_equal(call->response.outcome, OUTCOME_OK);
}

static void many_that_wait_are_answered_in_bounded_turns(void **state)
{
    struct world *world = *state;
    enum { COUNT = 1000 };
    uint64_t revision = one(world, "a", 1);
    for (unsigned i = 0; i < COUNT; i++) assert_true(run(world, question(world, "a", revision, 60000)));
    one(world, "a", 2);
    turn(world);
    assert_in_range(delivered_count, 1, COUNT / 2);
    for (unsigned i = 0; i < 10; i++) turn(world);
    assert_int_equal(delivered_count, COUNT);
}
int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_request_waits_for_a_change),
        TEST(what_was_seen_is_no_change_when_it_comes_here),
        TEST(a_request_that_is_late_does_not_wait),
        TEST(unrelated_writes_do_not_end_a_wait),
        TEST(a_crowd_of_long_searches_is_limited_and_delays_no_change),
        TEST(a_change_among_unrelated_writes_is_found),
        TEST(what_was_seen_in_a_lost_future_is_no_answer),
        TEST(the_history_may_be_trimmed_during_a_wait),
        TEST(without_a_wait_or_a_change_nothing_is_new),
        TEST(at_the_end_of_the_wait_the_newest_state_is_looked_at),
        TEST(what_happens_elsewhere_is_no_change),
        TEST(a_condition_is_looked_at_whenever_its_object_changes),
        TEST(a_condition_is_looked_at_when_its_revision_is_reached),
        TEST(many_that_wait_are_answered_in_bounded_turns),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
