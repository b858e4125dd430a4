// links: api lib support
/* Campaigns that wait: fences, limits, and waits that began at level 1. */
#include "coord/level.h"
#include "coord/grant/former.h"
#include "coord/primitive/election/election.h"
#include "tests/unit/cmocka_all.h"
#include "tests/unit/lease/lease_test.h"

#include <stdio.h>

#define DO(name, json) coord_world_do(world, name, json)
#define SAYS(part) assert_true(coord_world_says(world, part))

static void campaign(struct coord_world *world, const char *candidate, uint64_t lease, enum outcome outcome)
{
    char json[120];
    snprintf(json, sizeof json, "{\"name\":\"e\",\"candidate\":\"%s\",\"lease\":\"L%llx\",\"wait\":\"1m\"}",
             candidate, (unsigned long long)lease);
    assert_int_equal(DO("election.campaign", json), outcome);
}

static void leads(struct coord_world *world, const char *candidate)
{
    char part[60];
    snprintf(part, sizeof part, candidate ? "\"leader\":{\"candidate\":\"%s\"" : "\"leader\":null",
             candidate);
    coord_world_ask(world, "election.get", "{\"name\":\"e\"}");
    SAYS(part);
}

static void break_term(struct coord_world *world)
{
    assert_int_equal(DO("election.break", "{\"name\":\"e\"}"), OUTCOME_OK);
}

static void who_was_fenced_off_is_not_elected(void **state)
{
    struct coord_world *world = *state;
    begin_session(world, 1);
    DO("lock.acquire", "{\"name\":\"a\"}");
    uint64_t token = world->index;
    DO("election.campaign", "{\"name\":\"e\",\"candidate\":\"x\"}");
    assert_int_equal(coord_world_guarded(world, NULL, "a", token, "election.campaign",
                                         "{\"name\":\"e\",\"candidate\":\"old\",\"wait\":\"1m\"}"),
                     0);
    DO("lock.break", "{\"name\":\"a\"}");
    break_term(world);
    assert_int_equal(world->others, 1);
    assert_int_equal(world->other_outcome, OUTCOME_FENCED);
    leads(world, NULL);
}

static void who_has_its_fence_still_is(void **state)
{
    struct coord_world *world = *state;
    begin_session(world, 1);
    DO("lock.acquire", "{\"name\":\"a\"}");
    uint64_t token = world->index;
    DO("election.campaign", "{\"name\":\"e\",\"candidate\":\"x\"}");
    coord_world_guarded(world, NULL, "a", token, "election.campaign",
                        "{\"name\":\"e\",\"candidate\":\"old\",\"wait\":\"1m\"}");
    break_term(world);
    assert_int_equal(world->other_outcome, OUTCOME_CREATED);
    leads(world, "old");
}

static void as_many_as_fit_hang_on_a_lease(void **state)
{
    struct coord_world *world = *state;
    struct apply apply;
    uint64_t lease = new_lease(world);
    apply_begin(&apply, world->rows, &world->arena, ++world->index, 1, world->time_ms);
    for (unsigned i = 0; i < LEASE_HOLDS_MAX; i++) {
        char other[16];
        snprintf(other, sizeof other, "other%u", i);
        lease_attach(&apply, lease, ELECTION_CODE,
                     object_tag(&apply, slice_text(other), 'x', slice_of(NULL, 0)));
    }
    campaign(world, "x", lease, OUTCOME_LEASE_FULL);
    char put[80];
    snprintf(put, sizeof put, "{\"key\":\"k\",\"value\":\"v\",\"lease\":\"L%llx\"}",
             (unsigned long long)lease);
    assert_int_equal(DO("kv.put", put), OUTCOME_LEASE_FULL);
    level_begin(world->rows, 2);
    assert_int_equal(DO("kv.put", put), OUTCOME_CREATED);
}

/* What the node of a request proposes that was granted the term at once, and could not be told. */
static void undo(struct coord_world *world, uint64_t token)
{
    struct resign {
        struct slice name;
        uint64_t token, request;
    } first = {SLICE("e"), token, token};
    const struct operation *resign = operation_by_name(SLICE("election.resign"));
    void *args = memcpy(arena_alloc(&world->arena, resign->args->size), &first, sizeof first);
    struct apply apply;
    apply_begin(&apply, world->rows, &world->arena, ++world->index, 1, world->time_ms);
    resign->apply(&apply, args);
    coord_check(world->rows, &world->arena);
    arena_reset(&world->arena);
}

static void a_term_that_nobody_heard_of_is_taken_back(void **state)
{
    struct coord_world *world = *state;
    begin_session(world, 1);
    campaign(world, "x", new_lease(world), OUTCOME_CREATED);
    undo(world, world->index);
    leads(world, NULL);
    SAYS("\"reason\":\"client_gone\"");
}

/* The client asked again, perhaps at another node, and was told there. */
static void not_when_another_request_of_its_lease_was_told(void **state)
{
    struct coord_world *world = *state;
    begin_session(world, 1);
    uint64_t lease = new_lease(world);
    campaign(world, "x", lease, OUTCOME_CREATED);
    uint64_t token = world->index;
    campaign(world, "x", lease, OUTCOME_OK);
    undo(world, token);
    leads(world, "x");
}

/* --- waits that began at level 1 --- */

/* They are attached to the lease alone, and nobody ends them when the node dies. */
static void the_dead_are_not_elected_when_the_level_has_risen(void **state)
{
    struct coord_world *world = *state;
    level_begin(world->rows, 1);
    begin_session(world, 1);
    uint64_t gone = new_lease(world), alive = new_lease(world);
    DO("election.campaign", "{\"name\":\"e\",\"candidate\":\"x\"}");
    campaign(world, "gone", gone, (enum outcome)0);
    begin_session(world, 2);
    campaign(world, "alive", alive, (enum outcome)0);
    level_begin(world->rows, 2);
    begin_session(world, 1);
    break_term(world);
    leads(world, "alive");
}

/* Level 1 kept the place in the queue for a lease whose client was gone. It may come back to it. */
static void a_place_that_level_1_kept_is_remembered(void **state)
{
    struct coord_world *world = *state;
    char json[60];
    level_begin(world->rows, 1);
    begin_session(world, 1);
    uint64_t gone = new_lease(world), next = new_lease(world);
    DO("election.campaign", "{\"name\":\"e\",\"candidate\":\"x\"}");
    campaign(world, "gone", gone, (enum outcome)0);
    snprintf(json, sizeof json, "{\"index\":%llu,\"reason\":\"client_gone\"}",
             (unsigned long long)world->index);
    DO("wait.cancel", json);
    campaign(world, "next", next, (enum outcome)0);
    level_begin(world->rows, 2);
    break_term(world);
    leads(world, "next");
    DO("election.campaign", "{\"name\":\"e\",\"candidate\":\"late\",\"wait\":\"1m\"}");
    campaign(world, "gone", gone, (enum outcome)0);
    break_term(world);
    leads(world, "gone");
}

static void a_wait_of_level_1_is_granted_and_told(void **state)
{
    struct coord_world *world = *state;
    level_begin(world->rows, 1);
    begin_session(world, 1);
    uint64_t lease = new_lease(world);
    DO("election.campaign", "{\"name\":\"e\",\"candidate\":\"x\"}");
    campaign(world, "y", lease, (enum outcome)0);
    level_begin(world->rows, 2);
    break_term(world);
    assert_int_equal(world->other_outcome, OUTCOME_CREATED);
    leads(world, "y");
}

int main(void)
{
    former_default = ASSUME_DEAD; /* These cases are about what follows the end of a grant. */
    const struct CMUnitTest tests[] = {
        COORD_TEST(who_was_fenced_off_is_not_elected),
        COORD_TEST(who_has_its_fence_still_is),
        COORD_TEST(as_many_as_fit_hang_on_a_lease),
        COORD_TEST(a_term_that_nobody_heard_of_is_taken_back),
        COORD_TEST(not_when_another_request_of_its_lease_was_told),
        COORD_TEST(the_dead_are_not_elected_when_the_level_has_risen),
        COORD_TEST(a_place_that_level_1_kept_is_remembered),
        COORD_TEST(a_wait_of_level_1_is_granted_and_told),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
