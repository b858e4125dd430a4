// links: daemon support
/* Calls of streams that hold something, and the commands that undo a grant nobody received. */
#include "coord/grant/offer.h"
#include "coord/primitive/lock/rows/lock_row.h"
#include "coordd/watch/held.h"
#include "tests/unit/bare_world.h"

#include <stdio.h>

static const struct answer *run(struct world *world, const struct operation *operation, const void *args)
{
    struct apply *apply = arena_alloc(&world->arena, sizeof *apply);
    world->index++;
    apply_begin(apply, world->rows, &world->arena, world->index, 1, 1000);
    coord_apply(apply, &(struct command){.operation = operation, .origin = world->origin, .args = args});
    for (const struct answer *answer = apply->answers.first; answer; answer = answer->link.next)
        if (answer->to_index == world->index) return answer;
    return NULL;
}

static struct call *call_of(struct world *world, const char *name, const char *line)
{
    struct call *call = call_new();
    call->request.operation = call->work.operation = operation_by_name(slice_text(name));
    call->work.args = words_args(&call->arena, call->work.operation, line);
    assert_non_null(call->work.args);
    (void)world;
    return call;
}

/* Done and answered, as pending would. */
static void answered(struct world *world, struct call *call)
{
    const struct answer *answer = run(world, call->work.operation, call->work.args);
    assert_non_null(answer);
    call->response.outcome = answer->outcome;
    call->response.shape = answer->shape;
    call->response.result =
        answer->shape ? record_copy(answer->shape, answer->data, &call->arena, NULL, NULL) : NULL;
}

static uint64_t holders(struct world *world, const char *name)
{
    struct apply apply;
    struct lock lock;
    apply_begin(&apply, world->rows, &world->arena, world->index, 1, 1000);
    lock_load(&lock, &apply, slice_text(name));
    return lock.row.holders;
}

static void undo(struct world *world, struct call *call)
{
    struct operation_item item = grant_undo(&call->arena, call->work.operation, call->response.result, 0);
    assert_int_equal(run(world, item.operation, item.args)->outcome, OUTCOME_OK);
}

static void assert_position(const struct record *result, const char *name, uint16_t position)
{
    const struct field *field = record_field(result, slice_text(name));
    assert_int_equal(position, field ? field->offset + 1 : 0);
}

static void every_grant_kind_matches_its_result(void **state)
{
    (void)state;
    size_t count = 0;
    for (size_t p = 0; primitives[p]; p++)
        for (size_t i = 0; i < primitives[p]->operation_count; i++) {
            const struct operation *operation = &primitives[p]->operations[i];
            const struct grant_kind *kind = operation->grant;
            if (!kind) continue;
            assert_position(operation->result, "token", kind->token);
            assert_position(operation->result, "lease", kind->lease);
            assert_position(operation->result, "expires_in_ms", kind->expires_in_ms);
            assert_position(operation->result, "max_hold_left_ms", kind->max_hold_left_ms);
            if (kind->undo) assert_int_equal(operation_by_code(kind->undo)->kind, OPERATION_COMMAND);
            count++;
        }
    assert_true(count >= 3);
}

static void a_grant_of_one_and_of_several_is_undone(void **state)
{
    struct world *world = *state;
    struct call *one = call_of(world, "lock.acquire", "name=a"),
                *several = call_of(world, "lock.acquire_many", "names=b,c");
    answered(world, one);
    answered(world, several);
    assert_int_equal(holders(world, "a") + holders(world, "b") + holders(world, "c"), 3);
    undo(world, several);
    assert_int_equal(holders(world, "a"), 1);
    assert_int_equal(holders(world, "b") + holders(world, "c"), 0);
    undo(world, one);
    assert_int_equal(holders(world, "a"), 0);
    call_free(one);
    call_free(several);
}

static void only_streams_that_hold_have_a_first_command(void **state)
{
    struct world *world = *state;
    struct call *plain = call_of(world, "lock.acquire", "name=a"),
                *watch = call_of(world, "watch", "prefix=/"),
                *hold = call_of(world, "lock.hold", "name=a owner=me");
    assert_false(held_prepare(plain));
    assert_false(held_prepare(watch));
    assert_null(plain->work.hold);
    assert_true(held_prepare(hold));
    assert_string_equal(hold->work.operation->name, "lock.take");
    answered(world, hold);
    assert_true(held_granted(hold));
    assert_string_equal(hold->work.operation->name, "lock.hold");
    call_free(plain);
    call_free(watch);
    call_free(hold);
}

static void a_refusal_is_the_streams(void **state)
{
    struct world *world = *state;
    struct call *one = call_of(world, "lock.acquire", "name=a"),
                *hold = call_of(world, "lock.hold", "name=a");
    answered(world, one);
    assert_true(held_prepare(hold));
    answered(world, hold);
    assert_int_equal(hold->response.outcome, OUTCOME_LOCK_HELD);
    assert_false(held_granted(hold));
    assert_string_equal(hold->work.operation->name, "lock.hold");
    call_free(one);
    call_free(hold);
}

static struct held *held_of(struct world *world, const char *line)
{
    struct call *hold = call_of(world, "lock.hold", line);
    assert_true(held_prepare(hold));
    answered(world, hold);
    assert_true(held_granted(hold));
    struct held *held = held_new(hold);
    call_free(hold); /* it needs nothing of the call */
    return held;
}

/* The events of one command, each with what the hold thinks of it: E ends it, c concerns it, - not. */
static void thinks(struct world *world, const struct held *held, const char *name, const char *line,
                   const char *expected)
{
    const struct operation *operation = operation_by_name(slice_text(name));
    char thoughts[20] = "";
    size_t count = 0;
    run(world, operation, words_args(&world->arena, operation, line));
    for (const struct event *event = events_next(world->rows, &world->arena, world->index - 1); event;
         event = event->link.next)
        thoughts[count++] = held_ends(held, event) ? 'E' : held_concerns(held, event) ? 'c' : '-';
    assert_string_equal(thoughts, expected);
}

static void only_its_own_end_ends_it(void **state)
{
    struct world *world = *state;
    struct held *held = held_of(world, "name=a mode=shared"), *other = held_of(world, "name=a mode=shared");
    assert_true(held->token != other->token);
    assert_true(slice_is(held->request.scopes[0].path, "/locks/a"));
    thinks(world, held, "lock.yield", "name=a", "c");
    char line[60];
    snprintf(line, sizeof line, "name=a token=%llu", (unsigned long long)other->token);
    thinks(world, held, "lock.release", line, "-");
    assert_int_equal(run(world, other->undo, other->undo_args)->outcome, OUTCOME_OK); /* a second time */
    thinks(world, held, "lock.break", "name=a", "E");
    held_free(held);
    held_free(other);
}

static int begin(void **state)
{
    world_set_up(state);
    struct world *world = *state;
    struct lease_session_args args = {1, 1, 10000};
    const struct answer *answer = run(world, operation_lease_session, &args);
    world->origin = ((const struct lease_session_result *)answer->data)->lease;
    return 0;
}

#define HELD_TEST(name) cmocka_unit_test_setup_teardown(name, begin, world_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        HELD_TEST(every_grant_kind_matches_its_result),
        HELD_TEST(a_grant_of_one_and_of_several_is_undone),
        HELD_TEST(only_streams_that_hold_have_a_first_command),
        HELD_TEST(a_refusal_is_the_streams),
        HELD_TEST(only_its_own_end_ends_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
